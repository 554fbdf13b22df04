"""Tests which shards a night runs, and what the site publishes. The site needs a release build."""

import base64
import gzip
import json
import re
import shutil
import sys
import tempfile
import unittest
from dataclasses import asdict, replace
from datetime import date
from pathlib import Path

from . import inputs, site, table, turns
from .shards import Ending, Shard
from .suite import ROOT

NIGHT = date(2027, 1, 9)
SEVERE = "client/fetch/v12/length-of-minus-two"
PUBLIC = "client/produce/v9/answer-unchanged"


def shard(name, peer="c@1", role="client", **more):
    variables = {"PEER": peer, "NAME": peer.partition("@")[0], "ROLE": role}
    return Shard(name, ["true"], variables, is_nightly=True, is_latest=name.startswith("latest-"), **more)


class Turns(unittest.TestCase):
    def chosen(self, *endings, minutes=55):
        """Each shard takes as long as it did before."""
        shards = [shard(one.name, inputs="now", is_by_turns=one.name.startswith("interop-")) for one in endings]
        by_name, ran = {one.name: one for one in endings}, []
        for one in turns.of_night(shards, by_name, NIGHT, lambda: 60 * minutes - sum(by_name[name].seconds for name in ran)):
            ran.append(one.name)
        return ran

    def test_what_can_have_changed_runs_however_long_it_takes(self):
        endings = [
            Ending("same", "passed", 60, "", "2027-01-01", "now"),
            Ending("changed", "passed", 9000, "", "2027-01-08", "then"),
            Ending("red", "failed", 9000, "", "2027-01-08", "now"),
            Ending("new", "missing"),
        ]
        self.assertEqual(self.chosen(*endings), ["changed", "red", "new"])

    def test_the_others_take_turns_and_none_runs_twice_in_a_night(self):
        def passed(name, day):
            return Ending(name, "passed", 25 * 60, "", f"2027-01-0{day}", "now")

        self.assertEqual(self.chosen(passed("a", 8), passed("b", 2), passed("c", 5), passed("latest-c", 1)), ["b", "c"])
        self.assertEqual(self.chosen(passed("a", 9), passed("b", 9), passed("c", 5)), ["c"])

    def test_a_shard_by_turns_waits_for_time_unless_it_is_red(self):
        endings = [
            Ending("same", "passed", 60, "", "2027-01-01", "now"),
            Ending("interop-changed", "passed", 60, "", "2027-01-08", "then"),
            Ending("interop-new", "missing"),
            Ending("interop-red", "failed", 60, "", "2027-01-08", "now"),
        ]
        self.assertEqual(self.chosen(*endings, minutes=0), ["interop-red"])
        self.assertEqual(self.chosen(*endings), ["interop-red", "interop-new", "interop-changed", "same"])

    def test_a_peer_depends_on_its_adapter_its_cases_and_its_judge(self):
        def changes(path):
            kadm = shard("judge", "kadm@1")
            return inputs.digest_of(kadm, {path: b"old"}) != inputs.digest_of(kadm, {path: b"new"})

        for path in "adapters/kadm/go.mod", "adapters/go-client/a.go", "vectors/client/a.json", "harness/base/src/judge.rs":
            self.assertTrue(changes(path), path)
        for path in "adapters/sarama/go.mod", "vectors/broker/a.json", "harness/report/src/render/html.rs", "docs/ci.md":
            self.assertFalse(changes(path), path)
        self.assertFalse(changes("adapters/proof/replay.py"))

    def test_a_tool_is_an_input_only_of_the_shards_that_run_it(self):
        def changes(step):
            one = replace(shard("load", "kfake@1", "broker"), steps=[step])
            return len({inputs.digest_of(one, {"tools/stress-broker": content}) for content in (b"old", b"new")}) == 2

        self.assertEqual([changes("tools/stress-broker $PEER"), changes("kafka-conform matrix")], [True, False])

    def test_only_a_release_above_the_pin_is_judged(self):
        def found(said):
            manifest = {"versions": ["1.9.0", "1.10.0"], "releases": {"find": [sys.executable, "-c", f"print({said!r})"]}}
            one = inputs.with_release(shard("latest-c"), manifest, ROOT)
            return one.steps, one.notes

        self.assertEqual(found("1.11.0"), (["true"], []))
        self.assertEqual(found("1.10.0"), ([], []))
        self.assertEqual(found("2.0 needs a newer Python\n1.9.5"), ([], ["2.0 needs a newer Python"]))


