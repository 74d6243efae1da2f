#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorum/v1/observer.grpc.pb.h"
#include "service/base/little_endian.h"
#include "service/base/mutex.h"
#include "tests/bench/channels.h"
#include "tests/bench/runs.h"
#include "tests/bench/scenario.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

namespace {

constexpr char kTopic[] = "table";
constexpr uint64_t kKeys = 100;
constexpr uint64_t kBatchRecords = 100;
constexpr size_t kValueBytes = 256;
constexpr size_t kAway = 2;
constexpr size_t kJoining = 3;

// The last value of each key, with its offset.
using Table = std::map<std::string, std::pair<int64_t, std::string>>;

void Apply(const google::protobuf::RepeatedPtrField<v1::RecordBatch>& batches, Table* table) {
  for (const v1::RecordBatch& batch : batches) {
    for (int i = 0; i < batch.records_size(); ++i) {
      const v1::Record& record = batch.records(i);
      const int64_t delta = record.has_offset_delta() ? int64_t{record.offset_delta()} : i;
      (*table)[record.key()] = {batch.base_offset() + delta, record.value()};
      if (!record.has_value()) table->erase(record.key());
    }
  }
}

// A Tail whose stream stays open, but is not read, between the calls of ReadTo.
class TailReader {
 public:
  TailReader(const Scenario& scenario, size_t node)
      : scenario_(scenario), node_(node), stub_(scenario.channel(node)) {}
  ~TailReader() { Close(); }

  const Table& ReadTo(int64_t end) {
    scenario_.Await("a Tail at node " + std::to_string(node_ + 1), [&] {
      if (stream_ == nullptr) Open();
      v1::TailResponse message;
      while (next_ < end && stream_->Read(&message)) Take(message);
      if (next_ < end) Close();
      return next_ >= end;
    });
    return table_;
  }
  int resets() const { return resets_; }

 private:
  void Open() {
    v1::TailRequest request;
    request.set_topic(kTopic);
    request.set_partition(0);
    request.set_offset(next_);
    // The node that was away must answer from its own replica.
    request.set_no_forward(node_ == kAway);
    context_ = std::make_unique<grpc::ClientContext>();
    context_->set_wait_for_ready(true);
    SetDeadline(context_.get(), kStepTimeMax);
    stream_ = stub_.Tail(context_.get(), request);
  }

  void Close() {
    if (stream_ == nullptr) return;
    context_->TryCancel();
    v1::TailResponse rest;
    while (stream_->Read(&rest)) {
    }
    stream_->Finish();
    stream_.reset();
  }

  void Take(const v1::TailResponse& message) {
    if (message.has_reset()) {
      table_.clear();
      next_ = 0;
      ++resets_;
    }
    Apply(message.records().batches(), &table_);
    if (message.records().has_next_offset()) next_ = message.records().next_offset();
    if (message.has_snapshot_end()) next_ = message.snapshot_end().next_offset();
  }

