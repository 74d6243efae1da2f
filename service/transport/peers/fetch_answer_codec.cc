// In the encoding of protobuf, a message is a sequence of fields in any order, and a nested message
// is a field that begins with its length. A record batch is nested three levels deep: response,
// topic, partition, batch.
//
// Encoding: the generated classes write all fields of a level except the ones that lead to the
// batches ("head" below). Then come the nested messages, each behind its tag and length. The length
// stands before the content, so EncodeTopics computes all sizes first.
//
// Decoding: Split separates the nested messages of a level from the other fields, and the generated
// class parses those others. A batch is thus never parsed by protobuf.

#include "service/transport/peers/fetch_answer_codec.h"

#include <grpcpp/support/slice.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status_macros.h"
#include "base/log/record_batch.h"
#include "base/log/record_check.h"
#include "base/wire.h"
#include "quorum/v1/observer.pb.h"
#include "service/rpc/wire_rope.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/error_code.h"
#include "service/transport/peers/point_codec.h"

namespace quorum::transport {
namespace {

using shard::FetchAnswer;
using shard::FetchAnswerEntry;
using shard::LaneResponse;

// The fields that lead to the batches. This file writes and reads them without the generated
// classes.
constexpr uint32_t kResponseTopics = v1::FetchResponse::kTopicsFieldNumber;
constexpr uint32_t kTopicPartitions = v1::FetchResponse::Topic::kPartitionsFieldNumber;
constexpr uint32_t kPartitionRecords = v1::FetchResponse::Partition::kRecordsFieldNumber;

v1::FetchResponse::Partition HeadOf(const FetchAnswerEntry& entry) {
  v1::FetchResponse::Partition head;
  head.set_partition(entry.partition.index);
  head.set_error(ToErrorCode(entry.header.error));
  EncodeLeader(entry.header.leader, &head);
  if (entry.has_epoch) head.set_leader_epoch(entry.header.epoch.value());
  if (entry.high_watermark.has_value()) head.set_high_watermark(entry.high_watermark->value());
  if (entry.committed.has_value()) head.set_committed_offset(entry.committed->value());
  if (entry.header.error == raft::RaftError::kNone) {
    head.set_log_start_offset(entry.log_start.value());
  }
  if (entry.diverging.has_value()) EncodePlace(*entry.diverging, head.mutable_diverging_epoch());
  if (entry.snapshot.has_value()) EncodePlace(*entry.snapshot, head.mutable_snapshot_id());
  if (entry.leader_end.has_value()) EncodePlace(*entry.leader_end, head.mutable_leader_end());
  if (entry.majority_digest.has_value()) {
    EncodeDigest(*entry.majority_digest, head.mutable_majority_digest());
  }
  if (entry.span.has_value()) {
    EncodePlace(entry.span->from, head.mutable_from_position());
    head.set_to_offset(entry.span->to.value());
  }
  return head;
}

struct EncodedEntry {
  const FetchAnswerEntry* entry;
  // All fields except the records.
  std::string head;
  // The size of the whole entry.
  size_t size;
};

// The neighbouring entries of one topic.
struct EncodedTopic {
  std::string head;
  std::vector<EncodedEntry> entries;
  size_t size;
};

std::vector<EncodedTopic> EncodeTopics(const FetchAnswer& answer) {
  std::vector<EncodedTopic> topics;
  for (const FetchAnswerEntry& entry : answer.entries) {
    if (topics.empty() ||
        topics.back().entries.back().entry->partition.topic != entry.partition.topic) {
      v1::FetchResponse::Topic head;
      head.set_topic_id(entry.partition.topic.value());
      topics.push_back({head.SerializeAsString(), {}, head.ByteSizeLong()});
    }
    EncodedEntry encoded{&entry, HeadOf(entry).SerializeAsString(), 0};
    encoded.size = encoded.head.size();
    for (const RecordBatch& batch : entry.batches)
      encoded.size += DelimitedSize(batch.stored_bytes().size());
    topics.back().size += DelimitedSize(encoded.size);
    topics.back().entries.push_back(std::move(encoded));
  }
  return topics;
}

// Splits a message into the contents of its field `number`, and a message with all other fields.
template <typename Message>
absl::Status Split(absl::string_view bytes, uint32_t number,
                   std::vector<absl::string_view>* contents, Message* rest) {
  std::string others;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != number) {
      CopyField(field, &others);
      continue;
    }
    if (field.type != wire::Type::kLengthDelimited) {
      return absl::InvalidArgumentError("a fetch answer has a field of another type");
    }
    contents->push_back(field.content);
  }
  if (!reader.ok() || !rest->ParseFromString(others)) {
    return absl::InvalidArgumentError("a fetch answer cannot be parsed");
  }
  return absl::OkStatus();
}

