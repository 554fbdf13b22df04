"""Reads the work and the trouble from the id of a session case."""

import re
import tomllib
from dataclasses import dataclass, replace
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TRANSACTIONS = ("commit", "abort", "offsets")
PRODUCERS = ("producer", "idempotent", "login", *TRANSACTIONS)
CONSUMERS = ("consumer", "group", "new-group", "new-member")
# Members that commit their offsets in transactions.
COPIERS = ("copy", "new-copy")
ID = re.compile(
    rf"""client/(?P<api>.+)/v(?P<version>\d+)/session
    (-(?P<work>{'|'.join(PRODUCERS + CONSUMERS + COPIERS)}))?
    (-in-(?P<call>finish|unflushed-end|seek|pause|close|(early-)?(position|committed|end-offset)))?
    (-(?P<trouble>.+?))??
    (-(?P<length>once|lasting))?
    (-(?P<moment>applied|on-retry))?
    (?P<options>(-with-.+?)?)
    (?P<tv2>-tv2)?""",
    re.VERBOSE,
)
# The variables that stand for the call and the settings in an id. The others have no script.
VARIABLES = {
    "unflushed-end": {"END_AFTER_MS": "100"},
    "rack": {"RACK": "rack-1"},
    "slow-polls": {"POLL_GAP_MS": "400"},
}
# What a client has to do, by the API without its dashes and the error.
DUTIES = {
    (request["api"].lower(), error["code"].lower().replace("_", "-")): error["client"]
    for request in tomllib.loads((ROOT / "vectors/client-errors.toml").read_text())["request"]
    for error in request.get("errors", [])
}


@dataclass(frozen=True)
class Case:
    id: str
    api: str
    version: int
    work: str
    trouble: str
    is_applied: bool
    is_on_retry: bool
    # `once` or `lasting`, if the error does not have its usual duration.
    length: str
    # The call during which the trouble strikes.
    call: str
    # The settings in the id.
    options: tuple[str, ...]
    transaction_version: int
    # Whether this is the longer try, which tells a client that is stuck from a slow one.
    is_long: bool = False
    # Whether the claim is about the abort of a transaction that has timed out.
    awaits_abort: bool = False
    # The harm to data that the trial looks for, in place of errors and stalls.
    harm: str | None = None

    @staticmethod
    def parse(text: str) -> "Case":
        found = ID.fullmatch(text)
        if not found:
            raise ValueError(f"{text} is not the id of a session case")
        part = found.groupdict("")
        return Case(
            text, part["api"], int(part["version"]), part["work"] or "consumer", part["trouble"],
            is_applied=part["moment"] == "applied" or part["trouble"] == "expiry-in-one-partition",
            is_on_retry=part["moment"] == "on-retry",
            length=part["length"],
            call=part["call"],
            options=tuple(part["options"].split("-with-")[1:]),
            transaction_version=2 if part["tv2"] else 1,
        )

    def calm(self) -> "Case":
        """The same work without trouble."""
        # If there is no trouble, the group protocol is what the case is about.
        work = "copy" if self.work == "new-copy" and not self.trouble else self.work
        call = f"-in-{self.call}" if self.call else ""
        options = "".join(f"-with-{option}" for option in self.options)
        version = "-tv2" if self.transaction_version == 2 else ""
        return replace(Case.parse(f"client/metadata/v13/session-{work}{call}{options}{version}"), harm=self.harm)

    @property
    def variations(self) -> set[str]:
        """How the application differs from the plain one."""
        return {self.call, *self.options, "rack" if self.trouble.startswith("replica-") else ""} - {""}

    @property
    def usual_duty(self) -> str | None:
        """The duty about the error in its usual form. None unless the trouble is an error."""
        return DUTIES.get((self.api.replace("-", ""), self.trouble), "either" if self.trouble == "unknown-server-error" else None)

    @property
    def duty(self) -> str | None:
        """None unless the trouble is an error."""
        return "either" if self.usual_duty and (self.length or self.is_on_retry) else self.usual_duty

    @property
    def lasts_until_reported(self) -> bool:
        return (self.usual_duty, self.length) == ("report", "") or (self.trouble, self.length) == ("unknown-server-error", "lasting")

    def aborts_round(self, number: int) -> bool:
        """Commits in between show what an abort has left behind."""
        return self.work == "abort" and number % 2 == 1

    @property
    def has_pause_at_expiry(self) -> bool:
        """Whether the application is paused while its first batch expires, and a later batch has time left."""
        return (self.trouble, self.harm) == ("expiry-timed-out", "duplicates")

    @property
    def has_retry_queued_at_abort(self) -> bool:
        """Whether a batch that was written still waits for a new connection when the application aborts."""
        return (self.work, self.call, self.trouble, self.harm) == ("abort", "unflushed-end", "closed", "loses")

    @property
    def has_fetch_under_way(self) -> bool:
        """Whether the coordinator closes the connection of a heartbeat while it still owes the response to a fetch."""
        return self.api == "heartbeat" and self.trouble.endswith("closed") and self.is_long

    @property
    def has_pause_in_login(self) -> bool:
        """Whether the application's thread is slow to read during the login that follows a closed heartbeat."""
        return self.has_fetch_under_way and self.mechanism is not None

    @property
    def mechanism(self) -> str | None:
        """The login that the trouble is about."""
        found = re.fullmatch("(plain|scram-sha-256|scram-sha-512)-closed", self.trouble)
        return found[1].upper() if found else None

    @property
    def may_end(self) -> bool:
        """Whether it is enough that the client reports an error."""
        is_final = self.trouble.startswith(("expiry", "denied", "topic-created-again", "log-truncated"))
        return is_final or self.duty in ("report", "either") or self.api.startswith("sasl")

    def settings(self) -> dict[str, str]:
        settings = {"WORK": self.work.replace("new-member", "new-group"), "RECORDS": "0" if self.trouble == "empty" else "6"}
        for variation in self.variations:
            settings |= VARIABLES.get(variation, {})
        if self.is_long:
            settings["METADATA_MS"] = "25000"
        if self.mechanism or self.work == "login":
            settings["MECHANISM"] = self.mechanism or "PLAIN"
        if self.has_retry_queued_at_abort:
            # After a batch that it drops as a duplicate, Apache Kafka rejects the partition's next one in the same transaction.
            settings["RECORDS"] = "2"
        if self.has_pause_in_login:
            settings["LOGIN_PAUSE_MS"] = "500"
        if self.trouble == "expiry-in-one-partition":
            settings |= {"REQUEST_MS": "1000", "DELIVERY_MS": "5000", "SEND_GAP_MS": "3500"}
        elif self.trouble == "nodes-return-elsewhere":
            # A second AddPartitionsToTxn would make up for a lost first one.
            settings["RECORD_GAP_MS"] = "0"
        elif self.trouble == "always-slow":
            settings["POLL_GAP_MS"] = "500"
        elif self.trouble == "unanswered":
            settings["REQUEST_MS"] = "2000"
        elif self.trouble.startswith("expiry"):
            settings |= {"REQUEST_MS": "1000", "DELIVERY_MS": "3000"}
            settings |= {"LAST_GAP_MS": "600"} if self.has_pause_at_expiry else {}
        elif self.trouble.startswith(("leaderless", "new-partition", "topic-created-again")):
            settings["METADATA_MS"] = "1000"
        return settings
