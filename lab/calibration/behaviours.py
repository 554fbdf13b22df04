"""Derives the mutants of behaviour from the conditions of a witness, and from the timers and rules of the specification."""

import re
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

from kit.relay import Hook
from kit.schemas import named

from . import conditions, lapses, timers
from .treatments import DROPPED, IGNORED, INVALID_REQUEST, REFUSED, UNKNOWN_SERVER_ERROR, Mistreatment, Swap
from .troubles import error_names

PREFIX = "behaviour:"
# These change something, and their success needs no answer that only the broker knows.
CAN_BE_IGNORED = (
    "Produce", "CreateTopics", "Heartbeat", "LeaveGroup", "OffsetCommit", "ConsumerGroupHeartbeat",
    "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn",
)


@dataclass(frozen=True)
class Behaviour:
    name: str
    api: str
    # Makes the hook of one trial, from the port of Apache Kafka.
    hook: Callable[[int], Hook]
    versions: range = range(2**15)
    # The clients whose control has its condition. Without any, each client may meet it.
    clients: frozenset[str] = frozenset()

    def is_kept_aside(self) -> bool:
        """A fifth of the mutants tests an edition that was not made with their help."""
        return zlib.crc32(self.name.encode()) % 5 == 0

    def concerns(self, version: int) -> bool:
        return version in self.versions


def name_of(api: str, *parts: str) -> str:
    """Each part becomes words with hyphens, so a name needs no quotes and has no character of a glob."""
    return PREFIX + ":".join([api, *(re.sub(r"[^\w.]+", "-", part) for part in parts)])


def versions_of(shape: str) -> range:
    """Those that have the field which the shape is about."""
    side, subject = shape.split(": ")[:2]
    definition = named(conditions.api_of(shape), is_request=side.endswith("request"))
    subject = "SessionEpoch" if "its session" in subject else subject
    path = next((path for path in definition.paths() if ".".join(field.name for field in path) == subject), ())
    ranges = [definition.versions, *(field.versions for field in path)]
    return range(max(one.start for one in ranges), min(one.stop for one in ranges))


def treatments_of(shape: str) -> list[str]:
    """Any check that sends the shape notices both a refusal and silence, so a hash picks one of them."""
    loud = [REFUSED, DROPPED][zlib.crc32(shape.encode()) % 2]
    return [loud, IGNORED] if conditions.api_of(shape) in CAN_BE_IGNORED else [loud]


def of_shape(shape: str, clients: frozenset[str], *, is_in_transaction: bool) -> Iterator[Behaviour]:
    api, condition = conditions.api_of(shape), shape.split(None, 1)[1].removeprefix("request: ")

    def hook(treatment: str, _port: int) -> Hook:
        return Mistreatment(shape, treatment, is_in_transaction)

    for treatment in treatments_of(shape):
        name = name_of(api, *["in a transaction"] * is_in_transaction, condition, treatment)
        yield Behaviour(name, api, partial(hook, treatment), versions_of(shape), clients)


def of_error(api: str, old: int, clients: frozenset[str]) -> Behaviour:
    new = UNKNOWN_SERVER_ERROR if old == INVALID_REQUEST else INVALID_REQUEST
    name = name_of(api, error_names()[old], f"becomes {error_names()[new]}")
    return Behaviour(name, api, lambda _: Swap(api, old, new), clients=clients)


def of_timer(api: str, timer: str, event: str, hook: Callable[[int], Hook]) -> Behaviour:
    return Behaviour(name_of(api, timer, f"not reset by {event}"), api, hook)


def of_timers(profile: str) -> Iterator[Behaviour]:
    if profile == "core":
        apis = {timers.HEARTBEAT: "Heartbeat", timers.HEARTBEAT_IN_REBALANCE: "Heartbeat", timers.COMMIT: "OffsetCommit", timers.REJOIN: "JoinGroup"}
        yield from (of_timer(api, "session", sign, partial(timers.Sessions, sign=sign)) for sign, api in apis.items())
    elif profile == "kip-848":
        hook = partial(timers.Sessions, sign=timers.HEARTBEAT, is_classic=False)
        yield of_timer("ConsumerGroupHeartbeat", "session", timers.HEARTBEAT, hook)
    elif profile == "transactions":
        yield of_timer("EndTxn", "transaction timeout", "new transaction", timers.Transactions)


def of_rules(profile: str) -> Iterator[Behaviour]:
    if profile == "core":
        yield Behaviour(name_of("CreateTopics", "one refused topic", "spoils the others"), "CreateTopics", lapses.SpoiledTopics)
        yield Behaviour(name_of("JoinGroup", "waiting member", "expires"), "JoinGroup", lapses.ExpiringJoins)
        yield Behaviour(name_of("SyncGroup", "waiting member", "misses a rebalance"), "SyncGroup", lambda _: lapses.ForgottenSyncs())
        yield Behaviour(name_of("JoinGroup", "unchanged leader", "starts no rebalance"), "JoinGroup", lapses.RepeatedJoins)


def of_profile(profile: str) -> list[Behaviour]:
    found = [*of_timers(profile), *of_rules(profile)]
    for shape, clients in conditions.listed(profile).items():
        api = conditions.api_of(shape)
        if error := conditions.ERROR.search(shape):
            found.append(of_error(api, int(error[1]), frozenset(clients)))
        else:
            # Other writes are the promise of `core`.
            found += of_shape(shape, frozenset(clients), is_in_transaction=(profile, api) == ("transactions", "Produce"))
    return found
