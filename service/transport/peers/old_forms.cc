#include "service/transport/peers/old_forms.h"

#include <algorithm>

namespace quorum::transport {

v1::ReportPlansRequest WithOldForm(v1::ReportPlansRequest message) {
  if (message.has_plans_finished()) *message.mutable_finished() = message.plans_finished().plans();
  if (message.has_stranded()) *message.add_finished() = message.stranded();
  if (message.has_lead()) *message.mutable_wanted_lead() = message.lead();
  return message;
}

std::vector<v1::ReportPlansRequest> WithSubjects(const v1::ReportPlansRequest& message) {
  if (message.subject_case() != v1::ReportPlansRequest::SUBJECT_NOT_SET) return {message};
  std::vector<v1::ReportPlansRequest> named;
  const auto add = [&]() -> v1::ReportPlansRequest& { return named.emplace_back(message); };
  if (message.finished_size() > 0) {
    *add().mutable_plans_finished()->mutable_plans() = message.finished();
  }
  // A stranded replica sends its one plan as finished. The cluster metadata of the receiver decides
  // which of the two reports counts, because only a plan that still moves can finish.
  if (message.finished_size() == 1) *add().mutable_stranded() = message.finished(0);
  if (message.has_wanted_lead()) *add().mutable_lead() = message.wanted_lead();
  if (named.empty()) add().mutable_alive();
  return named;
}

v1::RegisterBrokerRequest WithOldForm(v1::RegisterBrokerRequest message) {
  if (message.has_registration()) {
    const v1::RegisterBrokerRequest::Registration& registration = message.registration();
    *message.mutable_endpoints() = registration.endpoints();
    message.set_lane_count(registration.lane_count());
    message.set_software_version(registration.software_version());
    message.set_format_level_max(registration.format_level_max());
    message.set_rack(registration.rack());
  } else if (message.has_node_id_request()) {
    const v1::RegisterBrokerRequest::NodeIdRequest& request = message.node_id_request();
    message.set_unnamed_directory_id(request.directory_id());
    message.set_lane_count(request.lane_count());
    message.set_format_level_max(request.format_level_max());
  } else if (message.has_recovery_report()) {
    *message.mutable_recovery() = message.recovery_report();
  }
  return message;
}

v1::RegisterBrokerRequest WithSubject(v1::RegisterBrokerRequest message) {
  if (message.subject_case() != v1::RegisterBrokerRequest::SUBJECT_NOT_SET) return message;
  if (message.recovery().lost_size() > 0 || message.recovery().partitions_size() > 0) {
    *message.mutable_recovery_report() = message.recovery();
  } else if (!message.unnamed_directory_id().empty()) {
    v1::RegisterBrokerRequest::NodeIdRequest* request = message.mutable_node_id_request();
    request->set_directory_id(message.unnamed_directory_id());
    request->set_lane_count(message.lane_count());
    request->set_format_level_max(message.format_level_max());
  } else {
    v1::RegisterBrokerRequest::Registration* registration = message.mutable_registration();
    registration->mutable_endpoints()->Swap(message.mutable_endpoints());
    registration->set_lane_count(message.lane_count());
    registration->set_software_version(message.software_version());
    registration->set_format_level_max(message.format_level_max());
    registration->set_rack(message.rack());
  }
  return message;
}

bool IsOldStartQuestion(const v1::VoteRequest& message) {
  return std::all_of(message.topics().begin(), message.topics().end(),
                     [](const auto& topic) { return topic.partitions().empty(); });
}

}  // namespace quorum::transport
