"""Tests the parts of tools/prove-sessions that need no broker. They need a release build."""

import asyncio
import json
import re
import sys
import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

import harm
import report
from case import Case, Fault
from judge import CONTROL, cases_of, result, with_controls
from kit.manifests import ROOT
from report import SLOW_REBALANCE, SLOW_REBALANCES, Claim
from symptom import Seen, Symptom

CLOSED = Case.load("client/heartbeat/v4/session-group-closed")
DENIED = Case.load("client/fetch/v18/session-consumer-topic-authorization-failed")
WORKS, STALLS = Symptom("works"), Symptom("no-answer", "no progress")


def row(**changed):
    about = {"symptom": {"kind": "records-stall"}}
    return {"type": "outcome", "verdict": "differs", "peer": "p@1", "case": CLOSED.id, "class": "no-answer", "about": about, **changed}


def stalled(after=None, repeats=(), **changed):
    return row(about={"symptom": {"kind": "records-stall", "stall": {"stuck": False, "repeats": repeats, "after": after}}}, **changed)


def read(text, peers=("*",), cases=("*",)):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "results.jsonl").write_bytes(text.encode())
        return report.claims(Path(folder), list(peers), list(cases))


def lines(*rows):
    return "".join(json.dumps(one, ensure_ascii=False) + "\n" for one in rows)


class Cases(unittest.TestCase):
    def test_the_steps_tell_what_happens_beside_the_faults(self):
        for text, event in {
            "end-txn/v4/session-commit-not-coordinator-applied": "", "end-txn/v4/session-abort-empty": "empty",
            "fetch/v4/session-log-empty": "log-empty", "metadata/v13/session-new-member-new-partition": "grow",
            "metadata/v13/session-group-leaderless-while-busy": "leaderless-at-start",
        }.items():
            self.assertEqual(Case.load(f"client/{text}").event, event)

    def test_the_control_has_the_same_application_without_the_faults(self):
        case = Case.load("client/produce/v13/session-abort-in-unflushed-end-closed-applied-tv2")
        self.assertEqual(case.faults, (Fault("produce", close=True, applied=True),))
        calm = case.calm()
        self.assertEqual((calm.faults, calm.variations, calm.transaction_version), ((), {"transact-unflushed"}, 2))

    def test_a_case_may_have_several_faults(self):
        lost, denied = Case.load("client/txn-offset-commit/v5/session-offsets-group-authorization-failed-on-retry").faults
        self.assertEqual((lost.close, denied.after_fault, denied.error), (True, 0, "GROUP_AUTHORIZATION_FAILED"))

    def test_a_mechanism_is_set_for_every_login(self):
        for text, mechanism in {
            "sasl-handshake/v1/session-login-late": "PLAIN", "heartbeat/v4/session-group-closed": None,
            "heartbeat/v4/session-group-scram-sha-512-closed": "SCRAM-SHA-512",
        }.items():
            self.assertEqual(Case.load(f"client/{text}").settings().get("MECHANISM"), mechanism)

    def test_any_other_id_is_refused(self):
        for text in "client/fetch/v4/session-nothing", "client/describe-configs/v1/topic":
            self.assertRaises(ValueError, Case.load, text)


class Reports(unittest.TestCase):
    def test_only_selected_session_checks_that_differ_are_claims(self):
        text = lines({"type": "run"}, row(), row(verdict="flaky"), row(case="client/fetch/v4/bytes"), row(peer="pq@1"))
        self.assertEqual(read(text, peers=["p"]), [Claim("p@1", CLOSED, "no-answer")])
        self.assertEqual(read(text, cases=["*-late"]), [])

    def test_a_report_may_be_saved_on_windows_and_quote_any_text(self):
        self.assertEqual(len(read("\ufeff" + lines(row(detail="a\u2028b")).replace("\n", "\r\n\r\n"))), 1)

    def test_a_malformed_line_is_named(self):
        for line in '{"type": "outco', "[]", '{"type": "outcome"}', lines(row(verdict="Differs")), lines(row(type="outcom")):
            with self.assertRaisesRegex(ValueError, "line 2 of"):
                read(lines(row()) + line)

    def test_every_documented_verdict_is_read(self):
        table = (ROOT / "docs/reading.md").read_text().partition("| verdict |")[2].partition("\n\n")[0]
        verdicts = re.findall(r"^\| `(.+?)` \|", table, re.MULTILINE)
        self.assertEqual(read(lines(*(row(verdict=verdict) for verdict in verdicts))), [Claim("p@1", CLOSED, "no-answer")])

    def test_only_a_stall_in_a_rebalance_has_a_stand_in(self):
        rows = stalled("SyncGroup"), stalled("Heartbeat"), stalled("SyncGroup", **{"class": "too-strict"})
        self.assertEqual([report.claim(one).stand_in for one in rows], [SLOW_REBALANCE, None, None])
        self.assertEqual(report.claim(stalled(repeats=["JoinGroup"])).stand_in, SLOW_REBALANCES)

    def test_another_symptom_of_its_class_does_not_prove_a_finding(self):
        typed = [{"about": {"symptom": {"kind": kind}}} for kind in (*report.UNSEEN, *harm.HARMS["loses"], "quoted")]
        for finding in [*typed, {"about": None}]:
            claim = report.claim(row(**finding, **{"class": "error-hidden"}))
            self.assertFalse(Symptom("error-hidden").shows(claim.kind), finding)

    def test_the_symptom_decides_and_not_the_words(self):
        stall = {"kind": "records-stall", "stall": {"stuck": True, "repeats": [], "after": "SyncGroup"}}
        (claim,) = read(lines(row(verdict="fail", about={"symptom": stall}, detail="the producer loses a record")))
        self.assertEqual((claim.kind, claim.stand_in.id), ("stuck", SLOW_REBALANCE.id))


