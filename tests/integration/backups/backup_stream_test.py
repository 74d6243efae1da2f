"""Tests backups as tar streams, and the paths that are not files.

usage: backup_stream_test.py QUORUMD QUORUMCTL
"""

import io
import os
import signal
import subprocess
import tarfile
import time

import case_report
from backup_case import LARGE_MIB, QUORUMD, BackupCase, peak_mib
from local_cluster import wait_until


class StreamTest(BackupCase):
    def setUp(self) -> None:
        super().setUp()
        self.ctl("topic create t --partitions=12")
        self.fill("t", 100)
        self.stream, self.messages = self.outputs("backup t --to=-")

    def tearDown(self) -> None:
        self.assertEqual(os.listdir(self.staging), [])

    def test_a_large_topic_crosses_a_pipe_in_little_memory(self) -> None:
        self.fill("t", LARGE_MIB * 256, 4096)
        begun = time.monotonic()
        backup = self.spawn("backup t --to=-", stdout=subprocess.PIPE)
        restore = self.spawn("restore t --from=- --as=copy", stdin=backup.stdout)
        peak = max(peak_mib(restore), peak_mib(backup))
        print(f"pipe of {LARGE_MIB} MiB: {time.monotonic() - begun:.1f} s, {peak:.0f} MiB")
        self.assertLess(peak, 100)
        self.assertTrue(self.histories("copy") == self.histories("t"))

    def test_tar_converts_between_a_stream_and_a_directory(self) -> None:
        self.assertIn("saved t", self.messages)
        files = self.folder / "files"
        files.mkdir()
        names = subprocess.check_output(["tar", "-xv"], input=self.stream, cwd=files)
        self.assertEqual(names.split()[-1], b"manifest")
        for form in ("gnu", "pax"):
            subprocess.check_call(f"tar -H {form} -C files -cf t.tar .".split(), cwd=self.folder)
            self.assertEqual(self.ctl("verify t.tar"), self.ctl("verify files"))

    def test_truncated_streams_change_nothing(self) -> None:
        before, size = self.describe("t")["topicId"], len(self.stream)
        for end in [size * i // 97 for i in range(97)] + [size - 1024, size - 512, size - 1]:
            self.ctl("restore --from=- --replace", self.stream[:end], code=1)
        self.assertEqual(self.describe("t")["topicId"], before)
        for outcome in ("restored", "kept"):
            self.assertIn(outcome, self.ctl("restore --from=- --replace", self.stream))

    def test_only_the_files_of_the_manifest_are_used(self) -> None:
        # tearDown would find a file that has left the staging directory.
        for name in ("notes", "1-0.records", "../1-0.records"):
            self.assertEqual(self.ctl("verify -", tarfile.TarInfo(name).tobuf() + self.stream),
                             self.ctl("verify -", self.stream))
        for name, kind, message in (
            ("manifest", tarfile.REGTYPE, "twice"),
            ("1-0.records", tarfile.SYMTYPE, "link"),
            ("1-0.records", tarfile.LNKTYPE, "link"),
            ("1-0.records", tarfile.FIFOTYPE, "special"),
        ):
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = kind, "manifest" if message == "link" else ""
            self.assertIn(message, self.ctl("verify -", entry.tobuf() + self.stream, code=1))
        self.assertIn("data follows", self.ctl("verify -", self.stream * 2, code=1))
        with tarfile.open(fileobj=io.BytesIO(self.stream)) as archive:
            self.ctl("verify -", self.stream[archive.getmembers()[1].offset:], code=1)
        self.assertIn("SHA-256", self.ctl("verify -", self.stream.replace(b"k1", b"k2"), code=1))

    def test_staged_files_are_private_and_outlive_no_command(self) -> None:
        for number in (signal.SIGTERM, signal.SIGKILL):
            process = self.spawn("verify -", stdin=subprocess.PIPE, bufsize=0)
            process.stdin.write(self.stream)
            [staged] = wait_until("the files", lambda: list(self.staging.glob(".*/manifest")))
            self.ctl("verify -", self.stream)
            self.assertEqual(staged.parent.stat().st_mode & 0o777, 0o700)
            process.send_signal(number)
            self.assertEqual(process.wait(), -number)
            self.assertEqual(staged.parent.exists(), number == signal.SIGKILL)
        self.ctl("verify -", self.stream)

    def test_a_failed_output_is_no_success(self) -> None:
        closed, pipe = os.pipe()
        os.close(closed)
        for output in (pipe, os.open("/dev/full", os.O_WRONLY)):
            process = self.spawn("backup t --to=-", stdout=output, stderr=subprocess.PIPE)
            os.close(output)
            self.assertNotIn(b"saved", process.communicate()[1])
            self.assertNotEqual(process.returncode, 0)
        self.assertIn("--temp-dir", self.ctl("backup t --to=- --temp-dir=absent", code=1))

    def test_urls_terminals_and_unsupported_dashes_are_usage_errors(self) -> None:
        before = os.listdir(self.folder)
        piped = ["backup t --to=", "restore --from=", "verify ", "topic apply ", "access apply ",
                 "rewrite t --compact --to=b --from=", "append t:0 --value-file="]
        local = ["backup --all --into=", "backup t --to=b --base=", "verify - --temp-dir=",
                 "rewrite t --compact --from=a --to=", "snapshot download t:0 --to=",
                 "snapshot upload t:0 --before=1 --producer=p --from=", "doctor --bundle=",
                 "recover plan a --to=", "recover plan --to=p ", "certs client a --dir=",
                 "certs check ", "status --tls-dir=", "status --token-file="]
        for command in piped + local:
            self.assertIn("URL", self.ctl(command + "s3://bucket/a", code=2))
            self.assertIn("remote", self.ctl(command + "ann@host:/a", code=2))
            self.assertIn("$HOME", self.ctl(command + "~/a", code=2))
        for command in local:
            self.assertIn("standard input", self.ctl(command + "-", code=2))
        for path in ("-", "s3://bucket", "~/a", "host:/a"):
            words = f"format --join --cluster-id=c --node-id=1 --data-dir={path}".split()
            self.assertEqual(subprocess.call([QUORUMD, *words], cwd=self.folder), 2)
        self.ctl("backup t --to=- --base=a", code=2)
        for terminal in os.openpty():
            self.addCleanup(os.close, terminal)
        self.assertEqual(self.spawn("backup t --to=-", stdout=terminal).wait(), 2)
        self.assertEqual(self.spawn("verify -", stdin=terminal).wait(), 2)
        self.assertCountEqual(os.listdir(self.folder), before)
        self.ctl("backup t --to=./-")
        for path in ("02:00/a", "./host:/a", "host:/b"):
            self.ctl(f"backup t --to={path}")


if __name__ == "__main__":
    case_report.main()
