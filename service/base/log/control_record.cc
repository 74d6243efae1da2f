#include "service/base/log/control_record.h"

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "service/base/check.h"
#include "service/base/log/point_codec.h"
#include "service/base/log/voter_codec.h"
#include "service/base/overloaded.h"
#include "service/base/wire.h"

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

std::string EncodeLeaderChange(const LeaderChange& change) {
  std::string out;
  wire::AddBytes(kLeaderField, EncodeVoterKey(change.leader), &out);
  for (const ReplicaKey& key : change.voters) {
    wire::AddBytes(kVoterKeysField, EncodeVoterKey(key), &out);
  }
  for (const ReplicaKey& key : change.granting_voters) {
    wire::AddBytes(kGrantingKeysField, EncodeVoterKey(key), &out);
  }
  return out;
}

bool IsLegalName(absl::string_view name) {
  return !name.empty() && name.size() <= kProducerNameMax;
}

std::string EncodeBinding(const ProducerBinding& binding) {
  CHECK(IsLegalName(binding.name)) << binding.name.size();
  CHECK_GE(binding.producer_id, kNamedProducerIds);
  CHECK_GE(binding.producer_epoch, 0);
  std::string out;
  wire::AddBytes(kBindingNameField, binding.name, &out);
  wire::AddSignedVarint(kBindingIdField, binding.producer_id, &out);
  wire::AddSignedVarint(kBindingEpochField, binding.producer_epoch, &out);
  if (binding.instance.has_value()) wire::AddVarint(kBindingInstanceField, *binding.instance, &out);
  return out;
}

std::string EncodeRecovery(const RecoveryRecord& recovery) {
  std::string out;
  for (const ReplicaKey& key : recovery.old_voters) {
    wire::AddBytes(kOldVotersField, EncodeVoterKey(key), &out);
  }
  for (const ReplicaKey& key : recovery.lost) wire::AddBytes(kLostField, EncodeVoterKey(key), &out);
  wire::AddBytes(kPlanDigestField, recovery.plan.bytes(), &out);
  return out;
}

std::string EncodeControlRecord(const ControlRecord& record) {
  std::string out;
  std::visit(Overloaded{[&out](const LeaderChange& change) {
                          wire::AddBytes(kLeaderChangeField, EncodeLeaderChange(change), &out);
                        },
                        [&out](const VotersRecord& voters) {
                          wire::AddBytes(kVotersRecordField, EncodeVoterSet(voters.voters), &out);
                        },
                        [&out](const ProducerBinding& binding) {
                          wire::AddBytes(
                              binding.instance.has_value() ? kGrantField : kProducerBindingField,
                              EncodeBinding(binding), &out);
                        },
                        [&out](const RecoveryRecord& recovery) {
                          wire::AddBytes(kRecoveryField, EncodeRecovery(recovery), &out);
                        },
                        [&out](const LogPoint& point) {
                          wire::AddBytes(kLogPointField, point_codec::Encode(point), &out);
                        }},
             record);
  return out;
}

// The decoders below return nothing if the bytes are malformed, if a required part is missing, or
// if a part that may occur once occurs twice. They skip unknown fields, because later versions may
// add some.

std::optional<LeaderChange> DecodeLeaderChange(absl::string_view bytes) {
  std::optional<ReplicaKey> leader;
  LeaderChange change;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number > kGrantingKeysField) continue;
    if (field.type != wire::Type::kLengthDelimited) return std::nullopt;
    const std::optional<ReplicaKey> key = DecodeVoterKey(field.content);
    if (!key.has_value()) return std::nullopt;
    if (field.number == kLeaderField) {
      if (leader.has_value()) return std::nullopt;
      leader = key;
    } else {
      (field.number == kVoterKeysField ? change.voters : change.granting_voters).push_back(*key);
    }
  }
  if (!reader.ok() || !leader.has_value()) return std::nullopt;
  change.leader = *leader;
  return change;
}

