#include "service/shard/peers/suspicions.h"

#include <algorithm>
#include <map>

#include "service/shard/state/incarnations.h"

namespace quorum::shard {

// Every node follows the metadata log, and its leader must not get the probes of all.
bool Suspicions::OnlyObserves(const FollowerSession& session) const {
  if (!session.HasOnly(kMetadataPartition)) return false;
  const HostedReplica* metadata = replicas_.Find(kMetadataPartition);
  return metadata == nullptr || !metadata->replica.is_voter();
}

void Suspicions::Run(Steps& steps) {
  if (due_ != kNever && context_.now < due_) return;
  const raft::Config& config = context_.config.raft;
  const SilenceDetector::Rules rules{raft::SilenceTimeoutOf(config), config.fetch_timeout};
  if (context_.seams.silence == nullptr || rules.timeout == Duration::zero()) return;
  std::map<ReplicaKey, Lane> watched;
  for (const auto& [link, session] : sessions_.all()) {
    if (!OnlyObserves(session)) watched.emplace(link.peer, link.lane);
  }
  for (const ReplicaKey& peer : suspected_) watched.emplace(peer, Lane(0));
  due_ = kNever;
  for (const auto& [peer, lane] : watched) {
    const SilenceDetector::Verdict verdict =
        context_.seams.silence->Look(peer, rules, context_.now);
    due_ = std::min(due_, verdict.look_again);
    if (verdict.probes) Probe({peer, lane});
    const bool is_news =
        verdict.suspected ? suspected_.insert(peer).second : suspected_.erase(peer) > 0;
    if (is_news) Tell(peer, verdict.suspected, steps);
  }
}

// The answer does not pass through the mailbox, where it could wait behind this shard's own work.
void Suspicions::Probe(const LinkKey& link) {
  const Envelope envelope{context_.config.cluster_id, OwnIdentity(context_, false),
                          PeerIdentity{link.peer, std::nullopt}, link.lane};
  context_.seams.transport.Send(
      LaneRequest{envelope, StartQuestion{}}, context_.config.raft.fetch_timeout,
      [&seams = context_.seams, peer = link.peer](const PeerResult& result) {
        const bool answered = result.response.has_value() && result.response->responder.key == peer;
        seams.silence->EndProbe(peer, answered, seams.clock.Now());
      });
}

void Suspicions::Tell(const ReplicaKey& leader, bool suspected, Steps& steps) {
  context_.seams.observer.OnSuspicion(leader.id, suspected);
  for (const auto& [id, hosted] : replicas_) {
    if (hosted.replica.election().leader == leader)
      steps.Add({id, raft::LeaderSuspected{suspected}});
  }
}

}  // namespace quorum::shard