class Harms(unittest.TestCase):
    def test_only_the_same_record_of_the_same_partition_is_read_again(self):
        said = ["record 0 1", "record 1 1", "error poll x", "error poll x"]
        self.assertEqual([len(list(harm.of_consumer(one))) for one in (said, [*said, "record 1 1"])], [0, 1])

    def test_a_round_is_compared_with_what_the_producer_was_told(self):
        for work, said, count, expected in [
            ("commit", ["round"], 6, []), ("commit", ["error poll x", "round"], 3, ["loses"]),
            ("commit", ["error send x", "round"], 0, []), ("commit", ["error send x", "round"], 3, ["commits-aborted"]),
            ("commit", ["error commit_transaction x", "error abort_transaction x"], 6, []),
            ("abort", ["round"], 0, []), ("abort", ["round"], 6, ["commits-aborted"]),
            ("idempotent", ["error send x", "round"], 3, []), ("idempotent", ["round"], 9, ["duplicates"]),
        ]:
            case = replace(CLOSED, work=work)
            found = harm.of_producer(case, ["round", *said], ["round0"] * 6 + ["round1"] * count)
            self.assertEqual([kind for kind, _ in found], expected, (work, said, count))


class Symptoms(unittest.TestCase):
    def test_a_stall_needs_an_application_that_still_runs(self):
        async def watch(script):
            seen = Seen(is_stuck=True)
            async with seen.watching([sys.executable, "-uc", script], {}):
                while seen.status is None and "waits" not in seen.lines:
                    await asyncio.sleep(0.01)
                return seen.symptom(CLOSED).kind, seen.symptom(DENIED).kind

        self.assertEqual(asyncio.run(watch("import time; print('waits'); time.sleep(600)")), ("no-answer", "error-hidden"))
        self.assertEqual(asyncio.run(watch("raise KeyError")), ("exit", "exit"))

    def test_a_stuck_abort_shows_only_after_the_error_that_leads_to_it(self):
        case = "client/metadata/v13/session-commit-nodes-return-elsewhere"

        def is_shown(call, lines):
            symptom = {"kind": "call-stalls", "call": call, "stall": {"stuck": True, "repeats": []}}
            found = report.claim(row(case=case, about={"symptom": symptom}))
            return Seen(lines, is_stuck=True).symptom(found.case).shows(found.kind)

        self.assertTrue(is_shown("abort_transaction", ["error send purged"]))
        self.assertFalse(is_shown("abort_transaction", ["error send purged", "error abort_transaction timeout"]))
        self.assertFalse(is_shown("flush", ["error send purged"]))

    def test_an_error_is_right_only_if_no_retry_mends_it(self):
        seen = Seen(["error assign denied"])
        self.assertEqual([seen.symptom(case).kind for case in (CLOSED, DENIED)], ["too-strict", "works"])

    def test_only_the_struck_transaction_may_fail(self):
        case = Case.load("client/produce/v13/session-commit-transaction-abortable")
        self.assertEqual(case.expect, "abort")
        failed = ["error send fenced", "round"]
        self.assertEqual([Seen(said).symptom(case).kind for said in (failed, failed * 2)], ["works", "too-strict"])


class Results(unittest.TestCase):
    def symptoms(self, shown, calm=WORKS, java=WORKS, case=CLOSED):
        return {("p@1", case): shown, ("p@1", case.calm()): calm, (CONTROL, case): java}

    def test_a_proof_needs_the_claimed_class_and_both_controls(self):
        for given, word in [
            ([STALLS], "proved"), ([WORKS], "NOT SEEN"), ([Symptom("exit")], "NOT SEEN"), ([Symptom("too-strict")], "NOT SEEN"),
            ([STALLS, STALLS], "VOID"), ([STALLS, WORKS, STALLS], "VOID"), ([Symptom("no proof")], "NO PROOF"),
        ]:
            self.assertEqual(result(Claim("p@1", CLOSED, "no-answer"), 1, self.symptoms(*given))[0], word, given)

    def test_a_stand_in_comes_second_and_is_named(self):
        claim = Claim("p@1", CLOSED, "no-answer", SLOW_REBALANCE)
        self.assertEqual(cases_of(claim, 1), [CLOSED])
        word, detail = result(claim, 2, self.symptoms(WORKS) | self.symptoms(STALLS, case=SLOW_REBALANCE))
        self.assertEqual(word, "proved")
        self.assertIn("slow SyncGroup", detail)
        self.assertEqual(result(claim, 2, self.symptoms(WORKS) | self.symptoms(WORKS, case=SLOW_REBALANCE))[0], "NOT SEEN")

    def test_the_control_of_a_trouble_with_topic_ids_is_a_member_that_sends_them(self):
        for api in "offset-commit", "offset-fetch":
            case = Case.load(f"client/{api}/v10/session-group-retries-unknown-topic-id")
            peer, control = with_controls("p@1", case)[-1]
            self.assertEqual((peer, control.work, control.faults), (CONTROL, "new-group", case.faults))