bool IsOffset(int64_t value) { return value >= 0 && Offset(value) <= kOffsetLimit; }
bool IsEpoch(int64_t value) { return value >= 0 && Epoch(value) < kEpochLimit; }

absl::Status DecodePositions(const v1::FetchResponse::Partition& head, FetchAnswerEntry* entry) {
  if (!IsOffset(head.high_watermark()) || !IsOffset(head.committed_offset()) ||
      !IsOffset(head.log_start_offset()) || !IsOffset(head.diverging_epoch().end_offset()) ||
      !IsEpoch(head.diverging_epoch().epoch())) {
    return absl::InvalidArgumentError("a fetch answer has an offset or epoch out of range");
  }
  if (head.has_high_watermark()) entry->high_watermark = Offset(head.high_watermark());
  if (head.has_committed_offset()) entry->committed = Offset(head.committed_offset());
  entry->log_start = Offset(head.log_start_offset());
  if (!head.has_diverging_epoch()) return absl::OkStatus();
  if (!head.diverging_epoch().has_end_offset() || !head.diverging_epoch().has_epoch()) {
    return absl::InvalidArgumentError("a diverging epoch is incomplete");
  }
  entry->diverging = OffsetAndEpoch{Offset(head.diverging_epoch().end_offset()),
                                    Epoch(head.diverging_epoch().epoch())};
  return absl::OkStatus();
}

// The fields that concern the start of the log.
absl::Status DecodeStartFields(const v1::FetchResponse::Partition& head, bool has_records,
                               FetchAnswerEntry* entry) {
  entry->snapshot = DecodePlace(head.snapshot_id());
  entry->leader_end = DecodePlace(head.leader_end());
  entry->majority_digest = DecodeDigest(head.majority_digest());
  if (entry->snapshot.has_value() != head.has_snapshot_id() ||
      entry->leader_end.has_value() != head.has_leader_end() ||
      entry->majority_digest.has_value() != head.has_majority_digest()) {
    return absl::InvalidArgumentError(
        "a fetch answer has a snapshot, log end or digest that is incomplete or out of range");
  }
  if (head.has_snapshot_id() && (has_records || head.has_diverging_epoch())) {
    return absl::InvalidArgumentError("an entry with a snapshot also has records or a divergence");
  }
  return absl::OkStatus();
}

absl::Status DecodeSpan(const v1::FetchResponse::Partition& head, FetchAnswerEntry* entry) {
  if (!head.has_from_position() && !head.has_to_offset()) return absl::OkStatus();
  const std::optional<OffsetAndEpoch> from = DecodePlace(head.from_position());
  const Offset to(head.to_offset());
  if (!from.has_value() || !head.has_to_offset() || to < from->offset || to > kOffsetLimit) {
    return absl::InvalidArgumentError("from_position or to_offset is missing or out of range");
  }
  entry->span = raft::FetchSpan{*from, to};
  return absl::OkStatus();
}

absl::StatusOr<FetchAnswerEntry> DecodeEntry(TopicId topic, absl::string_view bytes) {
  std::vector<absl::string_view> batches;
  v1::FetchResponse::Partition head;
  ABSL_RETURN_IF_ERROR(Split(bytes, kPartitionRecords, &batches, &head));
  if (!head.has_partition()) return absl::InvalidArgumentError("an entry has no partition index");
  ABSL_ASSIGN_OR_RETURN(std::optional<ReplicaKey> leader, DecodeLeader(head));
  FetchAnswerEntry entry;
  entry.partition = PartitionId{topic, head.partition()};
  entry.header = {ToRaftError(head.error()), Epoch(head.leader_epoch()), leader};
  entry.has_epoch = head.has_leader_epoch();
  ABSL_RETURN_IF_ERROR(DecodePositions(head, &entry));
  ABSL_RETURN_IF_ERROR(DecodeSpan(head, &entry));
  ABSL_RETURN_IF_ERROR(DecodeStartFields(head, !batches.empty(), &entry));
  for (absl::string_view batch_bytes : batches) {
    absl::StatusOr<RecordBatch> batch = RecordBatch::Parse(entry.partition, batch_bytes);
    if (!batch.ok() || !IsReadable(*batch)) {
      entry.damaged = true;
      break;
    }
    entry.batches.push_back(*std::move(batch));
  }
  return entry;
}

