#include "service/transport/peers/registration_codec.h"

#include <optional>
#include <utility>

#include "service/transport/common/endpoint_codec.h"
#include "service/transport/peers/envelope_codec.h"

namespace quorum::transport {
namespace {

using controller::ControllerError;

constexpr std::pair<ControllerError, v1::ErrorCode> kCodes[] = {
    {ControllerError::kNone, v1::ERROR_CODE_NONE},
    {ControllerError::kNotController, v1::ERROR_CODE_NOT_LEADER_OR_FOLLOWER},
    {ControllerError::kInvalidRequest, v1::ERROR_CODE_INVALID_REQUEST},
    {ControllerError::kThrottled, v1::ERROR_CODE_THROTTLING_QUOTA_EXCEEDED},
    {ControllerError::kShuttingDown, v1::ERROR_CODE_BROKER_NOT_AVAILABLE},
    {ControllerError::kOutcomeUnknown, v1::ERROR_CODE_REQUEST_TIMED_OUT},
    {ControllerError::kFencedIncarnation, v1::ERROR_CODE_FENCED_INCARNATION},
    {ControllerError::kDuplicateRegistration, v1::ERROR_CODE_DUPLICATE_BROKER_REGISTRATION},
    {ControllerError::kInconsistentLaneCount, v1::ERROR_CODE_INCONSISTENT_LANE_COUNT},
    {ControllerError::kUnsupportedLevel, v1::ERROR_CODE_UNSUPPORTED_VERSION},
};

void FillRegistration(const ReplicaKey& key, v1::ReplicaKey* message) {
  message->set_node_id(key.id.value());
  message->set_directory_id(key.directory.ToBytes());
}

// A malformed directory id becomes zero, which the controller refuses.
ReplicaKey Read(const v1::ReplicaKey& message) {
  return ReplicaKey{NodeId(message.node_id()),
                    DirectoryId::FromBytes(message.directory_id()).value_or(DirectoryId())};
}

void FillRegistration(const RecoveryReport& report, v1::RecoveryReport* message) {
  for (const ReplicaKey& lost : report.lost) FillRegistration(lost, message->add_lost());
  for (const ReportedPartition& reported : report.partitions) {
    v1::RecoveryReport::Partition* entry = message->add_partitions();
    entry->set_topic_id(reported.partition.topic.value());
    entry->set_index(reported.partition.index);
    entry->set_recovered_epoch(reported.recovered_in.value());
    for (const ReplicaKey& voter : reported.voters) FillRegistration(voter, entry->add_voters());
  }
}

RecoveryReport Read(const v1::RecoveryReport& message) {
  RecoveryReport report;
  for (const v1::ReplicaKey& lost : message.lost()) report.lost.push_back(Read(lost));
  for (const v1::RecoveryReport::Partition& entry : message.partitions()) {
    ReportedPartition& reported = report.partitions.emplace_back();
    reported.partition = PartitionId{TopicId(entry.topic_id()), entry.index()};
    reported.recovered_in = Epoch(entry.recovered_epoch());
    for (const v1::ReplicaKey& voter : entry.voters()) reported.voters.push_back(Read(voter));
  }
  return report;
}

}  // namespace

v1::ErrorCode ToErrorCode(ControllerError error) {
  for (const auto& [ours, code] : kCodes) {
    if (ours == error) return code;
  }
  return v1::ERROR_CODE_UNKNOWN_SERVER_ERROR;
}

ControllerError ToControllerError(v1::ErrorCode code) {
  for (const auto& [ours, known] : kCodes) {
    if (known == code) return ours;
  }
  return ControllerError::kOutcomeUnknown;
}

v1::RegisterBrokerRequest EncodeRegistration(const controller::BrokerRegistration& registration) {
  v1::RegisterBrokerRequest message;
  for (const controller::NodeEndpoint& endpoint : registration.endpoints) {
    EncodeEndpoint(endpoint, message.add_endpoints());
  }
  message.set_lane_count(registration.lane_count);
  message.set_software_version(registration.software_version);
  message.set_rack(registration.rack);
  message.set_format_level_max(registration.format_level);
  if (!registration.recovery.empty())
    FillRegistration(registration.recovery, message.mutable_recovery());
  if (registration.wants_node_id) {
    message.set_unnamed_directory_id(registration.key.directory.ToBytes());
  }
  return message;
}

controller::BrokerRegistration DecodeRegistration(const v1::RegisterBrokerRequest& message,
                                                  const shard::PeerIdentity& from) {
  controller::BrokerRegistration registration;
  registration.key = from.key;
  registration.incarnation = from.incarnation.value_or(Incarnation(0));
  registration.nonce = from.nonce;
  registration.past = from.past;
  for (const v1::Endpoint& endpoint : message.endpoints()) {
    registration.endpoints.push_back({endpoint.listener(), endpoint.address()});
  }
  registration.lane_count = message.lane_count();
  registration.software_version = message.software_version();
  registration.rack = message.rack();
  registration.format_level = message.format_level_max();
  registration.recovery = Read(message.recovery());
  if (!message.unnamed_directory_id().empty()) {
    registration.wants_node_id = true;
    registration.key.directory =
        DirectoryId::FromBytes(message.unnamed_directory_id()).value_or(DirectoryId());
  }
  return registration;
}

void EncodeResult(const controller::ControllerResult& result, v1::RegisterBrokerResponse* message) {
  message->set_error(ToErrorCode(result.error));
  message->set_directory_refused(result.directory_refused);
  message->set_error_message(result.message);
  if (result.node >= NodeId(1)) message->set_node_id(result.node.value());
  EncodeLeader(result.hint.leader, message);
  if (result.hint.epoch > Epoch(0)) message->set_leader_epoch(result.hint.epoch.value());
  if (result.error == ControllerError::kNone) {
    message->set_catalog_offset(result.catalog_offset.value());
  }
}

controller::ControllerResult DecodeResult(const v1::RegisterBrokerResponse& message) {
  controller::ControllerResult result;
  result.error = ToControllerError(message.error());
  result.directory_refused = message.directory_refused();
  result.message = message.error_message();
  result.node = NodeId(message.node_id());
  const absl::StatusOr<std::optional<ReplicaKey>> leader = DecodeLeader(message);
  // A malformed hint is ignored, because the answer is useful without it.
  if (leader.ok()) result.hint.leader = *leader;
  result.hint.epoch = Epoch(message.leader_epoch());
  result.catalog_offset = Offset(message.catalog_offset());
  return result;
}

}  // namespace quorum::transport
