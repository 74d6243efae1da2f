#include "service/frontend/keys/table/table_refresh.h"

#include <algorithm>

#include "base/generation.h"
#include "base/plant.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::frontend {
namespace {

constexpr uint64_t kBytesWithoutSlot = uint64_t{1} << 20;

// Dropping a table after these would turn overload into larger reads.
bool IsTransient(const google::rpc::Status& error) {
  return HasReason(error, v1::ERROR_REASON_THROTTLED) ||
         HasReason(error, v1::ERROR_REASON_REPLICA_BEHIND) ||
         HasReason(error, v1::ERROR_REASON_LEADER_NOT_AVAILABLE) ||
         HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT);
}

// A position does not show a recovery, because an empty range is not checked against the log.
bool IsOutdated(KeyTable* table, const shard::ReplicaStatus& replica) {
  if (table == nullptr || Planted(Plant::kTableOutlivesRecovery)) return false;
  const int64_t generation = GenerationOf(replica.hint.epoch);
  if (!table->generation.has_value()) table->generation = generation;
  return table->generation != generation;
}

std::optional<Refreshed> ApplyBatches(const shard::ReadResult& read,
                                      const std::shared_ptr<KeyTable>& table, const Clock& clock) {
  size_t bytes = 0;
  for (const RecordBatch& batch : read.batches) bytes += batch.size();
  if (read.error != raft::RaftError::kNone || read.loading || read.below_log_start ||
      read.next != read.exposed || bytes > kLightBytesMax || IsOutdated(table.get(), read)) {
    return std::nullopt;
  }
  for (const RecordBatch& batch : read.batches) {
    if (!table->Continue(batch, clock)) return std::nullopt;
  }
  if (table->position->offset != read.exposed) return std::nullopt;
  table->leases().EndLoad();
  return Refreshed{grpc::Status::OK, bytes, table, nullptr, *table->position, read};
}

}  // namespace

CallError TableTimedOut() {
  return CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                   "the partition's keys were not read in time: retry, or allow more time");
}

void ApplyNewRecords(ClientParts& parts, PartitionId partition,
                     const std::shared_ptr<KeyTable>& table,
                     const std::shared_ptr<ResponseTimer>& timer, MonoTime deadline,
                     std::function<void(std::optional<Refreshed>)> done) {
  const MonoTime due = parts.clock.Now() + kShardAnswerMax;
  const uint64_t ticket = timer->Expect(
      due, [done] { done(Refreshed{StallError(shard::Stall::kDiskStuck).ToGrpc()}); });
  shard::ReadCall call;
  call.partition = partition;
  call.position = *table->position;
  call.from = call.position.offset;
  call.max_bytes = kLightBytesMax;
  call.renew = [timer, ticket, latest = std::max(due, deadline)] {
    return timer->Postpone(ticket, kShardAnswerMax, latest);
  };
  // A read that hangs must not keep the rows of a table that was dropped meanwhile.
  call.done = [&clock = parts.clock, weak = std::weak_ptr(table), timer, ticket,
               done](const shard::ReadResult& read) {
    if (timer->Claim(ticket)) done(ApplyBatches(read, weak.lock(), clock));
  };
  if (!parts.shards.ForPartition(partition).Post(std::move(call)) && timer->Claim(ticket)) {
    done(Refreshed{ShardQueueFull().ToGrpc()});
  }
}

void TableRefresh::Start(const std::string& topic) {
  v1::TailRequest request;
  request.set_topic(topic);
  request.set_no_forward(true);
  const auto tail =
      std::make_shared<PartitionTail>(readers_, request, CallOptions(), shared_from_this());
  tail_ = tail;
  TailStart start;
  start.partition = partition_;
  start.page.emplace().whole_log = true;
  if (result_.table != nullptr && result_.table->position.has_value()) {
    start.from = TailStart::From::kOffset;
    start.offset = result_.table->position->offset;
    start.last_epoch = result_.table->position->epoch;
  }
  tail->Begin(start);
  has_begun_ = true;
}

void TableRefresh::Send(std::shared_ptr<const TailMessage> message) {
  const std::shared_ptr<PartitionTail> tail = tail_.lock();
  const Clock& clock = readers_.parts.clock;
  KeyTable* const table = result_.table.get();
  if (IsOutdated(table, tail->reader().replica())) {
    return Finish(grpc::Status::CANCELLED, RefreshResult::kReload);
  }
  const std::string bytes = FlatBytes(message->bytes);
  message.reset();
  result_.scanned_bytes += bytes.size();
  sent_at_ = clock.Now();
  const auto error = table == nullptr ? result_.scan->Take(bytes) : table->Apply(bytes, clock);
  if (error.has_value()) return Finish(error->ToGrpc(), RefreshResult::kDrop);
  if (tail->reader().plan().ended()) return tail->OnSent();
  if (table != nullptr && !owner_->Resize(partition_, table->bytes())) {
    return Finish(grpc::Status::CANCELLED, RefreshResult::kReload);
  }
  const bool wanted = owner_->EndAbandoned(partition_, result_);
  if (table == nullptr && !wanted) return Finish(grpc::Status::CANCELLED, RefreshResult::kKeep);
  const bool needs_slot = result_.scanned_bytes >= kBytesWithoutSlot;
  if (!needs_slot || std::exchange(has_asked_for_slot_, true)) return tail->OnSent();
  owner_->AwaitSlot(partition_, [this, &clock, tail] {
    sent_at_ = clock.Now();
    tail->OnSent();
  });
}

void TableRefresh::End(const grpc::Status& status) {
  if (ended_) return;
  if (status.ok()) {
    const bool outdated = IsOutdated(result_.table.get(), tail_.lock()->reader().replica());
    return Finish(status, outdated ? RefreshResult::kReload : RefreshResult::kKeep);
  }
  const google::rpc::Status error = RpcStatusOf(status);
  if (HasReason(error, v1::ERROR_REASON_RECORDS_LOST))
    return Finish(status, RefreshResult::kReload);
  Finish(status, IsTransient(error) ? RefreshResult::kKeep : RefreshResult::kDrop);
}

// A replica whose reads fail is asked again and again, without a message in between.
bool TableRefresh::HasEnded() {
  if (ended_) return true;
  const MonoTime now = readers_.parts.clock.Now();
  // Before that, the tail has no reader that Finish could ask.
  if (now < deadline_ || !has_begun_) return false;
  owner_->EndAbandoned(partition_, result_);
  if (result_.scan != nullptr || now >= sent_at_ + readers_.parts.limits.wait_max) {
    End(TableTimedOut().ToGrpc());
  }
  return ended_;
}

void TableRefresh::Finish(const grpc::Status& status, RefreshResult outcome) {
  if (ended_.exchange(true)) return;
  const std::shared_ptr<PartitionTail> tail = tail_.lock();
  tail->Close();
  const TailPlan& plan = tail->reader().plan();
  Refreshed result = std::move(result_);
  result.status = status;
  result.end = {plan.next(), plan.last_epoch()};
  result.replica = tail->reader().replica();
  if (outcome != RefreshResult::kKeep) result.table.reset();
  if (KeyTable* const table = result.table.get()) {
    if (plan.phase() == TailPlan::Phase::kLog) table->position = result.end;
    if (!table->position.has_value()) table->Reset();
    if (status.ok()) table->leases().EndLoad();
  }
  owner_->Conclude(partition_, outcome, result);
}

}  // namespace quorum::frontend
