#include "storage/layout/value_codec.h"

#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/format_level.h"
#include "base/little_endian.h"
#include "base/log/field_sequence.h"
#include "base/log/snapshot_codec.h"
#include "base/wire.h"

namespace quorum::storage {
namespace {

constexpr size_t kCrcSize = 4;

absl::Status Damaged(ValuePlace place, absl::string_view what) {
  return absl::DataLossError(
      absl::StrCat(NameOf(place.family), " key ", absl::BytesToHexString(place.key), ": ", what));
}

uint32_t CrcOf(ValuePlace place, absl::string_view versioned) {
  const char family = static_cast<char>(place.family);
  uint32_t crc = Crc32c(absl::string_view(&family, 1));
  crc = Crc32cExtend(crc, place.key);
  return Crc32cExtend(crc, versioned);
}

std::string SealAs(uint32_t version, ValuePlace place, absl::string_view payload) {
  std::string value;
  value.reserve(1 + payload.size() + kCrcSize);
  value.push_back(static_cast<char>(version));
  value.append(payload.data(), payload.size());
  AddLittleEndian(CrcOf(place, value), kCrcSize, &value);
  return value;
}

std::string EncodeReplicaKey(const ReplicaKey& key) {
  std::string out;
  wire::AddVarint(1, static_cast<uint64_t>(key.id.value()), &out);
  wire::AddFixed64(2, key.directory.high, &out);
  wire::AddFixed64(3, key.directory.low, &out);
  return out;
}

// The Parse functions return nothing if no encoder here can have written the bytes.
std::optional<ReplicaKey> ParseStoredKey(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  ReplicaKey key;
  key.id = NodeId(fields.Number<int32_t>(1));
  key.directory.high = fields.Fixed64(2).value_or(0);
  key.directory.low = fields.Fixed64(3).value_or(0);
  if (!fields.Finished() || key.directory.IsZero()) return std::nullopt;
  return key;
}

std::string EncodeVoterList(const VoterSet& voters) {
  std::string out;
  for (const Voter& voter : voters) {
    std::string entry;
    wire::AddBytes(1, EncodeReplicaKey(voter.key), &entry);
    wire::AddBytes(2, voter.endpoint, &entry);
    wire::AddBytes(1, entry, &out);
  }
  wire::AddUnlessZero(2, voters.plan_version().value(), &out);
  return out;
}

std::optional<Voter> ParseVoter(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const std::optional<ReplicaKey> key = fields.Message(1, ParseStoredKey);
  const absl::string_view endpoint = fields.Bytes(2).value_or("");
  if (!fields.Finished() || !key.has_value()) return std::nullopt;
  return Voter{*key, std::string(endpoint)};
}

std::optional<VoterSet> ParseVoterList(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  std::vector<Voter> voters = fields.Messages(1, ParseVoter);
  const Offset version = fields.TakeOffset(2);
  if (!fields.Finished() || !VoterSet::IsValid(voters)) return std::nullopt;
  return VoterSet(std::move(voters)).WithPlanVersion(version);
}

std::optional<int64_t> ParseNumber(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const std::optional<uint64_t> number = fields.Varint(1, INT64_MAX);
  if (!fields.Finished() || !number.has_value()) return std::nullopt;
  return wire::ToSigned(*number);
}

std::optional<ElectionState> ParseElection(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  ElectionState election;
  election.epoch = fields.TakeEpoch(1);
  election.leader = fields.Message(2, ParseStoredKey);
  election.voted = fields.Message(3, ParseStoredKey);
  // A vote always belongs to the epoch of the state. Anything else is damage.
  const auto epoch = static_cast<uint64_t>(election.epoch.value());
  if (election.voted.has_value() && fields.Varint(4) != epoch) return std::nullopt;
  if (const auto promised = fields.Varint(5, uint64_t{kEpochLimit.value() - 1})) {
    const std::optional<uint64_t> offset = fields.Varint(6, uint64_t{kOffsetLimit.value()});
    if (!offset.has_value()) return std::nullopt;
    election.promised_end =
        OffsetAndEpoch{Offset(wire::ToSigned(*offset)), Epoch(wire::ToSigned(*promised))};
  }
  election.superseded = fields.Number<bool>(7);
  if (!fields.Finished()) return std::nullopt;
  return election;
}

std::optional<BirthRecord> ParseBirth(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  BirthRecord birth;
  birth.tombstone = fields.Number<bool>(1);
  birth.initial_voters = fields.Message(2, ParseVoterList);
  if (!fields.Finished()) return std::nullopt;
  return birth;
}

std::optional<NodeIdentity> ParseIdentity(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  NodeIdentity identity;
  identity.cluster_id = std::string(fields.Bytes(1).value_or(""));
  identity.node = NodeId(fields.Number<int32_t>(2));
  identity.directory.high = fields.Fixed64(3).value_or(0);
  identity.directory.low = fields.Fixed64(4).value_or(0);
  identity.lanes = fields.Number<uint32_t>(5);
  if (!fields.Finished() || identity.directory.IsZero() || identity.lanes < 1) return std::nullopt;
  return identity;
}

std::optional<LogStart> ParseReplicaStart(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  const std::optional<uint64_t> offset = fields.Varint(1);
  const std::optional<absl::string_view> head = fields.Bytes(2);
  absl::StatusOr<LogStart> start = head.has_value() ? DecodeLogStart(*head) : LogStart();
  if (!fields.Finished() || !start.ok()) return std::nullopt;
  if (offset != static_cast<uint64_t>(start->point().offset.value())) return std::nullopt;
  return *std::move(start);
}

}  // namespace

std::string SealValue(ValuePlace place, absl::string_view payload) {
  return SealAs(kValueVersion, place, payload);
}

absl::StatusOr<std::string> OpenValue(ValuePlace place, absl::string_view value) {
  if (value.size() < 1 + kCrcSize) return Damaged(place, "the value is too short");
  const absl::string_view versioned = value.substr(0, value.size() - kCrcSize);
  const uint64_t crc = ReadLittleEndian(value.substr(versioned.size()));
  if (crc != CrcOf(place, versioned)) return Damaged(place, "the checksum does not match");
  const auto version = static_cast<unsigned char>(versioned.front());
  if (version != kValueVersion) {
    return absl::UnimplementedError(absl::StrCat(
        NameOf(place.family), " key ", absl::BytesToHexString(place.key), " has version ",
        static_cast<int>(version), ", this program knows ", static_cast<int>(kValueVersion)));
  }
  return std::string(versioned.substr(1));
}

absl::Status Malformed(ValuePlace place) { return Damaged(place, "the payload is malformed"); }

std::string EncodeNumber(ValuePlace place, int64_t number) {
  CHECK_GE(number, 0);
  std::string payload;
  wire::AddVarint(1, static_cast<uint64_t>(number), &payload);
  return SealValue(place, payload);
}

absl::StatusOr<int64_t> DecodeNumber(ValuePlace place, absl::string_view value) {
  return DecodeValue<int64_t>(place, value, ParseNumber);
}

std::string EncodeElection(ValuePlace place, const ElectionState& election) {
  std::string payload;
  wire::AddVarint(1, static_cast<uint64_t>(election.epoch.value()), &payload);
  if (election.leader.has_value()) {
    wire::AddBytes(2, EncodeReplicaKey(*election.leader), &payload);
  }
  if (election.voted.has_value()) {
    wire::AddBytes(3, EncodeReplicaKey(*election.voted), &payload);
    // The vote's epoch is stored a second time, so that a vote of another epoch is noticed.
    wire::AddVarint(4, static_cast<uint64_t>(election.epoch.value()), &payload);
  }
  if (election.promised_end.has_value()) {
    wire::AddSignedVarint(5, election.promised_end->epoch.value(), &payload);
    wire::AddSignedVarint(6, election.promised_end->offset.value(), &payload);
  }
  if (election.superseded) wire::AddVarint(7, 1, &payload);
  return SealValue(place, payload);
}

absl::StatusOr<ElectionState> DecodeElection(ValuePlace place, absl::string_view value) {
  return DecodeValue<ElectionState>(place, value, ParseElection);
}

std::string EncodeVoters(ValuePlace place, const VoterSet& voters) {
  return SealValue(place, EncodeVoterList(voters));
}

absl::StatusOr<VoterSet> DecodeVoters(ValuePlace place, absl::string_view value) {
  return DecodeValue<VoterSet>(place, value, ParseVoterList);
}

std::string EncodeBirth(ValuePlace place, const BirthRecord& birth) {
  std::string payload;
  wire::AddVarint(1, birth.tombstone ? 1 : 0, &payload);
  if (birth.initial_voters.has_value()) {
    wire::AddBytes(2, EncodeVoterList(*birth.initial_voters), &payload);
  }
  return SealValue(place, payload);
}

absl::StatusOr<BirthRecord> DecodeBirth(ValuePlace place, absl::string_view value) {
  return DecodeValue<BirthRecord>(place, value, ParseBirth);
}

std::string EncodeIdentity(ValuePlace place, const NodeIdentity& identity) {
  std::string payload;
  wire::AddBytes(1, identity.cluster_id, &payload);
  wire::AddVarint(2, static_cast<uint64_t>(identity.node.value()), &payload);
  wire::AddFixed64(3, identity.directory.high, &payload);
  wire::AddFixed64(4, identity.directory.low, &payload);
  wire::AddVarint(5, identity.lanes, &payload);
  return SealValue(place, payload);
}

absl::StatusOr<NodeIdentity> DecodeIdentity(ValuePlace place, absl::string_view value) {
  return DecodeValue<NodeIdentity>(place, value, ParseIdentity);
}

std::string EncodeReplicaStart(ValuePlace place, const LogStart& start) {
  std::string payload;
  wire::AddSignedVarint(1, start.point().offset.value(), &payload);
  if (start.state != nullptr || start.image != ImageId()) {
    wire::AddBytes(2, EncodeLogStart(start), &payload);
  }
  return SealValue(place, payload);
}

absl::StatusOr<LogStart> DecodeReplicaStart(ValuePlace place, absl::string_view value) {
  return DecodeValue<LogStart>(place, value, ParseReplicaStart);
}

std::string EncodeFormatLevel(ValuePlace place, uint32_t level) {
  CHECK_GE(level, 1u);
  std::string payload;
  wire::AddVarint(1, level, &payload);
  return SealAs(kValueVersion + level, place, payload);
}

absl::StatusOr<uint32_t> DecodeFormatLevel(ValuePlace place, absl::string_view value) {
  const absl::Status opened = OpenValue(place, value).status();
  if (opened.ok()) return 0u;
  if (!absl::IsUnimplemented(opened)) return opened;
  const uint32_t version = static_cast<unsigned char>(value.front());
  if (version < kValueVersion) return opened;
  const uint32_t level = version - kValueVersion;
  if (level > kFormatLevelMax) {
    return absl::UnimplementedError(absl::StrCat(
        "The directory has format level ", level, ", but this program supports only levels up to ",
        kFormatLevelMax, ". Start a newer version of quorumd."));
  }
  if (value != EncodeFormatLevel(place, level)) return Malformed(place);
  return level;
}

}  // namespace quorum::storage
