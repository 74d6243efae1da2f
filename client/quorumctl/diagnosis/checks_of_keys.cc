// The checks of the limits on keys, leases and history. Each finding names the topic to look at.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cluster/key_usage.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

// As in the alert QuorumKeyLimitNear.
constexpr double kKeyLimitNear = 0.8;
constexpr size_t kFullLeaseTopicsMax = 10;
constexpr size_t kFullTenantTopicsMax = 10;
constexpr char kKeysHeading[] = "Keys do not fit the memory";

// The end of a summary. `partition` confines it to that one.
std::string LargestTenantText(KeyUsage usage, std::optional<uint32_t> partition) {
  if (partition.has_value()) usage.partitions = {{*partition, usage.partitions[*partition]}};
  const std::vector<v1::TopicKeyUsage::Tenant> tenants = usage.LargestTenants();
  if (tenants.empty() || tenants.front().name().empty()) return "";
  return absl::StrCat("; its largest tenant is ", text::Shown(tenants.front().name()), "/ with ",
                      usage.Total().too_large() ? "at least " : "",
                      RoughSize(static_cast<double>(tenants.front().size_bytes())));
}

// Adds the partitions that do not fit, or else the largest topic.
void NameKeyTopic(const v1::DescribeNodeResponse::KeyTables& tables, Finding* finding) {
  std::string name;
  uint64_t most = 0;
  for (const v1::TopicKeyUsage& topic : tables.topics()) {
    uint64_t bytes = 0;
    for (const auto& table : topic.partitions()) {
      bytes += table.size_bytes();
      if (table.too_large()) finding->partitions.push_back({topic.topic(), table.partition()});
    }
    if (bytes > most) name = topic.topic();
    most = std::max(most, bytes);
  }
  std::optional<uint32_t> partition;
  if (!finding->partitions.empty()) {
    name = finding->partitions.front().topic;
    partition = finding->partitions.front().index;
    absl::StrAppend(&finding->summary, " in ", finding->partitions.front().ToString(),
                    finding->partitions.size() > 1 ? " and others" : "");
  } else if (!name.empty()) {
    absl::StrAppend(&finding->summary, "; the largest topic is ", name, " with ",
                    RoughSize(static_cast<double>(most)));
  }
  if (name.empty()) return;
  finding->command = Suggest("topic describe", {name});
  for (const KeyUsage& usage : MergeKeyUsage({tables.topics().begin(), tables.topics().end()})) {
    if (usage.topic != name) continue;
    finding->summary += LargestTenantText(usage, partition);
    return;
  }
}

Finding& AddFullLeases(const KeyUsage& usage, const char* advice, Findings* found) {
  std::optional<uint32_t> partition;
  if (usage.limit.has_partition()) partition = usage.limit.partition();
  return AddFinding(found, Severity::kWarning, "room",
                    absl::StrCat("topic ", usage.topic, " has ",
                                 RoughSize(static_cast<double>(usage.Total().size_bytes())),
                                 " of keys, and ", usage.LimitText(),
                                 " are used; at the limit, new keys and locks are refused",
                                 LargestTenantText(usage, partition)))
      .Advise(advice, Suggest("topic describe", {usage.topic}), kKeysHeading);
}

}  // namespace

void CheckKeyTables(const Survey& survey, Findings* found) {
  for (const SurveyedNode& node : survey.nodes) {
    if (!node.report.has_value()) continue;
    if (const auto& full = node.report->full_producer_tables(); !full.empty()) {
      // Each run of a script takes an id, so this may last, and no script can avoid it.
      AddFinding(found, Severity::kNote, "room",
                 absl::StrCat("the producer table of ", absl::StrJoin(full, ", "),
                              " is full, so each new producer id evicts the longest idle one"),
                 {node.entry.node_id()})
          .Advise(
              "keep named producers that may be idle out of partitions that scripts or short-lived "
              "clients write",
              Suggest("quorum describe", {full[0]}), kKeysHeading);
    }
    const v1::DescribeNodeResponse::KeyTables& tables = node.report->key_tables();
    const auto size = static_cast<double>(tables.size_bytes());
    const auto limit = static_cast<double>(tables.limit_bytes());
    const int32_t id = node.entry.node_id();
    std::string summary = absl::StrCat("node ", id, ": ");
    if (tables.too_large_count() > 0 && limit > 0) {
      absl::StrAppend(&summary, "the keys of ", Counted(tables.too_large_count(), "partition"),
                      " do not fit its --table-memory of ", RoughSize(limit),
                      ", so Get scans, and List and conditions fail");
    } else if (size > kKeyLimitNear * limit) {
      absl::StrAppend(&summary, "its tables of keys take ", RoughSize(size),
                      ", and --table-memory is ", RoughSize(limit));
    } else {
      continue;
    }
    AddFinding(found, Severity::kWarning, "room", summary, {id})
        .Advise("raise --table-memory, or delete keys", "quorumctl topic list --sizes",
                kKeysHeading);
    NameKeyTopic(tables, &found->back());
  }
}

