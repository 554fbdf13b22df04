"""Damages a response as a network or a disk would. The names are those of `damage` in a session case."""

from kit.messages import Message

# For each kind of damage to a batch: where it strikes, and what becomes of the bytes there.
OF_BATCHES = {
    "short-batch": (8, bytes([0, 0, 0, 8])),
    "long-batch": (9, bytes([1])),
    "magic": (16, bytes([6])),
    "record": (61, bytes([0xFE, 0x7F])),
}
KINDS = ("correlation-id", "middle", "end", *OF_BATCHES)


def damaged(kind: str, answer: Message) -> bytes | None:
    """The content of the frame, or None if the response has no such part."""
    content = answer.content()
    match kind:
        case "correlation-id":
            return bytes([content[0] ^ 0x10]) + content[1:]
        case "middle":
            return content[: 4 + (len(content) - 4) // 2]
        case "end":
            return content[:-1]
    partitions = (one for topic in answer.body["Responses"] for one in topic["Partitions"])
    records = next((one["Records"] for one in partitions if one["Records"]), None)
    if records is None:
        return None
    place, new = OF_BATCHES[kind]
    start = content.index(records) + place
    return content[:start] + new + content[start + len(new) :]
