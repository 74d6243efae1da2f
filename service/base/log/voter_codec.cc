#include "service/base/log/voter_codec.h"

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/base/check.h"
#include "service/base/wire.h"

namespace quorum {

namespace {

// Field numbers of quorum.v1.VotersRecord, Voter and ReplicaKey.
constexpr uint32_t kVotersField = 1;
constexpr uint32_t kPlanVersionField = 2;
constexpr uint32_t kKeyField = 1;
constexpr uint32_t kEndpointField = 2;
constexpr uint32_t kNodeIdField = 1;
constexpr uint32_t kDirectoryIdField = 2;

std::optional<Voter> DecodeVoter(absl::string_view bytes) {
  std::optional<ReplicaKey> key;
  std::optional<std::string> endpoint;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number > kEndpointField) continue;
    if (field.type != wire::Type::kLengthDelimited) return std::nullopt;
    if (field.number == kKeyField) {
      if (key.has_value()) return std::nullopt;
      key = DecodeVoterKey(field.content);
      if (!key.has_value()) return std::nullopt;
    } else {
      if (endpoint.has_value()) return std::nullopt;
      endpoint = std::string(field.content);
    }
  }
  if (!reader.ok() || !key.has_value()) return std::nullopt;
  return Voter{*key, endpoint.value_or("")};
}

}  // namespace

std::string EncodeVoterKey(const ReplicaKey& key) {
  CHECK_GE(key.id, NodeId(1));
  CHECK(!key.directory.IsZero());
  std::string out;
  wire::AddSignedVarint(kNodeIdField, key.id.value(), &out);
  wire::AddBytes(kDirectoryIdField, key.directory.ToBytes(), &out);
  return out;
}

std::optional<ReplicaKey> DecodeVoterKey(absl::string_view bytes) {
  std::optional<NodeId> id;
  std::optional<DirectoryId> directory;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == kNodeIdField) {
      const bool legal = field.type == wire::Type::kVarint && field.value >= 1 &&
                         field.value <= uint64_t{std::numeric_limits<int32_t>::max()};
      if (id.has_value() || !legal) return std::nullopt;
      id = NodeId(static_cast<int32_t>(field.value));
    } else if (field.number == kDirectoryIdField) {
      if (directory.has_value() || field.type != wire::Type::kLengthDelimited) return std::nullopt;
      directory = DirectoryId::FromBytes(field.content);
      if (!directory.has_value()) return std::nullopt;
    }
  }
  if (!reader.ok() || !id.has_value() || !directory.has_value()) return std::nullopt;
  return ReplicaKey{*id, *directory};
}

std::string EncodeVoterSet(const VoterSet& voters) {
  CHECK(!voters.empty());
  std::string out;
  for (const Voter& voter : voters) {
    std::string encoded;
    wire::AddBytes(kKeyField, EncodeVoterKey(voter.key), &encoded);
    if (!voter.endpoint.empty()) wire::AddBytes(kEndpointField, voter.endpoint, &encoded);
    wire::AddBytes(kVotersField, encoded, &out);
  }
  if (voters.plan_version() > Offset(0)) {
    wire::AddSignedVarint(kPlanVersionField, voters.plan_version().value(), &out);
  }
  return out;
}

std::optional<VoterSet> DecodeVoterSet(absl::string_view bytes) {
  std::vector<Voter> voters;
  std::optional<Offset> version;
  wire::Reader reader(bytes);
  wire::Field field;
  while (reader.Next(&field)) {
    if (field.number == kPlanVersionField) {
      const bool legal = field.type == wire::Type::kVarint &&
                         field.value < static_cast<uint64_t>(kOffsetLimit.value());
      if (version.has_value() || !legal) return std::nullopt;
      version = Offset(static_cast<int64_t>(field.value));
    }
    if (field.number != kVotersField) continue;
    if (field.type != wire::Type::kLengthDelimited) return std::nullopt;
    std::optional<Voter> voter = DecodeVoter(field.content);
    if (!voter.has_value()) return std::nullopt;
    voters.push_back(*std::move(voter));
  }
  if (!reader.ok() || voters.empty() || !VoterSet::IsValid(voters)) return std::nullopt;
  return VoterSet(std::move(voters)).WithPlanVersion(version.value_or(Offset(0)));
}

}  // namespace quorum
