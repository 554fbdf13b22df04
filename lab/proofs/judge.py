"""Decides whether the symptoms of an application and its controls prove a claim."""

from dataclasses import replace

from case import Case
from kit import manifests
from report import Claim
from symptom import Symptom

CONTROL = f"kafka-admin-client@{manifests.newest('kafka-admin-client')}"
# The requests that the Java client also repeats in silence while they get UNKNOWN_SERVER_ERROR.
HIDDEN_BY_JAVA = ("api-versions", "fetch", "list-offsets", "metadata", "offset-for-leader-epoch", "sasl-authenticate")
# A peer and a case.
Check = tuple[str, Case]


def with_controls(peer: str, case: Case) -> list[Check]:
    """The application has to work without the trouble, and the Java client with it."""
    is_java = peer.partition("@")[0] == CONTROL.partition("@")[0]
    is_shared = case.api in HIDDEN_BY_JAVA and case.error == "UNKNOWN_SERVER_ERROR" and case.lasts_until_reported
    # A relay can stall any client. For harm, the broker's log is the witness, and Java may do the same harm.
    return [(peer, case), (peer, case.calm()), *([] if is_java or is_shared or case.harm else [(CONTROL, for_java(case))])]


def for_java(case: Case) -> Case:
    """Only its KIP-848 member names the topics of offsets by their ids, so a classic one would never meet this trouble."""
    needs_ids = case.api in ("offset-commit", "offset-fetch") and case.error == "UNKNOWN_TOPIC_ID"
    return replace(case, work="new-group") if needs_ids and case.work == "group" else case


def lacks_control(case: Case) -> bool:
    """Whether the Java client stalls in this case too. Then nothing shows that the relay is not the cause."""
    return (case.api, case.work, case.error) == ("metadata", "group", "UNKNOWN_SERVER_ERROR") and not case.lasts_until_reported


def cases_of(claim: Claim, attempt: int) -> list[Case]:
    """The first attempt runs only the claim's own case."""
    return [claim.case, claim.stand_in] if claim.stand_in and attempt > 1 else [claim.case]


def result_in(case: Case, claim: Claim, symptoms: dict[Check, Symptom]) -> tuple[str, str]:
    shown, *controls = (symptoms[one] for one in with_controls(claim.peer, case))
    if shown.kind == "no proof":
        return "NO PROOF", shown.detail
    for who, control in zip(("without the trouble", "the Java client"), controls):
        if control.kind != "works":
            return "VOID", f"{who}: {control.kind}: {control.detail}"
    return "proved" if shown.shows(claim.kind) else "NOT SEEN", ": ".join(filter(None, shown[:2]))


def result(claim: Claim, attempt: int, symptoms: dict[Check, Symptom]) -> tuple[str, str]:
    """Returns the result of an attempt, and its reason."""
    (word, detail), *others = (result_in(case, claim, symptoms) for case in cases_of(claim, attempt))
    if word != "proved" and others and others[0][0] == "proved":
        word, detail = "proved", f"with a slow SyncGroup in place of the trouble: {others[0][1]}"
    return word, detail if attempt == 1 else f"in attempt {attempt}: {detail}"
