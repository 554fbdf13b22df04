"""Shows how a broker reports offsets. It needs the topic "t". The cases about this only differ, so they have no known entries."""

from wire import Connection, text

TOPIC = f"00000001 {text('t')}"
END = "ffffffffffffffff"


def number(answer: bytes, at: int, size: int) -> int:
    return int.from_bytes(answer[at:at + size], "big", signed=True)


def show(port: int, has_epochs: bool = True) -> None:
    """`has_epochs` says whether the broker serves ListOffsets version 4."""
    ask = Connection(port).ask
    answer = ask(2, 1, f"ffffffff {TOPIC} 00000001 00000000 {END}")
    print("ListOffsets of the end: timestamp", number(answer, 17, 8))
    answer = ask(2, 1, f"ffffffff {TOPIC} 00000002 00000000 {END} 00000000 {END}")
    print("ListOffsets of one partition twice: error", number(answer, 15, 2))
    if has_epochs:
        answer = ask(2, 4, f"ffffffff 00 {TOPIC} 00000001 00000000 00000063 {END}")
        print("ListOffsets with leader epoch 99: error", number(answer, 19, 2))
    answer = ask(9, 5, f"{text('new')} {TOPIC} 00000001 00000000")
    print("OffsetFetch without a commit: leader epoch", number(answer, 27, 4))
    answer = ask(2, 1, f"ffffffff 00000001 {text('?')} 00000001 00000000 {END}")
    print("ListOffsets of the topic ?: error", number(answer, 15, 2))
