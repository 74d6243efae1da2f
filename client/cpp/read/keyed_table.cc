#include "client/keyed_table.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/admin.h"
#include "client/cpp/calls/deadline.h"

namespace quorum::client {

namespace {

// WaitFor takes at most so many events that it does not need, so that a busy log cannot hold it.
constexpr int kWaitingEventsMax = 100;

Error ReplacedError(const std::string& topic) {
  Error error = ClientError(
      google::rpc::FAILED_PRECONDITION,
      absl::StrCat("the topic ", topic, " was restored or recreated; open a new table"));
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
      fold_(partition_, {options_.bytes_max, options_.on_change, options_.keeps},
            std::move(saved)) {}

Result<bool> KeyedTable::Poll(Duration time_max) {
  if (final_error_.has_value()) return *final_error_;
  if (!std::exchange(reading_, true)) {
    TailSpec spec = fold_.Rest();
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
  Result<bool> result = fold_.Handle(next);
  if (!result.ok()) {
    consumer_.Remove(partition_);
    reading_ = false;
    const v1::ErrorReason reason = result.error().reason;
    if (reason == v1::ERROR_REASON_RECORDS_LOST || reason == v1::ERROR_REASON_TOPIC_REPLACED) {
      final_error_ = result.error();
    }
  }
  return result;
}

Result<Offset> KeyedTable::WaitFor(Offset offset, Duration time_max) {
  // A final error may wait among the events. Other errors do not make the rows wrong.
  for (int taken = 0; reading_ && state().next_offset >= offset && taken < kWaitingEventsMax;
       ++taken) {
    std::optional<ConsumerEvent> next = consumer_.Next(Duration(0));
    if (!next.has_value()) break;
    (void)Handle(next->event);
  }
  return WaitFor(offset, Epoch(0), time_max);
}

Result<Offset> KeyedTable::WaitFor(Offset offset, Epoch epoch, Duration time_max) {
  if (final_error_.has_value()) return *final_error_;
  const SystemClock clock;
  const MonoTime until = DeadlineAfter(clock.Now(), time_max);
  while (state().next_offset < offset || state().last_epoch.value_or(epoch) < epoch) {
    const Duration left = until - clock.Now();
    if (left <= Duration(0)) {
      return ClientError(
          google::rpc::DEADLINE_EXCEEDED,
          absl::StrCat("the table of ", partition_.ToString(), " has not reached offset ",
                       offset.value(), " in time; it is at ", state().next_offset.value(),
                       loading() ? " and is loading a snapshot" : ""));
    }
    const Result<bool> polled = Poll(left);
    if (!polled.ok()) return polled.error();
  }
  return state().next_offset;
}

Result<Offset> KeyedTable::Sync(Duration time_max) {
  if (final_error_.has_value()) return *final_error_;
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
    final_error_ = ReplacedError(partition_.topic);
    return *final_error_;
  }
  return reached;
}

const TableRow* KeyedTable::Find(const std::string& key) const { return fold_.Find(key); }

}  // namespace quorum::client