absl::Status DecodeTopic(absl::string_view bytes, FetchAnswer* answer) {
  std::vector<absl::string_view> partitions;
  v1::FetchResponse::Topic head;
  ABSL_RETURN_IF_ERROR(Split(bytes, kTopicPartitions, &partitions, &head));
  if (head.topic_id() == 0) return absl::InvalidArgumentError("topic_id is missing");
  for (absl::string_view partition : partitions) {
    ABSL_ASSIGN_OR_RETURN(FetchAnswerEntry entry, DecodeEntry(TopicId(head.topic_id()), partition));
    answer->entries.push_back(std::move(entry));
  }
  return absl::OkStatus();
}

}  // namespace

grpc::ByteBuffer EncodeFetchAnswer(const shard::PeerIdentity& responder, const FetchAnswer& answer,
                                   const std::vector<KnownAddress>& addresses) {
  v1::FetchResponse head;
  EncodeIdentity(responder, head.mutable_responder());
  EncodeAddresses(addresses, head.mutable_node_endpoints());
  if (answer.session.has_value()) {
    v1::FetchResponse::Session* session = head.mutable_session();
    session->set_session_id(answer.session->session_id);
    session->set_answer_number(answer.session->answer_number);
    session->set_request_number(answer.session->request_number);
    session->set_error(ToErrorCode(answer.session->error));
    session->set_shard_count(answer.session->shard_count);
    head.set_more(answer.session->more);
    // The wire says "complete", because the answer of an older leader must not confirm anything.
    session->set_complete(!answer.session->incomplete);
  }
  if (answer.piece.has_value()) {
    v1::FetchResponse::BatchPiece* piece = head.mutable_piece();
    piece->set_topic_id(answer.piece->partition.topic.value());
    piece->set_partition(answer.piece->partition.index);
    piece->set_position(answer.piece->position);
    piece->set_size(answer.piece->size);
    piece->set_bytes(answer.piece->bytes);
  }
  WireRope rope;
  rope.AddBytes(head.SerializeAsString());
  for (const EncodedTopic& topic : EncodeTopics(answer)) {
    rope.AddPrefix(kResponseTopics, topic.size);
    rope.AddBytes(topic.head);
    for (const EncodedEntry& encoded : topic.entries) {
      rope.AddPrefix(kTopicPartitions, encoded.size);
      rope.AddBytes(encoded.head);
      for (const RecordBatch& batch : encoded.entry->batches) {
        rope.AddPrefix(kPartitionRecords, batch.stored_bytes().size());
        rope.AddBatch(batch, batch.stored_bytes());
      }
    }
  }
  return rope.Finish();
}

absl::StatusOr<LaneResponse> DecodeFetchAnswer(absl::string_view bytes) {
  std::vector<absl::string_view> topics;
  v1::FetchResponse head;
  ABSL_RETURN_IF_ERROR(Split(bytes, kResponseTopics, &topics, &head));
  ABSL_ASSIGN_OR_RETURN(shard::PeerIdentity responder, DecodeIdentity(head.responder()));
  FetchAnswer answer;
  if (head.has_session()) {
    const v1::FetchResponse::Session& session = head.session();
    answer.session =
        shard::SessionAnswerPlace{session.session_id(),     session.answer_number(),
                                  session.request_number(), ToSessionError(session.error()),
                                  !session.complete(),      session.shard_count()};
    answer.session->more = head.more();
  }
  if (head.has_piece()) {
    v1::FetchResponse::BatchPiece& piece = *head.mutable_piece();
    answer.piece =
        shard::BatchPiece{PartitionId{TopicId(piece.topic_id()), piece.partition()},
                          piece.position(), piece.size(), std::move(*piece.mutable_bytes())};
  }
  for (absl::string_view topic : topics) ABSL_RETURN_IF_ERROR(DecodeTopic(topic, &answer));
  return LaneResponse{responder, std::move(answer), DecodeAddresses(head.node_endpoints())};
}

absl::StatusOr<LaneResponse> DecodeFetchAnswer(const grpc::ByteBuffer& buffer) {
  grpc::Slice slice;
  if (!buffer.Valid() || !buffer.DumpToSingleSlice(&slice).ok()) {
    return absl::InvalidArgumentError("a fetch answer has no bytes");
  }
  return DecodeFetchAnswer(
      absl::string_view(reinterpret_cast<const char*>(slice.begin()), slice.size()));
}

bool FetchAnswerHasMore(const grpc::ByteBuffer& buffer) {
  grpc::Slice slice;
  if (!buffer.Valid() || !buffer.DumpToSingleSlice(&slice).ok()) return false;
  wire::Reader reader({reinterpret_cast<const char*>(slice.begin()), slice.size()});
  bool more = false;
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == v1::FetchResponse::kMoreFieldNumber && field.type == wire::Type::kVarint) {
      more = field.value != 0;
    }
  }
  return more;
}

}  // namespace quorum::transport
