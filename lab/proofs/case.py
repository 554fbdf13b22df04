"""Reads a session case from the JSON that `kafka-conform explain` prints. docs/maintainers/session-cases.md describes it."""

import functools
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from kit.messages import slug_of
from kit.suite import Binary, SuiteError

TRANSACTIONS = ("commit", "abort", "offsets")
PRODUCERS = ("producer", "idempotent", "login", *TRANSACTIONS)
CONSUMERS = ("consumer", "group", "new-group", "new-member")
# Members that commit their offsets in transactions.
COPIERS = ("copy", "new-copy")
# The folders of `--vectors`.
FOLDERS: list[Path] = []
# The steps of the usual work, which each application does by itself.
USUAL_STEPS = {
    "open", "arm", "pause", "send", "send-to", "flush", "transact", "append", "assign", "subscribe", "drain", "settle", "stay",
    "stay-busy", "linger", "await-faults", "await-recovery", "change", "overtake", "join", "run",
}
# The settings that the work decides.
USUAL_SETTINGS = {
    "idempotent", "transactional_id", "group", "protocol", "session_timeout_ms", "rebalance_timeout_ms", "heartbeat_ms",
    "read_committed", "revoke_ms",
}
# The variables from which the applications read the other settings and steps. The rest have no script.
VARIABLES = {
    "request_timeout_ms": "REQUEST_MS", "delivery_timeout_ms": "DELIVERY_MS", "metadata_age_ms": "METADATA_MS", "rack": "RACK",
    "work_ms": "POLL_GAP_MS", "transact-unflushed": "END_AFTER_MS", "send_gap_ms": "SEND_GAP_MS", "mechanism": "MECHANISM",
    "pattern": "PATTERN", "assignor": "ASSIGNOR",
}
# These are set only to make a fault or a change show, so the control does without them.
OF_TROUBLE = ("request_timeout_ms", "delivery_timeout_ms", "metadata_age_ms", "send_gap_ms")
Step = tuple[str, Any]


@dataclass(frozen=True)
class Fault:
    """Has the keys of the JSON, but the API as ids spell it."""

    api: str
    error: str | int | None = None
    close: bool = False
    silent: bool = False
    delay_ms: int = 0
    applied: bool = False
    times: int = 1
    for_ms: int = 0
    until_reported: bool = False
    since_version: int = 0
    skip: int = 0
    change: str | None = None
    # The length of the change `outage`.
    outage_ms: int = 0
    afterwards: str | None = None
    after_fault: int | None = None
    same_node: bool = False
    optional: bool = False
    queued: bool = False
    node: int | None = None
    meanwhile: tuple[Step, ...] = ()
    part: str | None = None
    damage: str | None = None


class Deviation(NamedTuple):
    """A number in a field such as `JoinGroup.ThrottleTimeMs`, in each response with this error code."""

    field: str
    error: int
    number: int


def named(step: str | dict[str, Any]) -> Step:
    """A step or a change is its name, or an object with that one key."""
    return (step, None) if isinstance(step, str) else next(iter(step.items()))


def frozen(step: str | dict[str, Any]) -> Step:
    """A step that can be hashed. A change with a value becomes a pair too."""
    name, value = named(step)
    return name, named(value) if name == "change" else value


def fault_of(fault: dict[str, Any]) -> Fault:
    converted: dict[str, Any] = {"api": slug_of(fault["api"]), "meanwhile": tuple(map(frozen, fault.get("meanwhile", [])))}
    if isinstance(fault.get("change"), dict):
        converted["change"], converted["outage_ms"] = named(fault["change"])
    return Fault(**fault | converted)


def is_number(deviation: dict[str, Any]) -> bool:
    """Other classes are words, such as `null`."""
    return bool(deviation["class"].lstrip("-").isdigit())


