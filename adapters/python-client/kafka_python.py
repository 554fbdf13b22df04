"""Creates kafka-python and aiokafka clients, which share an interface, and writes and reads records with them."""

import asyncio

import client as records
from client import Refused, security_protocol, to_text


def access(asked: dict) -> dict:
    """The settings with which any client reaches the brokers."""
    shared = {"bootstrap_servers": asked["bootstrap"].split(","), "security_protocol": security_protocol(asked)}
    if "sasl" in asked:
        sasl = asked["sasl"]
        shared.update(sasl_mechanism=sasl["mechanism"], sasl_plain_username=sasl["user"], sasl_plain_password=sasl["password"])
    if "tls" in asked:
        shared["ssl_cafile"] = asked["tls"]["ca"]
    return shared


def settings(asked):
    """The settings of a client that all releases have."""
    shared = {**access(asked), "request_timeout_ms": asked["timeout_ms"]}
    if asked["op"] == "produce":
        in_transaction = "transactional_id" in asked
        return {
            **shared, "acks": "all", "compression_type": asked.get("codec"), "transactional_id": asked.get("transactional_id"),
            "enable_idempotence": in_transaction or asked.get("idempotent", False),
        }
    if asked["op"] != "consume":
        return shared
    return {
        **shared, "group_id": asked.get("group"), "enable_auto_commit": False, "fetch_max_wait_ms": 100,
        "auto_offset_reset": "earliest" if "group" in asked else "none",
        "isolation_level": "read_committed" if asked.get("read_committed") else "read_uncommitted",
    }


def connect(asked, package, **limits):
    """A producer or a consumer of kafka-python."""
    limit = asked["timeout_ms"]
    limits = {**settings(asked), "allow_auto_create_topics": False, **limits}
    if asked["op"] != "produce":
        return package.KafkaConsumer(**limits)
    # Linger until `flush`, so that all records go in one batch.
    try:
        producer = package.KafkaProducer(**limits, max_block_ms=limit, linger_ms=limit, delivery_timeout_ms=2 * limit)
    except (AssertionError, ValueError) as error:
        # The client infers the broker's release from its API versions, and refuses a codec that is too new for it.
        if "Requires >= Kafka" in str(error):
            raise Refused(str(error)) from error
        raise
    if "transactional_id" in asked:
        try:
            producer.init_transactions()
        except Exception:
            producer.close(limit / 1000)
            raise
    return producer


def outcome(future):
    try:
        return future.get()
    except Exception as error:
        return error


def send(client, all_records, futures):
    for record in all_records:
        futures.append(client.send(**record))
    client.flush()
    return [outcome(future) for future in futures]


async def send_aio(client, all_records, futures):
    for record in all_records:
        futures.append(await client.send(**record))
    return await asyncio.gather(*futures, return_exceptions=True)


def operations(partition, failure, send=send, poll="poll", call=lambda function, *given, **named: function(*given, **named)):
    """Both operations. `partition` is the library's type for one. `call` calls a function of the library, and waits for it."""

    def produce(client, asked):
        def send_all(all_records):
            for record in all_records:
                record["timestamp_ms"] = record.pop("timestamp")
            futures = []
            try:
                results = call(send, client, all_records, futures)
            except (AssertionError, TypeError, ValueError) as error:
                if futures:
                    raise
                raise Refused(f"{type(error).__name__}: {error}") from error
            return [result if isinstance(result, Exception) else result.offset for result in results]

        return records.produce(client, asked, send_all, failure, call)

    def consume(client, asked):
        def read(limit, most):
            for found in call(getattr(client, poll), timeout_ms=int(limit * 1000), max_records=most).values():
                for record in found:
                    yield record.topic, record.partition, {
                        "Offset": record.offset, "Timestamp": record.timestamp,
                        "Key": to_text(record.key), "Value": to_text(record.value),
                        "Headers": [{"Key": key, "Value": to_text(value)} for key, value in record.headers],
                    }

        if "group" in asked:
            call(client.subscribe, [one["Topic"] for one in asked["resources"]])
        else:
            offsets = {partition(one["Topic"], one["Partition"]): one["Offset"] for one in asked["resources"]}
            call(client.assign, list(offsets))
            for one, offset in offsets.items():
                call(client.seek, one, offset)
        try:
            return records.consume(asked, read, lambda: call(client.commit), failure)
        finally:
            call(client.unsubscribe)

    return {
        "produce": (records.PRODUCES, produce),
        "consume": ({"read_committed": True, "group": True, "shows": ["Timestamp", "Headers"]}, consume),
    }
