#include "service/shard/shard.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "base/overloaded.h"
#include "service/shard/router.h"
#include "service/shard/state/caller.h"

namespace quorum::shard {
namespace {

// Only the calls that are listed here can come from clients. Those for the catalog come from the
// controller (caller.h).
Caller CallerOf(const ShardCall& call) {
  return std::visit(Overloaded{
                        [](const AppendCall& c) { return shard::CallerOf(c.partition); },
                        [](const BindProducerCall& c) { return shard::CallerOf(c.partition); },
                        [](const ReadCall& c) { return shard::CallerOf(c.partition); },
                        [](const DescribeCall& c) { return shard::CallerOf(c.partition); },
                        [](const ResignCall& c) { return shard::CallerOf(c.partition); },
                        [](const ReadImageCall& c) { return shard::CallerOf(c.partition); },
                        [](const SubscribeCall&) { return Caller::kClient; },
                        [](const BindIfCall&) { return Caller::kClient; },
                        [](const WhoIsBoundCall&) { return Caller::kClient; },
                        [](const TrimCall&) { return Caller::kClient; },
                        [](const UploadCall&) { return Caller::kClient; },
                        [](const RefillCall&) { return Caller::kClient; },
                        [](const auto&) { return Caller::kPeer; },
                    },
                    call);
}

}  // namespace

Shard::Shard(const ShardConfig& config, const ShardSeams& seams, std::function<void()> wake,
             ShardMeter* meter)
    : clock_(seams.clock), router_(std::make_unique<Router>(config, seams, wake, meter)) {}

Shard::~Shard() = default;

void Shard::Open(const std::vector<storage::RecoveredReplica>& replicas) {
  router_->Open(replicas);
}

MonoTime Shard::RunOnce() { return router_->RunOnce(); }

bool Shard::Post(LaneRequest request, PeerReply reply) {
  const Caller caller = CallerOf(request);
  return router_->Post(caller, PeerItem{std::move(request), std::move(reply)});
}

bool Shard::Post(ShardCall call) {
  const Caller caller = CallerOf(call);
  if (auto* append = std::get_if<AppendCall>(&call)) {
    return router_->Post(caller, PostedAppend{std::move(*append), clock_.Now()});
  }
  return router_->Post(caller, std::move(call));
}

const raft::Replica* Shard::Find(PartitionId partition) const {
  const HostedReplica* found = router_->replicas().Find(partition);
  return found == nullptr ? nullptr : &found->replica;
}

std::vector<PartitionId> Shard::Partitions() const {
  std::vector<PartitionId> ids;
  for (const auto& [id, hosted] : router_->replicas()) ids.push_back(id);
  return ids;
}

void Shard::ForEach(const std::function<void(PartitionId, const raft::Replica&)>& look) const {
  for (const auto& [id, hosted] : router_->replicas()) look(id, hosted.replica);
}

uint64_t Shard::step_count() const { return router_->steps(); }

std::vector<std::pair<NodeId, raft::Soundness>> Shard::JudgeVoters(PartitionId partition) const {
  const HostedReplica* found = router_->replicas().Find(partition);
  if (found == nullptr) return {};
  return router_->soundness().JudgeVoters(*found);
}

bool Shard::KnowsDegradedNode() const { return router_->soundness().KnowsDegradedNode(); }

const raft::VoterPlan* Shard::FindPlan(PartitionId partition) const {
  const HostedReplica* found = router_->replicas().Find(partition);
  return found == nullptr || !found->plan.has_value() ? nullptr : &*found->plan;
}

PartitionDescription Shard::DescribePlan(PartitionId partition) const {
  PartitionDescription description;
  const HostedReplica* found = router_->replicas().Find(partition);
  if (found != nullptr) router_->plans().Describe(*found, &description);
  return description;
}

size_t Shard::waiter_count() const { return router_->waiting(); }

size_t Shard::gated_count() const { return router_->writer().gated(); }

size_t Shard::resting_count() const { return router_->timers().resting(); }

size_t Shard::cached_bytes() const { return router_->log().cache().bytes(); }

size_t Shard::unsynced_bytes() const {
  const RoundWriter& writer = router_->writer();
  return writer.appended_unsynced() + writer.fetched_unsynced();
}

const LogStart* Shard::FindStart(PartitionId partition) const {
  const HostedReplica* found = router_->replicas().Find(partition);
  return found == nullptr ? nullptr : &found->points().start();
}

uint64_t Shard::PlainBytes(PartitionId partition) const {
  const HostedReplica& hosted = *router_->replicas().Find(partition);
  const LogStart& start = hosted.points().start();
  return start.image.size + hosted.log.derived.BytesAbove(start.state.get());
}

uint64_t Shard::FoldBytes(PartitionId partition) const {
  const HostedReplica* found = router_->replicas().Find(partition);
  if (found == nullptr || found->policy.kind != CleanupPolicy::Kind::kCompact) return 0;
  // In the worst case each record of the log has a new key.
  return PlainBytes(partition);
}

bool Shard::HasFullProducerTable(PartitionId partition) const {
  return router_->replicas().Find(partition)->log.derived.producers().IsFull();
}

std::optional<Shard::HistoryExtent> Shard::HistoryOf(PartitionId partition) const {
  const HostedReplica& hosted = *router_->replicas().Find(partition);
  const CleanupPolicy& policy = hosted.policy;
  if (!policy.keeps_history()) return std::nullopt;
  const LogStart& start = hosted.points().start();
  return HistoryExtent{
      std::min(policy.history_ms, policy.compaction_lag_ms.value_or(INT64_MAX) / 4),
      hosted.points().CompleteSinceMs().value_or(0),
      hosted.log.derived.BytesAbove(start.state.get()) >= policy.HistoryBytesMax(start.image.size)};
}

uint64_t Shard::UncompactedBytes(PartitionId partition) const {
  const uint64_t fold = FoldBytes(partition);
  if (fold == 0) return 0;
  const HostedReplica& hosted = *router_->replicas().Find(partition);
  const uint64_t image = hosted.points().start().image.size;
  // An early compaction frees the history only below the low-water mark.
  if (hosted.policy.keeps_history() && !IsShortOfSpace(router_->rooms().own()))
    return fold - std::min(fold, image + hosted.policy.HistoryBytesMax(image));
  return router_->shelf().DoubtfulBytes(hosted) > 0 ? fold : fold - image;
}

}  // namespace quorum::shard
