#include "service/transport/peers/controller_codec.h"

#include <cstddef>
#include <optional>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "base/cluster/key_message.h"
#include "base/ids.h"
#include "base/overloaded.h"
#include "service/rpc/endpoint_codec.h"
#include "service/rpc/enum_table.h"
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

void FillSubject(const controller::BrokerRegistration& registration,
                 v1::RegisterBrokerRequest* request) {
  shard::PeerIdentity from{registration.key, registration.incarnation, registration.nonce};
  from.past = registration.past;
  EncodeIdentity(from, request->mutable_envelope()->mutable_from());
  v1::RegisterBrokerRequest::Registration* message = request->mutable_registration();
  for (const controller::NodeEndpoint& endpoint : registration.endpoints) {
    EncodeEndpoint(endpoint, message->add_endpoints());
  }
  message->set_lane_count(registration.lane_count);
  message->set_software_version(registration.software_version);
  message->set_rack(registration.rack);
  message->set_format_level_max(registration.format_level);
}

void FillSubject(const controller::NodeIdRequest& id_request, v1::RegisterBrokerRequest* request) {
  v1::RegisterBrokerRequest::NodeIdRequest* message = request->mutable_node_id_request();
  message->set_directory_id(id_request.directory.ToBytes());
  message->set_lane_count(id_request.lane_count);
  message->set_format_level_max(id_request.format_level);
}

void FillSubject(const controller::RecoveryNotice& notice, v1::RegisterBrokerRequest* request) {
  EncodeIdentity({notice.key, notice.start.number, notice.start.nonce},
                 request->mutable_envelope()->mutable_from());
  const RecoveryReport& report = notice.report;
  v1::RecoveryReport* message = request->mutable_recovery_report();
  for (const ReplicaKey& lost : report.lost) StoreKey(lost, message->add_lost());
  for (const ReportedPartition& reported : report.partitions) {
    v1::RecoveryReport::Partition* entry = message->add_partitions();
    entry->set_topic_id(reported.partition.topic.value());
    entry->set_index(reported.partition.index);
    entry->set_recovered_epoch(reported.recovered_in.value());
    for (const ReplicaKey& voter : reported.voters) StoreKey(voter, entry->add_voters());
  }
}

RecoveryReport Read(const v1::RecoveryReport& message) {
  RecoveryReport report;
  for (const v1::ReplicaKey& lost : message.lost()) report.lost.push_back(UncheckedKey(lost));
  for (const v1::RecoveryReport::Partition& entry : message.partitions()) {
    ReportedPartition& reported = report.partitions.emplace_back();
    reported.partition = PartitionId{TopicId(entry.topic_id()), entry.index()};
    reported.recovered_in = Epoch(entry.recovered_epoch());
    for (const v1::ReplicaKey& voter : entry.voters())
      reported.voters.push_back(UncheckedKey(voter));
  }
  return report;
}

void Fill(const controller::FinishedPlan& plan, v1::ReportPlansRequest::Plan* message) {
  message->set_topic_id(plan.partition.topic.value());
  message->set_index(plan.partition.index);
  message->set_plan_version(plan.version.value());
}

controller::FinishedPlan PlanOf(const v1::ReportPlansRequest::Plan& message) {
  return {PartitionId{TopicId(message.topic_id()), message.index()},
          Offset(message.plan_version())};
}

controller::NodeReport ReportOf(const ReplicaKey& from, const v1::ReportPlansRequest& message) {
  if (message.has_stranded())
    return {from, controller::ReplicaStranded{PlanOf(message.stranded())}};
  if (message.has_lead()) return {from, controller::LeadWanted{PlanOf(message.lead()).partition}};
  if (message.has_alive()) return {from, controller::StillAlive{}};
  controller::PlansFinished finished;
  for (const auto& plan : message.plans_finished().plans()) finished.plans.push_back(PlanOf(plan));
  return {from, std::move(finished)};
}

}  // namespace

v1::ErrorCode ToErrorCode(ControllerError error) {
  return ToWire(kCodes, error).value_or(v1::ERROR_CODE_UNKNOWN_SERVER_ERROR);
}

