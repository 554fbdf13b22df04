"""Shows one broker to a client as three nodes, whose roles a proof can move. Each node is a relay of the kit."""

import asyncio
import functools
import struct
import sys
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from broker import HOST, Broker, results
from case import Case, Deviation
from kio.schema.errors import ErrorCode
from kit import kio_schemas, messages, relay
from kit.messages import API_VERSIONS, Message, Struct

Forward = Callable[[Message], Awaitable[Message]]
SLUGS = {key: messages.slug_of(name) for key, name in kio_schemas.NAMES.items()}
OF_LEADERS = ("produce", "fetch", "list-offsets", "offset-for-leader-epoch")
OF_COORDINATORS = ("join-group", "sync-group", "heartbeat", "consumer-group-heartbeat", "offset-fetch", "offset-commit")
OF_TRANSACTIONS = ("add-partitions-to-txn", "add-offsets-to-txn", "txn-offset-commit", "end-txn")
# The errors that replace a whole response, and those that OffsetFetch has for a partition.
OF_RESPONSES = ("rebootstrap_required", "fetch_session_id_not_found", "invalid_fetch_session_epoch")
OF_OFFSETS = ("unstable_offset_commit", "topic_authorization_failed", "unknown_topic_or_partition", "unknown_topic_id")
# The node in the rack of a consumer that names one.
NEAREST = 1


def change(struct: Struct, **fields: Any) -> None:
    """Sets those of the fields that the struct has in its version."""
    struct.update({name: value for name, value in fields.items() if name in struct})


def owners(struct: Struct, path: list[str]) -> Iterator[Struct]:
    """The structs at the end of a path through lists."""
    if not path:
        yield struct
        return
    for inner in struct.get(path[0]) or []:
        yield from owners(inner, path[1:])


def deviate(response: Message, deviation: Deviation) -> None:
    api, *path, name = deviation.field.split(".")
    codes = {one.get("ErrorCode") for one in (response.body, *results(response.body))}
    if messages.slug_of(api) == response.slug and (not deviation.error or deviation.error in codes):
        for owner in owners(response.body, path):
            if name != "ErrorCode" or owner.get(name) == deviation.error:
                change(owner, **{name: deviation.number})


def written_partitions(asked: Message) -> list[Struct]:
    return list(owners(asked.body, ["TopicData", "PartitionData"]))


async def refuse_last_partition(asked: Message, forward: Forward, code: ErrorCode) -> Message:
    """Empties the last partition of a Produce request, so that the broker rejects it and writes the others."""
    struck = written_partitions(asked)[-1]
    change(struck, Records=b"")
    answer = await forward(asked)
    for result in results(answer.body):
        if result["Index"] == struck["Index"]:
            change(result, ErrorCode=code, ErrorMessage=None)
    return answer


async def refuse(asked: Message, forward: Forward, code: ErrorCode, is_applied: bool = False) -> Message:
    """Spoils the request so that the broker rejects it, unless it is to be applied. Then puts the code in the response."""
    if not is_applied and asked.slug != "offset-fetch":
        change(asked.body, Acks=2, TransactionalId="", V3AndBelowTransactionalId="", GroupId="", MemberId="nobody")
    answer = await forward(asked)
    body = answer.body
    if code.name in OF_RESPONSES:
        change(body, Brokers=[], Topics=[], Responses=[], SessionId=0)
    elif asked.slug == "metadata":
        for topic in body["Topics"]:
            change(topic, Partitions=[])
    elif asked.slug == "offset-fetch" and asked.version >= 2 and code.name not in OF_OFFSETS:
        for group in body.get("Groups", [body]):
            change(group, Topics=[])
    elif asked.slug == "consumer-group-heartbeat":
        change(body, MemberId=None, MemberEpoch=0, Assignment=None)
    elif asked.slug == "join-group":
        change(body, MemberId="")
    for result in results(body):
        change(result, ErrorCode=code, PartitionErrorCode=code, ErrorMessage=None, Records=b"", BaseOffset=-1, Offset=-1)
        change(result, CommittedOffset=-1, EndOffset=-1)
    return answer


