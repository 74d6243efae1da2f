#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/complete_since.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cluster/key_usage.h"

namespace quorum::client::quorumctl {
namespace {

std::string PartitionState(const Topic::Partition& partition) {
  if (partition.state() == v1::PARTITION_STATE_CREATING) return "creating";
  return partition.state() == v1::PARTITION_STATE_CREATED ? "created" : "";
}

// The latest CompleteSince of the partitions. Absent if a leader does not answer soon.
std::optional<std::string> ReachOfHistory(const std::string& topic, const Session& session) {
  const Duration wait = std::min<Duration>(session.timeout, std::chrono::seconds(3));
  const Result<TopicOffsets> offsets = session.admin.ListOffsets(topic, {}, {wait, nullptr});
  if (!offsets.ok()) return std::nullopt;
  std::string latest;
  for (const PartitionOffsets& entry : offsets.value().partitions()) {
    if (entry.has_error() || (entry.earliest_offset() > 0 && !entry.has_complete_since()))
      return std::nullopt;
    latest = std::max(latest, CompleteSince(entry));
  }
  return latest;
}

// A topic whose keys have no slash gets no table.
void AddLargestTenants(const KeyUsage& usage, const Session& session, std::string* lines,
                       Json* keys) {
  Json& list = (*keys)["largestTenants"] = Json::array();
  Table table({"LARGEST TENANTS", Numeric("KEYS"), Numeric("MEMORY")});
  bool has_names = false;
  for (const v1::TopicKeyUsage::Tenant& tenant : usage.LargestTenants()) {
    Json json{{"keyCount", absl::StrCat(tenant.key_count())},
              {"sizeBytes", absl::StrCat(tenant.size_bytes())}};
    AddBytes("name", tenant.name(), session.json_bytes, &json);
    list.push_back(std::move(json));
    has_names |= !tenant.name().empty();
    table.AddRow({tenant.name().empty() ? "(no slash)" : text::Shown(tenant.name()) + "/",
                  absl::StrCat(tenant.key_count()),
                  RoughSize(static_cast<double>(tenant.size_bytes()))});
  }
  if (has_names) absl::StrAppend(lines, "\n", table.ToString());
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
    if (topic.config().count("history.ms") > 0) {
      const std::optional<std::string> since = ReachOfHistory(name, session);
      std::string reach = "unknown, because a partition has no leader or is being restored";
      if (since.has_value()) {
        reach = "complete since " + (since->empty() ? "the topic was created" : *since);
        json["completeSince"] = since->empty() ? Json() : Json(*since);
      }
      absl::StrAppend(&lines, keys.empty() ? "\n" : "", "history: ", reach, "\n");
    }
    if (!keys.empty()) AddLargestTenants(keys.front(), session, &lines, &json["keys"]);
    return session.Show(json, lines);
  }
};

const Verb<TopicDescribe> kTopicDescribe("topic describe", R"(Show a topic's settings and replicas.

Examples:
  quorumctl topic describe orders

Keys:
  - This command and quorumctl status show a topic's keys, their memory, leases, watchers and
    nearest limit ("keys" in JSON).
  - The figures cover only the key tables that the responding nodes have in memory, as of each
    table's last use, because neither command loads a table.
  - A caller with only topic roles sees these figures for a topic that it names.

Tenants:
  - A tenant is the keys with the same text before the first /, not counting a leading one. The
    five largest are shown to a caller with read on the whole topic, or with observe.
  - Each partition reports only its five largest, so without key.partitioner=prefix a tenant may
    be larger than shown. A table that is too large reports the part that did fit.)");

}  // namespace
}  // namespace quorum::client::quorumctl
