"""Builds the drivers, each also with a bug in a copy of its library. The suite must find it."""

import dataclasses
import json
import os
import pathlib
import shutil
import subprocess

from generated_stubs import ROOT
from network import Cluster

HERE = pathlib.Path(__file__).resolve().parent
CLIENT = pathlib.Path(ROOT, "client")
# Many short-lived JVMs share few cores.
JVM_FLAGS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx512m",
             "--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow")


@dataclasses.dataclass(frozen=True)
class Bug:
    # The case that must fail, and the text of its failure.
    case: str
    failure: str
    # A file below client, and the text that is replaced in its copy.
    file: str = ""
    old: str = ""
    new: str = ""

    def write(self, path: pathlib.Path) -> None:
        text = (CLIENT / self.file).read_text()
        assert text.count(self.old) == 1, f"adapt the planted bug to client/{self.file}"
        path.write_text(text.replace(self.old, self.new))


BUGS = {
    # In these three, the shard stays open after a put that has returned without an outcome.
    "python": Bug("deadline", "wrong log", "python/quorum_client/_shard.py",
                  'self.lose("a write was cancelled after it was sent", warn=True)', "pass"),
    "go": Bug("deadline", "wrong log", "go/shard.go", "if s.writer.ended == nil {", "if false {"),
    "java": Bug("last_word", "wrong log",
                "java/src/main/java/io/quorum/client/internal/OwnedShard.java",
                "if (!lost && !tableHas(committed.end().offset())) {", "if (false) {"),
    # BUILD.bazel plants this one. As in Java, a put returns before the table shows its record.
    "cpp": Bug("last_word", "wrong log"),
}


def _python(programs: pathlib.Path, folder: pathlib.Path, bug: Bug | None) -> list[str]:
    package = CLIENT / "python"
    if bug is not None:
        package = shutil.copytree(package, folder / "python")
        bug.write(folder / bug.file)
    install = os.path.join(ROOT, "tools/install/python_client_tools.sh")
    python = subprocess.check_output([install], text=True).splitlines()[-1]
    # The compiled modules go there, and not into the checkout.
    cache = f"PYTHONPYCACHEPREFIX={folder / 'pycache'}"
    return ["env", "-u", "PYTHONDONTWRITEBYTECODE", f"PYTHONPATH={package}", cache, python,
            str(HERE / "driver.py")]


def _go(programs: pathlib.Path, folder: pathlib.Path, bug: Bug | None) -> list[str]:
    words = ["go", "build", "-buildvcs=false", "-o", folder / "driver"]
    if bug is not None:
        bug.write(folder / "planted.go")
        overlay = {"Replace": {str(CLIENT / bug.file): str(folder / "planted.go")}}
        (folder / "overlay.json").write_text(json.dumps(overlay))
        words.append(f"-overlay={folder / 'overlay.json'}")
    subprocess.run(words, cwd=HERE / "go", check=True)
    return [str(folder / "driver")]


def _java(programs: pathlib.Path, folder: pathlib.Path, bug: Bug | None) -> list[str]:
    install = os.path.join(ROOT, "tools/install/java_client.sh")
    library = subprocess.check_output([install], text=True).splitlines()[-1]
    sources = sorted(HERE.glob("*.java"))
    if bug is not None:
        sources.append(folder / os.path.basename(bug.file))
        bug.write(sources[-1])
    subprocess.run(["javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-proc:none", "-Xlint:all",
                    "-Werror", "-cp", library, "-d", folder / "classes", *sources], check=True)
    # The JVM archives only the classes of jars.
    jar = shutil.make_archive(str(folder / "driver"), "zip", folder / "classes")
    words = [*JVM_FLAGS, "-Xlog:disable", "-cp", f"{jar}:{library}", "FaultDriver"]
    if bug is not None:
        return ["java", *words]
    # An archive of the classes that one driver has loaded makes each later start cheaper.
    archive = folder / "classes.jsa"
    with Cluster(programs / "service/server/quorumd", programs / "client/quorumctl/quorumctl",
                 folder, nodes=1) as cluster:
        cluster.start()
        cluster.ctl("topic create t")
        subprocess.run(["java", f"-XX:ArchiveClassesAtExit={archive}", *words, "table",
                        cluster.bootstrap(), "t", "t"], stdin=subprocess.DEVNULL,
                       stdout=subprocess.DEVNULL, check=True)
    return ["java", f"-XX:SharedArchiveFile={archive}", *words]


def _cpp(programs: pathlib.Path, folder: pathlib.Path, bug: Bug | None) -> list[str]:
    path = programs / "tests/faults" / ("driver" if bug is None else "planted_driver")
    assert path.exists(), f"{path} is missing; build //tests/faults:{path.name}"
    return [str(path)]


def build(language: str, planted: bool, programs: pathlib.Path, folder: pathlib.Path) -> list[str]:
    """Returns the command of a driver. `programs` has the folders of bazel-bin."""
    folder.mkdir()
    builder = {"cpp": _cpp, "go": _go, "java": _java, "python": _python}[language]
    return builder(programs, folder, BUGS[language] if planted else None)
