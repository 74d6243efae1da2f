#include "service/shard/shard.h"

#include <functional>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/mailbox.h"
#include "service/base/overloaded.h"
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

struct Shard::Impl {
  Impl(const ShardConfig& config, const ShardSeams& seams, const std::function<void()>& wake,
       ShardMeter* meter)
      : clock(seams.clock),
        mailbox(config.mailbox_max, wake),
        clients(config.mailbox_max, wake),
        round_items_max(config.round_items_max),
        sleep_max(config.raft.fetch_timeout * 3 / 2),
        router(config, seams, &mailbox, meter) {}

  bool PostFrom(Caller caller, MailboxItem item) {
    return (caller == Caller::kClient ? clients : mailbox).Post(std::move(item));
  }

  const Clock& clock;
  // `clients` holds the work of clients, and `mailbox` the work of other nodes and of this node's
  // own parts. Each round takes items from both. So clients, however many, delay the others by at
  // most one round.
  Mailbox<MailboxItem> mailbox;
  Mailbox<MailboxItem> clients;
  const size_t round_items_max;
  // A round that is later than this has slept for longer than a leader may be out of touch.
  const Duration sleep_max;
  MonoTime due = kNever;
  Router router;
  std::vector<MailboxItem> items;
};

Shard::Shard(const ShardConfig& config, const ShardSeams& seams, std::function<void()> wake,
             ShardMeter* meter)
    : impl_(std::make_unique<Impl>(config, seams, wake, meter)) {}

Shard::~Shard() = default;

void Shard::Open(const std::vector<storage::RecoveredReplica>& replicas) {
  Router& router = impl_->router;
  (void)router.BeginRound();
  for (const storage::RecoveredReplica& replica : replicas) {
    if (!replica.tombstone) router.OpenRecovered(replica);
  }
  router.FinishRound();
}

MonoTime Shard::RunOnce() {
  Router& router = impl_->router;
  const MonoTime now = router.BeginRound();
  // After a long sleep the messages in the mailbox are old. They must not count as signs of life,
  // so a leader resigns before it answers a reader.
  if (impl_->due < now - impl_->sleep_max) router.FireTimers();
  impl_->items.clear();
  impl_->mailbox.Drain(impl_->round_items_max, &impl_->items);
  impl_->clients.Drain(impl_->round_items_max, &impl_->items);
  for (MailboxItem& item : impl_->items) router.OnItem(std::move(item));
  router.FireTimers();
  router.FinishRound();
  const bool more = impl_->mailbox.size() > 0 || impl_->clients.size() > 0;
  return impl_->due = more ? now : router.NextDeadline();
}

bool Shard::Post(LaneRequest request, PeerReply reply) {
  const Caller caller = CallerOf(request);
  return impl_->PostFrom(caller, PeerItem{std::move(request), std::move(reply)});
}

bool Shard::Post(ShardCall call) {
  const Caller caller = CallerOf(call);
  if (auto* append = std::get_if<AppendCall>(&call)) {
    return impl_->PostFrom(caller, PostedAppend{std::move(*append), impl_->clock.Now()});
  }
  return impl_->PostFrom(caller, std::move(call));
}

const raft::Replica* Shard::Find(PartitionId partition) const {
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  return found == nullptr ? nullptr : &found->replica;
}

std::vector<PartitionId> Shard::Partitions() const {
  std::vector<PartitionId> ids;
  for (const auto& [id, hosted] : impl_->router.replicas()) ids.push_back(id);
  return ids;
}

void Shard::ForEach(const std::function<void(PartitionId, const raft::Replica&)>& look) const {
  for (const auto& [id, hosted] : impl_->router.replicas()) look(id, hosted.replica);
}

uint64_t Shard::step_count() const { return impl_->router.steps(); }

std::vector<std::pair<NodeId, raft::Soundness>> Shard::JudgeVoters(PartitionId partition) const {
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  if (found == nullptr) return {};
  return impl_->router.soundness().JudgeVoters(*found);
}

bool Shard::KnowsWeakNode() const { return impl_->router.soundness().KnowsWeakNode(); }

const raft::VoterPlan* Shard::FindPlan(PartitionId partition) const {
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  return found == nullptr || !found->plan.has_value() ? nullptr : &*found->plan;
}

PartitionDescription Shard::DescribePlan(PartitionId partition) const {
  PartitionDescription description;
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  if (found != nullptr) impl_->router.plans().Describe(*found, &description);
  return description;
}

size_t Shard::waiter_count() const { return impl_->router.waiting(); }

size_t Shard::gated_count() const { return impl_->router.writer().gated(); }

size_t Shard::resting_count() const { return impl_->router.timers().resting(); }

size_t Shard::cached_bytes() const { return impl_->router.log().cache().bytes(); }

size_t Shard::unsynced_bytes() const {
  const RoundWriter& writer = impl_->router.writer();
  return writer.appended_unsynced() + writer.fetched_unsynced();
}

const LogStart* Shard::FindStart(PartitionId partition) const {
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  return found == nullptr ? nullptr : &found->points().start();
}

uint64_t Shard::FoldBytes(PartitionId partition) const {
  const HostedReplica* found = impl_->router.replicas().Find(partition);
  if (found == nullptr || found->policy.kind != CleanupPolicy::Kind::kCompact) return 0;
  // In the worst case each record of the log has a new key.
  const LogStart& start = found->points().start();
  return start.image.size + found->log.derived.BytesAbove(start.state.get());
}

}  // namespace quorum::shard
