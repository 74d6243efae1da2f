#include "service/shard/peers/stranded_replicas.h"

#include <utility>

#include "service/raft/claims.h"

namespace quorum::shard {

void VouchForSender(const ShardContext& context, const HostedReplica& hosted,
                    const ReplicaKey& sender, Epoch epoch, Steps& steps) {
  const raft::Replica& replica = hosted.replica;
  if (epoch <= replica.election().epoch || raft::IsKnown(replica.state(), sender)) return;
  if (!context.seams.starts.Find(sender.directory).registered.has_value()) return;
  raft::DiscoveryPeers known{replica.state().discovery_peers};
  known.peers.push_back(sender);
  steps.Add({hosted.id, std::move(known)});
}

}  // namespace quorum::shard
