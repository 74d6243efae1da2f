#include "base/log/control_record.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/log/field_sequence.h"
#include "base/log/point_codec.h"
#include "base/log/voter_codec.h"
#include "base/wire.h"

namespace quorum {
namespace {

// Field numbers of quorum.v1.ControlRecord and the messages in it.
constexpr uint32_t kLeaderChangeField = 1;
constexpr uint32_t kVotersRecordField = 2;
constexpr uint32_t kLogPointField = 5;
constexpr uint32_t kProducerBindingField = 6;
constexpr uint32_t kRecoveryField = 7;
constexpr uint32_t kGrantField = 8;
constexpr uint32_t kLeaderField = 1;
constexpr uint32_t kVoterKeysField = 2;
constexpr uint32_t kGrantingKeysField = 3;
constexpr uint32_t kBindingNameField = 1;
constexpr uint32_t kBindingIdField = 2;
constexpr uint32_t kBindingEpochField = 3;
constexpr uint32_t kBindingInstanceField = 4;
constexpr uint32_t kOldVotersField = 1;
constexpr uint32_t kLostField = 2;
constexpr uint32_t kPlanDigestField = 3;

void AddKeys(uint32_t number, const std::vector<ReplicaKey>& keys, std::string* out) {
  for (const ReplicaKey& key : keys) wire::AddBytes(number, EncodeVoterKey(key), out);
}

void AddKind(const LeaderChange& change, std::string* record) {
  std::string out;
  wire::AddBytes(kLeaderField, EncodeVoterKey(change.leader), &out);
  AddKeys(kVoterKeysField, change.voters, &out);
  AddKeys(kGrantingKeysField, change.granting_voters, &out);
  wire::AddBytes(kLeaderChangeField, out, record);
}

bool IsLegalName(absl::string_view name) {
  return !name.empty() && name.size() <= kProducerNameMax;
}

void AddKind(const ProducerBinding& binding, std::string* record) {
  CHECK(IsLegalName(binding.name)) << binding.name.size();
  CHECK_GE(binding.producer_id, kNamedProducerIds);
  CHECK_GE(binding.producer_epoch, 0);
  std::string out;
  wire::AddBytes(kBindingNameField, binding.name, &out);
  wire::AddSignedVarint(kBindingIdField, binding.producer_id, &out);
  wire::AddSignedVarint(kBindingEpochField, binding.producer_epoch, &out);
  if (binding.instance.has_value()) wire::AddVarint(kBindingInstanceField, *binding.instance, &out);
  wire::AddBytes(binding.instance.has_value() ? kGrantField : kProducerBindingField, out, record);
}

void AddKind(const RecoveryRecord& recovery, std::string* record) {
  std::string out;
  AddKeys(kOldVotersField, recovery.old_voters, &out);
  AddKeys(kLostField, recovery.lost, &out);
  wire::AddBytes(kPlanDigestField, recovery.plan.bytes(), &out);
  wire::AddBytes(kRecoveryField, out, record);
}

void AddKind(const VotersRecord& voters, std::string* record) {
  wire::AddBytes(kVotersRecordField, EncodeVoterSet(voters.voters), record);
}

void AddKind(const LogPoint& point, std::string* record) {
  wire::AddBytes(kLogPointField, point_codec::Encode(point), record);
}

// The decoders below return nothing if the bytes are malformed, if a required part is missing, or
// if a part is repeated or misplaced. They skip the fields that a later version may add.

std::optional<LeaderChange> DecodeLeaderChange(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const std::optional<ReplicaKey> leader = fields.Message(kLeaderField, DecodeVoterKey);
  std::vector<ReplicaKey> voters = fields.Messages(kVoterKeysField, DecodeVoterKey);
  std::vector<ReplicaKey> granting = fields.Messages(kGrantingKeysField, DecodeVoterKey);
  fields.SkipAbove(kGrantingKeysField);
  if (!fields.Finished() || !leader.has_value()) return std::nullopt;
  return LeaderChange{*leader, std::move(voters), std::move(granting)};
}

std::optional<VotersRecord> DecodeVoters(absl::string_view bytes) {
  std::optional<VoterSet> voters = DecodeVoterSet(bytes);
  if (!voters.has_value()) return std::nullopt;
  return VotersRecord{*std::move(voters)};
}

std::optional<ProducerBinding> DecodeBinding(absl::string_view bytes, bool grant) {
  wire::FieldSequence fields(bytes);
  const absl::string_view name = fields.Bytes(kBindingNameField).value_or("");
  const auto id = fields.Number<int64_t>(kBindingIdField);
  const std::optional<uint64_t> epoch = fields.Varint(kBindingEpochField, INT32_MAX);
  const auto instance = grant ? fields.Varint(kBindingInstanceField) : std::nullopt;
  fields.SkipAbove(grant ? kBindingInstanceField : kBindingEpochField);
  if (!fields.Finished() || !epoch.has_value() || instance.has_value() != grant)
    return std::nullopt;
  if (!IsLegalName(name) || id < kNamedProducerIds) return std::nullopt;
  return ProducerBinding{std::string(name), id, static_cast<int32_t>(*epoch), instance};
}

std::optional<RecoveryRecord> DecodeRecovery(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  std::vector<ReplicaKey> old_voters = fields.Messages(kOldVotersField, DecodeVoterKey);
  std::vector<ReplicaKey> lost = fields.Messages(kLostField, DecodeVoterKey);
  const std::optional<Digest> plan = fields.Message(kPlanDigestField, Digest::FromBytes);
  fields.SkipAbove(kPlanDigestField);
  if (!fields.Finished() || !plan.has_value()) return std::nullopt;
  return RecoveryRecord{std::move(old_voters), std::move(lost), *plan};
}

std::optional<ControlRecord> DecodeControlRecord(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  std::optional<ControlRecord> record;
  // A second kind is not taken, so it makes the record malformed.
  const auto take = [&](uint32_t number, auto decode) {
    if (!record.has_value()) record = fields.Message(number, decode);
  };
  take(kLeaderChangeField, DecodeLeaderChange);
  take(kVotersRecordField, DecodeVoters);
  take(kLogPointField, point_codec::DecodeLogPoint);
  take(kProducerBindingField, [](absl::string_view kind) { return DecodeBinding(kind, false); });
  take(kRecoveryField, DecodeRecovery);
  take(kGrantField, [](absl::string_view kind) { return DecodeBinding(kind, true); });
  fields.SkipAbove(kGrantField);
  if (!fields.Finished()) return std::nullopt;
  return record;
}

bool FitsBatch(const ControlRecord& record, const RecordBatch& batch) {
  const auto* point = std::get_if<LogPoint>(&record);
  if (point == nullptr) return true;
  return batch.record_count() == 1 &&
         point_codec::EndsBy(batch.next_offset(), point->offer, point->adopt.value_or(Adoption{}));
}

}  // namespace

BatchDraft EncodeControlBatch(const std::vector<ControlRecord>& records, int64_t timestamp_ms) {
  CHECK(!records.empty());
  BatchDraft draft;
  draft.record_count = static_cast<uint32_t>(records.size());
  draft.base_timestamp_ms = timestamp_ms;
  draft.max_timestamp_ms = timestamp_ms;
  draft.control = true;
  for (const ControlRecord& record : records) {
    std::string encoded;
    std::visit([&encoded](const auto& kind) { AddKind(kind, &encoded); }, record);
    wire::AddBytes(kControlRecordsField, encoded, &draft.records);
  }
  return draft;
}

absl::StatusOr<std::vector<ControlRecord>> DecodeControlBatch(const RecordBatch& batch) {
  CHECK(batch.control()) << "not a control batch at offset " << batch.base_offset();
  std::vector<ControlRecord> records;
  records.reserve(batch.record_count());
  wire::Reader reader(batch.bytes());
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != kControlRecordsField) continue;
    std::optional<ControlRecord> record = DecodeControlRecord(field.content);
    if (!record.has_value() || !FitsBatch(*record, batch)) {
      return absl::DataLossError(absl::StrCat("control batch at offset ",
                                              batch.base_offset().value(), ": record ",
                                              records.size(), " is malformed or of unknown kind"));
    }
    records.push_back(*std::move(record));
  }
  CHECK(reader.ok());
  CHECK_EQ(records.size(), batch.record_count());
  return records;
}

}  // namespace quorum
