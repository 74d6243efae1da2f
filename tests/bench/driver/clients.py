"""The Go library in the run `writers`, and the commands of quorumctl in all runs."""

import json
import subprocess
import time
from dataclasses import asdict

import lead
import libraries
from clusters import Cluster, Load, Quorum
from processes import Failure, Run
from session import Session

# A writer learns the leaders, and a shard's table catches up, with the first appends.
WARMUP_SECONDS = 0.5


def checked(run: Run) -> Run:
    if run["errors"] or not run["calls"]:
        raise Failure(f"{run['calls']} calls succeeded, and {run['errors']} failed: "
                      f"{run['first_error']}")
    return run


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.members = lead.Bench(session)
        self.program = session.place.folder / "client_load"

    def build_go(self) -> None:
        self.members.build()
        libraries.build_module("client_load", self.program)

    def load(self, cluster: Cluster, load: Load) -> Run:
        topic = f"{load.client}-{load.outstanding}-{load.partitions}"
        self.members.create(cluster, topic, load.partitions)
        with cluster.spawn(load.client, [self.program, cluster.addresses(0)], True) as client:
            client.say(json.dumps(asdict(load) | {"topic": topic, "warmup": WARMUP_SECONDS,
                                                  "length": self.session.options.seconds}))
            return checked(cluster.follow(client))

    def control(self, cluster: Quorum, line: str, node: int = 1) -> None:
        """Repeats a command of quorumctl, because a new node or replica needs a moment."""
        words = [str(self.session.options.quorumctl), *line.split(),
                 f"--bootstrap={cluster.address(node)}"]
        deadline = time.monotonic() + lead.WAIT_SECONDS
        while True:
            done = subprocess.run(words, capture_output=True, text=True, check=False)
            if done.returncode == 0:
                return
            if time.monotonic() > deadline:
                raise Failure(f"quorumctl {line} has failed: {done.stderr.strip()}")
            time.sleep(0.2)
