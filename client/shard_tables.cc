#include "client/shard_tables.h"

#include <utility>
#include <variant>

#include "client/deadline.h"

namespace quorum::client {

ShardTables::ShardTables(ClientCore& core, std::string topic, std::optional<uint64_t> topic_id,
                         const LeadOptions& options, Steps steps)
    : topic_(std::move(topic)),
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

void ShardTables::Stop() {
  mux_->Stop();
  tables_.clear();
}

void ShardTables::OnEvent(uint32_t partition, TailEvent event) {
  Followed& table = tables_.at(partition);
  if (const auto* progress = std::get_if<TailProgress>(&event)) {
    table.caught_up = progress->caught_up && progress->stalled.empty();
  }
  const Result<bool> handled = table.fold.Handle(event);
  if (handled.ok()) return steps_.on_progress(partition);
  if (handled.error().reason != v1::ERROR_REASON_RECORDS_LOST) {
    return steps_.on_failure(handled.error());
  }
  const Offset min_offset = table.min_offset;
  Drop(partition);
  Follow(partition, min_offset);
}

}  // namespace quorum::client
