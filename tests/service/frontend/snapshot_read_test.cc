// Tail, Read and ListOffsets on logs that begin above zero, and topic ids. The replicas are fakes,
// so that they can lag, load and lose images at exact moments.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/frontend/read/image_cursor.h"
#include "service/rpc/call_error.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {

using transport::KeyOf;
using transport::PollerScheduler;

namespace {

// Two records, appended at the time 10 * base.
RecordBatch BatchAt(int64_t base, size_t value_size = 1) {
  RecordsBuilder builder;
  RecordFields record;
  record.key = "key";
  record.value = std::string(value_size, 'v');
  builder.Add(record);
  builder.Add(record);
  return RecordBatch::Seal(Orders(0), Offset(base), Epoch(1), builder.Finish(10 * base));
}

// Each batch is larger than one read of the image.
std::string ImageOf(const std::vector<int64_t>& bases, const std::string& application = "") {
  RecordImageBuilder builder;
  if (!application.empty()) builder.AddApplication(application);
  std::string bytes;
  for (const int64_t base : bases) {
    const RecordBatch batch = BatchAt(base, 3'000);
    std::vector<RecordView> records;
    EXPECT_TRUE(ViewRecords(batch.bytes(), &records).ok());
    for (const RecordView& record : records) EXPECT_TRUE(builder.Add(record).ok());
    bytes += builder.Finish();
  }
  return bytes;
}

// A replica whose log has a batch at each even offset. Node 2 leads.
struct FakeReplica {
  void Adopt(ImageKind kind, int64_t end, std::string content) {
    bytes = std::move(content);
    image = {kind, Offset(end), bytes.size(),
             kind == ImageKind::kEmpty ? Digest() : DigestOf(bytes)};
  }

  template <typename Result>
  Result Standing() const {
    Result result;
    result.exposed = Offset(exposed.load());
    result.high_watermark = result.exposed;
    result.hint = {KeyOf(2), Epoch(3)};
    result.image = image;
    result.loading = loading;
    result.as_of = std::chrono::seconds(leads ? 0 : 7);
    return result;
  }

  void On(shard::DescribeCall& call) {
    auto own = Standing<shard::PartitionDescription>();
    own.role = leads ? raft::RoleKind::kLeader : raft::RoleKind::kFollower;
    if (call.linearizable && !leads) own.error = raft::RaftError::kNotLeaderOrFollower;
    if (call.linearizable && leads && on_proof) on_proof();
    call.done(own);
  }

  void On(shard::ReadCall& call) {
    const bool waits = call.seen.has_value() && call.from >= Offset(exposed.load());
    if (waits && exposed < grows_to) exposed += 2;
    auto read = Standing<shard::ReadResult>();
    read.below_log_start = call.from < image.end;
    read.next = std::max(call.from, image.end);
    if (!read.below_log_start && call.from < read.exposed) {
      read.batches.push_back(BatchAt(call.from.value() / 2 * 2));
      read.next = read.batches.back().next_offset();
    }
    if (!waits) return call.done(read);
    PollerScheduler().RunAfter(std::chrono::milliseconds(5),
                               [done = call.done, read] { done(read); });
  }

  void On(shard::ReadImageCall& call) {
    if (call.image != image || call.position >= lost_from) {
      return call.done({shard::SnapshotError::kSnapshotNotFound});
    }
    call.done({shard::SnapshotError::kNone, bytes.substr(call.position, call.max_bytes)});
  }

  void On(shard::AppendCall& call) { call.done(leads ? Committed(30, 2) : NotLeaderResult(2)); }

  template <typename Call>
  void On(Call& /*call*/) {
    ADD_FAILURE() << "an unexpected call";
  }

  bool leads = false;
  ImageId image;
  std::string bytes;
  std::atomic<int64_t> exposed{22};
  // While a reader waits, the replica catches up to this offset.
  int64_t grows_to = 0;
  std::atomic<bool> loading{false};
  std::atomic<uint64_t> lost_from{UINT64_MAX};
  std::function<void()> on_proof;
};

std::string ReasonOf(const grpc::Status& status) {
  return ErrorInfoOf(RpcStatusOf(status)).value_or(google::rpc::ErrorInfo()).reason();
}

// `Message` is a ReadResponse or the records of a TailResponse.
template <typename Message>
std::string OffsetsIn(const Message& message) {
  std::string story;
  for (const v1::RecordBatch& batch : message.batches()) {
    EXPECT_EQ(batch.record_count(), static_cast<uint32_t>(batch.records_size()));
    for (const v1::Record& record : batch.records()) {
      absl::StrAppend(&story, batch.base_offset() + record.offset_delta(), " ");
    }
  }
  return story;
}

std::string StoryOf(const v1::TailResponse& message) {
  if (message.reset().has_snapshot()) return "[ ";
  if (message.has_reset()) return absl::StrCat("start=", message.reset().start_offset(), " ");
  if (message.has_snapshot_end())
    return absl::StrCat("]", message.snapshot_end().next_offset(), " ");
  if (message.progress().has_stalled()) return message.progress().stalled().reason() + " ";
  std::string story = OffsetsIn(message.records());
  for (const v1::TextRecord& record : message.text_records().records()) {
    absl::StrAppend(&story, "t", record.offset(), " ");
  }
  return story;
}

template <typename Request>
Request Earliest() {
  Request request;
  request.set_topic("orders");
  request.set_partition(0);
  request.set_earliest(true);
  return request;
}

ClientLimits SmallMessages() {
  ClientLimits limits;
  limits.tail_bytes_max = 4 << 10;
  return limits;
}

class SnapshotReadTest : public testing::Test {
 protected:
  SnapshotReadTest() {
    leader_.leads = true;
    Serve(&one_, &follower_);
    Serve(&two_, &leader_);
    one_.Knows(two_);
    tail_.set_until_high_watermark(true);
  }

  static void Serve(ClientNode* node, FakeReplica* replica) {
    replica->Adopt(ImageKind::kFold, 20, ImageOf({2, 8, 14}));
    node->shards.on_call = [replica](shard::ShardCall call) {
      std::visit([replica](auto& one) { replica->On(one); }, call);
    };
  }

  // Returns the messages of a Tail in words, and then the reason of its error.
  std::string Tail(
      ClientNode* node, const std::function<void()>& after_each = [] {}) {
    grpc::ClientContext context;
    context.set_deadline(gpr_time_from_seconds(30, GPR_TIMESPAN));
    const auto reader = node->log().Tail(&context, tail_);
    std::string story;
    for (v1::TailResponse message; reader->Read(&message); after_each()) {
      story += StoryOf(message);
      pieces_ += message.snapshot_piece().data();
      const bool has_offset =
          message.records().has_next_offset() || message.progress().has_next_offset();
      EXPECT_FALSE(has_offset && !message.resume_token().empty() && !tail_.restored_offsets());
      last_ = message;
    }
    const grpc::Status status = reader->Finish();
    EXPECT_NE(status.error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
    return story + ReasonOf(status);
  }

  std::string Read(ClientNode* node) {
    grpc::ClientContext context;
    page_.Clear();
    status_ = node->log().Read(&context, read_, &page_);
    return (page_.has_snapshot_begin() ? "[ " : "") + OffsetsIn(page_) + ReasonOf(status_);
  }

  std::string Append(uint64_t topic_id) {
    v1::AppendRequest request;
    request.set_topic("orders");
    request.set_partition(0);
    request.set_topic_id(topic_id);
    request.mutable_timeout()->set_seconds(2);
    request.add_records()->set_value("no key");
    grpc::ClientContext context;
    v1::AppendResponse response;
    const grpc::Status status = one_.log().Append(&context, request, &response);
    EXPECT_TRUE(status.ok() || IsRefused(RpcStatusOf(status)));
    return status.ok() ? absl::StrCat(response.topic_id()) : ReasonOf(status);
  }

  v1::ListOffsetsResponse::Topic Offsets(v1::ListOffsetsRequest request) {
    v1::ListOffsetsRequest::Topic* topic = request.add_topics();
    topic->set_topic("orders");
    topic->set_topic_id(2);
    topic->add_partitions(0);
    grpc::ClientContext context;
    v1::ListOffsetsResponse response;
    status_ = one_.log().ListOffsets(&context, request, &response);
    return status_.ok() ? response.topics(0) : v1::ListOffsetsResponse::Topic();
  }

  // Reads up to the middle of the second batch of the image, and lets the next Tail start there.
  void BreakInsideTheImage() {
    tail_.set_max_records(3);
    EXPECT_EQ(Tail(&one_), "[ 2 3 8 ");
    tail_.set_resume_token(last_.resume_token());
    tail_.set_until_high_watermark(true);
  }

  static constexpr char kWhole[] = "[ 2 3 8 9 14 15 ]20 20 21 ";

  FakeReplica follower_;
  FakeReplica leader_;
  ClientNode one_{1, SmallMessages()};
  ClientNode two_{2, SmallMessages()};
  v1::TailRequest tail_ = Earliest<v1::TailRequest>();
  v1::ReadRequest read_ = Earliest<v1::ReadRequest>();
  v1::TailResponse last_;
  std::string pieces_;
  v1::ReadResponse page_;
  grpc::Status status_;
};

TEST_F(SnapshotReadTest, C186_WithoutAToken_TheWholeImageComes) {
  EXPECT_EQ(Tail(&one_), kWhole);
  tail_.set_offset(9);
  EXPECT_EQ(Tail(&one_), kWhole);
  tail_.set_end_offset(10);
  EXPECT_EQ(Tail(&one_), "[ 2 3 8 9 14 15 ]20 ");
  tail_.set_end_offset(9);
  EXPECT_EQ(Tail(&one_), "");
}

TEST_F(SnapshotReadTest, C186_ATokenContinuesOnAnotherNode) {
  BreakInsideTheImage();
  EXPECT_EQ(Tail(&two_), "9 14 15 ]20 20 21 ");
  tail_.set_as_text(true);
  tail_.set_max_records(2);
  EXPECT_EQ(Tail(&two_), "t9 t14 ");
  EXPECT_FALSE(last_.resume_token().empty());
}

TEST_F(SnapshotReadTest, C186_ANodeWithAnotherImageOrNoneResets) {
  BreakInsideTheImage();
  leader_.Adopt(ImageKind::kFold, 22, ImageOf({14}));
  EXPECT_EQ(Tail(&two_), "[ 14 15 ]22 ");
  leader_.Adopt(ImageKind::kEmpty, 0, "");
  leader_.exposed = 2;
  EXPECT_EQ(Tail(&two_), "[ ]0 0 1 ");
}

TEST_F(SnapshotReadTest, AWrongTokenIsRefused) {
  tail_.set_resume_token(EncodeResumeToken({Orders(1), leader_.image}));
  EXPECT_EQ(Tail(&one_), "INVALID_REQUEST");
  tail_.set_resume_token(EncodeResumeToken({Orders(0), leader_.image, leader_.image.size + 1}));
  EXPECT_EQ(Tail(&one_), "INVALID_REQUEST");
  tail_.set_resume_token(EncodeResumeToken({Orders(0), leader_.image, 100}));
  EXPECT_EQ(Tail(&one_), "RECORD_UNREADABLE");
  tail_.set_resume_token(EncodeResumeToken({Orders(0), leader_.image, 0, 2}));
  EXPECT_EQ(Tail(&one_), "RECORD_UNREADABLE");
  tail_.mutable_resume_token()->at(24) = 1;
  EXPECT_EQ(Tail(&one_), "INVALID_REQUEST");
}

TEST_F(SnapshotReadTest, UploadedAndRestoredImagesComeAsPieces) {
  const std::string state = std::string(9'000, 'a') + "z";
  follower_.Adopt(ImageKind::kUpload, 20, state);
  EXPECT_EQ(Tail(&one_), "[ ]20 20 21 ");
  EXPECT_EQ(std::exchange(pieces_, ""), state);
  follower_.Adopt(ImageKind::kRestored, 20, ImageOf({18}, state));
  EXPECT_EQ(Tail(&one_), "[ 18 19 ]20 20 21 ");
  EXPECT_EQ(pieces_, state);
}

// The stub has the default limit of 4 MiB. A backup of another program may have such entries.
TEST_F(SnapshotReadTest, EntriesAboveTheLimitOfAMessageComeInParts) {
  std::string state;
  for (int number = 0; state.size() < (size_t{9} << 20); ++number) absl::StrAppend(&state, number);
  const RecordBatch batch = BatchAt(18, size_t{3} << 20);
  v1::RecordImage pieces;
  pieces.add_application(state);
  v1::RecordImage records;
  ASSERT_TRUE(records.add_batches()->ParseFromString(std::string(batch.bytes())));
  records.mutable_batches(0)->clear_crc();
  follower_.Adopt(ImageKind::kRestored, 20,
                  pieces.SerializeAsString() + records.SerializeAsString());
  EXPECT_EQ(Tail(&one_), "[ 18 19 ]20 20 21 ");
  EXPECT_TRUE(pieces_ == state);

  std::string story;
  std::string data;
  do {
    story += Read(&one_);
    data += page_.snapshot_data();
    read_.set_resume_token(page_.resume_token());
  } while (!page_.resume_token().empty());
  EXPECT_EQ(story, "[ 18 19 ");
  EXPECT_TRUE(data == state);
}

TEST_F(SnapshotReadTest, AnImageLostHalfWay_AnotherReplicaGoesOn) {
  follower_.lost_from = 7'000;
  EXPECT_EQ(Tail(&one_), kWhole);
}

TEST_F(SnapshotReadTest, AnImageLostHalfWay_WithoutARelayTheStreamStalls) {
  follower_.lost_from = 7'000;
  tail_.set_no_forward(true);
  const auto mend = [&] {
    if (last_.progress().has_stalled()) follower_.lost_from = UINT64_MAX;
  };
  EXPECT_EQ(Tail(&one_, mend), "[ 2 3 REPLICA_BEHIND 8 9 14 15 ]20 20 21 ");
}

TEST_F(SnapshotReadTest, ALoadingReplicaDoesNotAnswerAsIfItWereCurrent) {
  follower_.loading = true;
  follower_.exposed = 4;
  EXPECT_EQ(Tail(&one_), kWhole);
  read_.set_offset(20);
  EXPECT_EQ(Read(&one_), "20 21 ");
  v1::ListOffsetsRequest stale;
  stale.set_stale_ok(true);
  EXPECT_EQ(Offsets(stale).partitions(0).latest_offset(), 22);
  read_.set_no_forward(true);
  EXPECT_EQ(Read(&one_), "REPLICA_BEHIND");
  tail_.set_no_forward(true);
  const auto finish = [&] {
    follower_.exposed = 22;
    follower_.loading = false;
  };
  EXPECT_EQ(Tail(&one_, finish), absl::StrCat("REPLICA_BEHIND ", kWhole));
}

TEST_F(SnapshotReadTest, AReaderOfDeletedRecordsIsTold) {
  follower_.Adopt(ImageKind::kEmpty, 19, "");
  EXPECT_EQ(Tail(&one_), "19 20 21 ");
  EXPECT_EQ(Read(&one_), "19 ");
  tail_.set_offset(18);
  EXPECT_EQ(Tail(&one_), "start=19 19 20 21 ");
  read_.set_offset(18);
  EXPECT_EQ(Read(&one_), "OFFSET_OUT_OF_RANGE");
  EXPECT_EQ(MetadataNumber(RpcStatusOf(status_), "log_start"), 19);
}

TEST_F(SnapshotReadTest, ReadPagesThroughTheImageOnAnyNode) {
  read_.set_max_records(1);
  std::string story;
  for (int page = 0; page < 9; ++page) {
    story += Read(page % 2 == 0 ? &one_ : &two_);
    EXPECT_EQ(page_.has_next_offset(), page >= 5);
    read_.set_resume_token(page_.resume_token());
    if (page_.has_next_offset()) read_.set_offset(page_.next_offset());
  }
  EXPECT_EQ(story, "[ 2 3 8 9 14 15 20 21 ");
  EXPECT_EQ(page_.next_offset(), 22);
  EXPECT_EQ(page_.topic_id(), 2u);
}

TEST_F(SnapshotReadTest, AReadWaitsForTheLeadersWatermark) {
  leader_.exposed = 26;
  follower_.grows_to = 30;
  read_.set_offset(24);
  EXPECT_EQ(Read(&one_), "24 25 ");
  EXPECT_EQ(page_.as_of().seconds(), 7) << "the follower has served it";
  leader_.exposed = 30;
  tail_.set_offset(26);
  EXPECT_EQ(Tail(&one_), "26 27 28 29 ");
}

TEST_F(SnapshotReadTest, AReadWithoutAProofFailsUnlessItAcceptsAStaleAnswer) {
  leader_.leads = false;
  read_.set_offset(20);
  read_.mutable_timeout()->set_nanos(200'000'000);
  tail_.set_offset(20);
  EXPECT_EQ(Read(&one_), "LEADER_NOT_AVAILABLE");
  read_.set_stale_ok(true);
  tail_.set_stale_ok(true);
  EXPECT_EQ(Read(&one_), "20 21 ");
  EXPECT_EQ(Tail(&one_), "20 21 ");
  read_.clear_stale_ok();
  tail_.clear_stale_ok();
  read_.set_min_offset(0);
  tail_.set_min_offset(0);
  EXPECT_EQ(Read(&one_), "20 21 ");
  EXPECT_EQ(Tail(&one_), "20 21 ");
  read_.set_linearizable(true);
  EXPECT_EQ(Read(&one_), "LEADER_NOT_AVAILABLE");
}

TEST_F(SnapshotReadTest, MinOffsetIsNeverAnsweredFromAnOlderLog) {
  leader_.exposed = 26;
  read_.set_offset(24);
  read_.set_min_offset(26);
  EXPECT_EQ(Read(&one_), "24 25 ");
  read_.set_no_forward(true);
  read_.mutable_timeout()->set_nanos(500'000'000);
  EXPECT_EQ(Read(&one_), "REPLICA_BEHIND");
}

TEST_F(SnapshotReadTest, ATimeFindsItsFirstBatch) {
  leader_.Adopt(ImageKind::kEmpty, 5, "");
  v1::ListOffsetsRequest request;
  for (int64_t time = 0; time < 240; time += 10) {
    request.set_timestamp_ms(time);
    const v1::ListOffsetsResponse::Partition answer = Offsets(request).partitions(0);
    EXPECT_EQ(answer.earliest_offset(), 5);
    EXPECT_EQ(answer.timestamp_offset(),
              std::min<int64_t>(std::max<int64_t>((time + 19) / 20 * 2, 5), 22))
        << time;
  }
  request.set_timestamp_ms(-1);
  Offsets(request);
  EXPECT_EQ(ReasonOf(status_), "INVALID_REQUEST");
  tail_.set_max_records(1);
  tail_.set_timestamp_ms(161);
  EXPECT_EQ(Tail(&two_), "18 ");
  tail_.set_timestamp_ms(0);
  EXPECT_EQ(Tail(&two_), "start=5 5 ");
  leader_.grows_to = 40;
  tail_.set_timestamp_ms(300);
  EXPECT_EQ(Tail(&two_), "30 ");
}

TEST_F(SnapshotReadTest, ATimeThatMayLieInASnapshotLeadsToThatSnapshot) {
  v1::ListOffsetsRequest request;
  const auto offset_at = [&](int64_t time) {
    request.set_timestamp_ms(time);
    return Offsets(request).partitions(0).timestamp_offset();
  };
  for (const ImageKind kind : {ImageKind::kRestored, ImageKind::kFold, ImageKind::kUpload}) {
    leader_.Adopt(kind, 10, ImageOf({2, 6}));
    EXPECT_EQ(offset_at(60), 0);
    EXPECT_EQ(offset_at(100), 0) << "the batch before this one may have the same time";
    EXPECT_EQ(offset_at(101), 12);
    leader_.Adopt(kind, 22, ImageOf({2, 6}));
    EXPECT_EQ(offset_at(60), 0) << "the log above the snapshot is empty";
  }
}

TEST_F(SnapshotReadTest, AMalformedReadIsRefused) {
  one_.shards.confirms_catalog = true;
  const std::vector<std::function<void()>> cases = {
      [&] { read_.clear_topic(); },
      [&] { read_.clear_partition(); },
      [&] { read_.clear_start(); },
      [&] { read_.set_offset(-1); },
      [&] { read_.set_earliest(false); },
      [&] { read_.set_resume_token("x"); },
      [&] { read_.set_end_offset(-1); },
      [&] { read_.set_max_records(0); },
      [&] { read_.set_max_bytes(0); },
      [&] { read_.set_min_offset(INT64_MAX); },
      [&] { read_.mutable_timeout()->set_seconds(-1); }};
  for (const auto& spoil : cases) {
    spoil();
    EXPECT_EQ(Read(&one_), "INVALID_REQUEST") << read_.ShortDebugString();
    read_ = Earliest<v1::ReadRequest>();
  }
  read_.set_partition(3);
  EXPECT_EQ(Read(&one_), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(SnapshotReadTest, C185_AnOldTopicIdIsRefused) {
  BreakInsideTheImage();
  one_.catalog.Add(9, "orders", 1, {1, 2});
  EXPECT_EQ(Tail(&one_), "TOPIC_REPLACED");
  tail_.set_offset(20);
  tail_.set_topic_id(2);
  EXPECT_EQ(Tail(&one_), "TOPIC_REPLACED");
  read_.set_topic_id(2);
  read_.set_partition(2);
  EXPECT_EQ(Read(&one_), "TOPIC_REPLACED");
  EXPECT_EQ(MetadataNumber(RpcStatusOf(status_), "topic_id"), 9);
  EXPECT_EQ(Append(2), "TOPIC_REPLACED");
  EXPECT_TRUE(HasReason(Offsets({}).error(), v1::ERROR_REASON_TOPIC_REPLACED));
  v1::InitProducerRequest init;
  init.set_name("writer");
  init.set_topic("orders");
  init.set_partition(0);
  init.set_topic_id(2);
  grpc::ClientContext context;
  v1::InitProducerResponse given;
  EXPECT_EQ(ReasonOf(one_.log().InitProducer(&context, init, &given)), "TOPIC_REPLACED");
}

TEST_F(SnapshotReadTest, C185_ARunningTailIsTold) {
  tail_.set_latest(true);
  tail_.clear_end();
  EXPECT_EQ(Tail(&one_, [&] { one_.catalog.Add(9, "orders", 1, {1, 2}); }), "TOPIC_REPLACED");
}

TEST_F(SnapshotReadTest, C185_ACatalogThatIsBehindRefusesNoNewId) {
  two_.catalog.Add(9, "orders", 1, {1, 2});
  EXPECT_EQ(Append(2), "TOPIC_REPLACED") << "the leader checks a forwarded id";
  EXPECT_EQ(Append(9), "LEADER_NOT_AVAILABLE");
  leader_.on_proof = [&] {
    one_.catalog.Add(9, "orders", 1, {1, 2});
    one_.catalog.position = 22;
  };
  EXPECT_EQ(Append(9), "9");
  EXPECT_EQ(Append(70), "TOPIC_REPLACED") << "an id of another cluster";
}

TEST_F(SnapshotReadTest, ACompactedTopicRefusesARecordWithoutKey) {
  EXPECT_EQ(Append(2), "2");
  two_.catalog.Add(2, "orders", 1, {1, 2}, {CleanupPolicy::Kind::kCompact});
  EXPECT_EQ(Append(2), "INVALID_REQUEST");
}

}  // namespace

}  // namespace quorum::frontend
