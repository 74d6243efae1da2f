"""The base of tests that give each case a secured cluster, and call it with quorumctl."""

from collections.abc import Sequence

from gate_support import new_folder
from quorumctl_case import QUORUMD, QuorumctlCase
from secure_cluster import SecureCluster, replace_file


class SecuredCase(QuorumctlCase):
    cluster: SecureCluster

    def make(self, nodes: int = 1, flags: Sequence[str] = ()) -> SecureCluster:
        """The cluster does not run yet. `ctl` calls it as cn:admin."""
        self.cluster = self.enterContext(SecureCluster(QUORUMD, new_folder(), nodes, flags))
        self.environment.update(QUORUM_BOOTSTRAP=",".join(self.cluster.addresses.values()),
                                QUORUM_TLS_DIR=self.cluster.admin_dir)
        return self.cluster

    def bearing(self, token: str) -> str:
        """Replaces the token file, and returns the flag for it. A token wins over a certificate."""
        replace_file(str(self.folder / "token"), token.encode())
        return "--token-file=token"
