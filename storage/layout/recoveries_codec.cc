#include "storage/layout/recoveries_codec.h"

#include <cstdint>
#include <string>
#include <utility>

#include "service/base/log/field_sequence.h"
#include "service/base/log/voter_codec.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

constexpr ValuePlace kPlace{ColumnFamily::kDefault, kRecoveriesKey};

std::string EncodePartition(const ReportedPartition& partition) {
  std::string out;
  wire::AddUnlessZero(1, partition.partition.topic.value(), &out);
  wire::AddUnlessZero(2, partition.partition.index, &out);
  wire::AddUnlessZero(3, partition.recovered_in.value(), &out);
  for (const ReplicaKey& key : partition.voters) wire::AddBytes(4, EncodeVoterKey(key), &out);
  return out;
}

std::optional<ReportedPartition> DecodePartition(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  ReportedPartition partition;
  partition.partition.topic = TopicId(fields.Number<uint64_t>(1));
  partition.partition.index = fields.Number<uint32_t>(2);
  partition.recovered_in = Epoch(fields.Number(3, kEpochLimit.value() - 1));
  while (const auto key = fields.Message(4, DecodeVoterKey)) partition.voters.push_back(*key);
  if (!fields.Finished()) return std::nullopt;
  return partition;
}

}  // namespace

void EncodeRecoveries(const RecoveryReport& recoveries, OperationSink* sink) {
  std::string payload;
  for (const ReplicaKey& lost : recoveries.lost) wire::AddBytes(1, EncodeVoterKey(lost), &payload);
  for (const ReportedPartition& partition : recoveries.partitions) {
    wire::AddBytes(2, EncodePartition(partition), &payload);
  }
  sink->Put(kPlace.family, kPlace.key, SealValue(kPlace, payload));
}

std::optional<FatalError> ReadRecoveries(const Image& image, RecoveryReport* recoveries) {
  std::string value;
  const absl::Status found = image.Get(kPlace.family, kPlace.key, &value);
  if (absl::IsNotFound(found)) return std::nullopt;
  if (!found.ok()) return ErrorOfStatus(found);
  const absl::StatusOr<std::string> payload = OpenValue(kPlace, value);
  if (!payload.ok()) return ErrorOfStatus(payload.status());
  wire::FieldSequence fields(*payload);
  while (const auto lost = fields.Message(1, DecodeVoterKey)) recoveries->lost.push_back(*lost);
  while (auto partition = fields.Message(2, DecodePartition)) {
    recoveries->partitions.push_back(*std::move(partition));
  }
  if (!fields.Finished()) return ErrorOfStatus(Malformed(kPlace));
  return std::nullopt;
}

}  // namespace quorum::storage
