#include "service/transport/peers/plan_report_codec.h"

#include <cstddef>
#include <optional>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/base/cluster/key_message.h"
#include "service/base/ids.h"
#include "service/base/overloaded.h"
#include "service/transport/peers/old_forms.h"

namespace quorum::transport {
namespace {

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
  return WithOldForm(std::move(message));
}

absl::StatusOr<std::vector<controller::NodeReport>> DecodeNodeReports(
    const v1::ReportPlansRequest& message) {
  const std::optional<ReplicaKey> from = LoadKey(message);
  if (!from.has_value()) {
    return absl::InvalidArgumentError(
        "a report must name its sender by a node id of at least 1 and a directory id of 16 bytes");
  }
  std::vector<controller::NodeReport> reports;
  for (const v1::ReportPlansRequest& named : WithSubjects(message)) {
    const int count = named.plans_finished().plans_size();
    if (static_cast<size_t>(count) > controller::kFinishedPlansMax) {
      return absl::InvalidArgumentError(absl::StrCat("a report names ", count,
                                                     " finished reassignments; send at most ",
                                                     controller::kFinishedPlansMax, " at a time"));
    }
    reports.push_back(ReportOf(*from, named));
  }
  return reports;
}

}  // namespace quorum::transport
