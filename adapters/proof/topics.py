"""Proofs about topics that several brokers share."""

import time

from wire import Connection, text


def compact(value):
    return f"{len(value) + 1:02x}{value.encode().hex()}"


def show(port):
    """Prints how a broker handles the options of CreateTopics and Metadata."""

    def ask(key, version, body):
        return Connection(port).ask(key, version, body)

    def response(name, counts="00000002 0001", replicas="01", configs="01", validate_only=0):
        """Sends CreateTopics version 5. Returns the topic's error code, message and partition count, and what follows."""
        answer = ask(19, 5, f"00 02 {compact(name)} {counts} {replicas} {configs} 00 00001388 {validate_only:02x} 00")
        return answer.split(name.encode())[1]

    def create(*arguments, **options):
        return f"error {response(*arguments, **options)[1]}"

    def partitions(name):
        # The name is followed by IsInternal and the number of partitions.
        topic = ask(3, 4, "ffffffff 00").partition(name.encode())[2]
        return f"listed with {int.from_bytes(topic[1:5], 'big')} partitions" if topic else "not listed"

    node = ask(3, 4, "00000000 00")[8:12].hex()
    dry_run, defaults = create("dry-run", validate_only=1), create("defaults", "ffffffff ffff")
    assigned = create("assigned", "ffffffff ffff", f"02 00000000 02 {node} 00")
    ask(3, 4, f"00000001 {text('unknown')} 00")
    # A broker may create topics asynchronously.
    time.sleep(2)
    print("validateOnly:", dry_run, partitions("dry-run"))
    print("Default counts:", defaults, partitions("defaults"))
    print("Assigned replicas:", assigned, partitions("assigned"))
    print("AllowAutoTopicCreation false:", partitions("unknown"))
    print("retention.ms=abc:", create("bad-config", configs=f"02 {compact('retention.ms')} {compact('abc')} 00", validate_only=1))
    print("Version 5, two partitions: NumPartitions", int.from_bytes(response("twice")[3:7], "big"))
    print("Version 5, existing topic:", create("twice"))
