"""Tests the parts that need no node: hashes, retries, positions, rows and options."""

import pathlib
import pickle
import tempfile
import unittest
from datetime import UTC, datetime
from unittest import mock

import case_report
import grpc
import quorum_client as quorum
from quorum_client import Position, Record, Reset, SnapshotEnd, TableState
from quorum_client._attempts import Attempts, Kind
from quorum_client._credentials import Credentials
from quorum_client._cursor import Cursor
from quorum_client._errors import Failure
from quorum_client._identity import Identity
from quorum_client._lane import correct_outcome
from quorum_client._links import parse_bootstrap
from quorum_client._partitioner import murmur2
from quorum_client._pauses import RestartBackoff
from quorum_client._rows import Rows
from quorum_client._v1.admin_pb2 import DescribeClusterResponse
from quorum_client._v1.log_pb2 import TailResponse


def refusal(reason: str, **metadata: str) -> Failure:
    return Failure("", grpc.StatusCode.UNAVAILABLE, reason, {"outcome": "refused", **metadata})


class PartitionerTest(unittest.TestCase):
    def test_hashes_are_those_of_kafka_and_of_the_cpp_client(self) -> None:
        for key, number in {
            b"21": -973932308,
            b"foobar": -790332482,
            b"a-little-bit-long-string": -985981536,
            b"a-little-bit-longer-string": -1486304829,
            b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8": -58897971,
            b"abc": 479470107,
        }.items():
            self.assertEqual(murmur2(key), number % 2**32)
        self.assertEqual(quorum.partition_of_key("21", 1000), 340)
        self.assertEqual(quorum.partition_of_key(b"", 1), 0)


class AttemptsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 0.0
        self.renew = mock.Mock(return_value=True)

    def attempts(self, kind: Kind = Kind.IDEMPOTENT) -> Attempts:
        return Attempts(kind, 30, clock=lambda: self.now)

    def outcome(self, kind: Kind, *failures: Failure) -> quorum.QuorumError:
        """Each failure but the last one must be repeated."""
        attempts = self.attempts(kind)
        for failure in failures[:-1]:
            attempts.after(failure, self.renew)
        with self.assertRaises(quorum.QuorumError) as caught:
            attempts.after(failures[-1], self.renew)
        return caught.exception

    def test_refused_needs_a_proof_for_each_attempt(self) -> None:
        final, lost = refusal("RESTORING"), Failure.lost("")
        proxy = Failure("", grpc.StatusCode.INVALID_ARGUMENT)
        for kind, failures, wanted in [
            (Kind.IDEMPOTENT, [Failure.not_sent(""), refusal("THROTTLED"), final], "Refused"),
            (Kind.IDEMPOTENT, [lost, refusal("THROTTLED"), final], "UnknownOutcome"),
            (Kind.IDEMPOTENT, [proxy], "UnknownOutcome"),
            (Kind.IDEMPOTENT, [refusal("PRODUCER_FENCED")], "Fenced"),
            (Kind.IDEMPOTENT, [lost, refusal("PRODUCER_FENCED")], "UnknownOutcome"),
            (Kind.CHANGE, [refusal("NOT_LEADER"), lost], "UnknownOutcome"),
            (Kind.CHANGE, [Failure("", reason="REQUEST_TIMED_OUT")], "UnknownOutcome"),
            (Kind.CHANGE, [Failure("", reason="TOPIC_ALREADY_EXISTS")], "Refused"),
            (Kind.READ, [lost, refusal("REPLICA_BEHIND"), proxy], "Refused"),
        ]:
            self.assertEqual(type(self.outcome(kind, *failures)).__name__, wanted + "Error")

    def test_attempts_end_before_the_deadline_with_the_reason_of_a_node(self) -> None:
        attempts = self.attempts()
        attempts.after(refusal("STORAGE_FULL"), self.renew)
        with self.assertRaisesRegex(quorum.RefusedError, "STORAGE_FULL"):
            for _ in range(100):
                pause = attempts.after(Failure.not_sent(""), self.renew)
                self.assertLessEqual(pause, 1)
                self.now += pause
        self.assertTrue(29 < self.now < 29.8, self.now)

    def test_the_wait_that_a_node_asks_for_is_kept(self) -> None:
        failure = refusal("THROTTLED")
        failure.retry_delay = 7
        self.assertEqual(self.attempts().after(failure, self.renew), 7)

    def test_a_refused_token_gets_one_retry_and_an_expired_one_any_number(self) -> None:
        wrong, expired = refusal("UNAUTHENTICATED"), refusal("CREDENTIAL_EXPIRED")
        self.outcome(Kind.READ, expired, expired, wrong, wrong)
        self.assertEqual(self.renew.call_count, 3)
        self.renew.return_value = False
        self.outcome(Kind.READ, wrong)

    def test_only_a_stream_that_has_worked_outlasts_an_unknown_signing_key(self) -> None:
        unknown_key = refusal("UNAUTHENTICATED", cause="unknown_signing_key")
        self.outcome(Kind.READ, unknown_key, unknown_key)
        attempts = Attempts(Kind.READ, 30, worked=True)
        for _ in range(5):
            attempts.after(unknown_key, self.renew)
        self.assertEqual(self.renew.call_count, 6)
        attempts.after(refusal("UNAUTHENTICATED"), self.renew)
        with self.assertRaises(quorum.RefusedError):
            attempts.after(refusal("UNAUTHENTICATED"), self.renew)

    def test_the_codes_of_a_proxy_are_repeated_except_for_a_change(self) -> None:
        for code in ("UNAVAILABLE", "DEADLINE_EXCEEDED", "CANCELLED", "INTERNAL", "UNKNOWN"):
            failure = Failure("", grpc.StatusCode[code])
            for kind in (Kind.READ, Kind.IDEMPOTENT):
                self.assertTrue(self.outcome(kind, failure, refusal("RESTORING")).reason)
            self.assertIsInstance(self.outcome(Kind.CHANGE, failure), quorum.UnknownOutcomeError)

    def test_the_last_answer_may_tell_about_earlier_attempts(self) -> None:
        def judged(*failures: Failure) -> type:
            return type(correct_outcome(self.outcome(Kind.IDEMPOTENT, *failures), 5, 10))

        lost, unknown, refused = Failure.lost(""), quorum.UnknownOutcomeError, quorum.RefusedError
        self.assertIs(judged(refusal("OUT_OF_ORDER_SEQUENCE", expected_sequence="6")), unknown)
        self.assertIs(judged(refusal("OUT_OF_ORDER_SEQUENCE", expected_sequence="4")), refused)
        self.assertIs(judged(lost, refusal("OFFSET_MISMATCH", log_end="11")), refused)
        self.assertIs(judged(lost, refusal("OFFSET_MISMATCH", log_end="9")), unknown)

    def test_an_error_can_go_to_another_process(self) -> None:
        error = pickle.loads(pickle.dumps(self.outcome(Kind.READ, refusal("RESTORING", a="b"))))
        self.assertEqual((error.reason, error.metadata["a"]), ("RESTORING", "b"))


