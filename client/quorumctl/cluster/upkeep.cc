// The verbs that make one administrative change: `topic alter`, `topic trim`, `cluster upgrade` and
// `replica refill`.

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {

ExitCode RunVerb(const TopicAlter& command, Session& session) {
  const Result<Topic> result =
      session.admin.AlterTopic(command.name, command.config, {}, session.Call());
  if (!result.ok()) {
    return session.FailSettings(absl::StrCat("alter topic ", command.name), result.error(),
                                command.config,
                                absl::StrCat("quorumctl topic describe ", command.name));
  }
  const Topic& topic = result.value();
  session.Tell(ToJson(topic), absl::StrCat("altered ", topic.name(), " (topic id ",
                                           topic.topic_id(), ")", SettingsOf(topic)));
  return ExitCode::kDone;
}

ExitCode RunVerb(const TopicTrim& command, Session& session) {
  const std::string name = command.partition.ToString();
  const Result<Offset> result =
      session.admin.Trim(command.partition, command.before, command.topic_id, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kChange, absl::StrCat("trim ", name), result.error(),
                        absl::StrCat("quorumctl offsets ", name));
  }
  const std::string earliest = absl::StrCat(result.value().value());
  session.Tell({{"topic", command.partition.topic},
                {"partition", command.partition.index},
                {"earliestOffset", earliest}},
               absl::StrCat(name, " begins at offset ", earliest));
  return ExitCode::kDone;
}

ExitCode RunVerb(const ClusterUpgrade& command, Session& session) {
  const Result<uint32_t> result = session.admin.UpgradeCluster(command.without, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kChange, "upgrade cluster", result.error(),
                        "quorumctl cluster describe");
  }
  session.Tell({{"formatLevel", result.value()}},
               absl::StrCat("the cluster has format level ", result.value()));
  return ExitCode::kDone;
}

ExitCode RunVerb(const ReplicaRefill& command, Session& session) {
  const std::string name = command.partition.ToString();
  const std::string what = absl::StrCat("refill of ", name, " on node ", command.node.value());
  const auto result = session.admin.RefillReplica(command.partition, command.node, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kChange, what, result.error(),
                        absl::StrCat("quorumctl quorum describe ", name));
  }
  session.Tell({{"topic", command.partition.topic},
                {"partition", command.partition.index},
                {"nodeId", command.node.value()}},
               absl::StrCat("the ", what, " has begun"));
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
