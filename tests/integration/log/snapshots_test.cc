// Logs that begin above zero, on real processes (docs/internals/snapshots.md). Each test ends by
// reading the replica that was away or damaged, without forwarding.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/cluster.h"
#include "tests/integration/harness/noise.h"
#include "tests/integration/harness/process.h"
#include "tests/integration/harness/stubs.h"

namespace quorum::integration {

namespace {

namespace fs = std::filesystem;
using Admin = v1::AdminService::Stub;
using Log = v1::LogService::Stub;
using Observer = v1::ObserverService::Stub;
using Table = std::map<std::string, std::string>;

constexpr char kTopic[] = "orders";
constexpr char kReady[] = "readiness";

// The result of a Tail from offset 0.
struct Reading {
  Table table;
  std::string uploaded;
  std::optional<v1::TailResponse::Reset> reset;
};

class SnapshotsTest : public testing::Test {
 protected:
  // Node 4 is formatted, and only a few tests start it.
  SnapshotsTest() : cluster_(ClusterOptions{3, 1}) {}

  void Start(const Table& config, const std::vector<std::string>& flags = {},
             uint32_t replicas = 3) {
    for (const int32_t id : cluster_.ids()) {
      pages_[id] = absl::StrCat("127.0.0.1:", PickPort());
      std::vector<std::string>& own = cluster_.node(id).settings().flags;
      own.insert(own.end(), {"--shards=1", "--http-address=" + pages_[id]});
      own.insert(own.end(), flags.begin(), flags.end());
      if (id < 4) cluster_.node(id).Start();
    }
    ASSERT_TRUE(cluster_.AwaitServing());
    ASSERT_TRUE(cluster_.AwaitLiveness());
    v1::CreateTopicRequest request;
    request.set_name(kTopic);
    request.set_replicas(replicas);
    request.mutable_config()->insert(config.begin(), config.end());
    topic_id_ = Ask(admin(), &Admin::CreateTopic, request).topic().topic_id();
    PartitionQuorum quorum;
    ASSERT_TRUE(cluster_.AwaitQuorum(kTopic, 0, &quorum));
    leader_ = quorum.leader_id();
    for (const auto& voter : quorum.current_voters()) {
      if (voter.node_id() != leader_) follower_ = voter.node_id();
    }
  }

  Admin& admin() { return *cluster_.stubs(leader_).admin; }
  Log& log() { return *cluster_.stubs(leader_).log; }
  Node& follower() { return cluster_.node(follower_); }

  template <typename Stub, typename Request, typename Response>
  static Response Ask(Stub& stub,
                      grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                      const Request& request) {
    Response response;
    const grpc::Status status = Call(stub, method, request, &response);
    EXPECT_TRUE(status.ok()) << FailureOf(status);
    return response;
  }

  // Appends one record, or a tombstone. Returns its offset.
  int64_t Put(const std::string& key, const std::optional<std::string>& value) {
    v1::AppendRequest request = AppendOf(kTopic, 0, {});
    request.add_records()->set_key(key);
    table_.erase(key);
    if (value.has_value()) request.mutable_records(0)->set_value(table_[key] = *value);
    return Ask(log(), &Log::Append, request).base_offset();
  }

