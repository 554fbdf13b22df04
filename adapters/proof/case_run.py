"""Sends the steps of a broker case to one broker, and records the responses."""

import json
import re
import sys
import time
from contextlib import suppress
from typing import Any

import case_json
import fixture
import sasl
from connection import CLIENT_ID, Connection, Request
from difference import Exchange, value_at
from expectations import WHOLE, NotInVersion, Response, error_codes, normal, select, unmet
from kit import kio_schemas
from kit.launch import Node

Step = dict[str, Any]
# The topic of a case exists before its first step, so UNKNOWN_TOPIC_OR_PARTITION is final.
RETRIABLE = fixture.RETRIABLE - {3}
RETRY_SECONDS = 10
# More than the suite allows, so that a busy machine does not look like a silent broker.
DEADLINE_MS = 20_000
SILENCE_MS = 2_000


def with_versions(case_id: str, case: dict[str, Any], highest: dict[int, int]) -> dict[str, Any]:
    """Gives each step its API key and version, so that the peer and Apache Kafka get the same requests."""
    _, api, version, _ = case_id.split("/")
    given = case.get("given", {})
    if given.get("cluster") or given.get("listener", "sasl") != "sasl":
        raise NotImplementedError("proofs have neither clusters nor TLS")

    # A cell of a table also runs on a broker that lacks its version.
    is_too_new = not case.get("unadvertised") and int(version[1:]) > highest.get(case_json.KEYS.get(normal(api), -1), sys.maxsize)

    def resolve(step: Step) -> Step:
        name, header = normal(step.get("api", api)), step.get("header", {})
        is_raw = step.keys() & {"append", "header_version"} or step["send"].keys() & {"hex", "frame", "bare", "_tags"}
        if is_raw or header.keys() - {"ClientId"} or name not in case_json.KEYS:
            raise NotImplementedError("kio cannot write a request of this case")
        if "times" in step:
            raise NotImplementedError("proofs have no soaks")
        key = case_json.KEYS[name]
        chosen = step.get("version", int(version[1:]) if name == normal(api) else "max")
        newest = highest.get(key, kio_schemas.versions(key)[-1])
        return step | {"key": key, "version": newest if chosen == "max" or is_too_new and chosen > newest else chosen}

    return case | {part: [resolve(step) for step in case.get(part, [])] for part in ("steps", "finally")}


