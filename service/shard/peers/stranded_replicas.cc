#include "service/shard/peers/stranded_replicas.h"

#include <algorithm>
#include <utility>

#include "service/raft/claims.h"

namespace quorum::shard {

void VouchForSender(const ShardContext& context, const HostedReplica& hosted,
                    const ReplicaKey& sender, Epoch epoch, Steps& steps) {
  const raft::Replica& replica = hosted.replica;
  if (epoch <= replica.election().epoch || raft::IsKnown(replica.state(), sender)) return;
  if (!context.seams.starts.Find(sender.directory).registered.has_value()) return;
  raft::DiscoveryPeers known{replica.state().discovery_peers};
  const auto same = [&](const ReplicaKey& key) { return key.directory == sender.directory; };
  if (std::any_of(known.peers.begin(), known.peers.end(), same)) return;
  known.peers.push_back(sender);
  steps.Add({hosted.id, std::move(known)});
}

}  // namespace quorum::shard