class Table(unittest.TestCase):
    def test_each_bundled_peer_has_a_dated_line_and_each_product_one_in_the_head(self):
        def peer(name, title, core, score, **others):
            results = {"core": (core, "")} | {profile: (result, "") for profile, result in others.items()}
            profiles = [{"name": key, "edition": "2027.2", "result": one, "nearness": near} for key, (one, near) in results.items()]
            profiles[0]["score"] = dict(zip(("faults", "broken", "kept", "not_shown"), score, strict=True))
            summary = {"title": title, "about": name.partition("@")[2], "profiles": profiles}
            return {"peer": name, "role": "broker", "summary": summary}

        peers = [
            peer("a@1", "A", "not conformant", (1, 1, 3, 6)),
            peer("b@1.9", "B", "conformant", (0, 0, 10, 0), acls="conformant", quotas="not offered", topics="not conformant"),
            peer("b@1.10", "B", "not conformant", (2, 2, 8, 0)),
            peer("submitted@1", "<b>", "conformant", (0, 0, 10, 0)),
        ]
        text = table.render({"peers": peers}, {"a@1": "2027-01-02", "b@1.9": "2027-01-09", "b@1.10": "2027-01-09"})
        head, _, whole = text.partition("<!-- matrix -->")
        self.assertEqual(re.findall(r"^\| ([AB]) \| (.*?) \|", head, re.MULTILINE), [("A", "✗ 1 fault"), ("B", "✗ 2 faults")])
        self.assertIn("from 2027-01-02 to 2027-01-09", head)
        self.assertIn("| B | 1.9 | ✓ conformant | 0 | 10 | 0 | 1 of 2: acls | 2027-01-09 |\n| A | 1 |", whole)
        self.assertNotIn("<b>", text)

    def test_the_readme_has_the_head_of_the_page_in_the_docs(self):
        readme, page = ((ROOT / path).read_text().split("matrix-head -->")[1] for path in ("README.md", "docs/matrix.md"))
        self.assertTrue(readme == page and "| ✓ " in page)


