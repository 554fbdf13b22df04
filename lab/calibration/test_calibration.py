import asyncio
import json
import struct
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from kit import batches, messages
from kit.relay import IN_FLIGHT, NoResponse
from kit.schemas import all_definitions, named
from traffic import lists
from traffic.tap import Tap

from calibration import behaviours, certify, conditions, lapses, timers
from calibration.adapter import Harm
from calibration.answers import answer
from calibration.application import Application, Consumer
from calibration.certify import Standing
from calibration.findings import DOUBT, HARMLESS, HOLE, REFUSED_LEGAL, UNDECIDED, Ledger, kind_of
from calibration.relay import Exchange, Mutator
from calibration.treatments import DROPPED, IGNORED, REFUSED, Mistreatment
from calibration.trials import ATTEMPTS, ControlFails, Variant, patiently
from calibration.troubles import codes_in, troubles_in


def behaviour(name, profile="core"):
    return next(one for one in behaviours.of_profile(profile) if one.name == f"behaviour:{name}")


def request(api, version, **body):
    return messages.new_request(named(api, is_request=True), version, body)


def write(size, **more):
    records = batches.encode({"Records": [{"Value": "v"}]}).ljust(size, b"\0")
    return request("Produce", 9, **{"Acks": -1, "TopicData": [{"Name": b"t", "PartitionData": [{"Index": 0, "Records": records}]}]} | more)


class Broker:
    """It stands behind a hook, and keeps the API of each request that reaches it."""

    def __init__(self, hook):
        self.hook, self.seen = hook, []

    async def ask(self, asked, code=0, **fields):
        """Returns what the client gets, if the broker would answer with this code and these fields."""

        async def forward(content, port=None):
            self.seen.append(all_definitions()[messages.key_and_version(content)[0], True].api)
            response = answer(asked, code)
            response.body |= fields
            return response.content()

        IN_FLIGHT.set(1)
        return messages.decode(named(asked.definition.api, is_request=False), asked.version, await self.hook(asked.content(), forward)).body


class Conditions(unittest.TestCase):
    def chosen(self, counts):
        tap = Tap()
        tap.counts.update(counts)
        tap.requests.update({conditions.api_of(shape): 100 for shape in counts})
        return conditions.chosen([tap])

    def test_only_the_highest_class_of_an_amount_counts(self):
        amount = "Produce request: TopicData.PartitionData"
        self.assertEqual(self.chosen({f"{amount}: {name}": 5 for name in ("one", "10 to 99", "2 to 9")}), {f"{amount}: 10 to 99"})

    def test_a_shape_of_nearly_every_request_is_no_condition(self):
        stable, joining = (f"Heartbeat request: its group is {state}" for state in ("stable", "joining"))
        self.assertEqual(self.chosen({stable: 95, joining: 5, "Heartbeat request: GroupId: below 1 KiB": 5}), {joining})

    def test_an_error_counts_unless_it_needs_a_race(self):
        self.assertEqual(self.chosen({"JoinGroup response: error 79": 1, "JoinGroup response: error 14": 1}), {"JoinGroup response: error 79"})

    def test_the_conditions_of_core_are_ordinary_shapes(self):
        self.assertLessEqual(conditions.listed("core").keys(), lists.read(lists.ORDINARY).keys())