  const Scenario& scenario_;
  const size_t node_;
  v1::LogService::Stub stub_;
  std::unique_ptr<grpc::ClientContext> context_;
  std::unique_ptr<grpc::ClientReader<v1::TailResponse>> stream_;
  Table table_;
  int64_t next_ = 0;
  int resets_ = 0;
};

// Replaces `table` by the image of a snapshot. False if the node no longer has that snapshot.
bool LoadSnapshot(const Scenario& scenario, size_t node, uint64_t topic, const v1::SnapshotId& id,
                  Table* table) {
  v1::FetchSnapshotRequest request;
  request.set_max_bytes(1 << 20);
  request.add_topics()->set_topic_id(topic);
  auto* entry = request.mutable_topics(0)->add_partitions();
  entry->set_partition(0);
  *entry->mutable_snapshot_id() = id;
  std::string bytes;
  std::string digest;
  for (int64_t size = 1; entry->position() < size;) {
    const auto answer = scenario.Call(node, &v1::ObserverService::Stub::FetchSnapshot, request);
    const auto& piece = answer.topics().at(0).partitions().at(0);
    if (bytes.empty()) digest = piece.digest();
    if (piece.unaligned_records().empty() || piece.digest() != digest) return false;
    bytes += piece.unaligned_records();
    size = piece.size();
    entry->set_position(static_cast<int64_t>(bytes.size()));
  }
  v1::RecordImage image;
  CHECK(image.ParseFromString(bytes.substr(ReadLittleEndian(bytes.substr(0, 8)))));
  table->clear();
  Apply(image.batches(), table);
  return true;
}

// Copies the log up to `end` as an observer from outside the cluster does. Absent if the leader or
// its snapshot has changed meanwhile.
std::optional<Table> Observe(const Scenario& scenario, int64_t end) {
  const auto topic = scenario.Describe(0, kTopic);
  const auto leader = static_cast<size_t>(topic.partitions(0).leader_id() - 1);
  v1::FetchRequest request;
  request.set_max_bytes(1 << 20);
  request.add_topics()->set_topic_id(topic.topic_id());
  auto* entry = request.mutable_topics(0)->add_partitions();
  entry->set_partition(0);
  entry->set_current_leader_epoch(topic.partitions(0).leader_epoch());
  Table table;
  while (entry->fetch_offset() < end) {
    const auto answer = scenario.Call(leader, &v1::ObserverService::Stub::Fetch, request);
    const auto& news = answer.topics().at(0).partitions().at(0);
    if (news.has_snapshot_id()) {
      if (!LoadSnapshot(scenario, leader, topic.topic_id(), news.snapshot_id(), &table)) {
        return std::nullopt;
      }
      entry->set_fetch_offset(news.snapshot_id().end_offset());
      entry->set_last_fetched_epoch(news.snapshot_id().epoch());
      continue;
    }
    if (news.records().empty()) return std::nullopt;
    Apply(news.records(), &table);
    const v1::RecordBatch& last = *news.records().rbegin();
    entry->set_fetch_offset(last.base_offset() + last.record_count());
    entry->set_last_fetched_epoch(last.leader_epoch());
  }
  return table;
}

v1::AppendRequest EmptyAppend() {
  v1::AppendRequest request;
  request.set_topic(kTopic);
  request.set_partition(0);
  return request;
}

// Writes or deletes the one additional key. Returns the offset after the record.
int64_t WriteDoomedKey(const Scenario& scenario, bool tombstone) {
  v1::AppendRequest request = EmptyAppend();
  request.add_records()->set_key("doomed");
  if (!tombstone) request.mutable_records(0)->set_value("value");
  return scenario.Call(0, &v1::LogService::Stub::Append, request).base_offset() + 1;
}

// Returns the table that the answers imply. One key after the other gets its last update, so that
// most final values are only in the image. Half way, the doomed key is deleted.
Table Update(const Scenario& scenario, size_t leader, uint64_t batches) {
  const std::string value = ValueOf(kValueBytes);
  Mutex mutex;
  Table table;
  InParallel(batches, [&](uint64_t batch) {
    if (batch == batches / 2) WriteDoomedKey(scenario, /*tombstone=*/true);
    v1::AppendRequest request = EmptyAppend();
    for (uint64_t i = 0; i < kBatchRecords; ++i) {
      v1::Record* record = request.add_records();
      record->set_key(KeyOf(i % (kKeys - batch * kKeys / batches)));
      record->set_value((std::to_string(batch * kBatchRecords + i) + value).substr(0, kValueBytes));
    }
    int64_t offset = scenario.Call(leader, &v1::LogService::Stub::Append, request).base_offset();
    MutexLock lock(&mutex);
    for (const v1::Record& record : request.records()) {
      auto& last = table[record.key()];
      if (offset > last.first) last = {offset, record.value()};
      ++offset;
    }
  });
  return table;
}

nlohmann::json UpdateAndCompare(const Scenario& scenario, const CompactSpec& spec) {
  const Clock& clock = scenario.clock();
  scenario.Create(kTopic, 1, "compact", spec.segment_bytes);
  const int64_t first = WriteDoomedKey(scenario, /*tombstone=*/false);
  TailReader paused(scenario, 0);
  CHECK_EQ(paused.ReadTo(first).size(), 1u);
  CHECK_EQ(TailReader(scenario, kAway).ReadTo(first).size(), 1u);
  scenario.Kill(kAway);
  size_t leader = kAway;
  scenario.Await("a new leader", [&] { return (leader = scenario.LeaderOf(kTopic)) != kAway; });

  const uint64_t batches = (spec.updates + kBatchRecords - 1) / kBatchRecords;
  const uint64_t written = scenario.WrittenBytes(leader);
  const MonoTime began = clock.Now();
  const Table expected = Update(scenario, leader, batches);
  nlohmann::json report = {{"run", "compact"},
                           {"keys", expected.size()},
                           {"updates", batches * kBatchRecords},
                           {"seconds", Seconds(clock.Now() - began)}};
  int64_t end = 0;
  for (const auto& [key, last] : expected) end = std::max(end, last.first + 1);
  scenario.Await("a trim", [&] {
    return scenario.Describe(0, kTopic).partitions(0).log_start_offset() > end / 2;
  });

  nlohmann::json& same = report["same_table"];
  const MonoTime returned = clock.Now();
  scenario.Start(kAway);
  same["the node that was away"] = TailReader(scenario, kAway).ReadTo(end) == expected;
  report["return_seconds"] = Seconds(clock.Now() - returned);
  std::optional<Table> observed;
  scenario.Await("the observer", [&] { return (observed = Observe(scenario, end)).has_value(); });
  same["a new observer"] = *observed == expected;
  scenario.Start(kJoining);
  same["a Tail through a new node"] = TailReader(scenario, kJoining).ReadTo(end) == expected;
  same["the paused Tail"] = paused.ReadTo(end) == expected;
  report["paused_resets"] = paused.resets();
  report["write_amplification"] = MiB(scenario.WrittenBytes(leader) - written) /
                                  MiB(batches * kBatchRecords * (kValueBytes + KeyOf(0).size()));
  return report;
}

}  // namespace

nlohmann::json RunCompact(const Clock& clock, const System& system, const CompactSpec& spec) {
  const Scenario scenario(clock, system);
  auto work = std::async(std::launch::async, [&] { return UpdateAndCompare(scenario, spec); });
  std::vector<double> peaks(system.addresses.size());
  for (bool done = false; !done;) {
    done = work.wait_for(std::chrono::seconds(1)) == std::future_status::ready;
    for (size_t node = 0; node < peaks.size(); ++node) {
      peaks[node] = std::max(peaks[node], MiB(scenario.DirectoryBytes(node)));
    }
  }
  nlohmann::json report = work.get();
  report["peak_mib_by_node"] = peaks;
  return report;
}

}  // namespace quorum::bench
