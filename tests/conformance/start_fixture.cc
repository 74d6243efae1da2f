#include "tests/conformance/start_fixture.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "base/log/snapshot_codec.h"

namespace quorum::shard {

namespace {

std::vector<ReplicaKey> KeysUpTo(int32_t count) {
  std::vector<ReplicaKey> keys;
  for (int32_t node = 1; node <= count; ++node) keys.push_back(Key(node));
  return keys;
}

void Apply(const std::vector<RecordView>& records, std::map<std::string, std::string>* table) {
  for (const RecordView& record : records) {
    const std::string key(record.key.value());
    table->erase(key);
    if (record.value.has_value()) table->emplace(key, *record.value);
  }
}

}  // namespace

StartFixture::StartFixture() {
  BugsAreFatal().store(true);
  config_.lane_count = 1;
  config_.snapshots.request_cost_min = 1;
  policy_.segment_bytes = kSegmentBytes;
}

void StartFixture::TearDown() {
  if (damages_) return;
  for (int32_t node = 1; node <= nodes_; ++node) EXPECT_EQ(Seen(node).quarantines, 0) << node;
}

void StartFixture::Begin(Kind kind) {
  policy_.kind = kind;
  cluster_.emplace(nodes_, config_);
  // Small images get files too, and downloads are synced often.
  storage::ImageOptions options;
  options.inline_bytes_max = 64;
  options.block_bytes = 128;
  options.sync_bytes = 256;
  for (int32_t node = 1; node <= nodes_; ++node) Images(node).SetOptions(options);
  TellSettings();
  for (int32_t node = 1; node <= voters_; ++node) Create(node);
  EXPECT_EQ(Leader(), 1);
  Wait(kSecond);
}

void StartFixture::Create(int32_t node, const ElectionState& election) {
  BirthCall call;
  call.partition = kLog;
  call.election = election;
  if (node <= voters_ && election == ElectionState{}) {
    call.initial_voters = VotersOf(voters_);
    call.position = static_cast<size_t>(node - 1);
  }
  call.discovery_peers = KeysUpTo(voters_);
  call.policy = policy_;
  call.origin = origin_;
  call.done = [] {};
  CHECK(cluster_->shard(node).Post(std::move(call)));
  Wait(Duration::zero());
}

void StartFixture::TellSettings() {
  for (int32_t node = 1; node <= nodes_; ++node) {
    if (!cluster_->Runs(node)) continue;
    CHECK(cluster_->shard(node).Post(PolicyCall{kLog, policy_}));
    CHECK(cluster_->shard(node).Post(view_));
  }
}

void StartFixture::Restart(int32_t node) {
  cluster_->Restart(node);
  Shard& shard = cluster_->shard(node);
  CHECK(shard.Post(DiscoveryCall{kLog, KeysUpTo(voters_)}));
  CHECK(shard.Post(PolicyCall{kLog, policy_}));
  CHECK(shard.Post(view_));
}

void StartFixture::HandOver(int32_t to) {
  Wait(Ms(100));
  if (Leader() == to) return;
  ResignCall call;
  call.partition = kLog;
  call.preferred = Key(to);
  call.done = [](raft::RaftError, const LeaderHint&) {};
  CHECK(cluster_->shard(Leader()).Post(std::move(call)));
  ASSERT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) == to; }));
}

bool StartFixture::Until(const std::function<bool()>& done, Duration limit) {
  const MonoTime end = cluster_->now() + limit;
  while (!done() && cluster_->now() < end) Wait(limit > kMinute ? Ms(100) : Ms(1));
  return done();
}

int32_t StartFixture::Leader() {
  EXPECT_TRUE(Until([&] { return cluster_->LeaderOf(kLog) != 0; })) << "nobody leads";
  return cluster_->LeaderOf(kLog);
}

AppendCall StartFixture::AppendOf(const std::string& key, const std::optional<std::string>& value) {
  RecordsBuilder builder;
  builder.Add(RecordFields{key, value, {}, std::nullopt});
  AppendCall call;
  call.draft = builder.Finish(0);
  return call;
}

Offset StartFixture::Put(const std::string& key, const std::optional<std::string>& value) {
  table_.erase(key);
  if (value.has_value()) table_.emplace(key, *value);
  // A leader may hand over at any time.
  for (int attempt = 0; attempt < 3; ++attempt) {
    const AppendResult result = Append(AppendOf(key, value));
    if (result.outcome == AppendResult::Outcome::kCommitted) return result.base_offset;
  }
  ADD_FAILURE() << "the record is not committed";
  return Offset(0);
}

void StartFixture::Fill(int records) {
  for (int i = 0; i < records; ++i) {
    std::string value = std::to_string(++filled_);
    value.resize(kValueBytes);
    Put("key " + std::to_string(filled_ % 20), value);
  }
  Wait(Ms(100));
}

