// Compaction, uploads and restores through LogService, on three nodes with real shards.

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/frontend/write/restore_checks.h"
#include "service/rpc/call_error.h"
#include "tests/service/transport/cluster_node.h"

namespace quorum::transport {

using frontend::ClientLimits;
using frontend::ClientNode;
using frontend::Orders;
using frontend::RestoreChecks;

namespace {

using Header = v1::UploadSnapshotRequest::Header;
using Kind = CleanupPolicy::Kind;

template <typename Request>
Request ForOrders() {
  Request request;
  request.set_topic("orders");
  request.set_partition(0);
  return request;
}

std::string ReasonOf(const grpc::Status& status) {
  return ErrorInfoOf(RpcStatusOf(status)).value_or(google::rpc::ErrorInfo()).reason();
}

Header HeaderOf(int64_t end, const std::string& bytes,
                const std::optional<v1::ProducerStamp>& producer) {
  auto header = ForOrders<Header>();
  header.set_end_offset(end);
  header.set_size_bytes(bytes.size());
  header.set_sha256(std::string(DigestOf(bytes).bytes()));
  header.set_restore(!producer.has_value());
  if (producer.has_value()) *header.mutable_producer() = *producer;
  return header;
}

// Returns "adopted", the position of the answer, or the reason of the error.
std::string Upload(v1::LogService::Stub& log, const std::optional<Header>& header,
                   const std::vector<std::string>& pieces) {
  grpc::ClientContext context;
  v1::UploadSnapshotResponse response;
  const auto writer = log.UploadSnapshot(&context, &response);
  v1::UploadSnapshotRequest message;
  if (header.has_value()) *message.mutable_header() = *header;
  for (const std::string& piece : pieces) {
    message.set_data(piece);
    if (!writer->Write(message)) break;
    message.clear_header();
  }
  writer->WritesDone();
  const grpc::Status status = writer->Finish();
  if (!status.ok()) return ReasonOf(status);
  return response.adopted() ? "adopted" : absl::StrCat(response.position());
}

// A backup with one record.
std::string Backup(int64_t offset, bool with_key = true) {
  v1::RecordImage image;
  v1::RecordBatch* batch = image.add_batches();
  batch->set_base_offset(offset);
  batch->set_leader_epoch(1);
  batch->set_record_count(1);
  v1::Record* record = batch->add_records();
  if (with_key) record->set_key("old");
  record->set_value("kept");
  record->set_offset_delta(0);
  return image.SerializeAsString();
}

// The state that a reader builds.
struct Reader {
  void Apply(const v1::TailResponse& message) {
    if (message.has_reset()) *this = Reader{{}, "", 0, true};
    uploaded += message.snapshot_piece().data();
    for (const v1::TextRecord& record : message.text_records().records()) {
      table[record.key()] = record.value();
      if (!record.has_value()) table.erase(record.key());
      next = record.offset() + 1;
    }
  }

  std::map<std::string, std::string> table;
  std::string uploaded;
  int64_t next = 0;
  bool was_reset = false;
};

class SnapshotClusterTest : public testing::Test {
 protected:
  void Start(Kind kind, std::optional<OffsetAndEpoch> origin = std::nullopt) {
    const CleanupPolicy policy{kind, std::nullopt, std::nullopt, /*segment_bytes=*/4096};
    for (const int32_t id : {1, 2, 3}) {
      nodes_.push_back(
          std::make_unique<ClusterNode>(id, std::vector<int32_t>{1, 2, 3}, policy, origin));
    }
    for (const auto& node : nodes_) {
      for (const auto& other : nodes_) {
        if (node->id != other->id) node->Knows(*other);
      }
    }
  }

  v1::LogService::Stub& log(size_t index) { return nodes_[index]->log(); }

