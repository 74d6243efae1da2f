#include "client/shard_tables.h"

#include <chrono>
#include <utility>

#include "client/retry_policy.h"

namespace quorum::client {
namespace {

// Three heartbeats of a stream, which come every 2 s.
constexpr int64_t kTablesHeartbeatSeconds = 2;
constexpr Duration kTablesSilenceMax = std::chrono::seconds(3 * kTablesHeartbeatSeconds);
constexpr Duration kAddAgainPause = std::chrono::milliseconds(200);
// A partition without a leader is stalled at every node, and must not keep the others from reading.
constexpr Duration kStayMin = std::chrono::seconds(2);

}  // namespace

ShardTables::ShardTables(ClientCore& core, std::string topic, std::optional<uint64_t> topic_id,
                         const LeadOptions& options, Steps steps)
    : core_(core),
      topic_(std::move(topic)),
      topic_id_(topic_id),
      options_(options),
      steps_(std::move(steps)) {}

// An open tail says nothing when it passes the binding of a grant, which is a record of the system.
// A new tail tells when it has caught up.
void ShardTables::Follow(uint32_t partition, Offset min_offset) {
  auto table = tables_.find(partition);
  if (table == tables_.end()) {
    TableFold fold({topic_, partition}, {options_.table_bytes_max}, {topic_id_});
    TailCursor cursor(fold.Rest());
    table = tables_.emplace(partition, Followed{std::move(fold), std::move(cursor)}).first;
  } else if (table->second.min_offset == min_offset) {
    return;
  }
  table->second.min_offset = min_offset;
  RemoveTail(&table->second);
  due_.insert(partition);
  FlushAfter(Duration(0));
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
  due_.erase(partition);
  if (auto table = tables_.extract(partition)) RemoveTail(&table.mapped());
}

TableState ShardTables::Take(uint32_t partition) {
  TableState state = std::move(tables_.at(partition).fold).TakeState();
  Drop(partition);
  return state;
}

void ShardTables::Stop() {
  if (flush_.has_value()) core_.loop.CancelTimer(*flush_);
  if (flow_ != nullptr) flow_->Stop();
  tables_.clear();
  due_.clear();
}

void ShardTables::RemoveTail(Followed* table) {
  if (table->tail == 0) return;
  unsent_.add_remove(std::exchange(table->tail, 0));
  FlushAfter(Duration(0));
}

void ShardTables::FlushAfter(Duration delay) {
  if (flush_.has_value() && flush_->first <= core_.loop.Now() + delay) return;
  if (flush_.has_value()) core_.loop.CancelTimer(*flush_);
  flush_ = core_.loop.RunAfter(delay, [this] {
    flush_.reset();
    flow_ == nullptr ? OpenStream() : Flush();
  });
}

void ShardTables::Flush() {
  for (const uint32_t partition : std::exchange(due_, {})) {
    Followed& table = tables_.at(partition);
    v1::TailManyRequest::Add* add = unsent_.add_add();
    add->set_id(table.tail = ++last_tail_);
    *add->mutable_tail() = table.cursor.NextRequest();
    add->mutable_tail()->clear_progress_interval();
    add->mutable_tail()->set_min_offset(table.min_offset.value());
  }
  unsent_.mutable_progress_interval()->set_seconds(kTablesHeartbeatSeconds);
  flow_->Write(std::exchange(unsent_, {}));
}

void ShardTables::OpenStream() {
  Flow::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
    return node.log->PrepareAsyncTailMany(context, queue);
  };
  steps.on_open = [this] { OnOpen(); };
  steps.on_message = [this](v1::TailManyResponse& message) { OnMessage(message); };
  steps.on_finish = [this](const Error* error) { steps_.on_failure(*error); };
  flow_ = std::make_shared<Flow>(core_, std::nullopt, options_.on_retry, std::move(steps));
  flow_->Start();
}

void ShardTables::OnOpen() {
  opened_ = core_.loop.Now();
  unsent_.Clear();
  for (const auto& [partition, table] : tables_) due_.insert(partition);
  Flush();
  flow_->ExpectWithin(kTablesSilenceMax);
}

void ShardTables::OnMessage(v1::TailManyResponse& message) {
  flow_->Settle();
  flow_->ExpectWithin(kTablesSilenceMax);
  for (v1::TailManyResponse::Entry& entry : *message.mutable_entries()) {
    const auto table = tables_.find(entry.partition());
    if (table == tables_.end() || table->second.tail != entry.id()) continue;
    if (entry.has_response()) {
      OnResponse(entry.partition(), std::move(*entry.mutable_response()));
    } else if (entry.has_end()) {
      table->second.tail = 0;
      OnTailEnd(entry.partition(), ErrorFromStatus(entry.end()));
    }
  }
}

void ShardTables::OnResponse(uint32_t partition, v1::TailResponse response) {
  Followed& table = tables_.at(partition);
  if (response.has_progress()) {
    table.caught_up = response.progress().caught_up() && !response.progress().has_stalled();
  }
  std::optional<TailEvent> event = table.cursor.Accept(std::move(response));
  if (!event.has_value()) return;
  const Result<bool> handled = table.fold.Handle(*event);
  handled.ok() ? steps_.on_progress(partition) : steps_.on_failure(handled.error());
}

void ShardTables::OnTailEnd(uint32_t partition, const Error& error) {
  if (error.reason == v1::ERROR_REASON_RECORDS_LOST) {
    const Offset min_offset = tables_.at(partition).min_offset;
    Drop(partition);
    return Follow(partition, min_offset);
  }
  if (!RetryPolicy::MayRepeat(CallKind::kRead, error)) return steps_.on_failure(error);
  due_.insert(partition);
  FlushAfter(kAddAgainPause);
  if (IsStall(error) && core_.loop.Now() - opened_ >= kStayMin) flow_->Leave(error);
}

}  // namespace quorum::client