class IdentityTest(unittest.TestCase):
    def verdict(self, *answers: tuple[str, int | None, str]) -> str:
        """Each answer is a cluster id, a founding number, and the directory ids of its nodes."""
        identity = Identity()
        try:
            for cluster_id, number, directories in answers:
                nodes = [{"node_id": 1, "directory_id": one} for one in directories]
                identity.check(DescribeClusterResponse(
                    cluster_id=cluster_id, founding_number=number, nodes=nodes))
        except Failure as failure:
            return "other" if failure.is_other_cluster else "ask again"
        return "same"

    def test_the_founding_number_decides_and_else_a_shared_node(self) -> None:
        for wanted, *answers in [
            ("same", ("c", 5, "a"), ("c", 5, "b")),
            ("other", ("c", 5, "a"), ("d", 5, "a")),
            ("other", ("c", 5, "a"), ("c", 6, "a")),
            ("other", ("c", 5, "a"), ("c", None, "b")),
            ("ask again", ("c", 5, "a"), ("c", None, "")),
            ("same", ("c", None, "ab"), ("c", None, "bc"), ("c", None, "c")),
            ("other", ("c", None, "a"), ("c", None, "b")),
            ("other", ("c", None, "a"), ("c", 5, "b")),
            ("ask again", ("c", None, "a"), ("c", None, "")),
            ("other", ("c", None, ""), ("c", 5, "a"), ("c", 6, "a")),
        ]:
            self.assertEqual(self.verdict(*answers), wanted, answers)


class PausesTest(unittest.TestCase):
    @mock.patch("quorum_client._pauses.time")
    def test_the_pause_doubles_up_to_its_limit_and_a_quiet_minute_resets_it(self, time) -> None:
        pauses, time.monotonic.return_value = RestartBackoff(), 0
        wanted = [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 10, 10]
        self.assertEqual([pauses.note_failure(0) for _ in wanted], wanted)
        time.monotonic.return_value = 4
        self.assertEqual([pauses.left(0), pauses.left(1)], [6, 0])
        time.monotonic.return_value = 60
        self.assertEqual([pauses.left(0), pauses.note_failure(0)], [0, 0.1])


def record(offset: int, key: bytes = b"k", value: bytes | None = b"v") -> Record:
    return Record(offset, key, value, (), 0, 1)


