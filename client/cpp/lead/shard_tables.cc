#include "client/cpp/lead/shard_tables.h"

#include <utility>
#include <variant>

#include "client/cpp/calls/deadline.h"

namespace quorum::client {
namespace {

// True if all tables of the topic would fail in the same way.
bool ConcernsWholeTopic(const Error& error) {
  return IsDenial(error) || error.code == google::rpc::UNIMPLEMENTED ||
         error.reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION ||
         error.reason == v1::ERROR_REASON_TOPIC_REPLACED ||
         error.reason == v1::ERROR_REASON_RESTORING ||
         error.reason == v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID;
}

}  // namespace

ShardTables::ShardTables(ClientCore& core, std::string topic, std::optional<uint64_t> topic_id,
                         const LeadOptions& options, MemberWaits& waits, Steps steps)
    : clock_(core.clock),
      waits_(waits),
      topic_(std::move(topic)),
      topic_id_(topic_id),
      bytes_max_(options.table_bytes_max),
      steps_(std::move(steps)),
      mux_(std::make_shared<TailMux>(core, CallOptions{kTimeMax, options.on_retry})) {}

void ShardTables::Follow(uint32_t partition, Offset min_offset) {
  auto table = tables_.find(partition);
  if (table == tables_.end()) {
    TableFold fold({topic_, partition}, {bytes_max_}, {topic_id_});
    auto tail = std::make_shared<MuxedTail>(
        fold.Rest(), [this, partition](TailEvent event, size_t, const std::function<void()>&) {
          OnEvent(partition, std::move(event));
          return true;
        });
    WatchTrouble(partition, tail.get());
    table =
        tables_.emplace(partition, Followed{std::move(fold), std::move(tail), min_offset}).first;
  } else if (std::exchange(table->second.min_offset, min_offset) == min_offset) {
    return;
  }
  mux_->AwaitOffset(TailMux::TailPointer(table->second.tail), min_offset);
}

bool ShardTables::HasCaughtUp(uint32_t partition) const {
  const auto table = tables_.find(partition);
  return table != tables_.end() && table->second.caught_up;
}

// Without the grant's epoch, the table may have reached `data_end` with records that a recovery has
// given up.
bool ShardTables::IsComplete(const Grant& grant) const {
  const auto table = tables_.find(grant.partition.index);
  if (table == tables_.end()) return false;
  const TableFold& fold = table->second.fold;
  return !fold.loading() && fold.state().next_offset >= grant.data_end &&
         fold.state().last_epoch.value_or(Epoch(0)) >= grant.leader_epoch;
}

void ShardTables::Drop(uint32_t partition) {
  if (const auto table = tables_.extract(partition)) mux_->Remove(table.mapped().tail);
}

TableState ShardTables::Take(uint32_t partition) {
  TableState state = std::move(tables_.at(partition).fold).TakeState();
  Drop(partition);
  return state;
}

void ShardTables::Feed(const std::shared_ptr<OwnedShard>& shard, const TailSpec& rest) {
  const auto tail = std::make_shared<MuxedTail>(
      rest, [this, shard](TailEvent event, size_t bytes, const std::function<void()>&) {
        OnFedEvent(*shard, std::move(event), bytes);
        return true;
      });
  WatchTrouble(rest.partition.index, tail.get());
  feeds_[rest.partition.index] = {tail};
  mux_->Add(tail);
}

void ShardTables::WatchTrouble(uint32_t partition, MuxedTail* tail) {
  tail->on_trouble = [this, partition](const std::string& cause) {
    waits_.Update(MemberWaits::Kind::kTable, {topic_, partition}, cause, clock_.Now());
  };
}

void ShardTables::OnFedEvent(OwnedShard& shard, TailEvent event, size_t bytes) {
  if (const auto* failure = std::get_if<TailFailure>(&event)) {
    if (ConcernsWholeTopic(failure->error)) return steps_.on_failure(failure->error);
    const bool recovered = failure->error.reason == v1::ERROR_REASON_RECORDS_LOST;
    return recovered ? shard.End(Shard::State::kLost) : shard.Fail(failure->error);
  }
  if (shard.Offer(std::move(event), bytes)) return;
  Fed& fed = feeds_.at(shard.grant().partition.index);
  fed.suspended = true;
  mux_->Suspend(fed.tail);
}

void ShardTables::NoteDemand(uint32_t partition, std::optional<Offset> awaited) {
  const auto fed = feeds_.find(partition);
  if (fed == feeds_.end()) return;
  if (std::exchange(fed->second.suspended, false)) {
    mux_->Add(fed->second.tail);
  } else if (awaited.has_value() && awaited != fed->second.tail->min_offset) {
    mux_->AwaitOffset(fed->second.tail, *awaited);
  } else {
    mux_->ProbeNode();
  }
}

void ShardTables::EndFeed(uint32_t partition) {
  if (const auto fed = feeds_.extract(partition)) mux_->Remove(fed.mapped().tail);
}

void ShardTables::Stop() {
  mux_->Stop();
  feeds_.clear();
  tables_.clear();
}

void ShardTables::OnEvent(uint32_t partition, TailEvent event) {
  Followed& table = tables_.at(partition);
  if (const auto* progress = std::get_if<TailProgress>(&event)) {
    table.caught_up = progress->caught_up && progress->stalled.empty();
  }
  const Result<bool> handled = table.fold.Handle(event);
  if (handled.ok()) return steps_.on_progress(partition);
  const Error& error = handled.error();
  const Offset min_offset = table.min_offset;
  Drop(partition);
  if (error.reason == v1::ERROR_REASON_RECORDS_LOST) return Follow(partition, min_offset);
  if (ConcernsWholeTopic(error) || !steps_.on_table_failure) return steps_.on_failure(error);
  steps_.on_table_failure(partition, error);
}

}  // namespace quorum::client
