"""Speaks the adapter protocol for clients that are written in Python."""

import json
import sys
import time

# The settings that are fixed when a producer or consumer is created.
SETTINGS = ("codec", "idempotent", "transactional_id", "read_committed", "group")

# The options of clients that can write all kinds of records.
PRODUCES = dict.fromkeys(("gzip", "snappy", "lz4", "zstd", "idempotent", "transactional", "headers", "timestamps"), True)

# The supported login mechanisms and TLS. They are options of list_topics, which the suite uses to test them.
LOGINS = dict.fromkeys(("plain", "scram-sha-256", "scram-sha-512", "tls"), True)


class Unsupported(Exception):
    """The client cannot express this call."""


class Refused(Exception):
    """The client refused the call before it sent anything."""


def serve(peer, version, operations, connect, close, failure, sessions=None):
    """Speaks the adapter protocol until it is told to stop.

    `operations` has the options and the function of each operation. The function gets the client object and the request, and
    returns the value. `failure` converts a library exception to a reply. `sessions` is a `sessions.Sessions`, if there are any.
    """
    clients = {}

    def perform(asked):
        if sessions and sessions.takes(asked):
            return sessions.perform(asked)
        name, operation = asked.get("client"), asked["op"]
        if operation == "close" and name in clients:
            for client in clients.pop(name).values():
                close(client)
            return {"value": {}}
        if operation not in operations:
            return {"unsupported": f"no operation {operation}"}
        # Producers, consumers and admin clients are objects of their own, and keep their settings.
        settings = operation in ("produce", "consume", "list_offsets") and (operation, *(asked.get(setting) for setting in SETTINGS))
        kept = clients.setdefault(name, {}) if name else {}
        client = None
        try:
            if settings not in kept:
                kept[settings] = connect(asked)
            client = kept[settings]
            value = operations[operation][1](client, asked)
            return {"value": json.loads(json.dumps(value, default=list))}
        except Unsupported as why:
            return {"unsupported": str(why)}
        except Refused as why:
            return {"refused": str(why)}
        except Exception as error:
            return failure(error)
        finally:
            if client is not None and not name:
                close(client)

    for line in sys.stdin:
        asked = json.loads(line)
        if asked["op"] == "stop":
            return
        if asked["op"] == "start":
            if asked["protocol"] != 1:
                sys.exit("only protocol 1 is supported")
            answer = {"protocol": 1, "peer": peer, "version": version, "language": "python"}
            answer["operations"] = {name: options for name, (options, _) in operations.items()}
            if sessions:
                answer["sessions"] = sessions.features
        else:
            answer = {"id": asked.get("id"), **perform(asked)}
        print(json.dumps(answer), flush=True)


def security_protocol(asked):
    """Kafka's name for a connection with or without a login and TLS."""
    return ("SASL_" if "sasl" in asked else "") + ("SSL" if "tls" in asked else "PLAINTEXT")


def in_order(asked, results):
    """A result for each requested resource, in request order, followed by unrequested results."""
    rest = list(results)
    for one in asked["resources"]:
        identity = {field: one[field] for field in ("Name", "ResourceType", "ResourceName") if field in one}
        found = next((result for result in rest if identity.items() <= result.items()), None)
        if found is None:
            yield {**identity, "error": "the client returned no result for this resource"}
        else:
            rest.remove(found)
            yield found
    yield from rest


def to_bytes(value):
    """A key or value as clients take it."""
    if isinstance(value, dict):
        return bytes.fromhex(value["hex"])
    return None if value is None else value.encode()


def to_text(value):
    """A key or value as the suite reads it."""
    try:
        return None if value is None else value.decode()
    except UnicodeDecodeError:
        return {"hex": value.hex()}


def produce(client, asked, send, failure, call=lambda function: function()):
    """Writes records, in a transaction if that is asked.

    `send` gives all records to the client at once. It returns the offset or the error of each.
    """
    in_transaction = "transactional_id" in asked
    if in_transaction:
        call(client.begin_transaction)
    is_written = False
    try:
        offsets = iter(
            send([
                {
                    "topic": one["Topic"], "partition": one["Partition"],
                    "key": to_bytes(record.get("Key")), "value": to_bytes(record.get("Value")),
                    "headers": [(header["Key"], to_bytes(header["Value"])) for header in record.get("Headers", [])],
                    "timestamp": record.get("Timestamp"),
                }
                for one in asked["resources"] for record in one["Records"]
            ])
        )
        results = []
        for one in asked["resources"]:
            of_records = [next(offsets) for _ in one["Records"]]
            error = next((offset for offset in of_records if isinstance(offset, Exception)), None)
            result = {"BaseOffset": of_records[0]} if error is None else failure(error)
            if "refused" in result:
                raise Refused(result["refused"])
            if "code" in result:
                result = {"ErrorCode": result["code"], "ErrorMessage": result["error"]}
            results.append({"Topic": one["Topic"], "Partition": one["Partition"], **result})
        is_written = all("BaseOffset" in result for result in results)
    finally:
        if in_transaction:
            call(client.commit_transaction if is_written and not asked.get("abort") else client.abort_transaction)
    return {"Responses": results}


def consume(asked, poll, commit, failure):
    """Reads until there are `count` records, or until the time is over.

    `poll` takes a timeout in seconds and a record count. It returns each record or error with its topic and partition.
    """
    results = {}

    def result(topic, partition):
        return results.setdefault((topic, partition), {"Topic": topic, "Partition": partition, "Records": []})

    def fail(one, error):
        shown = failure(error)
        one["error"] = shown.get("error") or shown["refused"]
        if "code" in shown:
            one["ErrorCode"] = shown["code"]

    for one in asked["resources"]:
        if "Partition" in one:
            result(one["Topic"], one["Partition"])
    left, end = asked.get("count", 1_000_000), time.monotonic() + asked["timeout_ms"] / 1000
    try:
        while left > 0 and (rest := end - time.monotonic()) > 0:
            for topic, partition, record in poll(rest, left):
                if isinstance(record, Exception):
                    fail(result(topic, partition), record)
                else:
                    result(topic, partition)["Records"].append(record)
                    left -= 1
            if results and all("error" in one for one in results.values()):
                break
        if "group" in asked and any(one["Records"] for one in results.values()):
            commit()
    except Exception as error:
        if not any(one["Records"] for one in results.values()):
            raise
        for one in results.values():
            fail(one, error)
    return {"Responses": results.values()}
