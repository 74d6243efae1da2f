"""The pods of one Quorum cluster in a namespace, and what can happen to them."""

import json
from typing import Any

from namespace import Namespace, wait_until


class Nodes:
    def __init__(self, space: Namespace, name: str = "quorum") -> None:
        self.space = space
        self.name = name

    def pods(self) -> dict[int, Any]:
        items = self.space.get(f"pods -l app.kubernetes.io/name={self.name}")["items"]
        return {int(pod["metadata"]["name"].rpartition("-")[2]): pod for pod in items}

    def uids(self) -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods().values()}

    def ready(self) -> set[int]:
        def is_ready(pod: Any) -> bool:
            return "deletionTimestamp" not in pod["metadata"] and any(
                (condition["type"], condition["status"]) == ("Ready", "True")
                for condition in pod["status"].get("conditions", []))

        return {node for node, pod in self.pods().items() if is_ready(pod)}

    def ctl(self, words: str) -> str:
        return self.space.run(f"kubectl exec {self.name}-1 -c quorumd -- quorumctl {words}")

    def stored(self) -> list[str]:
        """The records of the load, for a cluster that the load's client does not know."""
        return self.ctl("read orders:0 --linearizable -o raw --timeout=2m").splitlines()

    def topic_id(self) -> str:
        return str(json.loads(self.ctl("topic describe orders -o json"))["topicId"])

    def status(self) -> Any:
        """None if pod 1 cannot tell."""
        done = self.space.attempt(
            f"kubectl exec {self.name}-1 -c quorumd -- quorumctl status -o json --timeout=5s")
        return json.loads(done.stdout) if done.stdout else None

    def directories(self) -> dict[int, str]:
        nodes = json.loads(self.ctl("status -o json"))["cluster"]["nodes"]
        return {node["nodeId"]: node["directoryId"] for node in nodes}

    def await_whole(self, count: int) -> None:
        """Waits until exactly so many pods exist, are ready and vote, and no voter is missing."""
        wanted = set(range(1, count + 1))

        def is_whole() -> bool:
            status = self.ready() == wanted == set(self.pods()) and self.status()
            if not status or status["partitionsShortOfVoters"] or status["partitionsMoving"]:
                return False
            return wanted == {voter["nodeId"] for row in status["partitions"]
                              for voter in row.get("currentVoters", [])}

        wait_until(f"{count} nodes are ready and vote", is_whole)

    def evict(self, node: int) -> None:
        """Evicts a pod as soon as the disruption budget allows it, as `kubectl drain` does."""
        pod = f"{self.name}-{node}"
        path = f"/api/v1/namespaces/{self.space.name}/pods/{pod}/eviction"
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        wait_until(f"{pod} is evicted", lambda: self.space.attempt(
            f"kubectl create --raw {path} -f -", json.dumps(eviction)).returncode == 0)

    def delete(self, *nodes: int, flags: str = "") -> None:
        """Waits until the pods have ended. kubectl's own wait can miss that, and then waits for the
        end of the new pod of the same name."""
        old = {pod["metadata"]["uid"] for node, pod in self.pods().items() if node in nodes}
        names = " ".join(f"{self.name}-{node}" for node in nodes)
        self.space.run(f"kubectl delete pod {names} --wait=false {flags}")
        wait_until(f"{names} have ended", lambda: not old & self.uids())

    def unplug(self, node: int) -> str:
        """Silences a pod, which keeps its address like that of a dead machine. Returns its link."""
        address = self.pods()[node]["status"]["podIP"]
        (neighbour,) = json.loads(self.space.run(f"ip -json neighbour show {address} dev pods"))
        # PATH has a network plugin of the same name.
        table = json.loads(self.space.run("/sbin/bridge -json fdb show br pods"))
        (link,) = {entry["ifname"] for entry in table if entry["mac"] == neighbour["lladdr"]}
        self.space.run(f"ip link set {link} nomaster")
        return str(link)

    def plug(self, link: str) -> None:
        self.space.run(f"ip link set {link} master pods")

    def lose_volumes(self, *nodes: int) -> None:
        """Ends the pods at once. They come back with blank volumes."""
        claims = " ".join(f"data-{self.name}-{node}" for node in nodes)
        self.space.run(f"kubectl delete persistentvolumeclaim {claims} --wait=false")
        self.delete(*nodes, flags="--grace-period=1")