class Site(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shards = {}

    def ran(self, own, peer, day, cases="a", part="report"):
        who = {"peer": peer, "role": "client"}
        check = {"type": "outcome", "message": "M", "api": "Fetch", "version": 12, "op": "drive", "level": "must", "elapsed_ms": 0}
        withheld = "The report omits the bytes until the maintainers have them. `certify` with its case shows them."
        rows = [
            {"type": "run", "suite": "0.4.0", "cases_sha256": cases, "seed": 1, "level": "must", "started": f"{day} 02:00 UTC"},
            {"type": "peer", "language": "c", "status": "ran", "why": None, **who},
            {**who, **check, "case": PUBLIC, "verdict": "fail", "class": "lossy", "detail": "It loses a record"},
            {**who, **check, "case": SEVERE, "verdict": "known", "class": "crash", "detail": withheld, "known": "Minus two kills it"},
        ]
        folder = self.root / "night" / own.name
        (folder / part).mkdir(parents=True)
        (folder / part / "results.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
        (folder / "shard.json").write_text(json.dumps(asdict(Ending(own.name, "passed", 1, "", day))))
        self.shards[own.name] = own

    def published(self, night=NIGHT):
        """The text of each file of the site, with its packed parts."""
        self.assertTrue(site.make(self.shards, night, self.root / "night", self.root / "site"))
        texts = {}
        for file in filter(Path.is_file, (self.root / "site").rglob("*")):
            text = file.read_text(errors="replace")
            packed = re.findall(r'data-packed="([^"]+)"', text)
            texts[str(file.relative_to(self.root / "site"))] = text + "".join(gzip.decompress(base64.b64decode(one)).decode() for one in packed)
        return texts

    def test_no_file_leads_to_a_severe_fault_and_each_result_has_its_date(self):
        self.ran(shard("judge-c@1"), "c@1", "2027-01-09")
        self.ran(shard("judge-d@1", "d@1"), "d@1", "2027-01-04", cases="b")
        texts = self.published()
        for name, text in texts.items():
            self.assertFalse("length-of-minus-two" in text or "Minus two" in text, name)
        for part in f"d@1 --case {PUBLIC}", "A severe fault", "Judged on 2027-01-04", "Judged on 2027-01-09", "news.html":
            self.assertIn(part, texts["index.html"])

    def test_a_shard_speaks_only_for_its_peer_and_the_history_outlasts_the_site(self):
        self.ran(shard("judge-c@1"), "c@1", "2027-01-09")
        self.ran(shard("judge-d@1", "d@1"), "c@1", "2027-01-09")
        self.ran(shard("latest-c"), "other@1", "2027-01-09")
        self.ran(shard("latest-d", "d@1"), "c@2", "2027-01-09", part="latest")
        texts = self.published()
        self.assertEqual([one["peer"] for one in json.loads(texts["matrix/matrix.json"])["peers"]], ["c@1"])
        self.assertNotIn("c@2", texts["news.html"])
        shutil.rmtree(self.root / "site")
        self.assertEqual(len(json.loads(self.published(date(2027, 1, 10))["nights.json"])["nights"]), 2)

    def test_the_rows_of_all_peers_are_kept_beside_the_site(self):
        self.ran(shard("judge-c@1"), "c@1", "2027-01-09")
        self.ran(shard("judge-d@1", "d@1"), "d@1", "2027-01-09")
        self.assertFalse([name for name in self.published() if name.endswith((".jsonl", ".xml"))])
        for name in "results.jsonl", "junit.xml":
            text = (self.root / "site-private" / name).read_text()
            self.assertTrue("c@1" in text and "d@1" in text and PUBLIC in text, name)

    def test_no_file_of_a_latest_release_stops_the_site_or_fills_it(self):
        self.ran(shard("judge-c@1"), "c@1", "2027-01-09")
        ending = '{"result": "failed", "seconds": %s, "step": "\\ud800"}'
        for number, text in enumerate(["[]", ending % "1e999", ending % "1"]):
            self.ran(shard(f"latest-{number}"), "c@2", "2027-01-09", part="latest")
            (self.root / f"night/latest-{number}/shard.json").write_text(text)
        (self.root / "night/latest-2/notes.txt").write_text("".join(f"note {number}\n" for number in range(100_000)))
        self.ran(shard("latest-3"), "c@2", "2027-01-09", part="latest")
        (self.root / "night/latest-3/offered").mkdir()
        (self.root / "night/latest-3/offered/a.jsonl").write_text("[" * 100_000)
        texts = self.published()
        self.assertLess(len(texts["nights.json"]), 100_000)
        self.assertIn("The files of its latest release are damaged", texts["news.html"])

    def test_the_site_has_the_evidence_that_a_plain_or_a_packed_part_links_to(self):
        packed = base64.b64encode(gzip.compress(b'<a href="evidence/b.pcap">')).decode()
        matrix = f'<a href="evidence/a.txt"></a><a href="evidence/../c"></a><div data-packed="{packed}"></div>'
        self.assertEqual(site.evidence_of(matrix), {"evidence/a.txt", "evidence/b.pcap"})

    def test_a_bundle_cannot_take_the_place_of_another_peer(self):
        for name in "a.zip", "b.zip":
            shutil.copy(ROOT / "harness/tests/releases/certificate-10.zip", self.root / name)
        (self.root / "0.zip").write_text("damaged")
        self.assertEqual(site.accepted_bundles(self.root, {"kadm"}), [self.root / "a.zip"])
        self.assertEqual(site.accepted_bundles(self.root, {"sample"}), [])
