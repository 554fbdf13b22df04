"""Tests which shards a night runs, and what the site publishes. The site needs a release build."""

import base64
import gzip
import json
import re
import shutil
import sys
import tempfile
import unittest
from dataclasses import asdict
from datetime import date
from pathlib import Path

from . import inputs, site, turns
from .shards import Ending, Shard
from .suite import ROOT

NIGHT = date(2027, 1, 9)
SEVERE = "client/fetch/v12/length-of-minus-two"
PUBLIC = "client/produce/v9/answer-unchanged"


def shard(name, peer="c@1", role="client", **more):
    variables = {"PEER": peer, "NAME": peer.partition("@")[0], "ROLE": role}
    return Shard(name, ["true"], variables, is_nightly=True, is_latest=name.startswith("latest-"), **more)


class Turns(unittest.TestCase):
    def chosen(self, *endings):
        shards = [shard(one.name, inputs="now") for one in endings]
        return [one.name for one in turns.of_night(shards, {one.name: one for one in endings}, NIGHT)]

    def test_what_can_have_changed_runs_however_long_it_takes(self):
        endings = [
            Ending("same", "passed", 60, "", "2027-01-01", "now"),
            Ending("changed", "passed", 9000, "", "2027-01-08", "then"),
            Ending("red", "failed", 9000, "", "2027-01-08", "now"),
            Ending("new", "missing"),
        ]
        self.assertEqual(self.chosen(*endings), ["changed", "red", "new"])

    def test_the_others_take_turns_and_a_resumed_night_does_not_grow(self):
        def passed(name, day):
            return Ending(name, "passed", 25 * 60, "", f"2027-01-0{day}", "now")

        self.assertEqual(self.chosen(passed("a", 8), passed("b", 2), passed("c", 5), passed("latest-c", 1)), ["b", "c"])
        self.assertEqual(self.chosen(passed("a", 8), passed("b", 9), passed("c", 5)), ["c"])

    def test_a_peer_depends_on_its_adapter_its_cases_and_its_judge(self):
        def changes(path):
            kadm = shard("judge", "kadm@1")
            return inputs.digest_of(kadm, {path: b"old"}) != inputs.digest_of(kadm, {path: b"new"})

        for path in "adapters/kadm/go.mod", "adapters/go-client/a.go", "vectors/client/a.json", "harness/src/judge.rs":
            self.assertTrue(changes(path), path)
        for path in "adapters/sarama/go.mod", "vectors/broker/a.json", "harness/src/report/html.rs", "docs/ci.md":
            self.assertFalse(changes(path), path)

    def test_only_a_release_above_the_pin_is_judged(self):
        def found(said):
            manifest = {"versions": ["1.9.0", "1.10.0"], "releases": {"find": [sys.executable, "-c", f"print({said!r})"]}}
            one = inputs.with_release(shard("latest-c"), manifest, ROOT)
            return one.steps, one.notes

        self.assertEqual(found("1.11.0"), (["true"], []))
        self.assertEqual(found("1.10.0"), ([], []))
        self.assertEqual(found("2.0 needs a newer Python\n1.9.5"), ([], ["2.0 needs a newer Python"]))


class Site(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shards = {}

    def ran(self, own, peer, day, cases="a", part="report"):
        who = {"peer": peer, "role": "client"}
        check = {"type": "outcome", "message": "M", "api": "Fetch", "version": 12, "op": "drive", "level": "must", "elapsed_ms": 0}
        withheld = "The report omits the bytes until the maintainers have them. `replay` shows them."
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
        for part in f"replay {PUBLIC} --peer d@1", "A severe fault", "Judged on 2027-01-04", "Judged on 2027-01-09", "news.html":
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

    def test_a_bundle_cannot_take_the_place_of_another_peer(self):
        for name in "a.zip", "b.zip":
            shutil.copy(ROOT / "harness/tests/releases/certificate-10.zip", self.root / name)
        (self.root / "0.zip").write_text("damaged")
        self.assertEqual(site.accepted_bundles(self.root, {"kadm"}), [self.root / "a.zip"])
        self.assertEqual(site.accepted_bundles(self.root, {"sample"}), [])