class Behaviours(unittest.IsolatedAsyncioTestCase):
    LARGE = "Produce request: TopicData.PartitionData.Records: 512 KiB or more"

    def test_names_are_distinct_and_plain(self):
        for profile in "core", "transactions", "kip-848":
            names = [one.name for one in behaviours.of_profile(profile)]
            self.assertEqual(len(names), len(set(names)))
            for name in names:
                self.assertRegex(name, r"^behaviour(:[\w.-]+){3,4}$")

    def test_a_mutant_concerns_the_versions_that_can_have_its_shape(self):
        self.assertEqual(behaviours.versions_of("OffsetFetch request: Topics: 2 to 9"), range(8))
        self.assertEqual(behaviours.versions_of("Fetch request: earlier fetches in its session: 10 to 99").start, 7)

    def test_the_first_stage_has_each_setting(self):
        checks = [f"broker/heartbeat/v{version}/{slug}" for version in (3, 4) for slug in ("a", "setting-1-a")]
        self.assertEqual(certify.sample_of(checks, behaviour("Heartbeat:session:not-reset-by-heartbeat")), checks[2:])

    def test_a_made_up_response_has_a_result_for_each_item(self):
        asked = request("OffsetFetch", 8, Groups=[{"GroupId": b"g", "Topics": [{"Name": b"t", "PartitionIndexes": [3, 5]}]}])
        response = answer(asked, 42)
        [group] = messages.decode(response.definition, 8, response.content()).body["Groups"]
        self.assertEqual([(one["PartitionIndex"], one["ErrorCode"]) for one in group["Topics"][0]["Partitions"]], [(3, 42), (5, 42)])

    def test_each_version_of_each_api_can_be_refused(self):
        def filled(fields):
            return {one.name: [filled(one.fields) if one.fields else item_of(one)] for one in fields if one.is_array}

        def item_of(field):
            return 0 if field.kind in messages.NUMBERS else b"x"

        for api in {one.api for profile in ("core", "transactions", "kip-848") for one in behaviours.of_profile(profile)}:
            definition = named(api, is_request=True)
            for version in definition.versions:
                asked = messages.decode(definition, version, request(api, version, **filled(definition.fields)).content())
                response = answer(asked, 42)
                self.assertIn(42, codes_in(messages.decode(response.definition, version, response.content()).body), (api, version))

    async def test_an_ignored_write_is_acknowledged_at_the_end_of_the_log(self):
        broker = Broker(behaviour("Produce:TopicData.PartitionData.Records-512-KiB-or-more:ignored").hook(0))
        await broker.ask(write(0), Responses=[{"Name": b"t", "PartitionResponses": [{"Index": 0, "BaseOffset": 7}]}])
        [result] = (await broker.ask(write(1 << 19)))["Responses"][0]["PartitionResponses"]
        self.assertEqual((result["ErrorCode"], result["BaseOffset"], broker.seen.count("Produce")), (0, 8, 1))

    async def test_a_refused_or_dropped_request_has_no_effect(self):
        refusing, dropping = (Broker(Mistreatment(self.LARGE, treatment)) for treatment in (REFUSED, DROPPED))
        self.assertEqual(list(codes_in(await refusing.ask(write(1 << 19)))), [42])
        with self.assertRaises(NoResponse):
            await refusing.ask(write(1 << 19, Acks=0))
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(dropping.ask(write(1 << 19)), 0.01)
        self.assertEqual(refusing.seen + dropping.seen, [])

    async def test_a_mutant_of_transactions_leaves_other_writes_alone(self):
        broker = Broker(Mistreatment(self.LARGE, IGNORED, is_in_transaction=True))
        await broker.ask(write(1 << 19))
        await broker.ask(write(1 << 19, TransactionalId=b"x"))
        self.assertEqual(broker.seen.count("Produce"), 1)

    async def test_only_one_error_is_swapped(self):
        broker = Broker(behaviour("CreateTopics:TOPIC_ALREADY_EXISTS:becomes-INVALID_REQUEST").hook(0))
        for code, seen in (36, 42), (38, 38), (0, 0):
            self.assertEqual(list(codes_in(await broker.ask(request("CreateTopics", 4, Topics=[{"Name": b"t"}]), code))), [seen])

    async def test_the_relay_loses_one_acknowledgement_after_the_write(self):
        broker = Broker(Mutator())
        broker.hook.network.loses_acknowledgement = True
        with self.assertRaises(ConnectionError):
            await broker.ask(write(0))
        await broker.ask(write(0))
        self.assertEqual(broker.seen, ["Produce", "Produce"])


class Timers(unittest.IsolatedAsyncioTestCase):
    async def done_to_kafka(self, make, *steps):
        """The APIs that a timer calls itself, if each request comes at its second and gets its code."""
        now = 0
        broker = Broker(make(lambda: now))
        with mock.patch.object(timers, "ask") as ask:
            for now, asked, code in steps:
                await broker.ask(asked, code)
        return [call.args[1] for call in ask.call_args_list]

    async def test_a_session_ends_only_if_the_member_relies_on_the_sign_that_does_not_count(self):
        member = {"GroupId": b"g", "MemberId": b"m"}
        join, beat = request("JoinGroup", 5, SessionTimeoutMs=6000, **member), request("Heartbeat", 3, **member)
        for sign, code, calls in [
            (timers.HEARTBEAT, 0, ["LeaveGroup"]),
            (timers.HEARTBEAT, 27, ["LeaveGroup"]),
            (timers.HEARTBEAT_IN_REBALANCE, 27, ["LeaveGroup"]),
            (timers.HEARTBEAT_IN_REBALANCE, 0, []),
            (timers.COMMIT, 0, []),
        ]:
            steps = (0, join, 0), (4, beat, code), (8, beat, code)
            self.assertEqual(await self.done_to_kafka(lambda clock, sign=sign: timers.Sessions(0, sign, clock=clock), *steps), calls)

    async def test_a_short_transaction_of_an_old_producer_times_out(self):
        start, end = request("InitProducerId", 4, TransactionalId=b"x", TransactionTimeoutMs=5000), request("EndTxn", 3, TransactionalId=b"x")
        for last, calls in (14, []), (16, ["InitProducerId"]):
            steps = (0, start, 0), (10, end, 0), (last, end, 0)
            self.assertEqual(await self.done_to_kafka(lambda clock: timers.Transactions(0, clock), *steps), calls)


