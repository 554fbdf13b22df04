"""Reads the work and the trouble from the id of a session case."""

import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PRODUCERS = ("producer", "idempotent", "login", "commit", "abort", "offsets")
CONSUMERS = ("consumer", "group", "new-group", "new-member")
# What a client has to do, by the API without its dashes and the error.
DUTIES = {
    (request["api"].lower(), error["code"].lower().replace("_", "-")): error["client"]
    for request in tomllib.loads((ROOT / "vectors/client-errors.toml").read_text())["request"]
    for error in request.get("errors", [])
}


@dataclass(frozen=True)
class Case:
    id: str
    api: str
    version: int
    work: str
    trouble: str
    is_applied: bool
    # Whether this is the longer try, which tells a client that is stuck from a slow one.
    is_long: bool = False

    @staticmethod
    def parse(text: str) -> "Case":
        found = re.fullmatch(rf"client/(.+)/v(\d+)/session-({'|'.join(PRODUCERS + CONSUMERS)})?-?(.*?)(-applied)?", text)
        if not found:
            raise ValueError(f"{text} is not the id of a session case")
        api, version, work, trouble, applied = found.groups()
        return Case(text, api, int(version), work or "consumer", trouble, bool(applied) or trouble == "expiry-in-one-partition")

    def calm(self) -> "Case":
        """The same work without trouble."""
        return Case.parse(f"client/metadata/v13/session-{self.work}")

    @property
    def duty(self) -> str | None:
        """None unless the trouble is an error."""
        return DUTIES.get((self.api.replace("-", ""), self.trouble))

    @property
    def mechanism(self) -> str | None:
        """The login that the trouble is about."""
        found = re.fullmatch("(plain|scram-sha-256|scram-sha-512)-closed", self.trouble)
        return found[1].upper() if found else None

    @property
    def may_end(self) -> bool:
        """Whether it is enough that the client reports an error."""
        is_final = self.trouble.startswith(("expiry", "denied", "topic-created-again", "log-truncated"))
        return is_final or self.duty in ("report", "either") or self.api.startswith("sasl")

    def settings(self) -> dict[str, str]:
        settings = {"WORK": self.work.replace("new-member", "new-group"), "RECORDS": "0" if self.trouble == "empty" else "6"}
        if self.is_long:
            settings["METADATA_MS"] = "25000"
        if self.mechanism or self.work == "login":
            settings["MECHANISM"] = self.mechanism or "PLAIN"
        if self.trouble == "expiry-in-one-partition":
            settings |= {"REQUEST_MS": "1000", "DELIVERY_MS": "5000", "SEND_GAP_MS": "3500"}
        elif self.trouble == "always-slow":
            settings["POLL_GAP_MS"] = "500"
        elif self.trouble == "unanswered":
            settings["REQUEST_MS"] = "2000"
        elif self.trouble.startswith("expiry"):
            settings |= {"REQUEST_MS": "1000", "DELIVERY_MS": "3000"}
        elif self.trouble.startswith(("leaderless", "new-partition", "topic-created-again")):
            settings["METADATA_MS"] = "1000"
        return settings
