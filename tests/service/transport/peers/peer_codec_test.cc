// The codec of the messages between nodes. A decoded message must be equal to the one that was
// encoded, and malformed messages must be refused.

#include <google/protobuf/text_format.h>
#include <grpcpp/support/slice.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/digest.h"
#include "base/overloaded.h"
#include "base/prng.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/peers/answer_codec.h"
#include "service/transport/peers/error_code.h"
#include "service/transport/peers/fetch_answer_codec.h"
#include "service/transport/peers/request_codec.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::transport {
namespace {

constexpr int kRounds = 1000;

// Returns the message as it arrives at another node.
template <typename Message>
Message Sent(const Message& message) {
  Message received;
  EXPECT_TRUE(received.ParseFromString(message.SerializeAsString()));
  return received;
}

absl::StatusOr<shard::LaneRequest> RoundTrip(const shard::LaneRequest& request) {
  const shard::Envelope& envelope = request.envelope;
  return std::visit(Overloaded{
                        [&](const shard::VoteBatch& batch) {
                          return Decode(Sent(EncodeVote(envelope, batch)), TestReceiver());
                        },
                        [&](const shard::StartQuestion&) {
                          return Decode(Sent(EncodeStartQuestion(envelope)), TestReceiver());
                        },
                        [&](const shard::BeginBatch& batch) {
                          return Decode(Sent(EncodeBegin(envelope, batch, "")), TestReceiver());
                        },
                        [&](const shard::EndBatch& batch) {
                          return Decode(Sent(EncodeEnd(envelope, batch, "")), TestReceiver());
                        },
                        [&](const shard::FetchBatch& batch) {
                          return Decode(Sent(EncodeFetch(envelope, batch)), TestReceiver());
                        },
                        [&](const shard::SnapshotBatch& batch) {
                          return Decode(Sent(EncodeFetchSnapshot(envelope, batch)), TestReceiver());
                        },
                    },
                    request.body);
}

std::string Flatten(const grpc::ByteBuffer& buffer) {
  grpc::Slice slice;
  EXPECT_TRUE(buffer.DumpToSingleSlice(&slice).ok());
  return std::string(reinterpret_cast<const char*>(slice.begin()), slice.size());
}

TEST(PeerCodecTest, EveryRequestSurvivesTheWire) {
  Prng prng(17);
  for (int round = 0; round < kRounds; ++round) {
    const shard::LaneRequest request = RandomRequest(&prng);
    absl::StatusOr<shard::LaneRequest> received = RoundTrip(request);
    ASSERT_TRUE(received.ok()) << received.status();
    EXPECT_EQ(Print(*received), Print(request));
  }
}

TEST(PeerCodecTest, EveryHeaderAnswerSurvivesTheWire) {
  Prng prng(18);
  for (int round = 0; round < kRounds; ++round) {
    const bool vote = round % 3 == 0;
    const shard::LaneResponse sent{{RandomKey(&prng), Incarnation(prng.Next())},
                                   RandomHeaderAnswer(&prng, vote)};
    const auto& answer = std::get<shard::HeaderAnswer>(sent.body);
    const auto through = [&](auto message) {
      Encode(sent.responder, answer, &message);
      return Decode(Sent(message));
    };
    const absl::StatusOr<shard::LaneResponse> received =
        vote             ? through(v1::VoteResponse())
        : round % 3 == 1 ? through(v1::BeginQuorumEpochResponse())
                         : through(v1::EndQuorumEpochResponse());
    ASSERT_TRUE(received.ok()) << received.status();
    EXPECT_EQ(Print(*received), Print(sent));
  }
}

TEST(PeerCodecTest, EveryFetchAnswerSurvivesTheWire) {
  Prng prng(19);
  for (int round = 0; round < kRounds; ++round) {
    const shard::LaneResponse sent{{RandomKey(&prng), Incarnation(prng.Next())},
                                   RandomFetchAnswer(&prng)};
    const grpc::ByteBuffer buffer =
        EncodeFetchAnswer(sent.responder, std::get<shard::FetchAnswer>(sent.body));
    const absl::StatusOr<shard::LaneResponse> received = DecodeFetchAnswer(buffer);
    ASSERT_TRUE(received.ok()) << received.status();
    EXPECT_EQ(Print(*received), Print(sent));
  }
}

// The codec writes a Fetch answer without the generated class. The generated class must be able to
// parse it, batches included. The size must be the same too; only the order of the fields may
// differ.
TEST(PeerCodecTest, AFetchAnswerIsAFetchResponse) {
  Prng prng(20);
  for (int round = 0; round < 200; ++round) {
    const shard::FetchAnswer answer = RandomFetchAnswer(&prng);
    const std::string bytes =
        Flatten(EncodeFetchAnswer({RandomKey(&prng), Incarnation(7)}, answer));
    v1::FetchResponse message;
    ASSERT_TRUE(message.ParseFromString(bytes));
    size_t batches = 0;
    for (const shard::FetchAnswerEntry& entry : answer.entries) batches += entry.batches.size();
    for (const auto& topic : message.topics()) {
      for (const auto& partition : topic.partitions()) {
        batches -= static_cast<size_t>(partition.records_size());
        for (const v1::RecordBatch& batch : partition.records()) {
          EXPECT_EQ(batch.records_size(), 2);
          EXPECT_EQ(batch.leader_epoch(), 3);
        }
      }
    }
    EXPECT_EQ(batches, 0u);
    EXPECT_EQ(message.ByteSizeLong(), bytes.size());
  }
}

TEST(PeerCodecTest, ADamagedBatchEndsItsEntryOnly) {
  const PartitionId first{TopicId(2), 0};
  const PartitionId second{TopicId(2), 1};
  shard::FetchAnswer answer;
  answer.entries.resize(2);
  answer.entries[0].partition = first;
  for (int64_t offset : {0, 2, 4}) {
    answer.entries[0].batches.push_back(MakeBatch(first, Offset(offset), 20));
  }
  answer.entries[1].partition = second;
  answer.entries[1].batches.push_back(MakeBatch(second, Offset(0), 20));
  const shard::PeerIdentity responder{TestReceiver().self, Incarnation(1)};
  std::string bytes = Flatten(EncodeFetchAnswer(responder, answer));
  const std::string middle(answer.entries[0].batches[1].bytes());
  bytes[bytes.find(middle) + middle.size() - 1] ^= 1;
  const absl::StatusOr<shard::LaneResponse> received = DecodeFetchAnswer(bytes);
  ASSERT_TRUE(received.ok()) << received.status();
  const auto& decoded = std::get<shard::FetchAnswer>(received->body);
  ASSERT_EQ(decoded.entries.size(), 2u);
  EXPECT_EQ(decoded.entries[0].batches.size(), 1u);
  EXPECT_TRUE(decoded.entries[0].damaged) << "not the same as nothing new";
  EXPECT_EQ(decoded.entries[1].batches.size(), 1u);
  EXPECT_FALSE(decoded.entries[1].damaged);
}

// The checksum is correct, because the sender computed it over the malformed record. If the
// follower took the batch into its log, no reader could read beyond it.
TEST(PeerCodecTest, ABatchWithAMalformedRecordIsNotTaken) {
  const PartitionId partition{TopicId(2), 0};
  shard::FetchAnswer answer;
  answer.entries.resize(1);
  answer.entries[0].partition = partition;
  answer.entries[0].batches = {MakeBatch(partition, Offset(0), 20),
                               MakeUnreadableBatch(partition, Offset(2)),
                               MakeBatch(partition, Offset(4), 20)};
  const absl::StatusOr<shard::LaneResponse> received =
      DecodeFetchAnswer(EncodeFetchAnswer({TestReceiver().self, Incarnation(1)}, answer));
  ASSERT_TRUE(received.ok());
  const shard::FetchAnswerEntry& entry = std::get<shard::FetchAnswer>(received->body).entries[0];
  EXPECT_EQ(entry.batches.size(), 1u);
  EXPECT_TRUE(entry.damaged);
}

TEST(PeerCodecTest, ABatchOfAnotherPartitionIsNotTaken) {
  shard::FetchAnswer answer;
  answer.entries.resize(1);
  answer.entries[0].partition = PartitionId{TopicId(2), 0};
  answer.entries[0].batches.push_back(MakeBatch(PartitionId{TopicId(2), 1}, Offset(0), 20));
  const absl::StatusOr<shard::LaneResponse> received =
      DecodeFetchAnswer(EncodeFetchAnswer({TestReceiver().self, Incarnation(1)}, answer));
  ASSERT_TRUE(received.ok());
  EXPECT_TRUE(std::get<shard::FetchAnswer>(received->body).entries[0].batches.empty());
}

TEST(PeerCodecTest, RandomBytesNeverBreakTheFetchAnswerDecoder) {
  Prng prng(21);
  for (int round = 0; round < kRounds; ++round) {
    std::string bytes = Flatten(
        EncodeFetchAnswer({RandomKey(&prng), Incarnation(prng.Next())}, RandomFetchAnswer(&prng)));
    for (uint64_t flips = prng.Below(4); flips > 0; --flips) {
      bytes[prng.Below(bytes.size())] = static_cast<char>(prng.Next());
    }
    bytes.resize(prng.Below(bytes.size() + 1));
    // If the answer is accepted nevertheless, its batches must be intact.
    const absl::StatusOr<shard::LaneResponse> received = DecodeFetchAnswer(bytes);
    if (!received.ok()) continue;
    for (const auto& entry : std::get<shard::FetchAnswer>(received->body).entries) {
      for (const RecordBatch& batch : entry.batches) {
        EXPECT_TRUE(RecordBatch::Parse(entry.partition, batch.bytes()).ok());
      }
    }
  }
}

TEST(PeerCodecTest, MissingFieldsOfTheReceiverAreFilledIn) {
  Prng prng(22);
  v1::VoteRequest message = EncodeVote(RandomEnvelope(&prng), {});
  message.mutable_envelope()->clear_to();
  const absl::StatusOr<shard::LaneRequest> request = Decode(message, TestReceiver());
  ASSERT_TRUE(request.ok());
  EXPECT_EQ(request->envelope.to.key, TestReceiver().self);
  EXPECT_FALSE(request->envelope.to.incarnation.has_value());
}

TEST(PeerCodecTest, AReaderNeedsNoEnvelope) {
  v1::FetchRequest message;
  message.set_max_bytes(1000);
  auto* topic = message.add_topics();
  topic->set_topic_id(2);
  topic->add_partitions()->set_partition(3);
  const absl::StatusOr<shard::LaneRequest> request = Decode(message, TestReceiver());
  ASSERT_TRUE(request.ok()) << request.status();
  const auto& batch = std::get<shard::FetchBatch>(request->body);
  EXPECT_TRUE(std::holds_alternative<shard::AsAnybody>(batch.fetcher));
  EXPECT_EQ(request->envelope.lane, shard::LaneOf(PartitionId{TopicId(2), 3}, kLaneCount));
  ASSERT_EQ(batch.entries.size(), 1u);
  EXPECT_EQ(batch.entries[0].known_high_watermark, raft::KnownHighWatermark::kNotAsked);
}

struct Malformed {
  const char* what;
  std::function<void(v1::FetchRequest*)> spoil;
  absl::StatusCode code = absl::StatusCode::kInvalidArgument;
};

TEST(PeerCodecTest, AMalformedFetchIsRefused) {
  const std::vector<Malformed> cases = {
      {"cluster", [](auto* m) { m->mutable_envelope()->set_cluster_id("c-2"); },
       absl::StatusCode::kFailedPrecondition},
      {"no cluster", [](auto* m) { m->mutable_envelope()->clear_cluster_id(); },
       absl::StatusCode::kFailedPrecondition},
      {"no sender in a session", [](auto* m) { m->mutable_envelope()->clear_from(); }},
      {"sender 0", [](auto* m) { m->mutable_envelope()->mutable_from()->set_node_id(0); }},
      {"sender -1", [](auto* m) { m->mutable_envelope()->mutable_from()->set_node_id(-1); }},
      {"directory of 15 bytes",
       [](auto* m) {
         m->mutable_envelope()->mutable_from()->set_directory_id(std::string(15, 'd'));
       }},
      {"directory of zeros",
       [](auto* m) {
         m->mutable_envelope()->mutable_from()->set_directory_id(std::string(16, '\0'));
       }},
      {"no incarnation",
       [](auto* m) { m->mutable_envelope()->mutable_from()->clear_incarnation(); }},
      {"incarnation 0", [](auto* m) { m->mutable_envelope()->mutable_from()->set_incarnation(0); }},
      {"incarnation 2^62",
       [](auto* m) { m->mutable_envelope()->mutable_from()->set_incarnation(uint64_t{1} << 62); }},
      {"33 past starts",
       [](auto* m) {
         for (int i = 0; i < 33; ++i) m->mutable_envelope()->mutable_from()->add_past_starts();
       }},
      {"receiver -1", [](auto* m) { m->mutable_envelope()->mutable_to()->set_node_id(-1); }},
      {"receiver's directory",
       [](auto* m) { m->mutable_envelope()->mutable_to()->set_directory_id("short"); }},
      {"no lane in a session", [](auto* m) { m->mutable_envelope()->clear_lane(); }},
      {"lane 16", [](auto* m) { m->mutable_envelope()->set_lane(16); }},
      {"wait -1", [](auto* m) { m->set_max_wait_ms(-1); }},
      {"bytes -1", [](auto* m) { m->set_max_bytes(-1); }},
      {"topic 0", [](auto* m) { m->mutable_topics(0)->set_topic_id(0); }},
      {"no index", [](auto* m) { m->mutable_topics(0)->mutable_partitions(0)->clear_partition(); }},
      {"unknown watermark that is false",
       [](auto* m) {
         m->mutable_topics(0)->mutable_partitions(0)->set_high_watermark_unknown(false);
       }},
  };
  Prng prng(23);
  shard::FetchBatch batch;
  batch.session = shard::SessionRequestPlace{1, 1, 0, kLaneCount};
  batch.entries.emplace_back().partition = PartitionId{TopicId(2), 0};
  const v1::FetchRequest sound = EncodeFetch(RandomEnvelope(&prng), batch);
  ASSERT_TRUE(Decode(sound, TestReceiver()).ok());
  for (const Malformed& malformed : cases) {
    v1::FetchRequest message = sound;
    malformed.spoil(&message);
    EXPECT_EQ(Decode(message, TestReceiver()).status().code(), malformed.code) << malformed.what;
  }
}

TEST(PeerCodecTest, AnUnknownDiskRoomIsTakenForLow) {
  Prng prng(25);
  shard::FetchBatch batch;
  batch.session = shard::SessionRequestPlace{1, 1, 0, kLaneCount};
  v1::FetchRequest message = EncodeFetch(RandomEnvelope(&prng), batch);
  message.mutable_session()->set_disk_room(static_cast<v1::FetchRequest::Session::DiskRoom>(77));
  const absl::StatusOr<shard::LaneRequest> request = Decode(message, TestReceiver());
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(std::get<shard::FetchBatch>(request->body).session->disk_room, shard::DiskRoom::kLow);
}

TEST(PeerCodecTest, AMalformedCandidateIsRefused) {
  Prng prng(24);
  shard::EndBatch batch;
  batch.entries.push_back({PartitionId{TopicId(2), 0}, Epoch(1), {RandomKey(&prng)}});
  v1::EndQuorumEpochRequest message = EncodeEnd(RandomEnvelope(&prng), batch, "");
  ASSERT_TRUE(Decode(message, TestReceiver()).ok());
  auto* candidate =
      message.mutable_topics(0)->mutable_partitions(0)->mutable_preferred_candidates(0);
  candidate->set_directory_id("x");
  EXPECT_EQ(Decode(message, TestReceiver()).status().code(), absl::StatusCode::kInvalidArgument);
}

// The core checks the ranges of epochs and offsets, so the codec must pass them on unchanged.
TEST(PeerCodecTest, ExtremeNumbersReachTheCoreUnchanged) {
  Prng prng(25);
  for (const int64_t extreme :
       {INT64_MIN, int64_t{-1}, (int64_t{1} << 62) - 1, int64_t{1} << 62, INT64_MAX}) {
    shard::VoteBatch batch;
    batch.entries.push_back({PartitionId{TopicId(UINT64_MAX), UINT32_MAX},
                             Epoch(extreme),
                             {Offset(extreme), Epoch(extreme)},
                             false});
    const absl::StatusOr<shard::LaneRequest> request =
        Decode(Sent(EncodeVote(RandomEnvelope(&prng), batch)), TestReceiver());
    ASSERT_TRUE(request.ok());
    const shard::VoteEntry& entry = std::get<shard::VoteBatch>(request->body).entries[0];
    EXPECT_EQ(entry.epoch, Epoch(extreme));
    EXPECT_EQ(entry.log_end.offset, Offset(extreme));
    EXPECT_EQ(entry.partition.index, UINT32_MAX);
  }
}

TEST(PeerCodecTest, AnAnswerOutOfRangeIsRefused) {
  const std::vector<std::function<void(v1::FetchResponse::Partition*)>> cases = {
      [](auto* p) { p->clear_partition(); },
      [](auto* p) { p->set_high_watermark(-1); },
      [](auto* p) { p->set_high_watermark(INT64_MAX); },
      [](auto* p) { p->set_committed_offset(-1); },
      [](auto* p) { p->set_log_start_offset(-1); },
      [](auto* p) { p->mutable_diverging_epoch()->set_end_offset(3); },
      [](auto* p) {
        p->mutable_diverging_epoch()->set_end_offset(-3);
        p->mutable_diverging_epoch()->set_epoch(1);
      },
      [](auto* p) { p->set_leader_id(3); },
      [](auto* p) { p->set_leader_directory_id(std::string(16, 'd')); },
  };
  v1::FetchResponse sound;
  EncodeIdentity({TestReceiver().self, Incarnation(1)}, sound.mutable_responder());
  sound.add_topics()->set_topic_id(2);
  sound.mutable_topics(0)->add_partitions()->set_partition(0);
  ASSERT_TRUE(DecodeFetchAnswer(sound.SerializeAsString()).ok());
  for (size_t i = 0; i < cases.size(); ++i) {
    v1::FetchResponse message = sound;
    cases[i](message.mutable_topics(0)->mutable_partitions(0));
    EXPECT_FALSE(DecodeFetchAnswer(message.SerializeAsString()).ok()) << "case " << i;
  }
}

TEST(PeerCodecTest, AnUnknownErrorMeansThatThePeerCannotAnswer) {
  EXPECT_EQ(ToRaftError(static_cast<v1::ErrorCode>(4711)), raft::RaftError::kBrokerNotAvailable);
  EXPECT_EQ(ToSessionError(static_cast<v1::ErrorCode>(4711)), shard::SessionError::kInvalidRequest);
}

// --- Logs that begin above zero

constexpr int64_t kPositionLimit = int64_t{1} << 62;
constexpr OffsetAndEpoch kStart{Offset(1000), Epoch(9)};

ImageId Fold() { return {ImageKind::kFold, Offset(1000), 5, DigestOf("image")}; }

template <typename Message>
using Changes = std::vector<std::function<void(typename Message::Partition&)>>;

// `decode` must accept `good`, and refuse it after each change of its first entry.
template <typename Message, typename Decoder>
void ExpectEachRefused(const Message& good, const Changes<Message>& changes,
                       const Decoder& decode) {
  ASSERT_TRUE(decode(good).ok()) << decode(good).status();
  for (const auto& change : changes) {
    Message bad = good;
    change(*bad.mutable_topics(0)->mutable_partitions(0));
    EXPECT_TRUE(absl::IsInvalidArgument(decode(bad).status())) << bad.ShortDebugString();
  }
}

v1::FetchSnapshotRequest AnonymousSnapshotRequest() {
  v1::FetchSnapshotRequest request =
      EncodeFetchSnapshot({}, {shard::AsAnybody{}, 100, {{kMetadataPartition, Fold(), 0}}});
  request.clear_envelope();
  return request;
}

TEST(PeerCodecTest, AMalformedReportFailsTheFetch) {
  Prng prng(40);
  shard::FetchBatch batch;
  shard::FetchEntry& entry = batch.entries.emplace_back();
  entry.partition = kMetadataPartition;
  entry.loading = kStart;
  entry.report = {raft::PointDigest{Offset(7), 8}, Fold()};
  const Changes<v1::FetchRequest> changes = {
      [](auto& p) { p.mutable_loading_snapshot()->clear_epoch(); },
      [](auto& p) { p.mutable_loading_snapshot()->set_end_offset(kPositionLimit); },
      [](auto& p) { p.set_refill(static_cast<v1::FetchRequest::Partition::Refill>(4)); },
      [](auto& p) { p.mutable_log_digest()->set_offset(0); },
      [](auto& p) { p.mutable_held_image()->clear_digest(); },
      [](auto& p) { p.add_reached_by(0); },
      [](auto& p) {
        for (const int32_t node : {5, 5}) p.add_reached_by(node);
      },
      [](auto& p) {
        for (int32_t node = 5; node <= 1'005; ++node) p.add_reached_by(node);
      },
  };
  ExpectEachRefused(EncodeFetch(RandomEnvelope(&prng), batch), changes,
                    [](const auto& message) { return Decode(message, TestReceiver()); });
}

TEST(PeerCodecTest, AClockOutOfRangeIsLeftOut) {
  Prng prng(41);
  for (const int64_t time_ms : {INT64_MIN, int64_t{-1}, kPositionLimit}) {
    shard::FetchBatch batch;
    batch.session.emplace().wall_time_ms = time_ms;
    const auto received = RoundTrip({RandomEnvelope(&prng), batch});
    ASSERT_TRUE(received.ok());
    EXPECT_FALSE(std::get<shard::FetchBatch>(received->body).session->wall_time_ms.has_value());
  }
}

TEST(PeerCodecTest, AMalformedOfferFailsTheFetchAnswer) {
  shard::FetchAnswer answer;
  shard::FetchAnswerEntry& entry = answer.entries.emplace_back();
  entry.partition = kMetadataPartition;
  entry.snapshot = entry.leader_end = kStart;
  v1::FetchResponse good;
  ASSERT_TRUE(good.ParseFromString(
      Flatten(EncodeFetchAnswer({TestReceiver().self, Incarnation(1)}, answer))));
  const Changes<v1::FetchResponse> changes = {
      [](auto& p) { p.mutable_snapshot_id()->set_end_offset(-1); },
      [](auto& p) { p.mutable_snapshot_id()->set_epoch(kPositionLimit); },
      [](auto& p) { p.mutable_leader_end()->clear_end_offset(); },
      [](auto& p) { p.mutable_majority_digest()->set_offset(kPositionLimit); },
      [](auto& p) { *p.mutable_diverging_epoch() = p.leader_end(); },
      [](auto& p) { p.add_records(); },
  };
  ExpectEachRefused(good, changes, [](const auto& message) {
    return DecodeFetchAnswer(message.SerializeAsString());
  });
}

TEST(PeerCodecTest, AMalformedEntryFailsTheFetchSnapshot) {
  const Changes<v1::FetchSnapshotRequest> changes = {
      [](auto& p) { p.clear_partition(); },
      [](auto& p) { p.set_position(-1); },
      [](auto& p) { p.clear_image(); },
      [](auto& p) { p.mutable_snapshot_id(); },
      [](auto& p) {
        p.clear_image();
        p.mutable_snapshot_id()->set_end_offset(5);
      },
      [](auto& p) { p.mutable_image()->set_kind(v1::IMAGE_KIND_EMPTY); },
      [](auto& p) { p.mutable_image()->set_kind(static_cast<v1::ImageKind>(5)); },
      [](auto& p) { p.mutable_image()->set_end_offset(-1); },
      [](auto& p) { p.mutable_image()->set_size(kPositionLimit); },
      [](auto& p) { p.mutable_image()->mutable_digest()->pop_back(); },
  };
  ExpectEachRefused(AnonymousSnapshotRequest(), changes,
                    [](const auto& message) { return Decode(message, TestReceiver()); });
}

TEST(PeerCodecTest, AFetchSnapshotHasOneClusterOneLaneAndLimitedEntries) {
  v1::FetchSnapshotRequest request = AnonymousSnapshotRequest();
  const auto good = Decode(request, TestReceiver());
  ASSERT_TRUE(good.ok());
  EXPECT_TRUE(
      std::holds_alternative<shard::AsAnybody>(std::get<shard::SnapshotBatch>(good->body).fetcher));
  request.mutable_envelope()->set_lane(good->envelope.lane.value() ^ 1);
  EXPECT_TRUE(absl::IsInvalidArgument(Decode(request, TestReceiver()).status()));
  request.mutable_envelope()->set_cluster_id("other");
  EXPECT_TRUE(absl::IsFailedPrecondition(Decode(request, TestReceiver()).status()));

  request = AnonymousSnapshotRequest();
  const auto topic = request.topics(0);
  for (size_t i = 1; i < kSnapshotEntriesMax; ++i) *request.add_topics() = topic;
  EXPECT_TRUE(Decode(request, TestReceiver()).ok());
  *request.add_topics() = topic;
  EXPECT_TRUE(absl::IsInvalidArgument(Decode(request, TestReceiver()).status()));
}

TEST(PeerCodecTest, APieceOutsideOfItsSnapshotIsRefused) {
  const shard::SnapshotPiece piece{kMetadataPartition, {}, Fold().digest, 5, 2, "age"};
  v1::FetchSnapshotResponse good;
  Encode({TestReceiver().self, Incarnation(1)}, {{piece}}, AnonymousSnapshotRequest(), &good);
  const Changes<v1::FetchSnapshotResponse> changes = {
      [](auto& p) { p.set_position(3); },         [](auto& p) { p.set_position(-1); },
      [](auto& p) { p.set_position(INT64_MAX); }, [](auto& p) { p.set_size(INT64_MIN); },
      [](auto& p) { p.clear_position(); },        [](auto& p) { p.clear_digest(); },
  };
  ExpectEachRefused(good, changes, [](const auto& message) { return Decode(message); });
}

}  // namespace
}  // namespace quorum::transport
