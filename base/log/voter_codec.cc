#include "base/log/voter_codec.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/log/field_sequence.h"
#include "base/wire.h"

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
  wire::FieldSequence fields(bytes);
  const std::optional<ReplicaKey> key = fields.Message(kKeyField, DecodeVoterKey);
  const absl::string_view endpoint = fields.Bytes(kEndpointField).value_or("");
  fields.SkipAbove(kEndpointField);
  if (!fields.Finished() || !key.has_value()) return std::nullopt;
  return Voter{*key, std::string(endpoint)};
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
  wire::FieldSequence fields(bytes);
  const NodeId id(fields.Number<int32_t>(kNodeIdField));
  const auto directory = fields.Message(kDirectoryIdField, DirectoryId::FromBytes);
  fields.SkipAbove(kDirectoryIdField);
  if (!fields.Finished() || id < NodeId(1) || !directory.has_value()) return std::nullopt;
  return ReplicaKey{id, *directory};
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
  wire::AddUnlessZero(kPlanVersionField, voters.plan_version().value(), &out);
  return out;
}

std::optional<VoterSet> DecodeVoterSet(absl::string_view bytes) {
  wire::FieldSequence fields(bytes);
  std::vector<Voter> voters = fields.Messages(kVotersField, DecodeVoter);
  const Offset version = fields.TakeOffset(kPlanVersionField);
  fields.SkipAbove(kPlanVersionField);
  if (!fields.Finished() || voters.empty() || !VoterSet::IsValid(voters)) return std::nullopt;
  return VoterSet(std::move(voters)).WithPlanVersion(version);
}

}  // namespace quorum