  // Appends the record twice in one batch, and returns the offset after it; -1 after an error.
  int64_t Put(const std::string& key, const std::optional<std::string>& value) {
    auto request = ForOrders<v1::AppendRequest>();
    v1::Record* record = request.add_records();
    record->set_key(key);
    if (value.has_value()) record->set_value(*value);
    *request.add_records() = *record;
    grpc::ClientContext context;
    v1::AppendResponse response;
    status_ = log(0).Append(&context, request, &response);
    return status_.ok() ? response.base_offset() + 2 : -1;
  }

  v1::ProducerStamp TakeOver() {
    auto request = ForOrders<v1::InitProducerRequest>();
    request.set_name("machine");
    grpc::ClientContext context;
    v1::InitProducerResponse response;
    EXPECT_TRUE(log(0).InitProducer(&context, request, &response).ok());
    EXPECT_EQ(response.topic_id(), 2u);
    v1::ProducerStamp stamp;
    stamp.set_producer_id(response.producer_id());
    stamp.set_producer_epoch(response.producer_epoch());
    return stamp;
  }

  // Writes until the image of every replica reaches `end`.
  void AwaitImages(int64_t end) {
    v1::ListOffsetsRequest request;
    request.add_topics()->set_topic("orders");
    request.set_stale_ok(true);
    size_t node = 0;
    for (int round = 0; round < 2'000 && node < nodes_.size(); ++round) {
      Put("filler", std::string(500, 'f'));
      grpc::ClientContext context;
      v1::ListOffsetsResponse response;
      ASSERT_TRUE(log(node).ListOffsets(&context, request, &response).ok());
      if (response.topics(0).partitions(0).earliest_offset() >= end) ++node;
    }
    ASSERT_EQ(node, nodes_.size());
  }

  Reader CatchUp(size_t node, Reader reader) {
    auto request = ForOrders<v1::TailRequest>();
    request.set_offset(reader.next);
    request.set_until_high_watermark(true);
    request.set_linearizable(true);
    request.set_as_text(true);
    grpc::ClientContext context;
    context.set_deadline(gpr_time_from_seconds(30, GPR_TIMESPAN));
    const auto stream = log(node).Tail(&context, request);
    for (v1::TailResponse message; stream->Read(&message);) reader.Apply(message);
    EXPECT_EQ(stream->Finish().error_message(), "");
    return reader;
  }

