import asyncio
import unittest
from fnmatch import fnmatchcase

from kit import batches, frames, messages
from kit.launch import HOST
from kit.manifests import ROOT
from kit.schemas import named

from . import gaps
from .fields import of_message
from .states import States
from .tap import Tap


def message(api, version, body, *, is_request=True):
    definition = named(api, is_request=is_request)
    return messages.Message(definition, version, b"", definition.decode(version, definition.encode(version, body)))


def write(partitions, acks=-1, **batch):
    records = batches.encode({"Records": [{"Value": "v"}] * 12} | batch)
    return {"Acks": acks, "TopicData": [{"Name": b"t", "PartitionData": [{"Index": index, "Records": records} for index in range(partitions)]}]}


class Fields(unittest.TestCase):
    def test_a_write_has_the_classes_of_its_partitions_and_batches(self):
        shapes = set(of_message(message("Produce", 8, write(14, Codec="gzip"))))
        for shape in [
            "Acks: -1",
            "TransactionalId: null",
            "TopicData: one",
            "TopicData.PartitionData: 10 to 99",
            "TopicData.PartitionData.Records: below 1 KiB",
            "TopicData.PartitionData.Records: records in a batch: 10 to 99",
            "TopicData.PartitionData.Records: compression: gzip",
        ]:
            self.assertIn(f"Produce request: {shape}", shapes)

    def test_a_response_has_only_its_errors(self):
        topics = [{"Name": b"t", "Partitions": [{"ErrorCode": 0}, {"ErrorCode": 22}]}]
        self.assertEqual(list(of_message(message("OffsetCommit", 8, {"Topics": topics}, is_request=False))), ["OffsetCommit response: error 22"])


class Gaps(unittest.TestCase):
    def test_each_reason_is_about_a_shape_of_real_traffic(self):
        shapes = [line.split(None, 1)[1] for line in (ROOT / "vectors/shapes.txt").read_text().splitlines()]
        self.assertEqual([glob for glob in gaps.reasons() if not any(fnmatchcase(shape, glob) for shape in shapes)], [])

    def test_ordinary_writes_have_no_excuse(self):
        self.assertIsNone(gaps.reason_for("Produce request: in flight with Acks 0: 16 or more"))
        self.assertIsNone(gaps.reason_for("Produce request: TopicData.PartitionData.Records: 512 KiB or more"))


class Earlier(unittest.TestCase):
    def test_a_member_gets_older_than_its_session_timeout(self):
        states, join = States(), message("JoinGroup", 3, {"GroupId": b"g", "SessionTimeoutMs": 6000})
        self.assertIn("JoinGroup request: its group is empty", list(states.of_request(join, 0)))
        states.note_response(join, message("JoinGroup", 3, {"MemberId": b"m", "Members": [{}, {}]}, is_request=False), 0)
        heartbeat = message("Heartbeat", 3, {"GroupId": b"g", "MemberId": b"m"})
        young = ["Heartbeat request: its group is syncing", "Heartbeat request: members of its group: 2 to 9"]
        self.assertEqual(list(states.of_request(heartbeat, 5)), young)
        old = "Heartbeat request: its member is older than its session timeout, and its group is syncing"
        self.assertEqual(list(states.of_request(heartbeat, 7)), [*young, old])

    def test_a_batch_is_a_repeat_only_in_its_epoch(self):
        states = States()
        first, repeat, renewed = (list(states.of_request(message("Produce", 8, write(1, ProducerId=7, ProducerEpoch=epoch, BaseSequence=0)), 0)) for epoch in (0, 0, 1))
        self.assertEqual((first, repeat), (["Produce request: earlier batches of its producer: none"], ["Produce request: it is a repeat"]))
        self.assertEqual(renewed, ["Produce request: its producer has a higher epoch than before", *first])


class InFlight(unittest.IsolatedAsyncioTestCase):
    async def test_the_tap_counts_the_requests_that_wait_on_one_connection(self):
        async def answer_after_six(reader, writer):
            requests = [await frames.receive(reader) for _ in range(6)]
            writer.writelines(frames.framed(request[4:8] + bytes(2)) for request in requests)
            await reader.read()
            writer.close()

        tap = Tap()
        async with await asyncio.start_server(answer_after_six, HOST, 0) as broker, tap.before(broker.sockets[0].getsockname()[1]) as relay:
            reader, writer = await asyncio.open_connection(HOST, relay.port)
            for number in range(6):
                writer.write(frames.framed(messages.new_request(named("Heartbeat", is_request=True), 0, {}, number).content()))
            for _ in range(6):
                await frames.receive(reader)
            writer.close()
        depths = {shape.removeprefix("Heartbeat request: in flight: ") for shape in tap.shapes if "in flight" in shape}
        self.assertEqual(depths, {"one", "2 to 5", "6 to 15"})