def event_of(case: dict[str, Any], steps: list[Step]) -> str:
    """Names what happens beside the faults. `trial.py` and `traffic.py` have the scripts."""
    if "traffic" in case:
        return "traffic"
    for one in case.get("dialect", {}).get("deviations", []):
        if not is_number(one):
            # Apache Kafka itself lists nested transactions out of order.
            return "log-nested-aborts" if one["field"].endswith("AbortedTransactions.IsSorted") else "deviation"
    if "release" in case:
        return "release"
    names = [name for name, _ in steps]
    # The script of a change also ends it.
    changes = {named(change)[0] for name, change in steps if name == "change"} - {"elect", "catch-up"}
    if changes and "transact-unflushed" in names:
        return "a change in an unflushed end"
    if changes:
        return " and ".join(sorted(changes)) + ("-at-start" if names.index("change") < names.index("open") else "")
    if log := case.get("log"):
        if "Magic" in log[0]:
            return f"log-magic-{log[0]['Magic']}"
        return "log" if log[0]["Records"] else "log-empty-marker" if log[0].get("IsControl") else "log-empty"
    if "overtake" in names:
        return "overtake"
    if ("open", "second") in steps:
        return "idle-member" if case.get("partitions") == 1 else "second-member"
    for one in (transaction for name, transaction in steps if name == "transact"):
        if one["has_offsets"] and not (one["has_records"] and one["commits"]):
            return "offsets-without-commit"
        if not one["has_records"]:
            return "empty"
    longest_pause = max((time for name, time in steps if name == "pause"), default=0)
    return "overrun" if longest_pause > case.get("settings", {}).get("rebalance_timeout_ms", longest_pause) else ""


def options_of(case: dict[str, Any], steps: list[Step]) -> dict[str, Any]:
    """How the application differs from the plain one."""
    options = {key: value for key, value in case.get("settings", {}).items() if key not in USUAL_SETTINGS}
    options |= {name: True for name, value in steps if name not in USUAL_STEPS and value != "second"}
    options |= case.get("login", {}) | {"work_ms": case.get("work_ms"), "pattern": "pattern" in case["needs"]}
    if "mechanism" in options:
        options["mechanism"] = options["mechanism"].upper()
    if "transact-unflushed" in options:
        options["transact-unflushed"] = 100
    for (before, _), (name, time), (after, _) in zip(steps, steps[1:], steps[2:]):
        if (before, name, after) == ("send-to", "pause", "send-to"):
            options["send_gap_ms"] = time
    return {key: value for key, value in options.items() if value}


@functools.cache
def explained(case_id: str) -> dict[str, Any]:
    try:
        check = Binary().explain(case_id, *(f"--vectors={one}" for one in FOLDERS))
    except SuiteError as error:
        raise ValueError(error.message.removeprefix("error: ")) from error
    if "work" not in (check["case"] or {}):
        raise ValueError(f"{case_id} is not a session case")
    return check


