#include "service/frontend/keys/write/expiry.h"

#include <algorithm>
#include <iterator>

#include "base/plant.h"
#include "service/frontend/keys/table/key_records.h"

namespace quorum::frontend {
namespace {

// A sweep is spread over at most so many steps.
constexpr size_t kSweepStepsMax = 10;
// A leased Put is followed by a visit within this share of a sweep, so that many share one.
constexpr int kPutVisitShare = 40;

}  // namespace

void Expiry::Sweep(size_t step) {
  const Hold hold = tables_->Hold();
  if (hold == nullptr) return;
  if (step == 0) {
    ListReplicas();
    turns_->KeepOnly(swept_);
  }
  const size_t steps = std::clamp<size_t>(swept_.size(), 1, kSweepStepsMax);
  for (size_t i = step; i < swept_.size(); i += steps) Visit(swept_[i], hold);
  parts_.scheduler.RunAfter(parts_.limits.lease_sweep / static_cast<int64_t>(steps),
                            [weak = weak_from_this(), next = (step + 1) % steps] {
                              if (const std::shared_ptr<Expiry> self = weak.lock())
                                self->Sweep(next);
                            });
}

void Expiry::ListReplicas() {
  const Offset position = parts_.catalog.Position();
  if (std::exchange(listed_at_, position) != position) {
    swept_.clear();
    for (const auto& topic : parts_.catalog.ListTopics("", SIZE_MAX)) {
      const bool leases_keys = topic->policy.leases_keys;
      if (!leases_keys && !(topic->policy.hashes_keys() && parts_.limits.warm_tables)) continue;
      for (uint32_t index = 0; index < topic->partitions.size(); ++index) {
        if (!HasReplicaHere(parts_, *topic, index)) continue;
        swept_.push_back({topic->id, index});
        MutexLock lock(&mutex_);
        replicas_.try_emplace(swept_.back(), Replica{topic->name, leases_keys});
      }
    }
    std::sort(swept_.begin(), swept_.end());
  }
  MutexLock lock(&mutex_);
  for (auto next = replicas_.begin(); next != replicas_.end();) {
    const bool stays =
        next->second.busy || std::binary_search(swept_.begin(), swept_.end(), next->first);
    next = stays ? std::next(next) : replicas_.erase(next);
  }
}

void Expiry::NoteLeasedPut(const std::string& topic, const FoundPartition& partition) {
  MutexLock lock(&mutex_);
  Replica& replica = replicas_.try_emplace(partition.id, Replica{topic}).first->second;
  VisitAt(partition.id, parts_.clock.Now() + parts_.limits.lease_sweep / kPutVisitShare, &replica);
}

void Expiry::VisitAt(PartitionId id, MonoTime at, Replica* replica) {
  const MonoTime now = parts_.clock.Now();
  if (at >= replica->due || at > now + parts_.limits.lease_sweep) return;
  replica->due = at;
  if (replica->busy) return;
  parts_.scheduler.RunAfter(std::max(at, now) - now, [weak = weak_from_this(), id, at] {
    const std::shared_ptr<Expiry> self = weak.lock();
    const Hold hold = self == nullptr ? nullptr : self->tables_->Hold();
    if (hold == nullptr) return;
    {
      MutexLock lock(&self->mutex_);
      const auto found = self->replicas_.find(id);
      if (found == self->replicas_.end() || found->second.due != at) return;
    }
    self->Visit(id, hold);
  });
}

void Expiry::Visit(PartitionId id, const Hold& hold) {
  std::string topic;
  FoundPartition partition{id, {}};
  {
    MutexLock lock(&mutex_);
    const auto found = replicas_.find(id);
    if (found == replicas_.end() || std::exchange(found->second.busy, true)) return;
    found->second.due = kNever;
    topic = found->second.topic;
    partition.leases_keys = found->second.leases_keys;
  }
  const bool only_warms = !partition.leases_keys;
  const auto done = [self = shared_from_this(), id, hold, only_warms](const Refreshed& refreshed) {
    if (only_warms) return self->EndVisit(id, kNever);
    self->turns_->NoteRefreshed(id, refreshed);
    self->OnRefreshed(id, hold, refreshed);
  };
  TableRequest request{parts_.clock.Now() + parts_.limits.wait_max, [] { return false; }, done};
  request.only_warms = only_warms;
  tables_->Read(topic, partition, std::move(request));
}

void Expiry::OnRefreshed(PartitionId id, const Hold& hold, const Refreshed& refreshed) {
  const bool leads = refreshed.status.ok() && refreshed.replica.leads_since.has_value();
  const MonoTime now = parts_.clock.Now();
  const bool is_full = refreshed.replica.storage_full;
  // A sole voter leads through a stalled fsync, which keeps holders from renewing as an election
  // does.
  const MonoTime stalled_until = parts_.liveness.disk_stalled_until();
  const bool may_expire = !is_full && stalled_until != kNever;
  std::vector<std::string> keys;
  MonoTime next = kNever;
  {
    MutexLock lock(&mutex_);
    Replica& replica = replicas_.at(id);
    if (leads) {
      Leases& leases = refreshed.table->leases();
      if (std::exchange(replica.storage_full, is_full) && !is_full) replica.freed_at = now;
      if (may_expire) {
        keys = leases.Overdue(
            now, {std::max(*refreshed.replica.leads_since, stalled_until), replica.freed_at},
            parts_.limits.lease_grace_max, replica.batch_keys);
      }
      next = leases.next_deadline();
    }
    replica.leased_keys = leads ? refreshed.table->leases().size() : 0;
    replica.next_deadline = next;
  }
  if (keys.empty()) return EndVisit(id, may_expire ? next : kNever);
  RecordsBuilder builder;
  for (std::string& key : keys) {
    RecordFields tombstone{std::move(key), std::nullopt, {}, std::nullopt};
    AddMarks({std::nullopt, /*renewal=*/false, /*expired=*/true}, &tombstone);
    builder.Add(tombstone);
    if (builder.size_bytes() >= std::min(parts_.limits.batch_bytes_max / 2, kKeyPageBytes)) break;
  }
  shard::AppendCall call;
  call.partition = id;
  call.draft = builder.Finish(0);
  call.deadline = now + parts_.limits.lease_sweep;
  call.useful_if_late = true;
  if (!Planted(Plant::kExpiryIsUnconditional)) {
    call.leader_epoch = refreshed.end.epoch;
    call.expected_offset = refreshed.end.offset;
    call.same_keys = true;
  }
  call.done = [self = shared_from_this(), id, hold, count = call.draft.record_count](
                  const shard::AppendResult& result) { self->OnAppended(id, count, result); };
  if (!parts_.shards.ForPartition(id).Post(std::move(call))) EndVisit(id, kNever);
}

void Expiry::OnAppended(PartitionId id, size_t keys, const shard::AppendResult& result) {
  const bool committed = result.outcome == shard::AppendResult::Outcome::kCommitted;
  const bool mismatch = result.refusal == shard::AppendRefusal::kOffsetMismatch;
  {
    MutexLock lock(&mutex_);
    size_t& batch_keys = replicas_.at(id).batch_keys;
    if (result.refusal == shard::AppendRefusal::kStorageFull) replicas_.at(id).storage_full = true;
    if (committed) expiries_ += keys;
    if (committed) batch_keys = std::min(2 * batch_keys, kBatchKeysMax);
    // Late renewals of some keys must not starve the others.
    if (mismatch) batch_keys = std::max<size_t>(keys / 2, 1);
  }
  EndVisit(id, committed || mismatch ? parts_.clock.Now() : kNever);
}

void Expiry::EndVisit(PartitionId id, MonoTime next) {
  MutexLock lock(&mutex_);
  Replica& replica = replicas_.at(id);
  replica.busy = false;
  VisitAt(id, std::min(next, std::exchange(replica.due, kNever)), &replica);
}

void Expiry::AddStats(KeyStats* stats) const {
  const MonoTime now = parts_.clock.Now();
  MutexLock lock(&mutex_);
  stats->expiries = expiries_;
  for (const auto& [id, replica] : replicas_) {
    stats->leased_keys += replica.leased_keys;
    if (replica.next_deadline < now)
      stats->overdue = std::max(stats->overdue, now - replica.next_deadline);
  }
}

}  // namespace quorum::frontend
