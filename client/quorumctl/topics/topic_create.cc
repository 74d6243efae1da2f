#include <cstdint>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {
namespace {

// With fewer replicas, a partition does not survive the loss of a node.
constexpr uint32_t kReplicasWanted = 3;

}  // namespace

ExitCode RunVerb(const TopicCreate& command, Session& session) {
  const Result<Topic> result = session.admin.CreateTopic(
      {command.name, command.partitions, command.replicas, command.config}, session.Call());
  if (!result.ok()) {
    return session.FailSettings(absl::StrCat("create topic ", command.name), result.error(),
                                command.config,
                                absl::StrCat("quorumctl topic describe ", command.name));
  }
  session.ClearProgress();
  const Topic& topic = result.value();
  if (!command.replicas.has_value() && topic.replica_count() < kReplicasWanted) {
    session.streams.err << "quorumctl: fewer than three nodes are live, so the topic has only "
                        << topic.replica_count()
                        << " of three replicas, and keeps this number when more nodes join. With "
                        << "--replicas=3, the command fails until three nodes are live.\n";
  }
  if (session.json) {
    session.streams.out << Line(ToJson(topic));
  } else {
    session.streams.out << "created " << topic.name() << " (topic id " << topic.topic_id()
                        << "): partitions " << topic.partition_count() << ", replicas "
                        << topic.replica_count() << "\n";
  }
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
