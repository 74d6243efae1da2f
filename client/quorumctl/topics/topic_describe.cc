#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/key_usage.h"

namespace quorum::client::quorumctl {
namespace {

std::string PartitionState(const Topic::Partition& partition) {
  if (partition.state() == v1::PARTITION_STATE_CREATING) return "creating";
  return partition.state() == v1::PARTITION_STATE_CREATED ? "created" : "";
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
    const Topic& topic = result.value();
    Table table({"PARTITION", "STATE", Numeric("LEADER"), Numeric("EPOCH"), "REPLICAS"});
    for (const auto& partition : topic.partitions()) {
      table.AddRow({absl::StrCat(topic.name(), ":", partition.partition()),
                    PartitionState(partition),
                    Cell(partition.has_leader_id(), partition.leader_id()),
                    Cell(partition.has_leader_epoch(), partition.leader_epoch()),
                    NodesOf(partition.replicas())});
    }
    const std::string title =
        absl::StrCat(topic.name(), " (topic id ", topic.topic_id(), ")", SettingsOf(topic),
                     topic.origins().empty() ? "" : "  (from a backup)");
    Json json = ToJson(topic);
    std::string lines = title + "\n\n" + table.ToString();
    std::vector<KeyUsage> keys;
    if (IsCompactedTopic(topic)) keys = ReadKeyUsage(name, session);
    if (!keys.empty()) {
      absl::StrAppend(&lines, "\n", KeyUsageLine(keys.front()), "\n");
      json["keys"] = KeyUsageJson(keys.front());
      Json& loaded = json["keys"]["partitions"] = Json::array();
      for (const auto& entry : keys.front().partitions) loaded.push_back(ToJson(entry.second));
    }
    return session.Show(json, lines);
  }
};

const Verb<TopicDescribe> kTopicDescribe("topic describe", R"(Show a topic's settings and replicas.

Examples:
  quorumctl topic describe orders)");

}  // namespace
}  // namespace quorum::client::quorumctl
