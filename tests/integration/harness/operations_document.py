"""The commands of the pages in docs/operations, and a shell that runs them as an operator would.

    operations_document.enter_namespaces()
    with Shell(folder, [quorumd, quorumctl]) as shell:
        for block in sections()["Start"]:
            shell.run(block)

The ports are those of the pages, so a test needs a network of its own: a namespace.
"""

import collections
import os
import re
import select
import subprocess
import sys

import generated_stubs
from local_cluster import WAIT_SECONDS

FOLDER = os.path.join(generated_stubs.ROOT, "docs", "operations")
# The sections that make a running cluster of three nodes.
SETUP = ["Bootstrap a cluster", "Start"]
# The sections that procedures_test.py runs under load.
CHANGES = [
    "Replace a disk",
    "Add nodes",
    "Change the replicas of a topic",
    "Drain and remove nodes",
    "Rename nodes, or move them to other addresses",
]

# `expected` are the lines after "#", each of which must be a part of the output.
Block = collections.namedtuple("Block", "commands expected")


def enter_namespaces(*options):
    """Starts this program again in new namespaces. All ports are free there, and its child
    processes end with it. `options` are further ones of unshare."""
    if os.environ.get("QUORUM_OPERATIONS") == "1":
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return
    command = ["unshare", "--net", "--pid", "--fork", "--kill-child", *options]
    if os.geteuid() != 0:
        command += ["--user", "--map-root-user"]
    environment = dict(os.environ, QUORUM_OPERATIONS="1")
    os.execvpe("unshare", command + [sys.executable, "-B"] + sys.argv, environment)


def read(path):
    with open(path, encoding="utf-8", errors="replace") as stream:
        return stream.read()


def pages():
    """The file names of all pages."""
    return sorted(os.listdir(FOLDER))


def sections(*names):
    """The indented blocks of each section of these pages, or of all pages, by its title and in
    their order. A section ends at the next title of the second level."""
    found = {}
    for name in names or pages():
        for section in re.split(r"^##? ", read(os.path.join(FOLDER, name)), flags=re.MULTILINE)[1:]:
            title = section.split("\n", 1)[0]
            assert title not in found, f"two sections have the title {title!r}"
            found[title] = list(_blocks(section))
    return found


def _blocks(section):
    for block in re.findall(r"(?:^    .*\n)+", section, re.MULTILINE):
        lines = [line[4:] for line in block.splitlines()]
        commands = "\n".join(line for line in lines if not line.startswith("#"))
        yield Block(commands, [line[2:] for line in lines if line.startswith("#")])


def blocks(name):
    """The indented blocks of one page."""
    return [block for section in sections(name).values() for block in section]


class Shell:
    """One bash for all blocks, so that later ones see the variables and background processes of
    earlier ones. It ends at the first command that fails."""

    def __init__(self, folder, programs):
        self.folder = folder
        bin_folder = os.path.join(folder, "bin")
        os.mkdir(bin_folder)
        for program in programs:
            os.symlink(program, os.path.join(bin_folder, os.path.basename(program)))
        environment = dict(os.environ, PATH=f"{bin_folder}:{os.environ['PATH']}")
        environment.pop("QUORUM_BOOTSTRAP", None)
        environment["XDG_CONFIG_HOME"] = folder
        self._bash = subprocess.Popen(
            ["bash", "-e", "-o", "pipefail"], cwd=folder, env=environment, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True,
        )
        self._blocks = 0

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.close()

    def close(self):
        """Kills the shell, and all processes that it has started."""
        try:
            os.killpg(self._bash.pid, 9)
        except ProcessLookupError:
            pass
        self._bash.communicate()

    def run(self, block):
        """Returns the output. Fails if a command fails, or if an expected line is missing."""
        self._blocks += 1
        path = os.path.join(self.folder, f"output{self._blocks}")
        self._bash.stdin.write(f"{{\n{block.commands}\n}} >{path} 2>&1 </dev/null\necho done\n")
        self._bash.stdin.flush()
        answered = select.select([self._bash.stdout], [], [], WAIT_SECONDS)[0]
        if not answered or not self._bash.stdout.readline():
            self.show_logs()
            end = "failed" if answered else f"did not end within {WAIT_SECONDS} s"
            raise AssertionError(f"{block.commands}\n{end}; its output:\n{read(path)[-3000:]}")
        printed = read(path)
        for line in block.expected:
            if line not in printed:
                raise AssertionError(f"{block.commands}\ndid not print {line!r}, but:\n{printed}")
        return printed

    def show_logs(self):
        for name in sorted(os.listdir(self.folder)):
            if name.endswith(".log"):
                lines = read(os.path.join(self.folder, name)).splitlines()
                print(f"--- {name}:\n" + "\n".join(lines[-15:]))