def records(*offsets: int, next_offset: int | None = None, token: bytes = b"") -> TailResponse:
    batch = {"base_offset": 0, "leader_epoch": 1}
    batch["records"] = [{"key": b"k", "value": b"v", "offset_delta": at} for at in offsets]
    part = {"batches": [batch], "next_offset": next_offset}
    return TailResponse(records=part, last_epoch=2, resume_token=token)


def progress(next_offset: int, high_watermark: int = 0) -> TailResponse:
    part = {"next_offset": next_offset, "high_watermark": high_watermark, "topic_id": 7}
    return TailResponse(progress=part, last_epoch=1)


class CursorTest(unittest.TestCase):
    def test_the_next_stream_has_the_offset_the_epoch_and_the_topic_id(self) -> None:
        cursor = Cursor("t", 0, "latest", follow=True)
        cursor.accept(progress(3))
        events = cursor.accept(records(2, 3, next_offset=6))
        self.assertEqual(events, [record(3), Position(6, 2, 7)])
        request = cursor.request()
        self.assertEqual((request.offset, request.last_epoch, request.topic_id), (6, 2, 7))

    def test_a_loss_counts_only_if_a_delivered_record_is_lost(self) -> None:
        cursor = Cursor("t", 0, 0, follow=True)
        cursor.accept(records(3, next_offset=6))
        self.assertTrue(cursor.step_back())
        self.assertEqual((cursor.request().offset, cursor.request().last_epoch), (4, 1))
        self.assertFalse(cursor.step_back())

    def test_a_snapshot_continues_at_its_token_and_comes_whole(self) -> None:
        cursor = Cursor("t", 0, 5, follow=False)
        cursor.accept(progress(5, high_watermark=6))
        reset = TailResponse(reset={"snapshot": {"end_offset": 9}}, resume_token=b"a", last_epoch=4)
        self.assertEqual(cursor.accept(reset), [Reset(9, snapshot=True)])
        self.assertEqual(cursor.accept(records(1, 8, token=b"b")), [record(1), record(8)])
        self.assertEqual((cursor.request().resume_token, cursor.request().last_epoch), (b"b", 4))
        self.assertFalse(cursor.done)
        end = TailResponse(snapshot_end={"next_offset": 9})
        self.assertEqual(cursor.accept(end), [SnapshotEnd(9), Position(9, 4, 7)])
        self.assertTrue(cursor.done)

    def test_the_first_stream_fixes_the_end(self) -> None:
        cursor = Cursor("t", 0, "earliest", follow=False)
        self.assertTrue(cursor.request().linearizable)
        cursor.accept(progress(0, high_watermark=4))
        self.assertEqual((cursor.request().linearizable, cursor.request().min_offset), (False, 4))
        cursor.accept(progress(0, high_watermark=9))
        events = cursor.accept(records(2, 4, next_offset=9))
        self.assertEqual(events, [record(2), Position(3, 1, 7)])
        self.assertTrue(cursor.done)

    def test_no_position_of_a_table_lies_inside_a_batch(self) -> None:
        def part(base: int, delta: int, high_watermark: int, **crc: int) -> TailResponse:
            batch = {"base_offset": base, "records": [{"offset_delta": delta}], **crc}
            return TailResponse(records={"batches": [batch], "next_offset": base + delta + 1,
                                         "high_watermark": high_watermark})

        cursor = Cursor("t", 0, 0, follow=True, by_batch=True)
        for message, wanted in [
            (part(0, 0, 9), []),
            # The stream goes on at a node that lags, and then at one that does not.
            (progress(1, high_watermark=0), []),
            (progress(1, high_watermark=9), []),
            (part(0, 1, 9), []),
            (part(2, 0, 9), [2]),
            (part(3, 0, 9, crc=1), [3, 4]),
            (part(4, 0, 9), []),
            (progress(6, high_watermark=9), [6]),
            (part(6, 0, 9), []),
            (part(6, 1, 8), [8]),
        ]:
            ends = {event.offset for event in cursor.accept(message) if type(event) is Position}
            self.assertEqual(sorted(ends), wanted, message)

    def test_a_time_is_sent_in_milliseconds(self) -> None:
        cursor = Cursor("t", 0, datetime(1970, 1, 1, 0, 0, 2, tzinfo=UTC), follow=True)
        self.assertEqual(cursor.request().timestamp_ms, 2000)


class RowsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.saved = TableState({b"gone": b"1", b"same": b"2", b"new": b"3"}, Position(10, 1))
        self.changes: list[tuple[bytes, bytes | None]] = []
        self.rows = Rows(self.saved, lambda *change: self.changes.append(change))
        for event in (Reset(8, True), record(1, b"same", b"2"), SnapshotEnd(8), Position(8, 1)):
            self.rows.apply(event)

    def test_an_old_snapshot_stays_aside_until_its_log_has_closed_the_gap(self) -> None:
        self.rows.apply(record(9, b"new", b"4"))
        self.assertEqual((self.rows.state(), self.changes), (self.saved, []))
        self.rows.apply(Position(10, 1))
        self.assertEqual(self.changes, [(b"gone", None), (b"new", b"4")])
        self.assertEqual(self.rows.state().rows, {b"same": b"2", b"new": b"4"})

    def test_a_log_that_a_recovery_has_shortened_replaces_the_rows(self) -> None:
        self.rows.apply(Position(9, 2))
        self.assertEqual(self.rows.state(), TableState({b"same": b"2"}, Position(9, 2)))


class BatchTest(unittest.TestCase):
    def test_a_batch_shows_whole_and_before_its_callbacks(self) -> None:
        seen = []
        rows = Rows(None, lambda key, value: seen.append((key, len(rows.state().rows))))
        for event in (record(0, b"a"), record(1, b"absent", None), record(2, b"b")):
            rows.apply(event)
        self.assertEqual(rows.state(), TableState({}, Position(0)))
        rows.apply(Position(3))
        self.assertEqual(seen, [(b"a", 2), (b"b", 2)])

    def test_the_limit_counts_only_the_present_rows(self) -> None:
        rows = Rows(None, None, bytes_max=2500)
        for key, value in [(b"a", bytes(1000))] * 5 + [(b"b", bytes(1000)), (b"a", None)] * 2:
            rows.apply(record(0, key, value))
            rows.apply(Position(1))
        rows.apply(record(1, b"c", bytes(2000)))
        self.assertRaisesRegex(quorum.RefusedError, "2500 bytes", rows.apply, Position(2))
        rows.apply(Reset(9, True))
        rows.apply(record(1, b"a", bytes(2000)))
        self.assertRaises(quorum.RefusedError, rows.apply, record(2, b"b", bytes(2000)))


class OptionsTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.token = self.folder / "token"

    def test_bootstrap(self) -> None:
        self.assertEqual(parse_bootstrap(" a:1, dns:///a:1,,[::1]:2"), ["a:1", "[::1]:2"])
        for wrong in ("", [], "a", "a:0", "a:65536", "::1:2", "http://a:1", "a:1 b:2", ":1"):
            self.assertRaises(ValueError, parse_bootstrap, wrong)

    def test_wrong_options_and_files_are_named(self) -> None:
        def check(text: str, **options: object) -> None:
            with self.assertRaisesRegex((ValueError, OSError), text) as caught:
                Credentials(**{"tls": False, "tls_dir": None, "server_name": None,
                               "token_file": None, **options})
            self.assertNotIn("secret", str(caught.exception))

        check("token_file needs TLS", token_file=self.token)
        check("tls_server_name needs TLS", server_name="quorum")
        check("not a DNS name", tls=True, server_name="urn:quorum:test:nodes")
        check("No such file", tls=True, token_file=self.token)
        for content in (b"", b"secret\nsecret", b"secret\xff", b"secret" * 3000):
            self.token.write_bytes(content)
            check("token of at most", tls=True, token_file=self.token)
        check("token needs TLS", token="secret")
        check("token of at most", tls=True, token=lambda: "secret\nsecret")
        check("only one", tls=True, token="secret", token_file=self.token)
        check("only one", tls=quorum.Pem(), tls_dir=self.folder)
        check("both cert and key", tls=quorum.Pem(key="secret"))
        check("no PEM certificate", tls=quorum.Pem(ca=""))
        check("its unencrypted key", tls=lambda: quorum.Pem(cert="secret", key="secret"))
        self.assertNotIn("secret", repr(quorum.Pem(key="secret")))
        check("must hold ca.crt", tls_dir=self.folder)
        for name, text in [("tls.key", "must hold"), ("tls.crt", "its unencrypted key"),
                           ("ca.crt", "no PEM certificate")]:
            (self.folder / name).write_text("secret")
            check(text, tls_dir=self.folder)

    @mock.patch("quorum_client._credentials.time")
    def test_the_token_is_read_each_minute_and_a_bad_reading_keeps_the_old_one(self, time) -> None:
        def token_at(seconds: float, content: str) -> str:
            self.token.write_text(content)
            time.monotonic.return_value = seconds
            return dict(credentials.headers())["authorization"]

        time.monotonic.return_value = 0
        self.token.write_text("one\r\n")
        credentials = Credentials(True, None, None, self.token)
        self.assertEqual(token_at(59, "two"), "Bearer one")
        self.assertEqual(token_at(60, "two"), "Bearer two")
        with self.assertLogs("quorum_client", "WARNING"):
            self.assertEqual(token_at(120, ""), "Bearer two")


if __name__ == "__main__":
    case_report.main()