std::optional<VotersRecord> DecodeVoters(absl::string_view bytes) {
  std::optional<VoterSet> voters = DecodeVoterSet(bytes);
  if (!voters.has_value()) return std::nullopt;
  return VotersRecord{*std::move(voters)};
}

// Stores the value of a varint field in `number`. Returns false if the field has another type, has
// occurred before, or is above `max`.
bool TakeNumber(const wire::Field& field, uint64_t max, std::optional<uint64_t>* number) {
  if (field.type != wire::Type::kVarint || number->has_value() || field.value > max) return false;
  *number = field.value;
  return true;
}

std::optional<ProducerBinding> DecodeBinding(absl::string_view bytes, bool grant) {
  std::optional<std::string> name;
  std::optional<uint64_t> id;
  std::optional<uint64_t> epoch;
  std::optional<uint64_t> instance;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == kBindingNameField) {
      if (name.has_value() || field.type != wire::Type::kLengthDelimited) return std::nullopt;
      name = std::string(field.content);
    } else if (field.number == kBindingIdField) {
      if (!TakeNumber(field, std::numeric_limits<int64_t>::max(), &id)) return std::nullopt;
    } else if (field.number == kBindingEpochField) {
      if (!TakeNumber(field, std::numeric_limits<int32_t>::max(), &epoch)) return std::nullopt;
    } else if (field.number == kBindingInstanceField && grant) {
      if (!TakeNumber(field, std::numeric_limits<uint64_t>::max(), &instance)) return std::nullopt;
    }
  }
  if (grant && !instance.has_value()) return std::nullopt;
  const bool whole = reader.ok() && name.has_value() && id.has_value() && epoch.has_value();
  if (!whole || !IsLegalName(*name) || *id < uint64_t{kNamedProducerIds}) return std::nullopt;
  return ProducerBinding{*std::move(name), static_cast<int64_t>(*id), static_cast<int32_t>(*epoch),
                         instance};
}

std::optional<RecoveryRecord> DecodeRecovery(absl::string_view bytes) {
  RecoveryRecord recovery;
  std::optional<Digest> plan;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == kOldVotersField || field.number == kLostField) {
      const std::optional<ReplicaKey> key = DecodeVoterKey(field.content);
      if (!key.has_value()) return std::nullopt;
      (field.number == kLostField ? recovery.lost : recovery.old_voters).push_back(*key);
    } else if (field.number == kPlanDigestField) {
      if (plan.has_value()) return std::nullopt;
      plan = Digest::FromBytes(field.content);
      if (!plan.has_value()) return std::nullopt;
    }
  }
  if (!reader.ok() || !plan.has_value()) return std::nullopt;
  recovery.plan = *plan;
  return recovery;
}

std::optional<ControlRecord> DecodeOneOf(const wire::Field& field) {
  switch (field.number) {
    case kLeaderChangeField:
      return DecodeLeaderChange(field.content);
    case kVotersRecordField:
      return DecodeVoters(field.content);
    case kLogPointField:
      return point_codec::DecodeLogPoint(field.content);
    case kRecoveryField:
      return DecodeRecovery(field.content);
    default:
      return DecodeBinding(field.content, field.number == kGrantField);
  }
}

std::optional<ControlRecord> DecodeControlRecord(absl::string_view bytes) {
  std::optional<ControlRecord> record;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number != kLeaderChangeField && field.number != kVotersRecordField &&
        field.number != kLogPointField && field.number != kProducerBindingField &&
        field.number != kRecoveryField && field.number != kGrantField) {
      continue;
    }
    if (record.has_value() || field.type != wire::Type::kLengthDelimited) return std::nullopt;
    record = DecodeOneOf(field);
    if (!record.has_value()) return std::nullopt;
  }
  if (!reader.ok()) return std::nullopt;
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
    wire::AddBytes(kControlRecordsField, EncodeControlRecord(record), &draft.records);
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
