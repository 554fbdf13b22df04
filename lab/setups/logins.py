"""The logins of hosted setups: the broker's side, the suite's options, and the sources of tokens.

Run as a program, it prints one token, as the command of a cloud's SDK does.
"""

import base64
import itertools
import json
import re
import shlex
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

USER = "tenant"
PASSWORD = "password-of-the-setup"
# Short, so that each run has to renew its token many times.
TOKEN_SECONDS = 12
GUIDE = Path(__file__).resolve().parents[2] / "docs/certify.md"


def broker_settings(login: str) -> dict[str, str]:
    """Returns the settings of a listener called CLIENT."""
    if login == "plain":
        mechanism, module = "PLAIN", f'plain.PlainLoginModule required user_{USER}="{PASSWORD}"'
    else:
        mechanism, module = "OAUTHBEARER", "oauthbearer.OAuthBearerLoginModule required"
    return {
        "sasl.enabled.mechanisms": mechanism,
        f"listener.name.client.{mechanism.lower()}.sasl.jaas.config": f"org.apache.kafka.common.security.{module};",
        "connections.max.reauth.ms": "3600000",
    }


def listed_grants(prefix: str) -> list[str]:
    """Returns the ACLs in the table of the guide, in the form that Grants.java takes."""
    rows = re.findall(r"^\| (Topic|Group|TransactionalId|Cluster) \|[^|]*\| ([^|]*) \|$", GUIDE.read_text(), re.MULTILINE)
    return [
        f"{kind}:{'kafka-cluster' if kind == 'Cluster' else prefix}:{operation}"
        for kind, operations in rows
        for operation in operations.split(", ")
    ]


def token() -> str:
    """Returns a JSON Web Token without a signature."""
    now = time.time()
    parts = [{"alg": "none"}, {"sub": USER, "iat": int(now), "exp": int(now) + TOKEN_SECONDS}]
    return "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)


@contextmanager
def unsteady_provider() -> Iterator[str]:
    """Yields the URL of an OIDC provider that answers two of three requests with HTTP 503, also the first."""
    is_up = itertools.cycle([False, False, True])

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            status, body = (200, json.dumps({"access_token": token()})) if next(is_up) else (503, "<h1>Unavailable</h1>")
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/token"
        finally:
            server.shutdown()


@contextmanager
def suite_options(login: str | None, folder: Path) -> Iterator[list[str]]:
    """Yields the options with which the suite logs in."""
    file = folder / "login"
    if login == "plain":
        file.write_text(PASSWORD)
        yield ["--sasl", "plain", "--user", USER, "--password-file", str(file)]
    elif login == "token-command":
        yield ["--token-command", shlex.join([sys.executable, "-I", __file__])]
    elif login == "oidc":
        with unsteady_provider() as url:
            settings = ["mechanisms=OAUTHBEARER", f"oauthbearer.token.endpoint.url={url}", "oauthbearer.client.id=id"]
            lines = [f"sasl.{setting}\n" for setting in [*settings, f"oauthbearer.client.secret={PASSWORD}"]]
            file.write_text("security.protocol=SASL_PLAINTEXT\n" + "".join(lines))
            yield ["--config", str(file)]
    else:
        yield []


if __name__ == "__main__":
    print(token())
