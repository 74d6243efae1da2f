"""Tells the cluster that a client was given from any other one.

A node behind a tunnel advertises an address such as 127.0.0.1:7101, which may belong to another
cluster on the client's machine. The cluster id does not tell the two apart, because most clusters
keep the default id.
"""

from ._errors import Failure
from ._v1.admin_pb2 import DescribeClusterResponse


class Identity:
    def __init__(self) -> None:
        self.cluster_id = ""
        self._founding_number: int | None = None
        # The pairs of node id and directory id, for a cluster without a founding number.
        self._nodes: set[tuple[int, str]] = set()

    def is_known(self) -> bool:
        """False until a node that has read the metadata log has answered."""
        return self._founding_number is not None or bool(self._nodes)

    def check(self, answer: DescribeClusterResponse) -> None:
        """The first answer names the cluster. Raises if a later one may be from another cluster."""
        number = answer.founding_number if answer.HasField("founding_number") else None
        nodes = {(node.node_id, node.directory_id) for node in answer.nodes}
        if self.cluster_id and answer.cluster_id != self.cluster_id:
            raise Failure.other_cluster(f"the cluster {answer.cluster_id}, not {self.cluster_id}")
        shares_a_node = not self._nodes.isdisjoint(nodes)
        if self._founding_number is None:
            same, can_tell = shares_a_node or not self._nodes, bool(nodes)
        else:
            same = number == self._founding_number
            can_tell = number is not None or (bool(nodes) and not shares_a_node)
        if not same and can_tell:
            raise Failure.other_cluster(f"another cluster with the same id {self.cluster_id}")
        if not same:
            raise Failure.not_sent("the node has not loaded the metadata log yet")
        self.cluster_id, self._founding_number = answer.cluster_id, number
        self._nodes = nodes or self._nodes