@dataclass(frozen=True)
class Case:
    id: str
    api: str
    version: int
    work: str
    transaction_version: int
    options: tuple[tuple[str, Any], ...]
    faults: tuple[Fault, ...] = ()
    expect: str = "retry"
    is_quiet: bool = False
    # Whether the faults begin before the application is at work.
    is_armed_at_start: bool = False
    event: str = ""
    # Whether this is the longer try, which tells a client that is stuck from a slow one.
    is_long: bool = False
    # Whether the claim is about the abort of a transaction that has timed out.
    awaits_abort: bool = False
    # The harm to data that the trial looks for, in place of errors and stalls.
    harm: str | None = None
    # Only a case with traffic is followed step by step.
    steps: tuple[Step, ...] = ()
    # The highest version of some APIs, as ids spell them.
    caps: tuple[tuple[str, int], ...] = ()
    deviations: tuple[Deviation, ...] = ()

    @staticmethod
    def load(case_id: str) -> "Case":
        check = explained(case_id)
        case = check["case"]
        steps = list(map(named, case["steps"]))
        faults = tuple(map(fault_of, case.get("faults", [])))
        dialect, event = case.get("dialect", {}), event_of(case, steps)
        starts_armed = next(name for name, _ in steps if name in ("arm", "open", "join")) == "arm"
        return Case(
            case_id, slug_of(check["api"]), check["version"], case["work"], case.get("transaction_version", 1),
            options=tuple(options_of(case, steps).items()),
            faults=faults,
            expect=case["expect"],
            is_quiet=case.get("quiet", False),
            # An application's first round takes the place of the requests that a fault skips.
            is_armed_at_start=starts_armed and not any(fault.skip for fault in faults),
            event=event,
            caps=tuple((slug_of(api), int(versions.split("-")[-1])) for api, versions in dialect.get("caps", {}).items()),
            deviations=tuple(
                Deviation(one["field"], one["error"], int(one["class"]))
                for one in dialect.get("deviations", []) if is_number(one)
            ),
            steps=tuple(map(frozen, case["steps"])) if "traffic" in case else (),
        )

    def calm(self) -> "Case":
        """The same work without trouble, and at any version."""
        # If there is no trouble, the group protocol is what the case is about.
        work = "copy" if self.work == "new-copy" and not self.faults and not self.event else self.work
        options = tuple((key, value) for key, value in self.options if key not in OF_TROUBLE)
        return Case(f"the work {work} without trouble", "", 0, work, self.transaction_version, options, harm=self.harm)

    @property
    def variations(self) -> set[str]:
        return {key for key, _ in self.options}

    @property
    def error(self) -> str | int | None:
        """The error of the last fault that has one."""
        return next((fault.error for fault in reversed(self.faults) if fault.error), None)

    @property
    def only_closes(self) -> bool:
        return [fault.close for fault in self.faults] == [True]

    @property
    def lasts_until_reported(self) -> bool:
        return any(fault.until_reported and not fault.damage for fault in self.faults)

    def aborts_round(self, number: int) -> bool:
        """Commits in between show what an abort has left behind."""
        return self.work == "abort" and number % 2 == 1

    @property
    def has_pause_at_expiry(self) -> bool:
        """Whether the application is paused while its first batch expires, and a later batch has time left."""
        expires = "delivery_timeout_ms" in self.variations and "send_gap_ms" not in self.variations
        return expires and (self.error, self.harm) == ("REQUEST_TIMED_OUT", "duplicates")

    @property
    def reuses_sequences(self) -> bool:
        """Whether the harm is a batch that the broker takes for a repeat of one in an aborted transaction."""
        return (self.work, self.harm) == ("abort", "loses") and "transact-unflushed" in self.variations

    @property
    def has_retry_queued_at_abort(self) -> bool:
        """Whether a batch that was written still waits for a new connection when the application aborts."""
        return self.reuses_sequences and self.only_closes

    @property
    def has_fetch_under_way(self) -> bool:
        """Whether the coordinator closes the connection of a heartbeat while it still owes the response to a fetch."""
        return self.api == "heartbeat" and self.only_closes and self.is_long and not self.steps

    @property
    def has_pause_in_login(self) -> bool:
        """Whether the application's thread is slow to read during the login that follows a closed heartbeat."""
        return self.has_fetch_under_way and "mechanism" in self.variations

    @property
    def has_late_reset(self) -> bool:
        """Whether the harm is a reset by a ListOffsets response that comes after a rebalance of a classic group."""
        return (self.api, self.work, self.harm) == ("list-offsets", "group", "rereads")

    @property
    def may_end(self) -> bool:
        """Whether it is enough that the client reports an error."""
        return self.expect in ("report", "either")

    def settings(self) -> dict[str, str]:
        settings = {"WORK": self.work.replace("new-member", "new-group"), "RECORDS": "0" if self.event == "empty" else "6"}
        if self.is_long:
            settings["METADATA_MS"] = "25000"
        settings |= {VARIABLES[key]: str(value) for key, value in self.options if key in VARIABLES}
        if self.reuses_sequences:
            # Each partition needs exactly one batch of the same size. Apache Kafka rejects a batch of another size, and
            # one that follows a repeat in the same transaction.
            settings["RECORDS"] = "2"
        if self.has_pause_in_login:
            settings["LOGIN_PAUSE_MS"] = "500"
        if self.has_pause_at_expiry:
            settings["LAST_GAP_MS"] = "600"
        if self.harm == "shares":
            # A fetch has to stay open during a handover, which takes several heartbeats.
            settings["FETCH_WAIT_MS"] = "5000"
        if self.event == "readdress":
            # A second AddPartitionsToTxn would make up for a lost first one.
            settings["RECORD_GAP_MS"] = "0"
        return settings
