"""Tests how adapters/proof/replay.py judges and compares responses. It needs neither kio nor a broker."""

import importlib
import sys
import unittest

from kit import manifests

sys.path.append(str(manifests.ADAPTERS / "proof"))
difference, expectations = map(importlib.import_module, ("difference", "expectations"))

BODY = {"ErrorCode": 0, "Topics": [{"Name": "a.b", "ErrorCode": 3, "Nodes": [2, 1]}, {"Name": "c", "ErrorCode": 0, "Nodes": []}]}


def exchange(response: dict | str, expect: dict) -> dict:
    values = {path: difference.value_at(response, path) for path in ("", *expect)}
    unmet = {path: expect.get(path) for path in expectations.unmet(response, expect)}
    return {"title": "step 0", "response": response, "values": values, "unmet": unmet}


def lines(peer: dict | str, kafka: dict, expect: dict) -> list[str]:
    return list(difference.describe([exchange(peer, expect)], [exchange(kafka, expect)]))


class Replay(unittest.TestCase):
    def test_each_matcher_accepts_and_rejects(self) -> None:
        for path, right, wrong in [
            ("Topics[Name=a.b].ErrorCode", 3, 0),
            ("Topics[].Nodes[]", [1, 2], [1]),
            ("Topics[].Nodes[]", {"in_order": [2, 1]}, {"in_order": [1, 2]}),
            ("Topics[].Nodes[]", {"all": {"at_least": 1}}, {"all": {"at_least": 2}}),
            ("Topics[].Name", {"includes": ["c"]}, {"includes": ["d"]}),
            ("Topics[].Name", {"subset_of": ["a.b", "c", "d"]}, {"subset_of": ["c"]}),
            ("Topics[2].Name", {"absent": True}, {"not": "c"}),
            ("Topics[1].Nodes", [], {"nonempty": True}),
            ("ErrorCode", {"one_of": [0, 3]}, {"not": 0}),
            ("ErrorCode", {"among": "Topics[].ErrorCode"}, {"among": "Topics[].Nodes[]"}),
        ]:
            self.assertEqual(expectations.unmet(BODY, {path: right}), [], right)
            self.assertEqual(expectations.unmet(BODY, {path: wrong}), [path], wrong)

    def test_a_peer_that_answers_like_kafka_shows_nothing(self) -> None:
        self.assertEqual(lines(BODY, BODY, {"ErrorCode": 0}), [])

    def test_an_allowed_difference_does_not_look_like_an_unmet_expectation(self) -> None:
        peer, kafka, symptom = {"ProducerId": 9}, {"ProducerId": 1}, "step 0: ProducerId is 9; Apache Kafka: 1"
        self.assertIn(symptom, lines(peer, kafka, {"ProducerId": {"not": 9}}))
        self.assertNotIn(symptom, "\n".join(lines(peer, kafka, {"ProducerId": {"not": 8}})))

    def test_a_missing_response_shows_no_field(self) -> None:
        shown = lines(expectations.SILENT, BODY, {"Topics[0].Name": "a.b"})
        self.assertEqual(shown, ["step 0: no response; Apache Kafka: a response with error 3"])
