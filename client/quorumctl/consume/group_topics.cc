#include "client/quorumctl/consume/group_topics.h"

#include <cstdint>

#include "absl/strings/str_cat.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/waiting.h"

namespace quorum::client::quorumctl {
namespace {

bool IsMissing(const Result<Topic>& topic) {
  return !topic.ok() && topic.error().reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION;
}

}  // namespace

std::string GroupTopics::What(const Session& session) const {
  return absl::StrCat(session.verb, " ", input_name, " in group ", group_name);
}

std::optional<ExitCode> GroupTopics::Describe(Session& session, bool creates) {
  const std::string what = What(session);
  const Need of_verb = session.need;
  session.need = {v1::ACCESS_ROLE_READ, input_name};
  Result<Topic> topic = session.admin.DescribeTopic(input_name, session.Call());
  if (!topic.ok()) return session.Fail(CallKind::kRead, what, topic.error(), "quorumctl status");
  input = topic.value();
  const bool judges_input = !takes_blocked_input || input_name == group_name;
  if (const auto fault = FindInputFault(input, group_name); fault.has_value() && judges_input) {
    return session.Abort(ExitCode::kRefused, what, fault->why, fault->advice);
  }
  session.need = of_verb;
  topic = session.admin.DescribeTopic(group_name, session.Call());
  if (IsMissing(topic) && creates) {
    if (const auto failed = CreateGroup(session)) return failed;
    // The node that answers may not know the new topic yet.
    Waiting waiting(session, session.timeout);
    do {
      topic = session.admin.DescribeTopic(group_name, session.Call());
    } while (IsMissing(topic) && waiting.Pause());
  }
  if (IsMissing(topic)) {
    return session.Abort(ExitCode::kNotFound, what, "the group's topic does not exist",
                         "check its name, or start a new group with quorumctl consume --create");
  }
  if (!topic.ok()) return session.Fail(CallKind::kRead, what, topic.error(), "quorumctl status");
  group = topic.value();
  const auto fault = FindGroupFault(group);
  if (!fault.has_value()) return std::nullopt;
  return session.Abort(ExitCode::kRefused, what, fault->why, fault->advice);
}

std::optional<ExitCode> GroupTopics::CreateGroup(const Session& session) const {
  const uint32_t configured = input.configured_replica_count();
  TopicSpec spec{group_name, input.partition_count(),
                 configured > 0 ? configured : input.replica_count(), GroupConfig()};
  // A member must also start while a node is down.
  spec.allow_absent_nodes = true;
  const Result<Topic> created = session.admin.CreateTopic(spec, session.Call());
  if (created.ok()) {
    session.Note(absl::StrCat("quorumctl: created the group ", group_name, ": partitions ",
                              *spec.partitions, ", replicas ", *spec.replicas));
    return std::nullopt;
  }
  // Several members may start together.
  if (created.error().reason == v1::ERROR_REASON_TOPIC_ALREADY_EXISTS) return std::nullopt;
  return session.Fail(CallKind::kChange, "create the group " + group_name, created.error(),
                      Suggest("topic describe", {group_name}));
}

}  // namespace quorum::client::quorumctl
