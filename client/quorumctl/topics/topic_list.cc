#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/status_rows.h"

namespace quorum::client::quorumctl {
namespace {

std::string SizeCell(const TopicSize& size) {
  if (!size.bytes.has_value()) return "?";
  return (size.estimated ? "~" : "") + RoughSize(static_cast<double>(*size.bytes));
}

struct TopicList : Command {
  bool internal = false;
  bool with_sizes = false;

  void Declare(Options& options) override {
    options.Flag("--internal", &internal, "Include internal topics");
    options.Flag("--sizes", &with_sizes, "Show the size of each topic, the largest first");
  }
  bool HasRawOutput() const override { return true; }

  ExitCode Run(Session& session) override {
    Result<std::vector<Topic>> result = session.admin.ListTopics(internal, session.Call());
    Result<std::vector<StatusRow>> rows = std::vector<StatusRow>();
    if (result.ok() && with_sizes) rows = ReadRows(session.admin, {}, session.Call());
    if (!rows.ok()) result = rows.error();
    if (!result.ok()) {
      return session.Fail(CallKind::kRead, "list topics", result.error(),
                          "quorumctl cluster describe");
    }
    std::vector<Topic>& topics = result.value();
    std::map<std::string, TopicSize> sizes = SizesOf(rows.value());
    std::stable_sort(topics.begin(), topics.end(), [&sizes](const Topic& a, const Topic& b) {
      return sizes[a.name()].bytes > sizes[b.name()].bytes;
    });
    if (session.raw) {
      session.ClearProgress();
      for (const Topic& topic : topics) session.streams.out << topic.name() << "\n";
      return ExitCode::kDone;
    }
    std::vector<Table::Column> columns = {"TOPIC", Numeric("PARTITIONS"), Numeric("REPLICAS"),
                                          Numeric("ID")};
    if (with_sizes) columns.push_back(Numeric("SIZE"));
    Table table(columns);
    Json all = ToJson(v1::ListTopicsResponse());
    for (const Topic& topic : topics) {
      std::vector<std::string> cells = {topic.name(), absl::StrCat(topic.partition_count()),
                                        absl::StrCat(topic.replica_count()),
                                        absl::StrCat(topic.topic_id())};
      if (with_sizes) cells.push_back(SizeCell(sizes[topic.name()]));
      table.AddRow(std::move(cells));
      if (session.json) sizes[topic.name()].AddTo(&all["topics"].emplace_back(ToJson(topic)));
    }
    return session.Show(all, table.ToString());
  }
};

const Verb<TopicList> kTopicList("topic list", R"(List the topics.

Examples:
  quorumctl topic list
  quorumctl topic list --sizes
  quorumctl topic list -o raw
  quorumctl topic list --internal -o json | jq -r '.topics[].name'

SIZE counts the log and the snapshot of one replica of each partition, without RocksDB's overhead
(sizeBytes in JSON). "~" marks an estimate for records from before format level 3. "?" means that a
leader is missing.)");

}  // namespace
}  // namespace quorum::client::quorumctl
