// Entries: functions that several verbs use for answers with one entry per partition.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {

// The partitions of a target, as Admin's calls take them: empty for all partitions of the topic.
inline std::vector<uint32_t> PartitionsOf(const Target& target) {
  if (!target.partition.has_value()) return {};
  return {*target.partition};
}

// Writes JSON: for one partition its entry, with topic and partition first; otherwise the topic.
template <typename Topic>
void WriteJson(const Target& target, const Topic& topic, const Session& session) {
  if (!target.partition.has_value()) {
    session.streams.out << Line(ToJson(topic));
  } else {
    session.streams.out << Line(
        Merged(Json{{"topic", topic.topic()}, {"partition", topic.partitions(0).partition()}},
               ToJson(topic.partitions(0))));
  }
}

// Reports the first entry that failed; call it after the data was written. kDone if none failed.
template <typename Topic>
ExitCode EntriesCode(const std::string& what, const Topic& topic, const Session& session) {
  for (const auto& partition : topic.partitions()) {
    const std::optional<Error> error = EntryErrorOf(partition);
    if (!error.has_value()) continue;
    const std::string name = absl::StrCat(topic.topic(), ":", partition.partition());
    return session.Fail(CallKind::kRead, absl::StrCat(what, " ", name), *error,
                        Suggest("quorum describe", {name}, {"--stale-ok"}));
  }
  return ExitCode::kDone;
}

// An optional number as the text of a cell.
template <typename Number>
std::string Cell(bool present, Number value) {
  return present ? absl::StrCat(value) : "";
}

// The same outside a table, which would add the dash itself.
inline std::string CellOrDash(bool present, int64_t value) {
  return present ? absl::StrCat(value) : "-";
}

// The nodes of the replicas, as the text of a cell: 1,2,3.
template <typename Replicas>
std::string NodesOf(const Replicas& replicas) {
  std::string nodes;
  for (const auto& replica : replicas) {
    absl::StrAppend(&nodes, nodes.empty() ? "" : ",", replica.node_id());
  }
  return nodes;
}

// The settings of the topic by name, each after two spaces.
inline std::string SettingsOf(const Topic& topic) {
  std::string text;
  for (const auto& [name, value] : TopicConfig(topic.config().begin(), topic.config().end())) {
    absl::StrAppend(&text, "  ", name, "=", value);
  }
  return text;
}

// "  bootstrap id 481726395", which tells two clusters of one id apart; empty if there is none.
inline std::string FoundingText(const ClusterDescription& cluster) {
  return cluster.has_founding_number() ? absl::StrCat("  bootstrap id ", cluster.founding_number())
                                       : "";
}

}  // namespace quorum::client::quorumctl
