#include "client/keyed_table.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/deadline.h"
#include "service/base/system_clock.h"

namespace quorum::client {

namespace {

// The memory that a row takes in addition to its key and value.
constexpr size_t kRowBytes = 128;
// WaitFor takes at most so many events that it does not need, so that a busy log cannot hold it.
constexpr int kWaitingEventsMax = 100;

size_t BytesOf(const std::string& key, const std::string& value) {
  return kRowBytes + key.size() + value.size();
}

Error ReplacedError(const std::string& topic) {
  Error error = ClientError(google::rpc::FAILED_PRECONDITION,
                            absl::StrCat("the topic ", topic,
                                         " has another id than the table, because it was restored "
                                         "or created again; make a new table"));
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_TOPIC_REPLACED;
  error.reason_name = "TOPIC_REPLACED";
  return error;
}

}  // namespace

KeyedTable::KeyedTable(const QuorumClient& client, PartitionName partition, TableOptions options,
                       TableState saved)
    : client_(client),
      partition_(std::move(partition)),
      options_(std::move(options)),
      consumer_(client, options_.consumer),
      shown_{std::move(saved)} {
  for (const auto& [key, row] : state().rows) shown_.bytes += BytesOf(key, row.value);
}

Result<bool> KeyedTable::Poll(Duration time_max) {
  if (!std::exchange(reading_, true)) {
    TailSpec spec{partition_, state().next_offset};
    spec.topic_id = state().topic_id;
    spec.last_epoch = state().last_epoch;
    spec.last_used = shown_.last_used;
    spec.tell_replayed = false;
    spec.stale_ok = options_.stale_ok;
    // If the log ends with a record of the system, WaitFor learns that only from a heartbeat.
    spec.progress_interval = std::chrono::seconds(1);
    consumer_.Add(spec);
  }
  std::optional<ConsumerEvent> next = consumer_.Next(time_max);
  if (!next.has_value()) return false;
  return Handle(next->event);
}

Result<bool> KeyedTable::Handle(TailEvent& next) {
  Result<bool> result = std::visit([this](auto& event) { return Take(event); }, next);
  if (!result.ok()) {
    consumer_.Remove(partition_);
    reading_ = false;
    in_snapshot_ = false;
    aside_.reset();
  }
  return result;
}

Result<Offset> KeyedTable::WaitFor(Offset offset, Duration time_max) {
  // The news of a loss may wait among the events. Other errors do not make the rows wrong.
  for (int taken = 0; reading_ && state().next_offset >= offset && taken < kWaitingEventsMax;
       ++taken) {
    std::optional<ConsumerEvent> next = consumer_.Next(Duration(0));
    if (!next.has_value()) break;
    const Result<bool> handled = Handle(next->event);
    if (!handled.ok() && handled.error().reason == v1::ERROR_REASON_RECORDS_LOST)
      return handled.error();
  }
  return WaitFor(offset, Epoch(0), time_max);
}

Result<Offset> KeyedTable::WaitFor(Offset offset, Epoch epoch, Duration time_max) {
  const SystemClock clock;
  const MonoTime until = DeadlineAfter(clock.Now(), time_max);
  while (state().next_offset < offset || state().last_epoch.value_or(epoch) < epoch) {
    const Duration left = until - clock.Now();
    if (left <= Duration(0)) {
      return ClientError(
          google::rpc::DEADLINE_EXCEEDED,
          absl::StrCat("the table of ", partition_.ToString(), " has not reached offset ",
                       offset.value(), " in time; it is at ", state().next_offset.value(),
                       loading() ? " and loads a snapshot" : ""));
    }
    const Result<bool> polled = Poll(left);
    if (!polled.ok()) return polled.error();
  }
  return state().next_offset;
}

Result<Offset> KeyedTable::Sync(Duration time_max) {
  const SystemClock clock;
  const MonoTime until = DeadlineAfter(clock.Now(), time_max);
  const Result<TopicOffsets> listed = Admin(client_).ListOffsets(
      partition_.topic, {partition_.index}, {time_max, options_.consumer.on_retry});
  if (!listed.ok()) return listed.error();
  const TopicOffsets& topic = listed.value();
  if (auto error = EntryErrorOf(topic.partitions(0))) return std::move(*error);
  // A recovered log may be shorter than the table. But it ends with a record of the leader's epoch,
  // so the table reads on until it has that epoch too, or is told of the loss.
  const PartitionOffsets& end = topic.partitions(0);
  Result<Offset> reached =
      WaitFor(Offset(end.latest_offset()), Epoch(end.leader_epoch()), until - clock.Now());
  // A restored log may be shorter too. WaitFor then returns without reading it.
  if (topic.has_topic_id() && state().topic_id.value_or(topic.topic_id()) != topic.topic_id()) {
    return ReplacedError(partition_.topic);
  }
  return reached;
}

const TableRow* KeyedTable::Find(const std::string& key) const {
  const auto found = state().rows.find(key);
  return found == state().rows.end() ? nullptr : &found->second;
}

Result<bool> KeyedTable::Take(TailRecords& event) {
  for (TailRecord& record : event.records) {
    if (Apply(&record)) continue;
    return ClientError(google::rpc::RESOURCE_EXHAUSTED,
                       absl::StrCat("the table of ", partition_.ToString(), " needs more than ",
                                    options_.bytes_max,
                                    " bytes of memory; keep fewer keys, or allow more memory"));
  }
  Reach(event.next_offset, event.last_epoch);
  return true;
}

Result<bool> KeyedTable::Take(const TailProgress& event) {
  shown_.state.topic_id = event.topic_id;
  return event.next_offset.has_value() && Reach(*event.next_offset, event.last_epoch);
}

Result<bool> KeyedTable::Take(const TailReset& event) {
  if (event.kind == v1::SNAPSHOT_KIND_UPLOADED) return Take(TailSnapshotPiece());
  aside_ = Version();
  in_snapshot_ = event.snapshot;
  Reach(event.offset, event.last_epoch);
  return true;
}

Result<bool> KeyedTable::Take(const TailSnapshotPiece&) {
  return ClientError(google::rpc::FAILED_PRECONDITION,
                     absl::StrCat(partition_.ToString(),
                                  " begins with the snapshot of an application, which has no keys; "
                                  "a table needs a topic with cleanup.policy=compact"));
}

Result<bool> KeyedTable::Take(const TailSnapshotEnd& event) {
  in_snapshot_ = false;
  Reach(event.next_offset, event.last_epoch);
  return true;
}

bool KeyedTable::Apply(TailRecord* record) {
  const std::string& key = record->record.key();
  if (!record->record.has_key() || (options_.keeps && !options_.keeps(key))) return true;
  Version& version = loading() ? *aside_ : shown_;
  auto& rows = version.state.rows;
  const auto old = rows.find(key);
  const bool tombstone = !record->record.has_value();
  if (tombstone && old == rows.end()) return true;
  size_t bytes = version.bytes;
  if (old != rows.end()) bytes -= BytesOf(key, old->second.value);
  if (!tombstone) bytes += BytesOf(key, record->record.value());
  if (bytes > options_.bytes_max) return false;
  version.bytes = bytes;
  if (tombstone) {
    rows.erase(old);
  } else {
    rows.insert_or_assign(old, key,
                          TableRow{std::move(*record->record.mutable_value()), record->offset});
  }
  if (loading()) return true;
  shown_.state.next_offset = record->offset + 1;
  shown_.state.last_epoch = record->leader_epoch;
  shown_.last_used.reset();
  if (options_.on_change) options_.on_change(key, Find(key));
  return true;
}

bool KeyedTable::Reach(Offset offset, std::optional<Epoch> epoch) {
  if (in_snapshot_) return false;
  TableState& filled = (loading() ? *aside_ : shown_).state;
  Offset& next = filled.next_offset;
  const bool further = offset > next;
  if (further && !loading() && !shown_.last_used.has_value()) {
    shown_.last_used = TailPosition{next, filled.last_epoch};
  }
  // The position goes back if a recovery has given up records that changed no row.
  next = offset;
  filled.last_epoch = epoch;
  // The snapshot of a replica that lags can be older than the rows. Its log then closes the gap.
  if (loading() && next >= state().next_offset) Swap();
  return further;
}

void KeyedTable::Swap() {
  aside_->state.topic_id = state().topic_id;
  const TableState before = std::exchange(shown_, std::move(*aside_)).state;
  aside_.reset();
  if (!options_.on_change) return;
  for (const auto& [key, row] : before.rows) {
    if (Find(key) == nullptr) options_.on_change(key, nullptr);
  }
  for (const auto& [key, row] : state().rows) {
    const auto old = before.rows.find(key);
    // After a recovery from a lost majority, another record may have the old offset.
    const bool same = old != before.rows.end() && old->second.offset == row.offset &&
                      old->second.value == row.value;
    if (!same) options_.on_change(key, &row);
  }
}

}  // namespace quorum::client