  // Gives each of `keys` keys a value of 20,000 bytes. It does not compress, so FlipBit finds the
  // run of letters at its end.
  void Fill(int keys, char letter) {
    for (int key = 0; key < keys; ++key) {
      Put(absl::StrCat(key), Noise(19'900) + std::string(100, letter));
    }
  }

  Reading ReadAt(int32_t id) {
    v1::TailRequest request;
    request.set_topic(kTopic);
    request.set_partition(0);
    request.set_offset(0);
    request.set_until_high_watermark(true);
    request.set_no_forward(true);
    grpc::ClientContext context;
    SetDeadline(&context, kWaitMax);
    const auto stream = cluster_.stubs(id).log->Tail(&context, request);
    Reading reading;
    for (v1::TailResponse message; stream->Read(&message);) {
      if (message.has_reset()) reading = Reading{{}, "", message.reset()};
      reading.uploaded += message.snapshot_piece().data();
      for (const v1::RecordBatch& batch : message.records().batches()) {
        for (const v1::Record& record : batch.records()) {
          reading.table[record.key()] = record.value();
          if (!record.has_value()) reading.table.erase(record.key());
        }
      }
    }
    return stream->Finish().ok() ? reading : Reading();
  }

  testing::AssertionResult AwaitTable(int32_t id) {
    return Await("the replica has the table", [&]() -> std::string {
      const Table found = ReadAt(id).table;
      return found == table_ ? "" : absl::StrCat(found.size(), " keys for ", table_.size());
    });
  }

  testing::AssertionResult AwaitDescribed(const std::function<bool(const PartitionQuorum&)>& holds,
                                          const std::string& topic = kTopic) {
    return Await("the leader describes it", [&]() -> std::string {
      if (!cluster_.AwaitQuorum(topic, 0, &quorum_)) return "no leader";
      return holds(quorum_) ? "" : quorum_.ShortDebugString();
    });
  }

  // -1 if the page does not have the row.
  double Metric(int32_t id, const std::string& row) {
    const std::string page =
        RunProgram({"/usr/bin/env", "curl", "-s", "--noproxy", "*", pages_[id] + "/metrics"})
            .output;
    const size_t at = page.find("\n" + row + " ");
    if (at == std::string::npos) return -1;
    const size_t from = at + row.size() + 2;
    double value = 0;
    return absl::SimpleAtod(page.substr(from, page.find('\n', from) - from), &value) ? value : -1;
  }

  testing::AssertionResult AwaitMetric(int32_t id, const std::string& row, double least = 1) {
    return Await(row, [&]() -> std::string {
      const double value = Metric(id, row);
      return value >= least ? "" : absl::StrCat("it is ", value);
    });
  }

  // The database writes its batches to blob files when it opens.
  void RestartFollower() {
    ASSERT_TRUE(AwaitTable(follower_));
    ASSERT_EQ(follower().Terminate(), 0);
    follower().Start();
    ASSERT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  }

  // Flips one bit in the last run of the letter b, in each of the follower's files whose path
  // contains `kind`.
  bool FlipBit(const std::string& kind) {
    bool flipped = false;
    for (const auto& entry : fs::recursive_directory_iterator(follower().data_dir())) {
      if (!entry.is_regular_file() || !absl::StrContains(entry.path().string(), kind)) continue;
      const size_t at = ReadFile(entry.path()).rfind(std::string(100, 'b'));
      if (at == std::string::npos) continue;
      std::fstream file(entry.path(), std::ios::binary | std::ios::in | std::ios::out);
      flipped = file.seekp(static_cast<std::streamoff>(at + 50)).put('c').good();
    }
    return flipped;
  }

  v1::TrimTopicResponse::Partition Trim(int64_t before) {
    v1::TrimTopicRequest request;
    request.add_topics()->set_topic(kTopic);
    auto* entry = request.mutable_topics(0)->add_partitions();
    entry->set_partition(0);
    entry->set_before_offset(before);
    const auto response = Ask(*cluster_.stubs(follower_).admin, &Admin::TrimTopic, request);
    if (response.topics().empty()) return {};
    return response.topics(0).partitions(0);
  }

  // Uploads the state of an application below `end`. Returns whether it was adopted.
  bool Upload(int64_t end, const std::string& bytes) {
    v1::InitProducerRequest init;
    init.set_name("machine");
    init.set_topic(kTopic);
    init.set_partition(0);
    const auto producer = Ask(log(), &Log::InitProducer, init);
    v1::UploadSnapshotRequest request;
    auto* header = request.mutable_header();
    header->set_topic(kTopic);
    header->set_partition(0);
    header->set_end_offset(end);
    header->mutable_producer()->set_producer_id(producer.producer_id());
    header->mutable_producer()->set_producer_epoch(producer.producer_epoch());
    header->set_size_bytes(bytes.size());
    header->set_sha256(std::string(DigestOf(bytes).bytes()));
    request.set_data(bytes);
    grpc::ClientContext context;
    SetDeadline(&context, kWaitMax);
    v1::UploadSnapshotResponse response;
    const auto stream = log().UploadSnapshot(&context, &response);
    stream->WriteLast(request, {});
    const grpc::Status status = stream->Finish();
    EXPECT_TRUE(status.ok()) << FailureOf(status);
    return response.adopted();
  }

  // The snapshot that the leader offers to a reader without an envelope at offset 0.
  v1::SnapshotId OfferedSnapshot() {
    v1::FetchRequest request;
    request.add_topics()->set_topic_id(topic_id_);
    auto* entry = request.mutable_topics(0)->add_partitions();
    entry->set_partition(0);
    entry->set_current_leader_epoch(quorum_.leader_epoch());
    const auto response =
        Ask(*cluster_.stubs(quorum_.leader_id()).observer, &Observer::Fetch, request);
    if (response.topics().empty()) return {};
    return response.topics(0).partitions(0).snapshot_id();
  }

  v1::FetchSnapshotResponse::Partition PieceOfFollower(const v1::SnapshotId& id, size_t position) {
    v1::FetchSnapshotRequest request;
    request.set_max_bytes(100'000);
    request.add_topics()->set_topic_id(topic_id_);
    auto* entry = request.mutable_topics(0)->add_partitions();
    entry->set_partition(0);
    *entry->mutable_snapshot_id() = id;
    entry->set_position(static_cast<int64_t>(position));
    const auto response =
        Ask(*cluster_.stubs(follower_).observer, &Observer::FetchSnapshot, request);
    if (response.topics().empty()) return {};
    return response.topics(0).partitions(0);
  }

  Cluster cluster_;
  std::map<int32_t, std::string> pages_;
  uint64_t topic_id_ = 0;
  // The first leader of the topic, and one of its other voters.
  int32_t leader_ = 1;
  int32_t follower_ = 0;
  // The table that a reader must end with.
  Table table_;
  // The last answer that AwaitDescribed has seen.
  PartitionQuorum quorum_;
};

TEST_F(SnapshotsTest, Retention_ANodeIsAbsent_GoesOnAndTheNodeInstalls) {
  ASSERT_NO_FATAL_FAILURE(Start({{"cleanup.policy", "delete"}, {"segment.bytes", "50000"}}));
  v1::AlterTopicRequest alter;
  alter.set_name(kTopic);
  (*alter.mutable_config())["retention.bytes"] = "100000";
  Ask(admin(), &Admin::AlterTopic, alter);
  follower().Kill();
  Fill(40, 'a');
  ASSERT_TRUE(AwaitDescribed([](const auto& quorum) { return quorum.log_bytes() < 300'000; }));
  EXPECT_GE(quorum_.log_bytes(), 100'000);
  EXPECT_GT(quorum_.log_start_offset(), 20);
  EXPECT_TRUE(AwaitMetric(leader_, "quorum_trims_total"));

  follower().Start();
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_snapshot_installs_total"));
  ASSERT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  table_.clear();
  const int64_t last = Put("last", "stays");
  EXPECT_EQ(FailureOf(Trim(last + 1000).error()).reason, "OFFSET_OUT_OF_RANGE");
  EXPECT_EQ(Trim(last).earliest_offset(), last);
  EXPECT_TRUE(AwaitTable(follower_));
  EXPECT_EQ(ReadAt(follower_).reset.value().start_offset(), last);
}

TEST_F(SnapshotsTest, Compaction_ANodeIsKilledInASlowDownload_ItEndsWithTheSameTable) {
  ASSERT_NO_FATAL_FAILURE(Start({{"cleanup.policy", "compact"}, {"segment.bytes", "50000"}},
                                {"--snapshot-rate=100000"}));
  Put("deleted", "meanwhile");
  ASSERT_TRUE(AwaitTable(follower_));
  follower().Kill();
  Put("deleted", std::nullopt);
  for (const char letter : {'a', 'b', 'c'}) Fill(40, letter);
  ASSERT_TRUE(AwaitDescribed([](const auto& quorum) {
    return quorum.image().size() > 800'000 &&
           quorum.log_start_offset() == quorum.compaction_horizon();
  }));
  EXPECT_EQ(quorum_.image_distance(), quorum_.high_watermark() - quorum_.image().end_offset());

  follower().Start();
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_snapshot_downloaded_bytes_total", 200'000));
  EXPECT_TRUE(AwaitDescribed([](const PartitionQuorum& quorum) {
    return std::any_of(quorum.current_voters().begin(), quorum.current_voters().end(),
                       [](const auto& voter) { return voter.has_loading_snapshot(); });
  }));
  EXPECT_TRUE(cluster_.AwaitHealth(leader_, "stoppable", false));
  EXPECT_EQ(Metric(follower_, "quorum_ready"), 0);
  EXPECT_EQ(Metric(follower_, "quorum_loading_replicas"), 1);
  follower().Kill();

  follower().Start();
  ASSERT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  EXPECT_EQ(Metric(follower_, "quorum_snapshot_installs_total"), 1);
  EXPECT_TRUE(AwaitTable(follower_));
  ASSERT_EQ(follower().Terminate(), 0);
  EXPECT_EQ(follower().Run({"verify"}).exit_code, 0);
}

TEST_F(SnapshotsTest, Move_ANodeStaysReadyWhileItsNewReplicaLoads_AndVotesOnlyIfItIsReached) {
  ASSERT_NO_FATAL_FAILURE(Start({{"cleanup.policy", "compact"}, {"segment.bytes", "50000"}},
                                {"--snapshot-rate=100000", "--balance-after-ms=0"}));
  for (const char letter : {'a', 'b'}) Fill(30, letter);
  ASSERT_TRUE(AwaitDescribed([](const auto& quorum) { return quorum.log_start_offset() > 30; }));
  Node& joiner = cluster_.node(4);
  joiner.settings().flags.push_back("--advertised-address=127.0.0.1:1");
  joiner.Start();
  ASSERT_TRUE(cluster_.AwaitHealth(4, kReady));
  v1::AlterQuorumRequest request;
  request.add_topics()->set_topic(kTopic);
  auto* entry = request.mutable_topics(0)->add_partitions();
  entry->set_partition(0);
  for (const int32_t id : cluster_.ids()) entry->add_target_replicas()->set_node_id(id);
  Ask(admin(), &Admin::AlterQuorum, request);

  ASSERT_TRUE(AwaitMetric(4, "quorum_loading_replicas"));
  EXPECT_EQ(Metric(4, "quorum_joining_replicas"), 1);
  EXPECT_TRUE(Await("the snapshot is installed", [&]() -> std::string {
    EXPECT_EQ(Metric(4, "quorum_ready"), 1);
    return Metric(4, "quorum_snapshot_installs_total") > 0 ? "" : "not yet";
  }));
  ASSERT_TRUE(AwaitMetric(leader_, "quorum_waiting_plans{reason=\"unreachable\"}"));
  EXPECT_EQ(Metric(leader_, "quorum_partitions_moving"), 1);
  EXPECT_EQ(Metric(leader_, "quorum_partitions_short_of_voters"), 1);
  EXPECT_EQ(Metric(leader_, "quorum_voter_changes_total{change=\"added\"}"), 0);

  ASSERT_EQ(joiner.Terminate(), 0);
  joiner.settings().flags.pop_back();
  joiner.Start();
  EXPECT_TRUE(AwaitDescribed([](const auto& quorum) { return quorum.current_voters_size() == 4; }));
  EXPECT_TRUE(AwaitTable(4));
}

TEST_F(SnapshotsTest, Upload_ReachesAnAbsentNodeAndAnOutsideObserver) {
  ASSERT_NO_FATAL_FAILURE(Start({{"cleanup.policy", "snapshot"}, {"segment.bytes", "50000"}}));
  follower().Kill();
  Fill(20, 'a');
  table_.clear();
  std::string state;
  for (int i = 0; i < 50'000; ++i) absl::StrAppend(&state, i, " ");
  ASSERT_TRUE(Upload(Put("after", "the snapshot"), state));
  ASSERT_TRUE(AwaitDescribed([](const auto& quorum) { return quorum.log_start_offset() > 10; }));
  follower().Start();
  ASSERT_TRUE(AwaitTable(follower_));
  EXPECT_TRUE(ReadAt(follower_).uploaded == state);

  v1::SnapshotId id = OfferedSnapshot();
  const auto head = PieceOfFollower(id, 0);
  std::string bytes = head.unaligned_records();
  EXPECT_EQ(head.digest(), DigestOf(bytes).bytes());
  for (int i = 0; i < 3; ++i) bytes += PieceOfFollower(id, bytes.size()).unaligned_records();
  EXPECT_TRUE(bytes == head.unaligned_records() + state);
  EXPECT_EQ(PieceOfFollower(id, INT64_MAX).error(), v1::ERROR_CODE_POSITION_OUT_OF_RANGE);
  id.set_end_offset(1);
  EXPECT_EQ(PieceOfFollower(id, 0).error(), v1::ERROR_CODE_SNAPSHOT_NOT_FOUND);
  ++topic_id_;
  EXPECT_EQ(PieceOfFollower(id, 0).error(), v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION);
}

TEST_F(SnapshotsTest, Scrub_ABitOfAColdBatchFlips_TheReplicaIsRefilledWithoutARestart) {
  ASSERT_NO_FATAL_FAILURE(Start({}, {"--scrub-period-ms=2000"}));
  Fill(20, 'b');
  ASSERT_NO_FATAL_FAILURE(RestartFollower());
  ASSERT_TRUE(FlipBit(".blob"));
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_refills_total"));
  EXPECT_TRUE(AwaitTable(follower_));
  EXPECT_TRUE(AwaitMetric(follower_, "quorum_scrubbed_bytes_total",
                          Metric(follower_, "quorum_scrubbed_bytes_total") + 800'000));
  EXPECT_EQ(Metric(follower_, "quorum_refills_total"), 1);
  EXPECT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  ASSERT_EQ(follower().Terminate(), 0);
  const ProgramResult verified = follower().Run({"verify"});
  EXPECT_EQ(verified.exit_code, 0) << verified.error;
}

TEST_F(SnapshotsTest, Scrub_ABitOfAnImageFlips_TheImageIsLoadedAgain) {
  ASSERT_NO_FATAL_FAILURE(Start({{"cleanup.policy", "compact"}, {"segment.bytes", "300000"}},
                                {"--scrub-period-ms=2000"}));
  Fill(20, 'b');
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_stored_bytes{holder=\"images\"}", 200'000));
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_trims_total"));
  const double before = Metric(follower_, "quorum_snapshot_downloaded_bytes_total");
  ASSERT_TRUE(FlipBit("/images/"));
  EXPECT_TRUE(AwaitMetric(follower_, "quorum_snapshot_downloaded_bytes_total", before + 200'000));
  EXPECT_TRUE(AwaitTable(follower_));
  EXPECT_EQ(Metric(follower_, "quorum_refills_total"), 0);
}

TEST_F(SnapshotsTest, Refill_TwoVoters_WaitsForTheCommand) {
  ASSERT_NO_FATAL_FAILURE(Start({}, {"--scrub-period-ms=2000"}, 2));
  Fill(20, 'b');
  ASSERT_NO_FATAL_FAILURE(RestartFollower());
  // The damage is found at the start, when the other voter has long lost its leadership.
  ASSERT_EQ(follower().Terminate(), 0);
  ASSERT_TRUE(FlipBit(".blob"));
  ASSERT_TRUE(Await("nobody leads", [&]() -> std::string {
    return Metric(leader_, "quorum_partition_leading{topic=\"orders\",partition=\"0\"}") == 0
               ? ""
               : "the other voter does";
  }));
  follower().Start();
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_quarantined_replicas"));
  EXPECT_TRUE(cluster_.AwaitServing(follower_));
  EXPECT_TRUE(cluster_.AwaitHealth(follower_, kReady, false));
  EXPECT_TRUE(cluster_.AwaitHealth(leader_, "stoppable", false));
  EXPECT_TRUE(cluster_.AwaitHealth(leader_, kReady));
  EXPECT_THAT(ReadFile(follower().log_path()), testing::HasSubstr("[p=orders:0] quarantined"));
  EXPECT_EQ(Metric(follower_, "quorum_refills_total"), 0);

  v1::RefillReplicaRequest request;
  request.set_topic(kTopic);
  request.set_partition(0);
  request.set_node_id(follower_);
  Ask(admin(), &Admin::RefillReplica, request);
  ASSERT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  Put("after", "the refill");
  EXPECT_TRUE(AwaitTable(follower_));
}

TEST_F(SnapshotsTest, Catalog_IsFolded_ANewNodeAndAnAbsentOneKnowTheTopics) {
  ASSERT_NO_FATAL_FAILURE(Start({}, {"--metadata-segment-bytes=1024"}));
  Put("kept", "through the fold");
  ASSERT_TRUE(cluster_.CreateTopic("old", 1, 3));
  follower().Kill();
  ASSERT_TRUE(cluster_.AwaitLiveness());
  ASSERT_TRUE(cluster_.DeleteTopic("old", leader_));
  ASSERT_TRUE(cluster_.AwaitQuorum("__metadata", 0, &quorum_));
  const int64_t deleted = quorum_.high_watermark();
  for (int i = 0; i < 5; ++i) {
    ASSERT_TRUE(cluster_.CreateTopic("brief", 8, 1, leader_));
    ASSERT_TRUE(cluster_.DeleteTopic("brief", leader_));
  }
  ASSERT_TRUE(AwaitDescribed(
      [&](const auto& quorum) { return quorum.log_start_offset() > deleted; }, "__metadata"));

  ASSERT_TRUE(cluster_.Start());
  for (const int32_t id : {follower_, 4}) {
    EXPECT_TRUE(cluster_.AwaitHealth(id, kReady));
    EXPECT_GE(Metric(id, "quorum_snapshot_installs_total"), 1);
    EXPECT_EQ(Metric(id, "quorum_format_level"), kFormatLevelMax);
    const auto listed = Ask(*cluster_.stubs(id).admin, &Admin::ListTopics, v1::ListTopicsRequest());
    ASSERT_EQ(listed.topics_size(), 1);
    EXPECT_EQ(listed.topics(0).topic_id(), topic_id_);
  }
  EXPECT_TRUE(AwaitTable(follower_));
  EXPECT_EQ(Metric(follower_, "quorum_replicas"), 2);
  EXPECT_TRUE(cluster_.CreateTopic("wide", 1, 4, 4));
}

TEST_F(SnapshotsTest, Catalog_AFounderIsKilledInItsRefill_FindsANewLeaderWithoutBootstrap) {
  ASSERT_NO_FATAL_FAILURE(Start(
      {}, {"--metadata-segment-bytes=150000", "--scrub-period-ms=2000", "--snapshot-rate=65536"}));
  // Long registrations make an image whose download takes seconds.
  ASSERT_TRUE(cluster_.AwaitQuorum("__metadata", 0, &quorum_));
  for (int32_t id = 10; id < 34; ++id) {
    v1::RegisterBrokerRequest request;
    request.mutable_envelope()->set_cluster_id("test");
    v1::PeerIdentity* from = request.mutable_envelope()->mutable_from();
    from->set_node_id(id);
    from->set_directory_id(std::string(16, static_cast<char>(id)));
    from->set_incarnation(1);
    request.mutable_registration()->set_lane_count(16);
    request.mutable_registration()->set_format_level_max(kFormatLevelMax);
    request.mutable_registration()->add_endpoints()->set_address("127.0.0.1:1");
    for (int i = 0; i < 15; ++i) {
      v1::Endpoint* endpoint = request.mutable_registration()->add_endpoints();
      endpoint->set_listener(std::string(255, 'b'));
      endpoint->set_address(std::string(255, 'a'));
    }
    Observer& controller = *cluster_.stubs(quorum_.leader_id()).observer;
    ASSERT_EQ(Ask(controller, &Observer::RegisterBroker, request).error(), v1::ERROR_CODE_NONE);
  }
  for (const int32_t id : cluster_.Running()) ASSERT_TRUE(AwaitMetric(id, "quorum_trims_total"));
  ASSERT_NO_FATAL_FAILURE(RestartFollower());
  ASSERT_EQ(follower().Terminate(), 0);
  // The log outlives its fold for some seconds, and a refill would copy it instead of the image.
  const auto trimmed = [](const auto& quorum) { return quorum.log_start_offset() > 0; };
  ASSERT_TRUE(AwaitDescribed(trimmed, "__metadata"));
  ASSERT_TRUE(FlipBit(".blob"));
  // A refill would use the image again, and end at once.
  for (const auto& file : fs::directory_iterator(follower().data_dir() + "/images")) {
    fs::remove_all(file.path());
  }
  follower().Start();
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_refills_total"));
  ASSERT_TRUE(AwaitMetric(follower_, "quorum_snapshot_downloaded_bytes_total"));
  follower().Kill();

  ASSERT_TRUE(cluster_.AwaitQuorum("__metadata", 0, &quorum_));
  v1::ElectLeaderRequest elect;
  elect.add_topics()->set_topic("__metadata");
  auto* entry = elect.mutable_topics(0)->add_partitions();
  entry->set_partition(0);
  for (const int32_t id : cluster_.Running()) {
    if (id != quorum_.leader_id()) entry->set_node_id(id);
  }
  Ask(admin(), &Admin::ElectLeader, elect);
  ASSERT_TRUE(AwaitDescribed(trimmed, "__metadata"));
  follower().Start();
  EXPECT_TRUE(cluster_.AwaitHealth(follower_, kReady));
  EXPECT_EQ(Metric(follower_, "quorum_snapshot_installs_total"), 1);
}

}  // namespace

}  // namespace quorum::integration
