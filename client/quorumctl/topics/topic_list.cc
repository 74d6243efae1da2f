#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

struct TopicList : Command {
  bool internal = false;

  void Declare(Options& options) override {
    options.Flag("--internal", &internal, "Include internal topics");
  }
  bool HasRawOutput() const override { return true; }

  ExitCode Run(Session& session) override {
    Result<std::vector<Topic>> result = session.admin.ListTopics(internal, session.Call());
    if (!result.ok()) {
      return session.Fail(CallKind::kRead, "list topics", result.error(),
                          "quorumctl cluster describe");
    }
    session.ClearProgress();
    if (session.json) {
      v1::ListTopicsResponse all;
      for (Topic& topic : result.value()) *all.add_topics() = std::move(topic);
      session.streams.out << Line(ToJson(all));
      return ExitCode::kDone;
    }
    if (session.raw) {
      for (const Topic& topic : result.value()) session.streams.out << topic.name() << "\n";
      return ExitCode::kDone;
    }
    using Align = Table::Align;
    Table table({{"TOPIC"},
                 {"PARTITIONS", Align::kRight},
                 {"REPLICAS", Align::kRight},
                 {"ID", Align::kRight}});
    for (const Topic& topic : result.value()) {
      table.AddRow({topic.name(), absl::StrCat(topic.partition_count()),
                    absl::StrCat(topic.replica_count()), absl::StrCat(topic.topic_id())});
    }
    session.streams.out << table.ToString();
    return ExitCode::kDone;
  }
};

const Verb<TopicList> kTopicList("topic list", R"(List the topics.

Examples:
  quorumctl topic list
  quorumctl topic list -o raw
  quorumctl topic list --internal -o json | jq -r '.topics[].name')");

}  // namespace
}  // namespace quorum::client::quorumctl