class Cluster:
    def __init__(self, case: Case, name: str, broker: Broker) -> None:
        self.case, self.name, self.broker = case, name, broker
        # The broker that has the partitions.
        self.leader = broker
        self.nodes, self.leaders, self.coordinator = [1, 2, 3], [1, 2, 3], 1
        # Whether the follower that a consumer reads from has lost the end of its log.
        self.is_behind = False
        # Whether it is no longer a replica, which starts a leader epoch that the broker does not know.
        self.is_dropped = False
        # Under traffic the relay counts the leader epochs, and further topics may appear.
        self.has_traffic, self.topics = False, [name]
        # The node that Metadata leaves out of its brokers.
        self.unlisted: int | None = None
        # The connections from before these times get no further response, or lead to a retired cluster.
        self.lost_at = self.retired_at = 0.0
        # Replaces the leader epoch of the broker.
        self.epoch: int | None = None
        self.fault: Callable[[int, Message, Forward], Awaitable[Message]] = lambda node, asked, forward: forward(asked)
        self.damage: Callable[[int, Message, Message], bytes] = lambda node, asked, answer: answer.content()
        # While it is clear, fetches wait.
        self.gate = asyncio.Event()
        self.gate.set()
        # The relay of each node, and those at its earlier ports too.
        self.relays: dict[int, relay.Relay] = {}
        self.all_relays: list[relay.Relay] = []
        self.requests: list[str] = []

    async def start(self) -> str:
        for node in self.nodes:
            await self.listen(node)
        # With more addresses, several logins would race for the one error.
        has_one_error = self.case.api.startswith("sasl") and self.case.error and not self.case.lasts_until_reported
        first = self.nodes[:1] if has_one_error else self.nodes
        return ",".join(f"{HOST}:{self.relays[node].port}" for node in first)

    async def listen(self, node: int) -> None:
        """Gives the node a new port, and closes its old one."""
        new = relay.Relay(self.port_of(self.broker), functools.partial(self.serve, node), is_serial=True, pauses=self.pauses)
        await new.start()
        if node in self.relays:
            self.stop(node)
        self.relays[node] = new
        self.all_relays.append(new)

    def stop(self, node: int) -> None:
        self.relays[node].stop()

    def disconnect(self) -> None:
        for one in self.relays.values():
            one.disconnect()

    async def sit_out(self, seconds: float) -> None:
        """All nodes refuse connections for this time, and then return at their ports."""
        self.close()
        await asyncio.sleep(seconds)
        for one in self.relays.values():
            await one.start(one.port)

    def close(self) -> None:
        for node in self.relays:
            self.stop(node)

    def failure(self) -> BaseException | None:
        """A failure of a relay itself, which must not pass for a stall of the client."""
        return next(filter(None, (one.failure() for one in self.all_relays)), None)

    def address(self, node: int) -> Struct:
        return {"NodeId": node, "Host": HOST, "Port": self.relays[node].port, "Rack": None}

    def port_of(self, broker: Broker) -> int:
        return broker.login_port if "MECHANISM" in self.case.settings() else broker.port

    def pauses(self) -> Iterator[float]:
        """Some clients retry without a pause, which would starve the other proofs."""
        while True:
            yield 0.05 if len(self.requests) > (5000 if self.has_traffic else 400) else 0

    async def serve(self, node: int, content: bytes, send: relay.Forward) -> bytes:
        async def forward(request: Message) -> Message:
            await self.adjust_request(request)
            broker = self.leader if request.slug in OF_LEADERS and node in self.leaders else self.broker
            definition = kio_schemas.definition(key, version, is_request=False)
            response = messages.decode(definition, version, await send(request.content(), self.port_of(broker)))
            self.adjust_response(node, response.slug, response.body)
            return response

        if relay.ACCEPTED.get() < self.lost_at:
            await asyncio.Event().wait()
        key, version = messages.key_and_version(content)
        self.requests.append(SLUGS[key])
        if version > self.highest(key):
            if key != API_VERSIONS:
                raise ConnectionAbortedError
            return content[4:8] + struct.pack(">hihhh", ErrorCode.unsupported_version, 1, key, 0, self.highest(key))
        if version < kio_schemas.versions(key)[0]:
            # Apache Kafka has dropped these versions too, and closes the connection.
            return await send(content)
        try:
            # Apache Kafka also ignores bytes after the last field.
            request = messages.decode(kio_schemas.definition(key, version, is_request=True), version, content, ignores_rest=True)
        except messages.Malformed:
            # The broker closes the connection if the request is malformed. If it answers, the relay is at fault.
            await send(content)
            raise
        code = self.refusal(node, request)
        response = await (refuse(request, forward, code) if code else self.fault(node, request, forward))
        for deviation in self.case.deviations:
            deviate(response, deviation)
        return self.damage(node, request, response)

    def refusal(self, node: int, asked: Message) -> ErrorCode | None:
        """The error for a request that has come to the wrong place."""
        is_retired = relay.ACCEPTED.get() < self.retired_at
        if is_retired and asked.slug == "metadata":
            return ErrorCode.rebootstrap_required
        if is_retired and asked.slug in OF_LEADERS:
            return ErrorCode.not_leader_or_follower
        is_astray = asked.slug in OF_COORDINATORS + OF_TRANSACTIONS and node != self.coordinator
        return ErrorCode.not_coordinator if is_astray else None

    def highest(self, key: int) -> int:
        highest = min(kio_schemas.versions(key)[-1], dict(self.case.caps).get(SLUGS[key], sys.maxsize))
        return min(highest, self.case.version) if SLUGS[key] == self.case.api else highest

    async def adjust_request(self, asked: Message) -> None:
        if asked.slug == "metadata" and asked.body["Topics"] is None:
            change(asked.body, Topics=[{"Name": name} for name in self.topics])
        elif asked.slug == "fetch":
            await self.gate.wait()
        if (self.is_dropped or self.has_traffic) and asked.slug in OF_LEADERS:
            for one in (one for topic in asked.body.get("Topics", []) for one in topic["Partitions"]):
                change(one, CurrentLeaderEpoch=-1)

    def adjust_response(self, node: int, api: str, body: Struct) -> None:
        if api == "api-versions":
            change(body, ApiKeys=[one for one in body["ApiKeys"] if one["ApiKey"] in SLUGS])
            for one in body["ApiKeys"]:
                change(one, MaxVersion=min(one["MaxVersion"], self.highest(one["ApiKey"])))
        elif api == "find-coordinator":
            for result in results(body):
                change(result, **self.address(self.coordinator))
        elif api == "metadata":
            nodes = list(self.nodes)
            change(body, Brokers=[self.address(one) for one in nodes if one != self.unlisted], ControllerId=nodes[-1])
            for one in (one for topic in body["Topics"] for one in topic["Partitions"]):
                change(one, LeaderId=self.leaders[one["PartitionIndex"]], ReplicaNodes=list(self.relays), IsrNodes=nodes)
                change(one, OfflineReplicas=list(self.relays.keys() - nodes))
                if self.is_dropped and one["LeaderId"] != NEAREST:
                    others = [other for other in nodes if other != NEAREST]
                    change(one, ReplicaNodes=others, IsrNodes=others, LeaderEpoch=1)
                if one["LeaderId"] < 0:
                    change(one, ErrorCode=ErrorCode.leader_not_available)
                if self.epoch is not None:
                    change(one, LeaderEpoch=self.epoch)
        elif api in OF_LEADERS:
            # A hint would lead the client past the relay.
            body.pop("NodeEndpoints", None)
            for result in (one for one in results(body) if one is not body):
                result.pop("CurrentLeader", None)
                index = next(result[name] for name in ("PartitionIndex", "Partition", "Index") if name in result)
                self.route(node, self.leaders[index], api, result)

    def route(self, node: int, leader: int, api: str, result: Struct) -> None:
        """Changes the result of a partition unless this node is to serve it."""
        has_follower = NEAREST in self.nodes and leader != NEAREST and not self.is_dropped
        reads_nearby = api == "fetch" and "rack" in self.case.variations and has_follower
        if reads_nearby and node == NEAREST:
            if self.is_behind:
                change(result, ErrorCode=ErrorCode.offset_out_of_range, Records=b"")
        elif node != leader:
            change(result, ErrorCode=ErrorCode.not_leader_or_follower, Records=b"")
        elif reads_nearby and not self.is_behind:
            change(result, PreferredReadReplica=NEAREST, Records=b"")
