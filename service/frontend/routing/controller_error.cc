#include "service/frontend/routing/controller_error.h"

#include "absl/strings/str_cat.h"

namespace quorum::frontend {
namespace {

using controller::ControllerError;

// The error with the controller's own message, or with `fallback` if it gave none.
CallError Worded(v1::ErrorReason reason, const controller::ControllerResult& result,
                 const std::string& fallback) {
  return CallError(reason, result.message.empty() ? fallback : result.message);
}

CallError NotController(const controller::ControllerResult& result) {
  if (!result.hint.leader.has_value()) {
    return Worded(v1::ERROR_REASON_LEADER_NOT_AVAILABLE, result, "no controller is known");
  }
  CallError error = Worded(v1::ERROR_REASON_NOT_LEADER, result, "this node is not the controller");
  error.With("leader_id", result.hint.leader->id.value());
  error.With("leader_epoch", result.hint.epoch.value());
  return error;
}

CallError UpgradeBlocked(const controller::ControllerResult& result) {
  std::string nodes;
  for (const NodeId node : result.blocking_nodes) {
    absl::StrAppend(&nodes, nodes.empty() ? "" : ",", node.value());
  }
  return Worded(v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW, result,
                "the nodes " + nodes + " do not support the next format level: update them first")
      .With("node_ids", nodes);
}

CallError AboutTopic(v1::ErrorReason reason, const controller::ControllerResult& result,
                     const std::string& topic) {
  CallError error = Worded(reason, result, "there is already a topic " + topic);
  error.With("topic", topic);
  if (result.topic != nullptr) error.With("topic_id", absl::StrCat(result.topic->id.value()));
  return error;
}

CallError AboveQuota(const controller::ControllerResult& result) {
  return CallError(v1::ERROR_REASON_QUOTA_EXCEEDED, result.message)
      .With("quota", result.quota.pattern)
      .With("limit", result.quota.limit)
      .With("size", absl::StrCat(result.quota.size));
}

}  // namespace

CallError ErrorOf(const controller::ControllerResult& result, const std::string& topic) {
  switch (result.error) {
    case ControllerError::kNotController:
      return NotController(result);
    case ControllerError::kInvalidRequest:
      if (!result.field.empty()) return InvalidField(result.field, result.message);
      return Worded(v1::ERROR_REASON_INVALID_REQUEST, result, "the request is out of range");
    case ControllerError::kTopicAlreadyExists:
      return AboutTopic(v1::ERROR_REASON_TOPIC_ALREADY_EXISTS, result, topic);
    case ControllerError::kUnknownTopic:
      return Worded(v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION, result,
                    "there is no topic " + topic)
          .With("topic", topic);
    case ControllerError::kInternalTopic:
      return Worded(v1::ERROR_REASON_INTERNAL_TOPIC, result,
                    "the topic " + topic + " belongs to the system: clients cannot change it");
    case ControllerError::kNotEnoughNodes:
      return Worded(v1::ERROR_REASON_NOT_ENOUGH_NODES, result,
                    "too few nodes are alive for that many replicas")
          .With("live_nodes", result.live_nodes);
    case ControllerError::kThrottled:
      return Throttled(ThrottleCause::kController,
                       result.message.empty() ? "the controller is overloaded" : result.message);
    case ControllerError::kShuttingDown:
      return Worded(v1::ERROR_REASON_SHUTTING_DOWN, result, "this node is shutting down");
    case ControllerError::kOutcomeUnknown:
      return Worded(v1::ERROR_REASON_REQUEST_TIMED_OUT, result,
                    "the change may have been made: read it back");
    case ControllerError::kLevelTooLow:
      return Worded(v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW, result,
                    "the change waits for a higher format level: update all nodes");
    case ControllerError::kUpgradeBlocked:
      return UpgradeBlocked(result);
      // In these cases, the controller's message names the partition or the node.
    case ControllerError::kPartitionCreating:
      return CallError(v1::ERROR_REASON_PARTITION_CREATING, result.message);
    case ControllerError::kPlanChanged:
      return CallError(v1::ERROR_REASON_PLAN_CHANGED, result.message);
    case ControllerError::kDuplicateVoter:
      return CallError(v1::ERROR_REASON_DUPLICATE_VOTER, result.message);
    case ControllerError::kVoterNotFound:
      return CallError(v1::ERROR_REASON_VOTER_NOT_FOUND, result.message);
    case ControllerError::kUnknownNode:
      return CallError(v1::ERROR_REASON_UNKNOWN_NODE, result.message);
    case ControllerError::kNodeUnfit:
      return CallError(v1::ERROR_REASON_NODE_UNFIT, result.message);
    case ControllerError::kNodeInUse:
      return CallError(v1::ERROR_REASON_NODE_IN_USE, result.message);
    case ControllerError::kUnauthenticated:
      return CallError(v1::ERROR_REASON_UNAUTHENTICATED, result.message).Refused();
    case ControllerError::kAccessDenied:
      return CallError(v1::ERROR_REASON_ACCESS_DENIED, result.message)
          .With("principal", result.principal)
          .With("role", "admin")
          .Refused();
    case ControllerError::kQuotaExceeded:
      return AboveQuota(result);
    case ControllerError::kDeletionProtected:
      return AboutTopic(v1::ERROR_REASON_DELETION_PROTECTED, result, topic);
    case ControllerError::kNone:
    case ControllerError::kUnsupportedLevel:
    case ControllerError::kFencedIncarnation:
    case ControllerError::kDuplicateRegistration:
    case ControllerError::kInconsistentLaneCount:
      break;
  }
  return Worded(v1::ERROR_REASON_INTERNAL, result,
                "the controller did not make the change, for a reason that this node "
                "does not know: report it with the server's log");
}

}  // namespace quorum::frontend
