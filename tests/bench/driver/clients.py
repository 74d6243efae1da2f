"""The Go library in the run `writers`, and the commands of quorumctl in all runs."""

import json
import subprocess
import time
from dataclasses import asdict

from clusters import Cluster, Load
from processes import Failure, Run
from session import Session

# A writer learns the leaders, and a shard's table catches up, with the first appends.
WARMUP_SECONDS = 0.5
WAIT_SECONDS = 180


def checked(run: Run) -> Run:
    if run["errors"] or not run["calls"]:
        raise Failure(f"{run['calls']} calls succeeded, and {run['errors']} failed: "
                      f"{run.get('first_error', '')}")
    return run


def control(session: Session, cluster: Cluster, line: str) -> None:
    """Repeats a command of quorumctl, because a new node or replica needs a moment."""
    words = [str(session.options.quorumctl), *line.split(), f"--bootstrap={cluster.address(1)}"]
    deadline = time.monotonic() + WAIT_SECONDS
    while (done := subprocess.run(words, capture_output=True, text=True, check=False)).returncode:
        if time.monotonic() > deadline:
            raise Failure(f"quorumctl {line} has failed: {done.stderr.strip()}")
        time.sleep(0.2)


def go_load(session: Session, cluster: Cluster, load: Load) -> Run:
    control(session, cluster, f"topic create t --partitions={load.partitions} --replicas=3")
    control(session, cluster, "elect t")
    command = [session.place.folder / "client_load", cluster.addresses(0)]
    with cluster.spawn(load.client, command, True) as client:
        client.say(json.dumps(asdict(load) | {"topic": "t", "warmup": WARMUP_SECONDS,
                                              "length": session.options.seconds}))
        return checked(cluster.follow(client))
