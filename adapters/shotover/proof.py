"""Shows faults of Shotover without the suite: starts Apache Kafka and the build given, and prints the results."""

import contextlib
import os
import random
import sys
import time
from pathlib import Path

build, fault = sys.argv[1:]
here = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(here, "../proof"))
import control
import launch
from wire import Connection, text


def ask(port, key, version, body, tags=b""):
    """The response after its correlation id; None if the connection is closed. `tags` ends a flexible header."""
    return Connection(port).ask(key, version, tags.hex() + body)


def both(name, key, version, body, tags=b""):
    """Says whether Apache Kafka and Shotover answer."""
    answers = ["closes" if ask(port, key, version, body, tags) is None else "answers" for port in (kafka, proxy)]
    print(f"{name}: Apache Kafka {answers[0]}, Shotover {answers[1]}")


def handshake(name, version, mechanism, after_versions):
    """Says how the SASL listeners of Apache Kafka and Shotover answer SaslHandshake."""
    answers = []
    for port in sasl, proxy_sasl:
        connection = Connection(port)
        if after_versions:
            connection.ask(18, 0)
        answer = connection.ask(17, version, text(mechanism))
        answers.append("closes" if answer is None else f"returns error {answer[1]}")
    print(f"{name}: Apache Kafka {answers[0]}, Shotover {answers[1]}")


def scram(bits, logins):
    """Says whether Apache Kafka and Shotover answer Metadata after this many SCRAM logins on one connection."""
    answers = []
    for port in sasl, proxy_scram:
        connection = Connection(port)
        connection.ask(18, 0)
        served = all(connection.scram(bits, "conform", "login-never-shown") == 0 and connection.ask(3, 1, "00000000") for _ in range(logins))
        answers.append("answers" if served else "closes")
    print(f"SCRAM-SHA-{bits}, login {logins}: Apache Kafka {answers[0]}, Shotover {answers[1]}")


def describe_transaction(port: int, user: str) -> str:
    """Says how a SASL listener answers this user's DescribeTransactions. Each user asks about an id of its own."""
    connection = Connection(port, patience=60)
    for request in (18, 0), (17, 1, text("PLAIN")), (36, 0, "0000" + text(f"\0{user}\0login-never-shown")):
        connection.ask(*request)
    answer = connection.ask(65, 0, f"00 02 {len(user) + 1:02x} {user.encode().hex()} 00")
    return "closes" if answer is None else f"returns error {answer[7]}"


with launch.running(Path(build).absolute()) as node:
    kafka, sasl = (node.behind.ports[name] for name in ("port", "sasl_port"))
    proxy, proxy_sasl, proxy_scram = (node.ports[name] for name in ("port", "sasl_port", "scram_port"))
    if not ask(proxy, 3, 1, "00000000"):
        control.void("the proxy does not even serve Metadata")
    if fault == "newer-version":
        old, new = ask(proxy, 18, 0, ""), ask(proxy, 18, 5, "02 74 02 31 00 ffffffff 00", b"\0")
        # After the error code and the count, each API has its key, the lowest and the highest version; a flexible
        # response has tags.
        apis = [old[at : at + 6] for at in range(6, len(old), 6)], [new[at : at + 6] for at in range(3, len(new), 7)]
        highest = [next(api[5] for api in answer if api[:2] == b"\0\x12") for answer in apis]
        print("ApiVersions version 0 lists itself up to {}, version 5 up to {}".format(*highest))
    elif fault == "transaction-version":
        answer = ask(proxy, 18, 3, "02 74 02 31 00", b"\0")
        # The last mention of the feature is the finalized one, with its level.
        level = answer[answer.rindex(b"transaction.version") + len("transaction.version") + 1]
        highest = next(answer[at + 5] for at in range(3, len(answer), 7) if answer[at : at + 2] == bytes(2))
        print(f"transaction.version is {level}, which needs Produce 12, and Produce ends at version {highest}")
    elif fault == "topic-id":
        request = "ffffffff 00000014 00000001 00100000 00 00000000 ffffffff 02 0000000000000000000000000000abcd"
        request += "02 00000000 ffffffff 0000000000000000 ffffffff ffffffffffffffff 00100000 00 00 01 01 00"
        both("Fetch of an unknown topic id", 1, 13, request, b"\0")
    elif fault == "creates-topic":
        # Each request has its key and version, the fields around the topic, and the offset of the response's error code.
        for name, api, before, after, at in [
            ("Fetch", (1, 4), "ffffffff 00000014 00000001 00100000 00", "0000000000000000 000003e8", 21),
            ("ListOffsets", (2, 1), "ffffffff", "ffffffffffffffff", 17),
            ("DeleteRecords", (21, 1), "", "0000000000000000 00001388", 29),
        ]:
            errors = []
            for port, topic in (kafka, "a"), (proxy, "b"):
                request = f"{before} 00000001 {text(name[0] + topic)} 00000001 00000000 {after}"
                ask(port, *api, request)
                time.sleep(3)
                errors.append(ask(port, *api, request)[at])
            print(f"Second {name} of an unknown topic: Apache Kafka returns error {errors[0]}, Shotover {errors[1]}")
    elif fault == "illegal-name":
        both("ListOffsets of the topic ?", 2, 1, f"ffffffff 00000001 {text('?')} 00000001 00000000 ffffffffffffffff")
    elif fault == "login":
        both("SaslHandshake without a need", 17, 1, "0005 504c41494e")
    elif fault == "handshake-first":
        handshake("SaslHandshake as the first request", 1, "PLAIN", after_versions=False)
    elif fault == "unknown-mechanism":
        handshake("SaslHandshake version 0, unknown mechanism", 0, "X", after_versions=True)
    elif fault == "scram":
        scram(256, logins=1)
        scram(256, logins=2)
        scram(512, logins=1)
    elif fault == "denied-transaction":
        for name in "conform", "guest":
            direct, proxied = (describe_transaction(port, name) for port in (sasl, proxy_sasl))
            print(f"DescribeTransactions of {name}: Apache Kafka {direct}, Shotover {proxied}")
    elif fault == "busy-loop":
        user = Connection(proxy_sasl)
        token = "0000" + text("\0conform\0login-never-shown")
        for request in (18, 0), (17, 1, text("PLAIN")), (36, 0, token), (3, 1, "00000000"):
            user.ask(*request)
        # Sweep the APIs, because the maintainers do not have the exact request yet (SECURITY.md).
        for key in range(50):
            other = Connection(proxy_sasl, patience=0.2)
            with other.socket, other.stream, contextlib.suppress(OSError):
                other.ask(key, 0, "00" * 32)
        time.sleep(1)
        with open(node.log, "rb") as lines:
            lines.seek(0, os.SEEK_END)
            time.sleep(2)
            print("After the client has left, Shotover still retries:", lines.read().count(b"Failed to recreate") > 20)
    elif fault == "changed-bytes":
        # DescribeConfigs for the topic "t", with one byte changed at random.
        honest = bytes.fromhex("00000001 02 000174 ffffffff 00")
        for _ in range(1000):
            at = random.randrange(len(honest))
            try:
                ask(proxy, 32, 1, (honest[:at] + random.randbytes(1) + honest[at + 1 :]).hex())
                ask(proxy, 18, 0, "")
            except OSError:
                time.sleep(0.5)
            if node.process.poll() is not None:
                print("Shotover ended by signal", -node.process.returncode)
                break
