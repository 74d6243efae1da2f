"""Builds the programs of the folder `released` with the libraries of the newest release."""

import pathlib
import subprocess
import tarfile
from collections.abc import Container

from builds import HERE, JVM_FLAGS
from generated_stubs import ROOT


def _installed(script: str) -> str:
    return subprocess.check_output([f"{ROOT}/tools/install/{script}"], text=True).splitlines()[-1]


def build(languages: Container[str], folder: pathlib.Path) -> dict[str, list[str]]:
    """Returns their commands. The release's record has no C++, so Go is always among them."""
    (sources,) = HERE.parent.glob("releases/*/source.tar.gz")
    with tarfile.open(sources) as archive:
        archive.extractall(folder)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", folder / "locker",
                    HERE / "released/locker.go"], cwd=folder / "client/go", check=True)
    commands = {"go": [str(folder / "locker")]}
    if "python" in languages:
        commands["python"] = ["env", f"PYTHONPATH={folder}/client/python",
                              _installed("python_client_tools.sh"), f"{HERE}/released/locker.py"]
    if "java" in languages:
        # The release's classes come first, so today's jar adds only the generated stubs.
        path = f"{folder}/classes:{_installed('java_client.sh')}"
        subprocess.run(["javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-proc:none", "-cp", path,
                        "-d", folder / "classes", HERE / "released/Locker.java",
                        *folder.glob("client/java/src/main/**/*.java")], check=True)
        commands["java"] = ["java", *JVM_FLAGS, "-cp", path, "Locker"]
    return commands