  std::vector<std::unique_ptr<ClusterNode>> nodes_;
  grpc::Status status_;
};

TEST_F(SnapshotClusterTest, C174_APausedTailEndsWithoutTheDeletedKey) {
  Start(Kind::kCompact);
  Put("stays", "1");
  Put("goes", "2");
  const Reader paused = CatchUp(1, {});
  ASSERT_EQ(paused.table.count("goes"), 1u);
  AwaitImages(Put("goes", std::nullopt));
  // A trim waits for returning readers, but only until the log has grown by a segment.
  for (int more = 0; more < 2; ++more) AwaitImages(Put("stays", "1"));
  for (size_t node = 0; node < 3; ++node) {
    Reader reader = CatchUp(node, paused);
    EXPECT_TRUE(reader.was_reset);
    EXPECT_EQ(reader.table.count("goes"), 0u);
    EXPECT_EQ(reader.table["stays"], "1");
  }
}

TEST_F(SnapshotClusterTest, EachNodeShowsAnAcknowledgedRecordAtOnce) {
  Start(Kind::kNone);
  for (size_t round = 0; round < 12; ++round) {
    const int64_t end = Put("key", "value");
    auto request = ForOrders<v1::ReadRequest>();
    request.set_offset(end - 1);
    request.set_as_text(true);
    request.set_no_forward(true);
    request.set_linearizable(round % 2 == 0);
    if (!request.linearizable()) request.set_min_offset(end);
    grpc::ClientContext context;
    v1::ReadResponse response;
    EXPECT_EQ(log(round % 3).Read(&context, request, &response).error_message(), "");
    EXPECT_EQ(response.text_records_size(), 1);
  }
  EXPECT_EQ(Upload(log(0), HeaderOf(2, "a", TakeOver()), {"a"}), "WRONG_CLEANUP_POLICY");
}

TEST_F(SnapshotClusterTest, AnUploadGoesOnThroughAnyNode) {
  Start(Kind::kSnapshot);
  const v1::ProducerStamp me = TakeOver();
  const int64_t end = Put("before", "1");
  const std::string large(1 << 20, 'x');
  Header header = HeaderOf(end, "abcdef" + large, me);
  EXPECT_EQ(Upload(log(0), header, {"a", "b"}), "2");
  EXPECT_EQ(Upload(log(1), header, {"abc"}), "3");
  header.set_position(5);
  EXPECT_EQ(Upload(log(1), header, {"f"}), "3");
  header.set_position(3);
  EXPECT_EQ(Upload(log(2), header, {"def", large}), "adopted");
  EXPECT_EQ(Upload(log(0), header, {""}), "adopted");
  AwaitImages(end);
  for (size_t node = 0; node < 3; ++node) {
    const Reader reader = CatchUp(node, {});
    EXPECT_TRUE(reader.uploaded == "abcdef" + large);
    EXPECT_EQ(reader.table.count("before"), 0u);
    EXPECT_EQ(reader.table.count("filler"), 1u);
  }
}

TEST_F(SnapshotClusterTest, TheLeaderRefusesAWrongUpload) {
  Start(Kind::kSnapshot);
  const v1::ProducerStamp fenced = TakeOver();
  const v1::ProducerStamp me = TakeOver();
  const int64_t end = Put("key", "1");
  EXPECT_EQ(Upload(log(0), HeaderOf(end, "a", fenced), {"a"}), "PRODUCER_FENCED");
  EXPECT_EQ(Upload(log(1), HeaderOf(end + 99, "a", me), {"a"}), "OFFSET_OUT_OF_RANGE");
  EXPECT_EQ(Upload(log(2), HeaderOf(end - 1, "a", me), {"a"}), "INVALID_REQUEST");
  EXPECT_EQ(Upload(log(0), HeaderOf(end, "a", me), {"b"}), "INVALID_REQUEST");
  Header unsized = HeaderOf(end, "", me);
  unsized.clear_size_bytes();
  unsized.clear_sha256();
  EXPECT_EQ(Upload(log(1), unsized, {"a", "b"}), "INVALID_REQUEST");
  EXPECT_EQ(Upload(log(1), unsized, {"ab"}), "adopted");
  EXPECT_EQ(Upload(log(2), unsized, {"other"}), "SNAPSHOT_SUPERSEDED");
}

TEST_F(SnapshotClusterTest, ARestoreTakesOnlyASoundImage) {
  Start(Kind::kCompact, OffsetAndEpoch{Offset(100), Epoch(4)});
  Put("new", "1");
  EXPECT_EQ(ReasonOf(status_), "RESTORING");
  const std::string sound = Backup(7);
  for (const std::string& bytes : {std::string("text"), sound.substr(0, 9), sound + sound,
                                   Backup(100), Backup(7, /*with_key=*/false)}) {
    EXPECT_EQ(Upload(log(1), HeaderOf(100, bytes, std::nullopt), {bytes}), "INVALID_REQUEST");
  }
  Header header = HeaderOf(100, sound, std::nullopt);
  EXPECT_EQ(Upload(log(0), header, {sound.substr(0, 9)}), "9");
  header.set_position(9);
  EXPECT_EQ(Upload(log(2), header, {sound.substr(9)}), "adopted");
  EXPECT_GT(Put("new", "1"), 100);
  for (size_t node = 0; node < 3; ++node) {
    EXPECT_EQ(CatchUp(node, {}).table,
              (std::map<std::string, std::string>{{"new", "1"}, {"old", "kept"}}));
  }
}

TEST(UploadTest, ALostCheckBeginsAgainAtZero) {
  const std::string bytes = Backup(7);
  const ImageId image{ImageKind::kRestored, Offset(100), bytes.size(), DigestOf(bytes)};
  RestoreChecks checks(/*bytes_max=*/10);
  const auto add = [&](uint32_t index, size_t position, size_t size) {
    return checks.Add({Orders(index), {}}, image, position, bytes.substr(position, size)).value();
  };
  EXPECT_EQ(add(0, 0, 9), 9u);
  EXPECT_EQ(add(1, 0, 9), 9u);
  EXPECT_EQ(add(0, 9, 99), 0u);
  EXPECT_EQ(add(1, 5, 99), bytes.size());
}

TEST(UploadTest, AReplacedLeaderRefusesNoOffset) {
  ClientNode node(1);
  node.shards.on_call = [](shard::ShardCall call) {
    if (auto* upload = std::get_if<shard::UploadCall>(&call)) {
      return upload->done({raft::RaftError::kNone, shard::StartRefusal::kAboveWatermark});
    }
    shard::PartitionDescription own;
    own.error = raft::RaftError::kNotLeaderOrFollower;
    own.hint = {KeyOf(2), Epoch(4)};
    EXPECT_TRUE(std::get<shard::DescribeCall>(call).linearizable);
    std::get<shard::DescribeCall>(call).done(own);
  };
  Header header = HeaderOf(5, "a", std::nullopt);
  header.set_no_forward(true);
  EXPECT_EQ(Upload(node.log(), header, {""}), "NOT_LEADER");
}

TEST(UploadTest, AMalformedUploadReachesNoShard) {
  ClientNode node(1);
  const Header sound = HeaderOf(5, "a", std::nullopt);
  Header header = sound;
  const std::vector<std::function<void()>> cases = {
      [&] { header.clear_topic(); },
      [&] { header.clear_partition(); },
      [&] { header.clear_end_offset(); },
      [&] { header.set_end_offset(INT64_MAX); },
      [&] { header.clear_size_bytes(); },
      [&] { header.set_size_bytes(UINT64_MAX); },
      [&] { header.set_size_bytes(0); },
      [&] { header.set_sha256("short"); },
      [&] { header.set_sha256(std::string(32, '\0')); },
      [&] { header.set_position(2); },
      [&] { header.set_restore(false); },
      [&] { header.mutable_producer(); },
      [&] { header.mutable_timeout()->set_seconds(-1); }};
  for (const auto& spoil : cases) {
    spoil();
    EXPECT_EQ(Upload(node.log(), header, {"a"}), "INVALID_REQUEST") << header.ShortDebugString();
    header = sound;
  }
  EXPECT_EQ(Upload(node.log(), std::nullopt, {}), "INVALID_REQUEST");
  EXPECT_EQ(Upload(node.log(), std::nullopt, {"a"}), "INVALID_REQUEST");
  const std::string large((1 << 20) + 1, 'x');
  EXPECT_EQ(Upload(node.log(), HeaderOf(5, large, std::nullopt), {large}), "INVALID_REQUEST");
  header.set_topic("__metadata");
  EXPECT_EQ(Upload(node.log(), header, {"a"}), "INTERNAL_TOPIC");
}

TEST(UploadTest, ASilentClientLosesItsCall) {
  ClientLimits limits;
  limits.wait_max = std::chrono::milliseconds(100);
  ClientNode node(1, limits);
  grpc::ClientContext context;
  v1::UploadSnapshotResponse response;
  EXPECT_EQ(ReasonOf(node.log().UploadSnapshot(&context, &response)->Finish()),
            "REQUEST_TIMED_OUT");
  node.Stop();
  EXPECT_EQ(node.parts.memory.Held(MemoryUse::kRequests), 0u);
}

}  // namespace

}  // namespace quorum::transport
