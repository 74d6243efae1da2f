"""Samples /readyz, /stoppable, /metrics and `quorumctl status` while a test changes a cluster, and
notes every answer that is not true.

The truth is computed here, from two facts: which data directories have a running process, and which
directories each leader names as its voters. The answers are made from counts that are a few seconds
old, so there are two kinds of rules. A few must hold in every sample. All others must hold as soon
as the cluster stands still, and may never be broken for longer than LAG_SECONDS.
"""

import collections
import http.client
import json
import re
import subprocess
import threading
import time
import urllib.error
import urllib.request

from local_cluster import wait_until

LAG_SECONDS = 20
# `status` calls a voter missing after 3 s of silence. The rest is the time of the command itself.
SILENCE_SECONDS = 8
PAUSE_SECONDS = 0.25

Node = collections.namedtuple("Node", "directory start metrics ready why stoppable")
Partition = collections.namedtuple("Partition", "name state voters assigned short last")


def page(node, path):
    """Returns (whether the status is 200, the text); None if the node does not answer."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://127.0.0.1:{7200 + node}{path}", timeout=5) as answer:
            return True, answer.read().decode()
    except urllib.error.HTTPError as error:
        return False, error.read().decode()
    except (OSError, http.client.HTTPException):
        return None


def look_at_node(node):
    pages = [page(node, path) for path in ("/readyz", "/stoppable", "/metrics")]
    if None in pages:
        return None
    (ready, why), (stoppable, _), (_, text) = pages
    rows = (line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))
    directory, start = re.search(r'directory_id="(.*?)",incarnation="(\d+)"', text).groups()
    metrics = {name: float(value) for name, value in rows}
    return Node(directory, start, metrics, ready, why, stoppable)


def partition_of(row, running):
    """`voters` and `assigned` map node ids to directories."""
    voters, assigned = (
        {replica["nodeId"]: replica.get("directoryId") for replica in row.get(field, [])}
        for field in ("currentVoters", "targetReplicas")
    )
    live = len(set(voters.values()) & running)
    short = live < max(len(voters), len(assigned))
    last = short and live <= len(voters) // 2 + 1
    name = f"{row['topic']}:{row['partition']}"
    return Partition(name, row["state"], voters, assigned, short, last)


class TruthWatch:
    """Watches the nodes with these ids, whose pages are at the ports of
    docs/operations/install.md."""

    def __init__(self, quorumctl, bootstrap, node_ids):
        self._status = [quorumctl, "status", "-o", "json", "--timeout=3s"]
        self._status.append(f"--bootstrap={bootstrap}")
        self._node_ids = node_ids
        self.lies = []
        # The last sample, and the answers in it that differ from the truth.
        self.nodes, self.partitions, self.differences = {}, [], {}
        self.samples = 0
        self._was_ready = set()
        self._last_seen = {}
        self._differs_since = {}
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._watch, daemon=True)
        self._thread.start()

    def stop(self):
        self._stopping.set()
        self._thread.join()

    def await_agreement(self, state=lambda: True, seconds=60):
        """Waits for a new sample in which all answers are true, and `state` holds."""
        first = self.samples + 2

        def agrees():
            assert self._thread.is_alive()
            return self.samples >= first and not self.differences and state()

        try:
            wait_until("all answers are true", agrees, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.differences} {self.partitions}") from None

    def is_settled(self):
        return all(not each.short and each.voters == each.assigned for each in self.partitions)

    def _watch(self):
        while not self._stopping.wait(PAUSE_SECONDS):
            began = time.monotonic()
            # The nodes come first. If one says that a change is over, `status` must show that.
            nodes = {node: seen for node in self._node_ids if (seen := look_at_node(node))}
            self._judge_readiness(nodes)
            self._last_seen.update({seen.directory: began for seen in nodes.values()})
            output = subprocess.run(self._status, capture_output=True, check=False).stdout
            if not output.startswith(b'{"partitions'):
                continue
            status = json.loads(output)
            running = {seen.directory for seen in nodes.values()}
            partitions = [partition_of(row, running) for row in status["partitions"]]
            self._judge_at_once(nodes, partitions, began)
            differences = dict(self._compare(nodes, partitions, status))
            self._judge_lag(differences, began)
            self.nodes, self.partitions, self.differences = nodes, partitions, differences
            self.samples += 1

    def _lie(self, text):
        if text not in self.lies:
            self.lies.append(text)

    def _judge_readiness(self, nodes):
        for node, seen in nodes.items():
            process = seen.directory, seen.start
            if seen.ready:
                self._was_ready.add(process)
            elif process in self._was_ready and "the node is stopping" not in seen.why:
                self._lie(f"node {node} was ready, and now says: {seen.why}")

    def _judge_at_once(self, nodes, partitions, now):
        for each in partitions:
            if each.state == "leaderless":
                continue
            silences = [now - self._last_seen.get(voter, now) for voter in each.voters.values()]
            whole = each.voters == each.assigned and max(silences) < SILENCE_SECONDS
            if each.state == "well" and not whole:
                self._lie(f"status calls {each} well")
            for node, seen in nodes.items():
                if seen.ready and each.voters.get(node, seen.directory) != seen.directory:
                    self._lie(f"node {node} is ready, but its old disk votes in {each.name}")
                if seen.metrics["quorum_drained"] and node in each.voters:
                    self._lie(f"node {node} is called drained, but votes in {each.name}")

    @staticmethod
    def _compare(nodes, partitions, status):
        """Yields (the name of an answer, (the answer, the truth)) for each one that is wrong."""
        short = sum(each.short for each in partitions)
        endangered = [each for each in partitions if each.last]
        last = len(endangered)
        moving = sum(each.voters != each.assigned for each in partitions)
        counts = {"short_of_voters": short, "at_last_majority": last, "moving": moving}
        pairs = {
            "status: short": (status["partitionsShortOfVoters"], short),
            "status: last majority": (status["partitionsAtLastMajority"], last),
            "status: leaderless": (sum(each.state == "leaderless" for each in partitions), 0),
        }
        for node, seen in nodes.items():
            pairs[f"node {node}: quorum_ready"] = seen.metrics["quorum_ready"], seen.ready
            if not short and not moving:
                pairs[f"node {node}: /readyz"] = seen.why, "ok\n"
            if not seen.ready:
                continue
            for name, truth in counts.items():
                pairs[f"node {node}: {name}"] = seen.metrics[f"quorum_partitions_{name}"], truth
            needed = any(seen.directory in each.voters.values() for each in endangered)
            if needed or not moving:
                pairs[f"node {node}: /stoppable"] = seen.stoppable, not needed
        return ((name, pair) for name, pair in pairs.items() if pair[0] != pair[1])

    def _judge_lag(self, differences, now):
        # While the truth changes, an answer may differ from it all the time, but not in one way.
        before = self._differs_since
        self._differs_since = {item: before.get(item, now) for item in differences.items()}
        for (name, (answer, truth)), since in self._differs_since.items():
            if now - since > LAG_SECONDS:
                self._lie(f"{name} was {answer!r} for {LAG_SECONDS} s, and the truth was {truth!r}")
