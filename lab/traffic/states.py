"""The shapes that a request has by what came before: the state and the age of its group, its producer or its session."""

from collections.abc import Iterator
from dataclasses import dataclass, field

from kit.messages import Message, Struct

from .fields import COUNTS, batches_in, class_of

OF_MEMBERS = ("JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup", "OffsetCommit", "TxnOffsetCommit")
REBALANCE_IN_PROGRESS = 27


@dataclass
class Member:
    joined: float
    session_seconds: float


@dataclass
class Group:
    """It is known only as far as the traffic shows it."""

    state: str = "empty"
    size: int = 0
    members: dict[bytes, Member] = field(default_factory=dict)


@dataclass
class States:
    groups: dict[bytes, Group] = field(default_factory=dict)
    # For each producer in each partition: its epoch, and the first sequence number of each batch in that epoch.
    producers: dict[tuple[int, bytes, int], tuple[int, set[int]]] = field(default_factory=dict)

    def of_request(self, request: Message, now: float) -> Iterator[str]:
        api, body = request.definition.api, request.body
        if api in OF_MEMBERS:
            yield from (f"{api} request: {shape}" for shape in self.of_member(api, body, now))
        elif api == "Produce":
            yield from (f"Produce request: {shape}" for shape in self.of_producer(body))
        elif api == "Fetch" and body.get("SessionEpoch", 0) > 0:
            yield f"Fetch request: earlier fetches in its session: {class_of(body['SessionEpoch'], COUNTS)}"

    def of_member(self, api: str, body: Struct, now: float) -> Iterator[str]:
        group = self.groups.setdefault(body["GroupId"], Group())
        yield f"its group is {group.state}"
        yield f"members of its group: {class_of(group.size, COUNTS)}"
        member = group.members.get(body.get("MemberId", b""))
        if member and now - member.joined > member.session_seconds:
            yield f"its member is older than its session timeout, and its group is {group.state}"
        if api in ("JoinGroup", "LeaveGroup"):
            group.state = "joining"

    def of_producer(self, body: Struct) -> Iterator[str]:
        for topic in body["TopicData"]:
            for partition in topic["PartitionData"]:
                for batch in batches_in(partition["Records"] or b""):
                    if batch.producer < 0:
                        continue
                    key = batch.producer, topic.get("Name") or topic.get("TopicId", b""), partition["Index"]
                    epoch, sequences = self.producers.get(key, (batch.epoch, set()))
                    if epoch != batch.epoch:
                        yield f"its producer has a {'higher' if batch.epoch > epoch else 'lower'} epoch than before"
                        sequences = set()
                    yield "it is a repeat" if batch.sequence in sequences else f"earlier batches of its producer: {class_of(len(sequences), COUNTS)}"
                    sequences.add(batch.sequence)
                    self.producers[key] = batch.epoch, sequences

    def note_response(self, request: Message, response: Message, now: float) -> None:
        api, body = request.definition.api, response.body
        if api not in OF_MEMBERS:
            return
        group, code = self.groups[request.body["GroupId"]], body.get("ErrorCode")
        if code == REBALANCE_IN_PROGRESS:
            group.state = "joining"
        elif code == 0 and api == "JoinGroup":
            group.state, group.size = "syncing", len(body["Members"]) or group.size
            group.members.setdefault(body["MemberId"], Member(now, request.body["SessionTimeoutMs"] / 1000))
        elif code == 0 and api == "SyncGroup":
            group.state = "stable"