class Lapses(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.ask = self.enterContext(mock.patch.object(lapses, "ask", mock.AsyncMock(return_value={"ErrorCode": 0})))

    async def test_a_refused_topic_takes_the_others_with_it(self):
        asked = request("CreateTopics", 3, Topics=[{"Name": b"old"}, {"Name": b"new"}])
        results = [{"Name": b"old", "ErrorCode": 36}, {"Name": b"new", "ErrorCode": 0}]
        response = await Broker(lapses.SpoiledTopics(0)).ask(asked, Topics=results)
        self.assertEqual([topic["ErrorCode"] for topic in response["Topics"]], [36, 36])
        self.assertEqual(self.ask.call_args.args[3]["TopicNames"], [b"new"])

    async def test_only_a_join_that_outlasts_its_session_removes_the_member(self):
        for session_ms, removals in (60_000, 0), (1, 1):
            join = request("JoinGroup", 3, GroupId=b"g", MemberId=b"m", SessionTimeoutMs=session_ms)
            await lapses.ExpiringJoins(0)(join.content(), lambda _: asyncio.sleep(0.05))
            self.assertEqual(self.ask.await_count, removals)

    async def test_only_a_sync_that_a_join_overtakes_gets_no_response(self):
        broker, sync = Broker(lapses.ForgottenSyncs()), request("SyncGroup", 3, GroupId=b"g")
        self.assertEqual((await broker.ask(sync, 27))["ErrorCode"], 27)

        async def overtaken(_):
            await broker.ask(request("JoinGroup", 3, GroupId=b"g"))
            return answer(sync, 27).content()

        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(broker.hook(sync.content(), overtaken), 0.05)

    async def test_a_leader_starts_a_rebalance_only_with_other_metadata(self):
        broker, generations = Broker(lapses.RepeatedJoins(0)), []
        for generation, metadata in enumerate([b"a", b"a", b"b"], 1):
            join = request("JoinGroup", 3, GroupId=b"g", MemberId=b"m", Protocols=[{"Name": b"range", "Metadata": metadata}])
            generations.append((await broker.ask(join, GenerationId=generation, Leader=b"m", Members=[{"MemberId": b"m"}]))["GenerationId"])
        self.assertEqual(generations, [1, 1, 3])


class Controls(unittest.IsolatedAsyncioTestCase):
    async def test_only_a_control_that_keeps_failing_stops_the_run(self):
        with mock.patch("sys.stderr"):
            self.assertEqual(await patiently(mock.AsyncMock(side_effect=[ControlFails()] * (ATTEMPTS - 1) + ["harm"])), "harm")
            with self.assertRaises(ControlFails):
                await patiently(mock.AsyncMock(side_effect=[ControlFails()] * ATTEMPTS + ["harm"]))


class Addresses(unittest.IsolatedAsyncioTestCase):
    async def test_no_hint_at_a_leader_leads_a_client_past_the_relay(self):
        for api, version in ("Produce", 10), ("Fetch", 16), ("ShareFetch", 1), ("ShareAcknowledge", 1):
            definition = named(api, is_request=False)
            body = definition.encode(version, {"NodeEndpoints": [{"NodeId": 1, "Host": b"127.0.0.1", "Port": 9092}]})
            forward = mock.AsyncMock(return_value=bytes(5) + body)
            response = await Mutator(ports={9092: 19092})(struct.pack(">hh", definition.key, version), forward)
            passed = definition.decode(version, response[5:])
            self.assertEqual(passed["NodeEndpoints"][0]["Port"], 19092, api)


class Witness(unittest.TestCase):
    def harm_of(self, *polled):
        """An application has written a, b and c, and polls these values and offsets."""

        class Adapter:
            async def call(self, *_, **__):
                return {"Records": [record(value, offset) for value, offset in polled]}

        def record(value, offset):
            return {"Topic": "t-orders", "Partition": 0, "Key": None, "Value": value, "Offset": offset}

        application = Application(Adapter(), "", "t")
        application.expect([record(value, offset) for offset, value in enumerate("abc")])
        try:
            asyncio.run(application.poll(Consumer("c")))
        except Harm as harm:
            return harm.kind
        return None

    def test_a_member_of_a_quiet_group_keeps_its_partitions(self):
        adapter = mock.AsyncMock(**{"call.return_value": {"Records": [], "Rebalances": [{"lost": [{"Topic": "t", "Partition": 0}]}]}})
        asyncio.run(Application(adapter, "", "t").poll(Consumer("c")))
        with self.assertRaisesRegex(Harm, "lost-partitions"):
            asyncio.run(Application(adapter, "", "t").poll(Consumer("c"), may_lose_partitions=False))

    def test_each_harm_of_a_poll(self):
        self.assertIsNone(self.harm_of(("a", 0), ("b", 1)))
        self.assertEqual(self.harm_of(("a", 0), ("c", 2)), "lost-record")
        self.assertEqual(self.harm_of(("a", 0), ("a", 0)), "repeated-record")
        self.assertEqual(self.harm_of(("a", 1)), "wrong-offset")
        self.assertEqual(self.harm_of(("x", 0)), "wrong-record")


class Findings(unittest.TestCase):
    def test_each_kind(self):
        for is_legal, harm, result, kind in [
            (False, "lost", certify.CONFORMANT, HOLE),
            (True, "lost", certify.CONFORMANT, HOLE),
            (False, "lost", certify.INCOMPLETE, UNDECIDED),
            (False, "", certify.REFUSED, DOUBT),
            (False, "", certify.PASSES_ITS_API, HARMLESS),
            (True, "", certify.INCOMPLETE, REFUSED_LEGAL),
        ]:
            self.assertEqual(kind_of(Variant("v", is_legal=is_legal), harm, Standing(result)), kind)

    def test_a_ledger_resumes_after_half_a_line(self):
        with tempfile.TemporaryDirectory() as folder:
            (file := Path(folder, "core.jsonl")).write_text('["a", ""]\n["b", "lo')
            Ledger(file).add("c", "lost")
            self.assertEqual(Ledger(file).results, {"a": "", "c": "lost"})


class Standings(unittest.TestCase):
    def standing(self, results, screen="", is_whole=True):
        with tempfile.TemporaryDirectory() as report:
            if results is not None:
                Path(report, "matrix.json").write_text(json.dumps({"peers": [{"profiles": results}]}))
            return certify.from_report(Path(report), screen, is_whole=is_whole)

    def test_the_report_decides_and_the_screen_explains(self):
        self.assertEqual(self.standing({"core@2027.3": "conformant"}), Standing(certify.CONFORMANT))
        lacking = self.standing({"core@2027.3": "not-conformant"}, "core 2027.3: it lacks Fetch\n")
        self.assertEqual(lacking, Standing(certify.REFUSED, "it lacks Fetch"))
        self.assertEqual(self.standing({"core@2027.3": "incomplete"}).result, certify.INCOMPLETE)
        self.assertEqual(self.standing({"core@2027.3": "incomplete"}, is_whole=False).result, certify.PASSES_ITS_API)
        self.assertEqual(self.standing(None, is_whole=False).result, certify.INCOMPLETE)


class Troubles(unittest.TestCase):
    def test_errors_count_once_in_a_response_and_moves_need_two_nodes(self):
        def metadata(leader, code=0):
            partitions = [{"PartitionIndex": index, "LeaderId": leader, "ErrorCode": code} for index in (0, 1)]
            return Exchange(named("Metadata", is_request=False), 12, {"Topics": [{"Name": b"t", "Partitions": partitions}]})

        traffic = [metadata(1), metadata(-1, 5), metadata(1), metadata(2), metadata(2)]
        self.assertEqual(list(troubles_in(traffic)), ["LEADER_NOT_AVAILABLE: Metadata", "leaders-move"])