ProducerStamp StartFixture::Bind() {
  BindProducerCall call;
  call.name = "machine";
  const BindProducerResult result = Await(Post<BindProducerResult>(Leader(), call));
  EXPECT_EQ(result.outcome, AppendResult::Outcome::kCommitted);
  return ProducerStamp{result.producer_id, result.producer_epoch, 0};
}

StartResult StartFixture::Trim(Offset before) {
  TrimCall call;
  call.before = before;
  call.deadline = cluster_->now() + 20 * kSecond;
  return Await(Post<StartResult>(Leader(), call));
}

ReadCall StartFixture::ReadOf(Offset from) {
  ReadCall call;
  call.from = from;
  call.max_bytes = 1 << 20;
  call.deadline = At(0);
  return call;
}

ReadImageResult StartFixture::ReadImage(int32_t node, const ImageId& image, uint64_t position,
                                        size_t max_bytes) {
  return Await(Post<ReadImageResult>(node, ReadImageCall{kLog, image, position, max_bytes, {}}));
}

std::string StartFixture::ImageBytes(int32_t node) {
  const ImageId image = Image(node);
  std::string bytes;
  while (bytes.size() < image.size) {
    const ReadImageResult piece = ReadImage(node, image, bytes.size());
    if (piece.bytes.empty()) break;
    bytes += piece.bytes;
  }
  return bytes;
}

void StartFixture::CatchUp(int32_t node, Reader* reader) {
  while (reader->next < Replica(node).exposed()) {
    const ReadResult result = Read(node, reader->next);
    ASSERT_EQ(result.error, raft::RaftError::kNone);
    ASSERT_GT(result.next, reader->next);
    if (result.below_log_start) {
      ++reader->resets;
      reader->table.clear();
      RecordImageParser parser(result.image.end);
      parser.Feed(ImageBytes(node));
      while (const ImageEntry* entry = parser.Next()) Apply(entry->records, &reader->table);
      ASSERT_TRUE(parser.Finish().ok());
    }
    for (const RecordBatch& batch : result.batches) {
      std::vector<RecordView> records;
      ASSERT_TRUE(ViewRecords(batch.bytes(), &records).ok());
      Apply(records, &reader->table);
    }
    reader->next = result.next;
  }
}

void StartFixture::ExpectInStep(int32_t node, Duration limit) {
  SCOPED_TRACE(node);
  const auto in_step = [&] {
    const int32_t leader = cluster_->LeaderOf(kLog);
    return leader != 0 && !Replica(node).quarantine().has_value() &&
           Replica(node).exposed() == End(leader) && Start(node) == Start(leader) &&
           Image(node) == Image(leader);
  };
  ASSERT_TRUE(Until(in_step, limit))
      << "the log is [" << Start(node) << ", " << End(node) << "), and that of the leader ["
      << Start(Leader()) << ", " << End(Leader()) << ")";
  // A fold or a trim may have waited for this node.
  Wait(3 * kSecond);
  ASSERT_TRUE(Until(in_step, limit));
  EXPECT_EQ(EncodeLogStart(*cluster_->shard(node).FindStart(kLog)),
            EncodeLogStart(*cluster_->shard(Leader()).FindStart(kLog)));
  EXPECT_FALSE(Replica(node).election().promised_end.has_value());
  if (policy_.kind != Kind::kCompact) return;
  Reader reader;
  CatchUp(node, &reader);
  EXPECT_TRUE(reader.table == table_);
}

void StartFixture::TapPieces(std::function<bool(const SnapshotEntry&, SnapshotPiece*)> change) {
  cluster_->SetTap(
      [change = std::move(change)](const LaneRequest& request, LaneResponse* response) {
        auto* answer = std::get_if<SnapshotAnswer>(&response->body);
        if (answer == nullptr) return true;
        return change(std::get<SnapshotBatch>(request.body).entries.at(0), &answer->entries.at(0));
      });
}

void StartFixture::TapFetches(std::function<void(int32_t, FetchAnswerEntry*)> change) {
  cluster_->SetTap(
      [change = std::move(change)](const LaneRequest& request, LaneResponse* response) {
        auto* answer = std::get_if<FetchAnswer>(&response->body);
        if (answer == nullptr) return true;
        for (FetchAnswerEntry& entry : answer->entries)
          change(request.envelope.from.key.id.value(), &entry);
        return true;
      });
}

void StartFixture::Starve(int32_t node) {
  TapFetches([node](int32_t to, FetchAnswerEntry* entry) {
    if (to != node || entry->batches.empty()) return;
    entry->batches.clear();
    entry->damaged = true;
  });
}

}  // namespace quorum::shard
