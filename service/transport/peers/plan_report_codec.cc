#include "service/transport/peers/plan_report_codec.h"

#include <cstddef>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/base/ids.h"

namespace quorum::transport {
namespace {

void Fill(const controller::FinishedPlan& plan, v1::ReportPlansRequest::Plan* message) {
  message->set_topic_id(plan.partition.topic.value());
  message->set_index(plan.partition.index);
  message->set_plan_version(plan.version.value());
}

PartitionId PartitionOf(const v1::ReportPlansRequest::Plan& message) {
  return PartitionId{TopicId(message.topic_id()), message.index()};
}

}  // namespace

v1::ReportPlansRequest EncodePlanReport(const std::string& cluster_id,
                                        const controller::PlanReport& report) {
  v1::ReportPlansRequest message;
  message.set_cluster_id(cluster_id);
  message.set_node_id(report.from.id.value());
  message.set_directory_id(report.from.directory.ToBytes());
  for (const controller::FinishedPlan& plan : report.finished) Fill(plan, message.add_finished());
  if (report.wanted_lead.has_value()) {
    Fill({*report.wanted_lead, Offset(0)}, message.mutable_wanted_lead());
  }
  return message;
}

absl::StatusOr<controller::PlanReport> DecodePlanReport(const v1::ReportPlansRequest& message) {
  const std::optional<DirectoryId> directory = DirectoryId::FromBytes(message.directory_id());
  if (message.node_id() < 1 || !directory.has_value() || directory->IsZero()) {
    return absl::InvalidArgumentError(
        "a report must name its sender by a node id of at least 1 and a directory id of 16 bytes");
  }
  if (static_cast<size_t>(message.finished_size()) > controller::kFinishedPlansMax) {
    return absl::InvalidArgumentError(absl::StrCat("a report names ", message.finished_size(),
                                                   " finished plans; send at most ",
                                                   controller::kFinishedPlansMax, " at a time"));
  }
  controller::PlanReport report{ReplicaKey{NodeId(message.node_id()), *directory}};
  for (const v1::ReportPlansRequest::Plan& plan : message.finished()) {
    report.finished.push_back({PartitionOf(plan), Offset(plan.plan_version())});
  }
  if (message.has_wanted_lead()) report.wanted_lead = PartitionOf(message.wanted_lead());
  return report;
}

}  // namespace quorum::transport
