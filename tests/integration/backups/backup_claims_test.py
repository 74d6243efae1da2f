"""The backup commands call nothing whole, restored or corrupt that is not.

usage: backup_claims_test.py QUORUMD QUORUMCTL
"""

import os
import shutil
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import case_report
import grpc
from local_cluster import WAIT_SECONDS, wait_until
from operator_case import OperatorCase
from quorumctl_case import QUORUMD
from secure_cluster import SecureCluster


class ArchiveTest(OperatorCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.ctl("append --create orders:0 paid")
        cls.ctl("backup --all --to=backups/monday")
        cls.verified = cls.ctl("verify backups/monday").stdout

    def check_readable(self, packing: str) -> None:
        with self.subTest(packing):
            self.shell(packing)
            self.assertEqual(self.ctl("verify packed").stdout, self.verified)

    def check_no_data_loss(self, packing: str, advice: str) -> None:
        with self.subTest(packing):
            self.shell(packing)
            before = self.topic_ids()
            for command in ("verify packed", "restore --from=packed --replace"):
                said = self.ctl(command, 1).stderr
                self.assertNotIn("DATA_LOSS", said)
                self.assertRegex(said, advice)
            self.assertEqual(self.topic_ids(), before)

    def test_entries_may_have_any_directory(self) -> None:
        for arguments in ("-C backups monday", "backups", "./backups/monday/*", '-P "$PWD/backups"',
                          f"-H pax --transform=s,^,{'long/' * 40}, backups"):
            self.check_readable(f"tar -cf packed {arguments}")
        self.ctl("restore orders --from=packed --as=copy")
        self.assertEqual(self.values("copy"), ["paid"])
        self.ctl("rewrite orders --from=packed --to=rewritten --partitions=2")

    def test_other_files_are_skipped(self) -> None:
        shutil.copytree(self.folder / "backups/monday", self.folder / "copied")
        self.shell("cd copied; for file in *; do echo attributes >._$file; done; "
                   "mkdir lost+found; echo 1 >lost+found/#12; echo 1 >.DS_Store; "
                   "ln -s manifest latest; echo 1 >résumé.txt")
        self.check_readable("tar -cf packed -C copied .")

    def test_names_and_owners_need_not_be_ascii(self) -> None:
        for arguments in ("--owner=josé:1000", "--group=Bücher:1000", "--transform=s,^,März/,"):
            self.check_readable(f"tar -H pax {arguments} -cf packed -C backups/monday .")

    def test_a_compressed_archive_needs_a_pipe(self) -> None:
        for form in ("gztar", "bztar", "xztar", "zip"):
            archive = shutil.make_archive(str(self.folder / form), form, self.folder / "backups")
            self.check_no_data_loss(f"mv {archive} packed", "compress")

    def test_an_archive_needs_exactly_one_backup(self) -> None:
        self.shell("mkdir both; cp -r backups/monday both/monday; cp -rl both/monday both/tuesday")
        for arguments in ("both", "--hard-dereference both"):
            self.check_no_data_loss(f"tar -cf packed {arguments}", "twice|several|more than one")
        self.check_no_data_loss("echo 1 >notes; tar -cf packed notes", "manifest")

    def test_corruption_is_still_data_loss(self) -> None:
        self.shell("tar -c backups | sed s/paid/void/ >flipped")
        self.refuses("verify flipped", 1, "DATA_LOSS")
        self.shell("tar -cf partial --exclude=*.records backups")
        self.refuses("verify partial", 1, ".records")

    def test_a_target_that_looks_remote_gets_a_warning(self) -> None:
        for target in ("--to=remote:bucket", "--to=s3:bucket/monday", "--into=ann@host:nightly"):
            self.assertRegex(self.ctl(f"backup --all {target}").stderr, "--to=-|pipe")
        self.assertIn("local", self.ctl(
            "rewrite orders --from=backups/monday --to=drive:after --partitions=2").stderr)
        self.assertEqual(self.ctl("verify ./remote:bucket").stderr, "")
        for path in ("./other:bucket", "02:00/a", "backups2/a:b"):
            self.assertEqual(self.ctl(f"backup orders --to={path}").stderr, "")


class Interposer(grpc.GenericRpcHandler):
    """Passes calls to a node. `faults` maps a method to a function that changes its answer."""

    def __init__(self, channel: grpc.Channel) -> None:
        self.channel = channel
        self.faults: dict[str, Callable[[bytes, grpc.ServicerContext], bytes]] = {}
        self.server = grpc.server(ThreadPoolExecutor(8), [self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def service(self, details: Any) -> grpc.RpcMethodHandler:
        def relay(request: bytes, context: grpc.ServicerContext) -> bytes:
            try:
                answer = self.channel.unary_unary(details.method)(request, timeout=WAIT_SECONDS)
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata())
                context.abort(error.code(), error.details())
            fault = self.faults.get(details.method.rsplit("/", 1)[1])
            return fault(answer, context) if fault else answer

        return grpc.unary_unary_rpc_method_handler(relay)


class RepeatedRestoreTest(OperatorCase):
    def back_up(self, topic: str, value: str) -> str:
        """Returns a backup of a new topic. All of them have the same offsets and epochs."""
        self.ctl(f"topic create {topic} --config=cleanup.policy=delete")
        self.ctl(f"append {topic}:0 {value}")
        self.ctl(f"backup {topic} --to={topic}-{value}")
        self.ctl(f"topic delete {topic}")
        return f"--from={topic}-{value}"

    def test_a_topic_remembers_its_backup_after_a_trim(self) -> None:
        wrong, right = self.back_up("trimmed", "wrong"), self.back_up("trimmed", "right")
        self.ctl(f"restore {wrong}")
        offset = self.json("append trimmed:0 newer")["baseOffset"]
        self.ctl(f"topic trim trimmed:0 --before={offset}")
        self.cluster.terminate(1)
        self.cluster.start()
        self.assertEqual(self.json(f"restore {wrong} --replace")["outcome"], "kept")
        self.refuses(f"restore {right}", 5, "--replace")
        self.assertEqual(self.values("trimmed"), ["newer"])
        self.assertEqual(self.json(f"restore {right} --replace")["outcome"], "restored")
        self.assertEqual(self.values("trimmed"), ["right"])

    def test_a_topic_remembers_its_backup_after_a_compaction(self) -> None:
        self.ctl("topic create jobs --config=cleanup.policy=compact --config=segment.bytes=4096")
        self.ctl("append jobs -K=", stdin="".join(f"j{n}=new\nj{n}/worker=w\n" for n in range(20)))
        self.ctl("backup jobs --to=jobs")
        self.ctl("rewrite jobs --from=jobs --to=wrong --partitions=2")
        self.ctl("rewrite jobs --from=jobs --to=right --partitions=2 --key-delimiter=/")
        self.ctl("restore --from=wrong --replace")
        for partition in ("jobs:0", "jobs:1"):
            self.ctl(f"append {partition} --key=beat --batch=20", stdin="x\n" * 1000)
            wait_until("a compaction", lambda: "image fold" in self.ctl(
                f"quorum describe {partition}").stdout, pause=0.1)
        for backup, outcome in (("wrong", "kept"), ("right", "restored"), ("right", "kept")):
            self.assertEqual(self.json(f"restore --from={backup} --replace")["outcome"], outcome)
        self.assertNotIn("beat", self.ctl("table jobs").stdout)

    def test_a_read_that_times_out_is_no_unknown_outcome(self) -> None:
        from google.rpc import error_details_pb2
        from quorum.v1 import admin_pb2

        def time_out_one_partition(answer: bytes, _: grpc.ServicerContext) -> bytes:
            del interposer.faults["DescribeQuorum"]
            quorums = admin_pb2.DescribeQuorumResponse.FromString(answer)
            error = quorums.topics[0].partitions[0].error
            error.code = grpc.StatusCode.DEADLINE_EXCEEDED.value[0]
            error.details.add().Pack(
                error_details_pb2.ErrorInfo(reason="REQUEST_TIMED_OUT", domain="quorum.v1"))
            return quorums.SerializeToString()

        def stay_silent(answer: bytes, context: grpc.ServicerContext) -> bytes:
            ended = threading.Event()
            if context.add_callback(ended.set):
                ended.wait()
            return answer

        interposer = Interposer(self.enterContext(self.cluster.channel(1)))
        self.addCleanup(interposer.server.stop, 0)
        restore = (f"restore {self.back_up('slow', 'old')} --replace --direct "
                   f"--bootstrap={interposer.address}")
        self.ctl(restore)
        self.ctl("append slow:0 newer")
        interposer.faults = {"DescribeQuorum": time_out_one_partition}
        with self.subTest("one partition's entry"):
            self.assertEqual(self.json(restore)["outcome"], "kept")
            self.assertEqual(interposer.faults, {})
        for method in ("DescribeTopic", "ListOffsets"):
            interposer.faults = {method: stay_silent}
            with self.subTest(method):
                self.ctl(f"{restore} --timeout=1s", 4)
        self.assertEqual(self.values("slow"), ["old", "newer"])


class HiddenTopicsTest(OperatorCase):
    cluster: SecureCluster

    @classmethod
    def make_cluster(cls, folder: Path) -> SecureCluster:
        return SecureCluster(QUORUMD, str(folder), 1)

    def test_a_series_neither_grows_nor_shrinks_while_a_topic_is_hidden(self) -> None:
        def back_up(code: int) -> str:
            return self.ctl(f"backup --all --into=nightly --keep=1 {job}", code).stderr

        def series() -> list[str]:
            return sorted(os.listdir(self.folder / "nightly"))

        self.environment["QUORUM_TLS_DIR"] = self.cluster.admin_dir
        job = f"--tls-dir={self.cluster.authority.issue('job')}"
        for topic in ("shop", "bank"):
            self.ctl(f"topic create {topic}")
            self.ctl(f"access grant cn:job read {topic}")
        back_up(0)
        last_of_bank = series()
        self.ctl("access revoke cn:job read bank")
        self.assertIn("only 1 of the cluster's 2 topics", back_up(7))
        self.assertEqual(series(), last_of_bank)
        self.ctl("topic delete bank")
        back_up(0)
        self.assertEqual(len(series()), 1)
        self.assertNotEqual(series(), last_of_bank)


if __name__ == "__main__":
    case_report.main()