void CheckLeases(const Survey& survey, Findings* found) {
  // Topics share a node's limit, so only the largest is named.
  std::map<int32_t, KeyUsage> largest;
  size_t named = 0;
  for (const KeyUsage& usage : KeyUsageIn(survey)) {
    if (usage.Ratio() <= kKeyLimitNear || usage.Total().too_large()) continue;
    if (usage.limit.kind() == v1::TopicKeyUsage::LIMIT_KIND_NODE_LEASES) {
      KeyUsage& known = largest[usage.limit_node];
      if (usage.Total().size_bytes() >= known.Total().size_bytes()) known = usage;
    } else if (usage.limit.kind() == v1::TopicKeyUsage::LIMIT_KIND_PARTITION_LEASES &&
               ++named <= kFullLeaseTopicsMax) {
      AddFullLeases(usage, "delete keys, or use a topic with more partitions", found)
          .partitions.push_back({usage.topic, usage.limit.partition()});
    }
  }
  for (const auto& [node, usage] : largest) {
    AddFullLeases(usage, "raise --table-memory, or delete keys", found).nodes.push_back(node);
  }
}

void CheckTenants(const Survey& survey, Findings* found) {
  size_t named = 0;
  for (const KeyUsage& usage : KeyUsageIn(survey, survey.tenant_limits)) {
    if (usage.TenantRatio() <= kKeyLimitNear || ++named > kFullTenantTopicsMax) continue;
    Finding& finding = AddFinding(found, Severity::kWarning, "room", "");
    const auto limit = static_cast<double>(usage.tenant_limit);
    size_t count = 0;
    for (const auto& [index, table] : usage.partitions) {
      const auto near = absl::c_count_if(table.largest_tenants(), [&](const auto& tenant) {
        return static_cast<double>(tenant.size_bytes()) > kKeyLimitNear * limit;
      });
      if (near > 0) finding.partitions.push_back({usage.topic, index});
      count += static_cast<size_t>(near);
    }
    // A bundle has no names.
    const std::string name = usage.LargestTenant().name();
    finding.summary = absl::StrCat(
        name.empty() ? "a tenant" : "the tenant " + text::Shown(name) + "/", " of topic ",
        usage.topic, " uses ", usage.TenantLimitText(),
        usage.TenantRatio() >= 1 ? ", so its" : "; at the limit, its", " new keys are refused",
        count > 1 ? absl::StrCat("; at least ", count, " tenants are above 80%") : "");
    finding.Advise("raise tenant.bytes, or have the tenant delete keys",
                   Suggest("topic describe", {usage.topic}), kKeysHeading);
  }
}

void CheckHistories(const Survey& survey, Findings* found) {
  const auto rough = [](int64_t ms) { return RoughTime(static_cast<double>(ms) / 1000); };
  for (const ShortHistory& history : survey.short_histories) {
    const std::string& topic = history.partitions.front().topic;
    AddFinding(found, Severity::kWarning, "room",
               absl::StrCat("the history of ", topic, " reaches back ", rough(history.reach_ms),
                            " instead of ", rough(history.wanted_ms),
                            ", because its log has reached history.bytes"))
        .Advise(history.has_leases
                    ? "renewals count too: move the leases to a topic without history.ms, or raise "
                      "history.bytes"
                    : "raise history.bytes, or move the busiest keys to another topic",
                Suggest("topic describe", {topic}), "The history is too short")
        .partitions = history.partitions;
  }
}

}  // namespace quorum::client::quorumctl
