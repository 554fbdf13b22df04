"""Tests the shards, the news and the memory of the nightly. The news needs a release build."""

import base64
import json
import tempfile
import tomllib
import unittest
import zlib
from datetime import date
from pathlib import Path
from unittest import mock

from . import crew, memory, page, releases, runs, shards
from .runs import Finding
from .shards import Ending, Shard
from .suite import ROOT

FOLDER = tempfile.TemporaryDirectory()
LOSES = Finding("known", "It loses a record", ["client/produce/v9/a"])
STALLS = Finding("fail", "It stalls <b>", ["client/fetch/v12/b"])
ALL = ["client/produce/v9/a", "client/fetch/v12/b", "client/fetch/v13/b"]


def tearDownModule():
    FOLDER.cleanup()


def run(peer, *findings, passed=ALL, trouble=None, fault="lossy", api="Fetch"):
    """Writes a report that has these findings, and reads it as the nightly does."""
    outcomes = {case: {"verdict": "pass"} for case in passed}
    for one in findings:
        about = {"api": api, "version": 1, "symptom": {"kind": "gives-up", "message": one.title}}
        known = one.title if one.verdict == "known" else None
        row = {"verdict": one.verdict, "class": fault, "detail": one.title, "known": known}
        outcomes |= dict.fromkeys(one.cases, row if fault == "crash" else row | {"about": about})
    who = {"peer": peer, "role": "client"}
    check = {"type": "outcome", "message": "M", "api": api, "version": 1, "op": "drive", "level": "must", "elapsed_ms": 0}
    rows = [
        {"type": "run", "suite": "0.4.0", "cases_sha256": "", "seed": 1, "level": "must"},
        {"type": "peer", "language": "c", "status": "not-run" if trouble else "ran", "why": trouble, **who},
        *({**who, **check, "case": case, **row} for case, row in outcomes.items() if not trouble),
    ]
    report = Path(tempfile.mkdtemp(dir=FOLDER.name))
    (report / "results.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
    return runs.read(report)


def kinds(news):
    return [one["kind"] if isinstance(one, dict) else one.kind for one in news]


def night(nights, day, pinned=(), latest=None, failed=(), missing=()):
    by_shard = {f"judge-{one.peer}": one for one in pinned}
    endings = [Ending(name, "passed") for name in by_shard] + [Ending(name, "missing") for name in missing]
    endings.append(Ending("tests", "failed" if failed else "passed"))
    news = {} if latest is None else {"latest-c": releases.compare(pinned[0], latest)}
    nights = memory.with_tonight(nights, memory.Tonight(f"2027-01-{day:02}", "abc", endings, by_shard, news))
    return json.loads(json.dumps(nights))


class Shards(unittest.TestCase):
    def test_the_list_has_each_peer_and_each_fuzz_target(self):
        def peer(name, role, **more):
            return {"peer": name, "role": role, "in_all": True, "has_latest": False, "has_known": False, **more}

        peers = [peer("b@1", "broker", has_latest=True), peer("b@2", "broker", has_latest=True), peer("c@1", "client")]
        names = list(shards.expanded(tomllib.loads(shards.LIST.read_text())["shard"], peers))
        for name in ("judge-b@1", "judge-c@1", "interop-b@1", "interop-b@2", "stress-b@2", "load-b@2", "latest-b"):
            self.assertEqual(names.count(name), 1, name)
        self.assertFalse({"latest-c", "interop-c@1", "proofs-c@1"} & set(names))
        targets = {f"fuzz-{file.stem}" for file in (ROOT / "fuzz/fuzz_targets").glob("*.rs")}
        self.assertEqual({name for name in names if name.startswith("fuzz-")}, targets)

    def test_a_failed_step_stops_no_other_and_a_slow_one_is_stopped(self):
        with tempfile.TemporaryDirectory() as name:
            folder, day = Path(name), date(2027, 1, 2)
            shard = Shard("one", ["false $EACH", "echo $EACH $SEED > $OUT/said"], {"EACH": "x"})
            self.assertEqual(shards.run(shard, day, folder), shards.ending_of("one", folder))
            self.assertEqual((folder / "one/said").read_text(), "x 270102\n")
            self.assertEqual((shards.ending_of("one", folder).result, shards.ending_of("one", folder).step), ("failed", "false x"))
            slow = Shard("one", ["sleep 600", "touch $OUT/said"], {})
            self.assertEqual(shards.run(slow, day, folder, limit=0.5).result, "stopped")
            self.assertFalse((folder / "one/said").exists())
            self.assertEqual(shards.ending_of("other", folder).result, "missing")

    def test_shards_run_side_by_side_only_while_the_cores_have_time(self):
        def results(idle, most):
            """The first shard passes only if the second starts before its end."""
            waits = Shard("a", ["for _ in {1..20}; do test -d $OUT/../b && exit; sleep 0.1; done; false"], {})

            def share_during(pause):
                pause()
                return idle

            with tempfile.TemporaryDirectory() as name, mock.patch.multiple(crew, idle_share_during=share_during, LOOK_SECONDS=0.05):
                endings = crew.run([waits, Shard("b", ["true"], {})], date(2027, 1, 2), most, Path(name))
                self.assertEqual(Path(name, "b/log.txt").is_file(), most > 1)
                return [one.result for one in endings]

        self.assertEqual(results(idle=0.9, most=2), ["passed", "passed"])
        self.assertEqual(results(idle=0.1, most=2), ["failed", "passed"])
        self.assertEqual(results(idle=0.9, most=1), ["failed", "passed"])

    def test_ctrl_c_stops_each_shard_and_leaves_no_result(self):
        with tempfile.TemporaryDirectory() as name:

            def queue():
                yield Shard("a", ["sleep 600", "touch $OUT/said"], {})
                raise KeyboardInterrupt

            with mock.patch.object(crew, "idle_share_during", return_value=1), self.assertRaises(KeyboardInterrupt):
                crew.run(queue(), date(2027, 1, 2), 2, Path(name))
            self.assertEqual(shards.ending_of("a", Path(name)).result, "missing")
            self.assertFalse(Path(name, "a/said").exists())


class Claims(unittest.TestCase):
    def test_no_table_says_that_a_fault_is_one_bug_while_the_manual_denies_it(self):
        self.assertIn("One bug can therefore appear as several findings", (ROOT / "docs/reading.md").read_text())
        for name in "README.md", "docs/matrix.md", "tools/night/table.py":
            self.assertRegex((ROOT / name).read_text(), r"the same symptom count as one fault", name)


class Releases(unittest.TestCase):
    def test_a_fix_and_a_regression_are_news(self):
        news = releases.compare(run("c@1", LOSES), run("c@2", STALLS))
        self.assertEqual(kinds(news), ["release", "new", "fixed"])
        self.assertEqual([one.text.split(" (")[0] for one in news[1:]], [f"In Fetch, {STALLS.title}", LOSES.title])

    def test_a_fault_is_fixed_although_a_few_of_its_checks_have_another(self):
        wide = Finding("fail", "It gives up", ["client/produce/v9/a", "client/fetch/v12/b", "client/fetch/v13/b"])
        _, fixed = releases.compare(run("c@1", wide), run("c@2", LOSES))
        self.assertTrue(fixed.kind == "fixed" and fixed.text.endswith("1 of its 3 cases still do not pass"))
        other = Finding("fail", STALLS.title, ALL[1:])
        self.assertEqual(kinds(releases.compare(run("c@1", wide), run("c@2", other))), ["release", "new"])

    def test_what_was_not_judged_is_not_fixed(self):
        self.assertEqual(kinds(releases.compare(run("c@1", LOSES), run("c@2", passed=ALL[1:]))), ["release"])
        self.assertEqual(kinds(releases.compare(run("c@1", LOSES), run("c@2", trouble="error: x"))), ["no build"])
        self.assertEqual(kinds(releases.compare(None, run("c@2", STALLS))), ["release"])
        self.assertEqual(releases.compare(run("c@1"), run("c@1", STALLS)), [])

    def test_a_new_severe_fault_is_told_without_its_details(self):
        news = releases.compare(run("c@1", LOSES, fault="crash"), run("c@2", LOSES, STALLS, fault="crash"))
        self.assertEqual([(one.kind, one.text) for one in news[1:]], [("new", "A severe fault, whose details are withheld")])

    def test_versions_that_we_lack_are_news(self):
        with tempfile.TemporaryDirectory() as name:
            row = {"type": "met", "facts": {"advertised": {"3": [0, 4], "18": [0, 99], "900": [0, 0]}}}
            Path(name, "broker.jsonl").write_text(json.dumps(row))
            (news,) = releases.unknown_versions("b@2", Path(name))
            self.assertEqual(news.text, "We lack definitions of ApiVersions up to version 99, the API 900 up to version 0")


class Memory(unittest.TestCase):
    def test_news_is_told_once_and_a_moved_pin_is_compared_with_the_old_one(self):
        nights = night([], 1, [run("c@1", LOSES)], run("c@2", STALLS), failed=True)
        self.assertEqual(kinds(nights[-1]["news"]), ["release", "new", "fixed", "shard"])
        other_example = Finding("fail", STALLS.title, ["client/fetch/v13/b"])
        nights = night(nights, 2, [run("c@1", LOSES)], run("c@2", other_example), failed=True)
        self.assertEqual(nights[-1]["news"], [])
        for _ in range(2):
            nights = night(nights, 3, [run("c@2", STALLS)], run("c@2", STALLS))
            self.assertEqual(kinds(nights[-1]["news"]), ["new", "fixed", "shard"])
        self.assertEqual(["state" in one for one in nights], [False, True, True])

    def test_a_new_cause_in_a_check_that_already_failed_is_news_with_its_evidence(self):
        other = Finding("fail", "It reads int32 as unsigned", STALLS.cases)
        nights = night(night([], 1, [run("c@1", STALLS)]), 2, [run("c@1", STALLS)])
        self.assertEqual(nights[-1]["news"], [])
        (news,) = night(nights, 3, [run("c@1", other)])[-1]["news"]
        self.assertIn(other.title, news["text"])
        self.assertIn('href="index.html#client/c@1/Fetch/1"', page.news_table([news]))

    def test_a_check_that_is_no_longer_judged_is_news(self):
        dropped = run("c@1", Finding("unsupported", "It lacks Fetch", STALLS.cases), fault=None)
        self.assertEqual(kinds(night(night([], 1, [run("c@1")]), 2, [dropped])[-1]["news"]), ["new"])

    def test_a_severe_fault_is_news_once_and_its_case_is_not_stored(self):
        crashes = run("c@1", STALLS, fault="crash")
        nights = night(night(night([], 1, [run("c@1")]), 2, [crashes]), 3, [crashes])
        self.assertEqual([kinds(one["news"]) for one in nights], [[], ["new"], []])
        self.assertNotIn(STALLS.cases[0].encode(), zlib.decompress(base64.b64decode(crashes.packed())))

    def test_a_second_severe_fault_is_news_while_the_first_is_there(self):
        first, both = (run("c@1", Finding("fail", "It dies", cases), fault="crash") for cases in (ALL[:1], ALL[:2]))
        nights = night(night(night([], 1, [first]), 2, [both]), 3, [both])
        self.assertEqual([kinds(one["news"]) for one in nights], [[], ["new"], []])
        self.assertEqual(kinds(releases.compare(first, run("c@2", Finding("fail", "It dies", ALL[:2]), fault="crash"))), ["release", "new"])

    def test_a_fault_that_moves_to_another_api_is_not_fixed(self):
        moved = run("c@1", Finding("fail", STALLS.title, ALL[:1]), api="Produce")
        self.assertNotIn("fixed", kinds(night(night([], 1, [run("c@1", STALLS)]), 2, [moved])[-1]["news"]))

    def test_a_stored_file_with_a_baseline_is_continued(self):
        # A client that gives up in only one more check may have a race.
        wider = Finding("fail", STALLS.title, ALL)
        for number in 2, 3:
            nights = memory.load(ROOT / f"harness/tests/releases/nights-{number}.json")
            news = [kinds(night(nights, 3, [run("c@1", *some)])[-1]["news"]) for some in ([STALLS], [wider], [])]
            self.assertEqual(news, [[], ["new"], ["fixed"]])

    def test_a_night_without_a_whole_run_forgets_nothing(self):
        nights = night([], 1, [run("c@1", LOSES)])
        nights = night(nights, 2, missing=["judge-c@1"])
        nights = night(nights, 3, [run("c@1", trouble="go is missing")])
        nights = night(nights, 4, [run("c@1")])
        self.assertEqual([kinds(one["news"]) for one in nights], [[], [], ["no run"], ["fixed"]])

    def test_an_incomplete_load_is_told_apart_from_a_peer_that_did_not_run(self):
        runs = {f"{kind}-b@1": run("b@1", trouble="it is slow") for kind in ("judge", "load")}
        tonight = memory.Tonight("2027-01-01", "abc", [Ending(name, "passed") for name in runs], runs, {})
        texts = [one["text"] for one in memory.with_tonight([], tonight)[-1]["news"]]
        self.assertEqual(texts, ["it is slow", "Only the run under load: it is slow"])

    def test_a_check_is_listed_if_it_is_flaky_on_several_nights(self):
        def flaky(*cases):
            return [run("c@1", Finding("flaky", "It is late", list(cases)))]

        nights = night(night([], 1, flaky("client/a/v1/x", "client/a/v1/y")), 2, flaky("client/a/v1/x"))
        self.assertEqual(memory.often_flaky(nights), [("c@1", "client/a/v1/x", ["2027-01-01", "2027-01-02"])])
        self.assertEqual(nights[-1]["news"], [])

    def test_the_first_page_leaves_an_incomplete_run_to_the_line_of_its_peer(self):
        matrix = '<p class="notice"><strong>Result:</strong> incomplete: c@1</p><nav></nav><p>Incomplete: c@1</p>'
        front = page.front(matrix, night([], 1)[-1], {})
        self.assertTrue("Result:" not in front and "Incomplete: c@1" in front)

    def test_the_page_escapes_what_a_peer_says(self):
        text = page.render(night([], 1, [run("c@1")], run("c@2", STALLS)), [Ending("x<", "failed", 1, "<i>")], {})
        self.assertTrue("It stalls &lt;b&gt;" in text and "x&lt;" in text and "<b>" not in text and "<i>" not in text)

    def test_a_stored_file_of_format_1_is_shown_and_continued(self):
        nights = memory.load(ROOT / "harness/tests/releases/nights-1.json")
        self.assertEqual(memory.often_flaky(nights), [("c@1", "client/a/v1/x", ["2027-01-01", "2027-01-02"])])
        nights = night(nights, 4, [run("c@1")])
        self.assertEqual([(one["kind"], one["subject"]) for one in nights[-1]["news"]], [("fixed", "c@1"), ("shard", "tests")])
        self.assertIn("It stalls &lt;b&gt;", page.render(nights, [], {}))

    def test_a_file_that_cannot_be_read_is_refused(self):
        with tempfile.TemporaryDirectory() as name:
            file = Path(name, "nights.json")
            for text in ("", "<html>", "[]", '{"format": 4, "nights": []}'):
                file.write_text(text)
                self.assertRaises(memory.Unreadable, memory.load, file)