ControllerError ToControllerError(v1::ErrorCode code) {
  return FromWire(kCodes, code).value_or(ControllerError::kOutcomeUnknown);
}

v1::RegisterBrokerRequest EncodeNodeRequest(const controller::NodeRequest& request) {
  v1::RegisterBrokerRequest message;
  std::visit([&message](const auto& kind) { FillSubject(kind, &message); }, request);
  return message;
}

absl::StatusOr<controller::NodeRequest> DecodeNodeRequest(const v1::RegisterBrokerRequest& message,
                                                          const Receiver& receiver) {
  if (message.subject_case() == v1::RegisterBrokerRequest::SUBJECT_NOT_SET) {
    return absl::InvalidArgumentError("the request has no subject");
  }
  // A directory that asks for a node id has no identity yet.
  if (message.has_node_id_request()) {
    if (message.envelope().cluster_id() != receiver.cluster_id) {
      return absl::FailedPreconditionError("this node belongs to another cluster");
    }
    const v1::RegisterBrokerRequest::NodeIdRequest& id_request = message.node_id_request();
    return controller::NodeRequest(controller::NodeIdRequest{
        DirectoryId::FromBytes(id_request.directory_id()).value_or(DirectoryId()),
        id_request.lane_count(), id_request.format_level_max()});
  }
  ABSL_ASSIGN_OR_RETURN(const shard::Envelope envelope,
                        DecodeLanelessEnvelope(message.envelope(), receiver));
  const shard::PeerIdentity& from = envelope.from;
  const StartId start{from.incarnation.value_or(Incarnation(0)), from.nonce};
  if (message.has_recovery_report()) {
    return controller::NodeRequest(
        controller::RecoveryNotice{from.key, start, Read(message.recovery_report())});
  }
  controller::BrokerRegistration registration;
  registration.key = from.key;
  registration.incarnation = start.number;
  registration.nonce = start.nonce;
  registration.past = from.past;
  for (const v1::Endpoint& endpoint : message.registration().endpoints()) {
    registration.endpoints.push_back({endpoint.listener(), endpoint.address()});
  }
  registration.lane_count = message.registration().lane_count();
  registration.software_version = message.registration().software_version();
  registration.rack = message.registration().rack();
  registration.format_level = message.registration().format_level_max();
  return controller::NodeRequest(std::move(registration));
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

v1::ReportPlansRequest EncodeNodeReport(const std::string& cluster_id,
                                        const controller::NodeReport& report) {
  v1::ReportPlansRequest message;
  message.set_cluster_id(cluster_id);
  StoreKey(report.from, &message);
  std::visit(Overloaded{
                 [&](const controller::StillAlive&) { message.mutable_alive(); },
                 [&](const controller::PlansFinished& finished) {
                   v1::ReportPlansRequest::Plans* plans = message.mutable_plans_finished();
                   for (const auto& plan : finished.plans) Fill(plan, plans->add_plans());
                 },
                 [&](const controller::ReplicaStranded& stranded) {
                   Fill(stranded.plan, message.mutable_stranded());
                 },
                 [&](const controller::LeadWanted& wanted) {
                   Fill({wanted.partition, Offset(0)}, message.mutable_lead());
                 },
             },
             report.subject);
  return message;
}

absl::StatusOr<controller::NodeReport> DecodeNodeReport(const v1::ReportPlansRequest& message) {
  const std::optional<ReplicaKey> from = LoadKey(message);
  if (!from.has_value()) {
    return absl::InvalidArgumentError(
        "a report must name its sender by a node id of at least 1 and a directory id of 16 bytes");
  }
  if (message.subject_case() == v1::ReportPlansRequest::SUBJECT_NOT_SET) {
    return absl::InvalidArgumentError("the report has no subject");
  }
  const int count = message.plans_finished().plans_size();
  if (static_cast<size_t>(count) > controller::kFinishedPlansMax) {
    return absl::InvalidArgumentError(absl::StrCat("a report names ", count,
                                                   " finished reassignments; send at most ",
                                                   controller::kFinishedPlansMax, " at a time"));
  }
  return ReportOf(*from, message);
}

}  // namespace quorum::transport
