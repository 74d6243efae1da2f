#include <string>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

std::string PartitionState(const Topic::Partition& partition) {
  switch (partition.state()) {
    case v1::PARTITION_STATE_CREATING:
      return "creating";
    case v1::PARTITION_STATE_CREATED:
      return "created";
    default:
      return "";
  }
}

struct TopicDescribe : Command {
  std::string name;

  void Declare(Options& options) override { options.Topic(&name, "The topic").Required(); }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, name}; }

  ExitCode Run(Session& session) override {
    const Result<Topic> result = session.admin.DescribeTopic(name, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kRead, absl::StrCat("describe topic ", name), result.error(),
                          "quorumctl topic list");
    }
    session.ClearProgress();
    const Topic& topic = result.value();
    if (session.json) {
      session.streams.out << Line(ToJson(topic));
      return ExitCode::kDone;
    }
    using Align = Table::Align;
    Table table({{"PARTITION"},
                 {"STATE"},
                 {"LEADER", Align::kRight},
                 {"EPOCH", Align::kRight},
                 {"REPLICAS"}});
    for (const auto& partition : topic.partitions()) {
      table.AddRow({absl::StrCat(topic.name(), ":", partition.partition()),
                    PartitionState(partition),
                    Cell(partition.has_leader_id(), partition.leader_id()),
                    Cell(partition.has_leader_epoch(), partition.leader_epoch()),
                    NodesOf(partition.replicas())});
    }
    session.streams.out << topic.name() << " (topic id " << topic.topic_id() << ")"
                        << SettingsOf(topic) << (topic.origins().empty() ? "" : "  (from a backup)")
                        << "\n\n"
                        << table.ToString();
    return ExitCode::kDone;
  }
};

const Verb<TopicDescribe> kTopicDescribe("topic describe", R"(Show a topic's settings and replicas.

Examples:
  quorumctl topic describe orders)");

}  // namespace
}  // namespace quorum::client::quorumctl
