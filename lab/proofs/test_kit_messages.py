"""Tests the kit's messages and batches against the codec vectors, and against bytes written from the protocol guide."""

import json
import unittest
import zlib

from kit import batches, messages
from kit.manifests import ROOT
from kit.schemas import all_definitions, named

# The correlation id, no tagged fields, a throttle time, error 27, and no tagged fields.
HEARTBEAT_RESPONSE = bytes.fromhex("00000007 00 00000005 001b 00")


def well_formed_vectors():
    """Yields the name of the message, the case, the lowest version and the bytes."""
    for file in (ROOT / "vectors/codec").glob("*.json"):
        stated = json.loads(file.read_text())
        for case in stated["cases"]:
            if case.get("rule") == "well-formed" and case.get("part", "body") == "body":
                for versions, text in case.get("bytes", {}).items():
                    if isinstance(text, str):
                        yield stated["message"], case, int(versions.split("-")[0].rstrip("+")), bytes.fromhex(text)


class Messages(unittest.TestCase):
    def test_the_bytes_of_other_codecs_come_back_unchanged(self):
        by_name = {one.api + ("Request" if one.is_request else "Response"): one for one in all_definitions().values()}
        vectors = [vector for vector in well_formed_vectors() if vector[0] in by_name]
        for name, case, version, body in vectors:
            self.assertEqual(by_name[name].encode(version, by_name[name].decode(version, body)), body, (name, case["id"]))
        self.assertGreater(len(vectors), 100)

    def test_a_request_has_the_header_and_the_fields_of_its_version(self):
        body = {"GroupId": "g", "GenerationId": 3, "MemberId": b"m"}
        for version, expected in [
            (0, "000c 0000 00000007 000163 000167 00000003 00016d"),
            # The client id stays plain, and GroupInstanceId has the default null.
            (4, "000c 0004 00000007 000163 00 0267 00000003 026d 00 00"),
        ]:
            request = messages.new_request(named("Heartbeat", is_request=True), version, body, 7, "c")
            self.assertEqual(request.content(), bytes.fromhex(expected))

    def test_a_change_keeps_the_header_and_unknown_tagged_fields(self):
        response = messages.decode(named("Heartbeat", is_request=False), 4, bytes.fromhex("00000007 010201aa 00000005 001b 010901bb"))
        response.body["ErrorCode"] = 0
        self.assertEqual(response.content(), bytes.fromhex("00000007 010201aa 00000005 0000 010901bb"))

    def test_the_header_of_an_api_versions_response_has_no_tagged_fields(self):
        response = messages.decode(named("ApiVersions", is_request=False), 3, bytes.fromhex("00000007 0023 01 00000005 00"))
        self.assertEqual(response.body, {"ErrorCode": 35, "ApiKeys": [], "ThrottleTimeMs": 5})

    def test_an_error_names_the_place(self):
        for content, expected in [
            ("00000007 00000001 000174", "it ends within Topics[0].ErrorCode"),
            ("00000007 00000001 ffff 0000", "Topics[0].Name is null"),
            ("00000007 00000000 abcd", "2 bytes are left over"),
        ]:
            with self.assertRaises(messages.Malformed) as raised:
                messages.decode(named("CreateTopics", is_request=False), 0, bytes.fromhex(content))
            self.assertEqual(str(raised.exception), expected)

    def test_bytes_after_the_last_field_are_dropped_on_request(self):
        response = messages.decode(named("Heartbeat", is_request=False), 4, HEARTBEAT_RESPONSE + b"rest", ignores_rest=True)
        self.assertEqual(response.content(), HEARTBEAT_RESPONSE)


class Batches(unittest.TestCase):
    def test_the_checksum_is_that_of_rfc_3720(self):
        for content, expected in (bytes(32), 0x8A9136AA), (b"\xff" * 32, 0x62A8AB43), (bytes(range(32)), 0x46DD794E):
            self.assertEqual(batches.crc32c(content), expected)

    def test_a_batch_has_the_layout_of_the_protocol_guide(self):
        first = {"Timestamp": 5, "Key": b"\xff", "Value": "v", "Headers": [{"Key": "h"}]}
        batch = {"BaseOffset": 3, "ProducerId": 9, "IsTransactional": True, "Records": [first, {"Timestamp": 4}]}
        checked = bytes.fromhex(
            "0010 00000001 0000000000000005 0000000000000005 0000000000000009 ffff ffffffff 00000002"
            "16 00 00 00 02ff 0276 02 0268 01"
            "0c 00 01 02 01 01 00"
        )
        expected = bytes.fromhex("0000000000000003 00000044 ffffffff 02") + batches.crc32c(checked).to_bytes(4) + checked
        self.assertEqual(batches.encode(batch), expected)
        [decoded] = batches.decode(expected + expected[:-1])
        self.assertEqual(decoded["Records"], [
            {"Timestamp": 5, "Offset": 3, "Key": {"hex": "ff"}, "Value": "v", "Headers": [{"Key": "h", "Value": None}]},
            {"Timestamp": 4, "Offset": 4, "Key": None, "Value": None, "Headers": []},
        ])

    def test_a_case_can_state_a_wrong_count_and_checksum(self):
        encoded = batches.encode({"Crc": 1, "RecordsCount": 7, "Records": [{}]})
        self.assertEqual((encoded[17:21].hex(), encoded[57:61].hex()), ("00000001", "00000007"))

    def test_only_a_message_of_magic_1_has_a_timestamp(self):
        for magic, checked in enumerate(map(bytes.fromhex, ("00 00 ffffffff 00000001 76", "01 00 0000000000000005 ffffffff 00000001 76"))):
            expected = (3).to_bytes(8) + (4 + len(checked)).to_bytes(4) + zlib.crc32(checked).to_bytes(4) + checked
            self.assertEqual(batches.old_message(magic, b"v", offset=3, timestamp=5), expected)
