"""Installs a lock of one small package from a channel on this machine, and gives the installer a
missing network, a changed package, a full disk and a wrong platform."""

import errno
import functools
import hashlib
import http.server
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import threading
import unittest
import venv
import zipfile
from pathlib import Path
from unittest import mock

import case_report
from local_cluster import free_port

ROOT = Path(__file__).resolve().parents[3]
PACKAGE = "linux-64/greet-1.0-0.tar.bz2"
sys.path.insert(0, str(ROOT / "tools/install"))

import locks  # noqa: E402
import other_registries  # noqa: E402
import toolchain as installer  # noqa: E402


def package():
    index = {"name": "greet", "version": "1.0", "build": "0", "build_number": 0, "depends": [],
             "subdir": "linux-64"}
    files = {"info/index.json": json.dumps(index), "info/files": "bin/greet\n",
             "info/licenses/COPYING": "free", "bin/greet": "#!/bin/sh\necho hello\n"}
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:bz2") as archive:
        for name, text in files.items():
            info = tarfile.TarInfo(name)
            info.size, info.mode = len(text), 0o755
            archive.addfile(info, io.BytesIO(text.encode()))
    return stream.getvalue()


def write_zip(path, files):
    path.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(path, "w") as archive:
        for name, text in files.items():
            archive.writestr(name, text)


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *unused):
        pass


class InstallTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = self.folder / "clone"
        shutil.copytree(ROOT / "tools", self.clone / "tools", symlinks=True)
        shutil.copytree(locks.FOLDER, self.clone / "third_party/toolchain")
        shutil.copy(ROOT / "dev", self.clone)
        self.served = self.folder / "channel/conda-forge" / PACKAGE
        self.served.parent.mkdir(parents=True)
        self.served.write_bytes(data := package())
        self.lock = self.clone / "third_party/toolchain/grpcurl.lock"
        self.lock.write_text(f"{PACKAGE} {len(data)} {hashlib.sha256(data).hexdigest()}\n")
        handler = functools.partial(QuietHandler, directory=self.folder / "channel")
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.environment = dict(os.environ, XDG_CACHE_HOME=str(self.folder / "cache"),
                                CONDA_CHANNEL_ALIAS=f"http://127.0.0.1:{server.server_port}",
                                no_proxy="127.0.0.1")

    def dev(self, *words, code=0):
        done = subprocess.run([self.clone / "dev", *words], env=self.environment,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def assert_installs(self):
        prefix = Path(self.dev("toolchain", "grpcurl").stdout.strip())
        self.assertEqual(subprocess.check_output([prefix / "bin/greet"]), b"hello\n")
        self.assertEqual((prefix / "licenses/greet/COPYING").read_text(), "free")
        return prefix

    def test_a_lock_is_installed_once_and_bash_finds_the_same_folder(self):
        prefix = self.assert_installs()
        self.served.unlink()
        found = subprocess.check_output(
            ["bash", "-c", f"source {self.clone}/tools/dev/common.bash; toolchain grpcurl"],
            env=self.environment, text=True)
        self.assertEqual(found, f"{prefix}\n")

    def test_without_micromamba_it_is_installed_by_rattler(self):
        programs = self.folder / "programs"
        programs.mkdir()
        for name in ("bash", "dirname", "uname"):
            (programs / name).symlink_to(shutil.which(name))
        (programs / "python3").symlink_to(sys.executable)
        self.environment["QUORUM_SYSTEM_PATH"] = str(programs)
        self.assert_installs()
        self.assertTrue(list(self.folder.glob("cache/quorum-tools/py-rattler-*")))

    def test_go_is_locked_and_installed_from_a_proxy_of_modules(self):
        version = locks.read("go")[0]
        served = self.folder / "channel" / version.path
        files = {"bin/go": "#!/bin/sh\necho go\n", "src/_go.mod": "module std", "go.env": ""}
        write_zip(served, {f"golang.org/toolchain@v/{name}": text for name, text in files.items()})
        self.environment["GOPROXY"] = self.environment["CONDA_CHANNEL_ALIAS"] + ",direct"
        self.assertIn("does not have the SHA-256", self.dev("toolchain", "go", code=2).stderr)
        self.dev("toolchain", "--update", "go")
        prefix = Path(self.dev("toolchain", "go").stdout.strip())
        self.assertEqual(subprocess.check_output([prefix / "bin/go"]), b"go\n")
        self.assertEqual((prefix / "src/go.mod").read_text(), "module std")

    def test_a_wheel_is_installed_only_with_its_locked_digest(self):
        wheel, info = self.folder / "wheels/greet-1.0-py3-none-any.whl", "greet-1.0.dist-info"
        write_zip(wheel, {"greet.py": "", f"{info}/RECORD": "",
                          f"{info}/METADATA": "Metadata-Version: 2.1\nName: greet\nVersion: 1.0\n",
                          f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n"})
        venv.create(prefix := self.folder / "python", with_pip=True)
        with mock.patch.dict(os.environ, PIP_NO_INDEX="1", PIP_FIND_LINKS=str(wheel.parent),
                             PIP_USER="1", PIP_REQUIRE_VIRTUALENV="1"):
            locked = other_registries.solve("pypi/greet", "*", "3.15")
            changed = locks.Package(locked.path, locked.size, "0" * 64)
            with self.assertRaisesRegex(locks.ToolchainError, "(?i)do not match the hashes"):
                other_registries.install_wheels([changed], prefix, self.folder)
            other_registries.install_wheels([locked], prefix, self.folder)
        subprocess.run([prefix / "bin/python", "-c", "import greet"], check=True)

    def test_a_missing_program_is_named_before_the_download(self):
        for name in ("dirname", "uname"):
            (self.folder / name).symlink_to(shutil.which(name))
        self.environment["PATH"] = str(self.folder)
        self.assertIn("needs the program awk", self.dev("test", code=1).stderr)
        self.assertFalse((self.folder / "cache").exists())

    def test_a_python_that_is_too_old_for_rattler_is_named_before_the_download(self):
        with mock.patch.object(locks, "TOOLS", self.folder), \
                mock.patch.object(installer, "TOOLS", self.folder), \
                mock.patch.object(installer, "download", side_effect=AssertionError), \
                mock.patch.dict(os.environ, self.environment | {"PATH": ""}), \
                mock.patch.object(sys, "version_info", (3, 9)), \
                self.assertRaisesRegex(locks.ToolchainError, "needs Python 3.10"):
            installer.install("grpcurl")

    def test_a_cache_with_a_space_in_its_path_is_refused_before_the_download(self):
        self.environment["XDG_CACHE_HOME"] = str(self.folder / "my cache")
        self.assertIn("has a space; point XDG_CACHE_HOME", self.dev("test", code=1).stderr)
        self.assertFalse((self.folder / "my cache").exists())

    def test_a_changed_package_is_refused_and_the_next_run_goes_on(self):
        right = self.served.read_bytes()
        self.served.write_bytes(right + b"\0")
        self.assertIn("does not have the SHA-256", self.dev("toolchain", "grpcurl", code=2).stderr)
        self.served.write_bytes(right)
        self.assert_installs()

    def test_a_vanished_build_names_the_command_that_helps(self):
        self.served.unlink()
        said = self.dev("grpcurl", "--version", code=2).stderr
        self.assertIn("no longer has greet-1.0-0.tar.bz2", said)
        self.assertIn("./dev toolchain --same-versions grpcurl", said)

    def test_a_missing_network_ends_each_verb_with_advice(self):
        self.environment["CONDA_CHANNEL_ALIAS"] = f"http://127.0.0.1:{free_port()}"
        self.environment["QUORUM_CLUSTER_DIR"] = str(self.folder / "cluster")
        for words in (["up", f"--base-port={free_port()}"], ["test"], ["build"]):
            self.assertIn("The first run needs the network", self.dev(*words, code=2).stderr)

    def test_a_disk_that_is_too_small_is_found_before_the_download(self):
        self.lock.write_text(f"{PACKAGE} {10**16} 00\n")
        self.assertIn("point XDG_CACHE_HOME at a larger disk",
                      self.dev("toolchain", "grpcurl", code=2).stderr)

    def test_a_disk_that_fills_meanwhile_gets_the_same_advice(self):
        full = OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        with mock.patch.object(locks, "TOOLS", self.folder), \
                mock.patch.object(installer, "TOOLS", self.folder), \
                mock.patch.object(installer, "download", side_effect=full), \
                mock.patch.dict(os.environ, self.environment), \
                self.assertRaisesRegex(locks.ToolchainError, "Free some space"):
            installer.install("grpcurl")

    def test_a_damaged_lock_and_an_unknown_name_are_named(self):
        self.lock.write_text("<<<<<<< HEAD\n")
        self.assertIn("line 1 of", self.dev("toolchain", "grpcurl", code=2).stderr)
        self.assertIn("there is no environment gcc", self.dev("toolchain", "gcc", code=2).stderr)


class LockTest(unittest.TestCase):
    def test_other_platforms_are_sent_to_the_container(self):
        installer.check_platform("Linux", "x86_64", ("glibc", "2.28"))
        for platform, named in [(("Darwin", "arm64", ("", "")), "Darwin on arm64"),
                                (("Linux", "aarch64", ("glibc", "2.36")), "aarch64"),
                                (("Linux", "x86_64", ("glibc", "2.17")), "with glibc 2.17"),
                                (("Linux", "x86_64", ("", "")), "without glibc")]:
            with self.assertRaisesRegex(locks.ToolchainError, f"{named}.*Dockerfile"):
                installer.check_platform(*platform)

    def test_only_one_file_names_the_platform_for_the_tools(self):
        names = list(map(locks.platform_name, ("title", "machine", "conda", "architecture")))
        self.assertEqual([path for path in (ROOT / "tools").rglob("*")
                          if path.suffix in (".py", ".sh", ".bash")
                          and any(name in path.read_text() for name in names)], [])
        self.assertIn(f"sysroot_{locks.platform_name('conda')}", locks.wanted()["cxx"])
        self.assertIn(f"=linux/{names[-1]}", (ROOT / "Dockerfile").read_text())

    def test_each_lock_has_the_wanted_versions(self):
        for environment, wanted in locks.wanted().items():
            locked = {one.name: one.version for one in locks.read(environment)}
            for name, version in wanted.items():
                # A build string may follow the version.
                prefix = version.split()[0].removesuffix("*")
                self.assertTrue(f"{locked[name]}.".startswith(prefix), name)

    def test_the_tests_need_no_protoc_of_the_machine(self):
        for name in ("protoc", "grpc_python_plugin"):
            self.assertTrue((locks.prefix("python") / "bin" / name).exists(), name)

    def test_bazelversion_names_the_locked_bazel(self):
        version = (ROOT / ".bazelversion").read_text().strip()
        self.assertIn(("bazel", version), [(one.name, one.version) for one in locks.read("bazel")])


if __name__ == "__main__":
    case_report.main()
