// The field numbers are those of proto/quorum/storage/v1/snapshot.proto.

#include "base/log/snapshot_codec.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/little_endian.h"
#include "base/log/control_record.h"
#include "base/log/field_sequence.h"
#include "base/log/point_codec.h"
#include "base/log/voter_codec.h"
#include "base/wire.h"

namespace quorum {

namespace {

using wire::AddUnlessZero;
using wire::FieldSequence;

// Far above what a log keeps. The limit bounds the memory that a forged head can take.
constexpr size_t kProducersMax = 100'000;

std::string EncodeProducer(const ProducerState& producer) {
  std::string out;
  AddUnlessZero(1, producer.id, &out);
  AddUnlessZero(2, producer.epoch, &out);
  AddUnlessZero(3, producer.next_sequence, &out);
  if (!producer.name.empty()) wire::AddBytes(4, producer.name, &out);
  AddUnlessZero(5, producer.last_offset.value(), &out);
  AddUnlessZero(6, producer.last_timestamp_ms, &out);
  for (const ProducerBatch& batch : producer.batches) {
    std::string encoded;
    AddUnlessZero(1, batch.epoch, &encoded);
    AddUnlessZero(2, batch.base_sequence, &encoded);
    AddUnlessZero(3, batch.record_count, &encoded);
    AddUnlessZero(4, batch.base_offset.value(), &encoded);
    wire::AddBytes(7, encoded, &out);
  }
  if (producer.grant.has_value()) wire::AddBytes(8, EncodeGrant(*producer.grant), &out);
  return out;
}

std::optional<ProducerBatch> DecodeBatch(absl::string_view bytes) {
  FieldSequence fields(bytes);
  ProducerBatch batch;
  batch.epoch = fields.Number<int32_t>(1);
  batch.base_sequence = fields.Number(2, kSequenceLimit);
  batch.record_count = fields.Number<uint32_t>(3);
  batch.base_offset = fields.TakeOffset(4);
  if (!fields.Finished() || batch.record_count == 0) return std::nullopt;
  if (batch.base_sequence + batch.record_count > kSequenceLimit) return std::nullopt;
  return batch;
}

std::optional<ProducerState> DecodeProducer(absl::string_view bytes) {
  FieldSequence fields(bytes);
  ProducerState producer;
  producer.id = fields.Number<int64_t>(1);
  producer.epoch = fields.Number<int32_t>(2);
  producer.next_sequence = fields.Number(3, kSequenceLimit);
  producer.name = std::string(fields.Bytes(4).value_or(""));
  producer.last_offset = fields.TakeOffset(5);
  producer.last_timestamp_ms = fields.Number<int64_t>(6);
  producer.batches = fields.Messages(7, DecodeBatch, kProducerBatchesMax);
  producer.grant = fields.Message(8, DecodeGrant);
  if (!fields.Finished() || producer.name.size() > kProducerNameMax) return std::nullopt;
  // The next binding of the name would repeat the id, and a binding must have a named id.
  if (!producer.name.empty() && producer.id < kNamedProducerIds) return std::nullopt;
  return producer;
}

std::optional<std::pair<Epoch, Offset>> DecodeBatchEpoch(absl::string_view bytes) {
  FieldSequence fields(bytes);
  const Epoch epoch(fields.Number<int64_t>(1));
  const Offset offset = fields.TakeOffset(2);
  if (!fields.Finished()) return std::nullopt;
  return std::make_pair(epoch, offset);
}

std::optional<PointState> ReadState(absl::string_view bytes) {
  FieldSequence fields(bytes);
  PointState state;
  state.summary.offset = fields.TakeOffset(1);
  state.epoch = fields.TakeEpoch(2);
  state.summary.data_end = fields.TakeOffset(3);
  state.summary.timestamp_ms = fields.Number<int64_t>(4);
  state.summary.digest = fields.Fixed64(5);
  state.summary.bytes = fields.Number<uint64_t>(6, INT64_MAX);
  state.max_timestamp_ms = wire::ToSigned(fields.Number<uint64_t>(7));
  if (const auto time_ms = fields.Varint(8, INT64_MAX)) state.time_ms = wire::ToSigned(*time_ms);
  const Offset voters_offset = fields.TakeOffset(9);
  if (auto voters = fields.Message(10, DecodeVoterSet)) {
    state.voters.emplace(voters_offset, *std::move(voters));
  }
  state.producers = fields.Messages(11, DecodeProducer, kProducersMax);
  state.batch_epochs = fields.Messages(12, DecodeBatchEpoch, kProducersMax * kProducerBatchesMax);
  state.offer = fields.Message(13, point_codec::DecodeOffer);
  state.adopted = fields.Message(14, point_codec::DecodeAdoption).value_or(Adoption{});
  while (const auto candidate = fields.Varint(15, INT64_MAX)) {
    state.candidates.emplace_back(wire::ToSigned(*candidate));
    if (state.candidates.size() >= kPointsMax) return std::nullopt;
  }
  if (!fields.Finished()) return std::nullopt;
  return state;
}

// The next three functions return why no log can have the state, or null.

const char* WhyNotProducers(const PointState& state) {
  const Offset epochs_begin =
      state.batch_epochs.empty() ? state.offset() : state.batch_epochs.front().second;
  std::set<absl::string_view> names;
  int64_t last_id = -1;
  for (const ProducerState& producer : state.producers) {
    if (producer.id <= std::exchange(last_id, producer.id)) return "the producer ids do not rise";
    if (!producer.name.empty() && !names.insert(producer.name).second) {
      return "two producers have the same name";
    }
    if (producer.last_offset >= state.offset()) return "a producer is newer than the point";
    if (const std::optional<OwnershipGrant>& grant = producer.grant; grant.has_value()) {
      if (producer.name.empty()) return "a grant has no name";
      if (grant->token > producer.last_offset || grant->leader_epoch > state.epoch) {
        return "a grant is newer than its producer";
      }
    }
    for (const ProducerBatch& batch : producer.batches) {
      if (batch.base_offset + batch.record_count > state.offset()) {
        return "a batch of a producer ends above the point";
      }
      if (batch.base_offset < epochs_begin) return "a batch of a producer has no leader epoch";
    }
  }
  return nullptr;
}

const char* WhyNotRising(const PointState& state) {
  std::pair<Epoch, Offset> last{Epoch(0), Offset(-1)};
  for (const auto& next : state.batch_epochs) {
    if (next.first <= last.first || next.second <= last.second) return "the epochs do not rise";
    last = next;
  }
  if (last.first > state.epoch || last.second >= state.offset()) {
    return "an epoch is newer than the point";
  }
  Offset before(-1);
  for (const Offset candidate : state.candidates) {
    if (candidate <= std::exchange(before, candidate)) return "the earlier points do not rise";
  }
  return before < state.offset() ? nullptr : "an earlier point is not below the point";
}

const char* WhyNotState(const PointState& state) {
  if (state.offset() < Offset(1) || state.epoch < Epoch(1)) return "the offset or the epoch is 0";
  if (!state.summary.digest.has_value()) return "the digest of the log is missing";
  if (state.summary.data_end > state.offset()) return "the client records end above the point";
  if (state.voters.has_value() && state.voters->first >= state.offset()) {
    return "the voter set is newer than the point";
  }
  if (!point_codec::EndsBy(state.offset(), state.offer, state.adopted)) {
    return "an offer or an adoption lies above the point";
  }
  const char* why = WhyNotRising(state);
  return why != nullptr ? why : WhyNotProducers(state);
}

}  // namespace

std::string EncodeGrant(const OwnershipGrant& grant) {
  std::string out;
  AddUnlessZero(1, grant.token.value(), &out);
  AddUnlessZero(2, grant.leader_epoch.value(), &out);
  AddUnlessZero(3, grant.instance, &out);
  return out;
}

std::optional<OwnershipGrant> DecodeGrant(absl::string_view bytes) {
  FieldSequence fields(bytes);
  OwnershipGrant grant;
  grant.token = fields.TakeOffset(1);
  grant.leader_epoch = fields.TakeEpoch(2);
  grant.instance = fields.Number<uint64_t>(3);
  if (!fields.Finished() || grant.leader_epoch < Epoch(1)) return std::nullopt;
  return grant;
}

std::string EncodePointState(const PointState& state) {
  CHECK(!state.omits_producers);
  std::string out;
  AddUnlessZero(1, state.offset().value(), &out);
  AddUnlessZero(2, state.epoch.value(), &out);
  AddUnlessZero(3, state.summary.data_end.value(), &out);
  AddUnlessZero(4, state.summary.timestamp_ms, &out);
  if (state.summary.digest.has_value()) {
    wire::AddFixed64(5, *state.summary.digest, &out);
    AddUnlessZero(6, state.summary.bytes, &out);
  }
  AddUnlessZero(7, state.max_timestamp_ms, &out);
  if (state.time_ms.has_value()) wire::AddSignedVarint(8, *state.time_ms, &out);
  if (state.voters.has_value()) {
    AddUnlessZero(9, state.voters->first.value(), &out);
    wire::AddBytes(10, EncodeVoterSet(state.voters->second), &out);
  }
  for (const ProducerState& producer : state.producers) {
    wire::AddBytes(11, EncodeProducer(producer), &out);
  }
  for (const auto& [epoch, offset] : state.batch_epochs) {
    std::string encoded;
    AddUnlessZero(1, epoch.value(), &encoded);
    AddUnlessZero(2, offset.value(), &encoded);
    wire::AddBytes(12, encoded, &out);
  }
  if (state.offer.has_value()) wire::AddBytes(13, point_codec::Encode(*state.offer), &out);
  wire::AddBytes(14, point_codec::Encode(state.adopted), &out);
  for (const Offset point : state.candidates) wire::AddSignedVarint(15, point.value(), &out);
  return out;
}

absl::StatusOr<PointState> DecodePointState(absl::string_view bytes) {
  std::optional<PointState> state;
  if (bytes.size() <= kSnapshotHeadMax) state = ReadState(bytes);
  // Only one encoding is accepted, because a replica that serves the state again must arrive at the
  // same digest.
  if (!state.has_value() || EncodePointState(*state) != bytes) {
    return absl::DataLossError("The state at a point is malformed, or has a value out of range.");
  }
  if (const char* why = WhyNotState(*state)) {
    return absl::DataLossError(
        absl::StrCat("The state at point ", state->offset().value(), " is invalid: ", why, "."));
  }
  return *std::move(state);
}

std::string EncodeLogStart(const LogStart& start) {
  std::string out;
  if (start.state != nullptr) wire::AddBytes(1, EncodePointState(*start.state), &out);
  wire::AddBytes(2, EncodeImageId(start.image), &out);
  return out;
}

absl::StatusOr<LogStart> DecodeLogStart(absl::string_view bytes) {
  FieldSequence fields(bytes);
  const std::optional<absl::string_view> state_bytes = fields.Bytes(1);
  const absl::string_view image_bytes = fields.Bytes(2).value_or("");
  const std::optional<ImageId> image = point_codec::DecodeAdoptedImage(image_bytes);
  if (!fields.Finished() || !image.has_value() || EncodeImageId(*image) != image_bytes) {
    return absl::DataLossError("The start of a log is malformed, or names no valid image.");
  }
  LogStart start{nullptr, *image};
  if (state_bytes.has_value()) {
    absl::StatusOr<PointState> state = DecodePointState(*state_bytes);
    if (!state.ok()) return state.status();
    start.state = std::make_shared<const PointState>(*std::move(state));
  }
  if (image->end < start.data_end()) {
    return absl::DataLossError(absl::StrCat("The image of a start ends at ", image->end.value(),
                                            ", but the records below the start end at ",
                                            start.data_end().value(), "."));
  }
  return start;
}

std::string EncodeSnapshotHead(const LogStart& start) {
  const std::string encoded = EncodeLogStart(start);
  std::string head;
  AddLittleEndian(kSnapshotSizeBytes + encoded.size(), kSnapshotSizeBytes, &head);
  return head + encoded;
}

std::string EncodeImageId(const ImageId& image) { return point_codec::Encode(image); }

absl::StatusOr<ImageId> DecodeImageId(absl::string_view bytes) {
  const std::optional<ImageId> image = point_codec::DecodeImage(bytes);
  if (!image.has_value() || EncodeImageId(*image) != bytes) {
    return absl::DataLossError("The id of an image is malformed, or has a value out of range.");
  }
  return *image;
}

}  // namespace quorum
