"""The base of tests with a tenant, on three real nodes with TLS."""

from gate_support import alter_access, grant
from history_case import KEPT_LEASES, HistoryCase
from key_case import Keys
from secure_cluster import ANONYMOUS, SecureCluster

BY_PREFIX = {"key.partitioner": "prefix"}


class TenantCase(HistoryCase):
    """Each case has a topic and a principal with its own name. `ctl` calls as cn:admin."""

    cluster_type = SecureCluster
    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.environment["QUORUM_TLS_DIR"] = cls.cluster.admin_dir

    def begin(self, topic: str, *entries: str, partitions: int = 1,
              config: dict[str, str] = KEPT_LEASES | BY_PREFIX) -> list[Keys]:
        """Returns the tenant at the leader, at a follower and at a node without a replica."""
        self.topic = topic
        self.admins = self.create(topic, partitions, config=config)
        alter_access(self.cluster, put_grants=self.grants(*entries))
        token = self.cluster.issuer.token(topic)
        (self.folder / topic).write_text(token)
        return [Keys(self.enterContext(self.cluster.channel(keys.node, ANONYMOUS, token)), topic,
                     keys.node) for keys in self.admins]

    def grants(self, *entries: str) -> list[dict[str, str]]:
        """An entry is a role, and the pattern behind the topic's name."""
        parts = (entry.partition(" ") for entry in entries)
        return [grant(f"jwt:{self.topic}", role, self.topic + rest) for role, _, rest in parts]