class CaseRun:
    def __init__(self, node: Node, case: dict[str, Any]) -> None:
        self.node, self.case, self.given = node, case, case.get("given", {})
        # It stays open, because some brokers remove a member whose connection closes.
        self.setup_connection = Connection(node.ports["port"])
        self.variables = fixture.set_up(node, self.setup_connection, self.given)
        self.connections: dict[int, Connection] = {}
        self.challenge = b""

    def fill(self, value: Any) -> Any:
        """Replaces variables with their values."""
        if isinstance(value, dict):
            if "repeat" in value:
                return value["text"] * value["repeat"]
            return {self.fill(key): self.fill(part) for key, part in value.items()}
        if isinstance(value, list):
            return [self.fill(part) for part in value]
        if not isinstance(value, str):
            return value
        if value.startswith("$") and value[1:] in self.variables:
            return self.variables[value[1:]]
        names = "|".join(sorted(self.variables, key=len, reverse=True))
        return re.sub(rf"\$({names})", lambda match: str(self.variables[match[1]]), value)

    def record(self, index: int, response: Response, unmet_paths: list[str]) -> Exchange:
        step = self.case["steps"][index]
        expect = step.get("expect", {})
        title = f"step {index}, {kio_schemas.NAMES[step['key']]} v{step['version']}"
        exchange = Exchange(title=title, response=response, values={}, unmet={})
        for path, expected in ({WHOLE: "a response"} | (expect if isinstance(expect, dict) else {WHOLE: expect})).items():
            with suppress(NotInVersion):
                exchange["values"][path] = value_at(response, self.fill(path))
            if self.fill(path) in unmet_paths:
                exchange["unmet"][path] = self.fill(expected)
        # Variables replace the names and ids that differ in each run. A short value could occur by chance.
        text = json.dumps(exchange)
        for name, value in sorted(self.variables.items(), key=lambda variable: -len(str(variable[1]))):
            if isinstance(value, str) and len(value.strip("0-")) >= 10:
                text = text.replace(json.dumps(value)[1:-1], f"${name}")
        return json.loads(text)

    def connection(self, number: int) -> Connection:
        if number in (self.given.get("guest"), self.given.get("other_guest")):
            # The manifests end a session after seconds, so the guest logs in for each request.
            connection, guest = Connection(self.node.ports["sasl_port"]), self.node.manifest["guest"]
            fixture.call(connection, "ApiVersions", 0, {})
            fixture.call(connection, "SaslHandshake", 1, {"Mechanism": guest["mechanism"]})
            fixture.call(connection, "SaslAuthenticate", 1, {"AuthBytes": {"hex": sasl.token(guest).hex()}})
            return connection
        if number not in self.connections:
            has_scram = any(step["send"].get("token", "").startswith("SCRAM") for step in self.case["steps"])
            login_port = "scram_port" if has_scram and self.node.manifest.get("scram_listener") else "sasl_port"
            self.connections[number] = Connection(self.node.ports[login_port if "listener" in self.given else "port"])
        return self.connections[number]

    def send(self, step: Step) -> tuple[Connection, Request]:
        body, connection = self.fill(step["send"]), self.connection(step.get("connection", 0))
        if "token" in body:
            login = {login["mechanism"]: login for login in self.node.manifest["logins"]}[body["token"]]
            if "wrong" in body:
                login = login | {"user" if body["wrong"] == "user" else "secret": "wrong"}
            body = {"AuthBytes": {"hex": sasl.token(login, self.challenge).hex()}}
        # Some brokers take two members with the same client id for one, which would hide the fault of the case.
        client_id = self.fill(step.get("header", {}).get("ClientId", f"{CLIENT_ID}-{step.get('connection', 0)}"))
        return connection, connection.send(step["key"], step["version"], body, client_id, step.get("cut", 0))

    def unmet(self, index: int, response: Response) -> list[str]:
        last = len(self.case["steps"]) - 1
        variants = [variant["expect"] for variant in self.case.get("variants", []) if variant.get("step", last) == index]
        results = [unmet(response, self.fill(expect)) for expect in (self.case["steps"][index].get("expect", {}), *variants)]
        return results[0] if all(results) else []

    def receive(self, index: int, connection: Connection, request: Request) -> Exchange:
        """Reads the response of a step, and repeats the request while a correct broker may still be catching up."""
        step, start = self.case["steps"][index], time.monotonic()
        deadline_ms = SILENCE_MS if step.get("expect") in ("silent", "nothing") else step.get("deadline_ms", DEADLINE_MS)
        while True:
            response = connection.receive(request, deadline_ms / 1000)
            paths = self.unmet(index, response)
            seconds = max(step.get("within_ms", 0) / 1000, RETRY_SECONDS if RETRIABLE & set(error_codes(response)) else 0)
            if not paths or isinstance(response, str) or step.get("pipelined") or time.monotonic() >= start + seconds:
                break
            time.sleep(0.2)
            connection, request = self.send(step)
        exchange = self.record(index, response, paths)
        if isinstance(response, dict):
            self.challenge = bytes.fromhex(response.get("AuthBytes", {}).get("hex", ""))
            for name, path in step.get("keep", {}).items():
                with suppress(NotInVersion, IndexError):
                    self.variables[name] = select(response, self.fill(path))[0]
        return exchange

    def play(self) -> list[Exchange]:
        """Stops after the first unexpected response."""
        exchanges: list[Exchange] = []
        pending = []
        for index, step in enumerate(self.case["steps"]):
            time.sleep(step.get("after_ms", 0) / 1000)
            if step.get("hang_up"):
                self.send(step)
                self.connections.pop(step.get("connection", 0)).socket.close()
                continue
            pending.append((index, *self.send(step)))
            if step.get("pipelined"):
                # The next request may use another connection, and must not overtake this one.
                time.sleep(0.5)
                continue
            while pending:
                exchanges.append(self.receive(*pending.pop(0)))
                if exchanges[-1]["unmet"]:
                    return exchanges
        return exchanges

    def clean_up(self) -> None:
        for step in self.case["finally"]:
            Connection(self.node.ports["port"]).call(kio_schemas.NAMES[step["key"]], step["version"], self.fill(step["send"]))
