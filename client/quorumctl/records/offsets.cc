#include <string>
#include <vector>

#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verbs.h"

namespace quorum::client::quorumctl {

ExitCode RunVerb(const Offsets& command, Session& session) {
  const Target& target = command.target;
  const Result<TopicOffsets> result = session.admin.ListOffsetsAt(
      target.topic, PartitionsOf(target), command.since_ms, session.Call());
  if (!result.ok()) {
    return session.Fail(CallKind::kRead, absl::StrCat("offsets of ", target.ToString()),
                        result.error(), "quorumctl topic list");
  }
  session.ClearProgress();
  const TopicOffsets& topic = result.value();
  if (session.json) {
    WriteJson(target, topic, session);
    return EntriesCode("offsets of", topic, session);
  }
  using Align = Table::Align;
  std::vector<Table::Column> columns({{"PARTITION"},
                                      {"EARLIEST", Align::kRight},
                                      {"LATEST", Align::kRight},
                                      {"EPOCH", Align::kRight},
                                      {"LEADER", Align::kRight}});
  if (command.since_ms.has_value()) columns.push_back({"SINCE", Align::kRight});
  Table table(columns);
  for (const auto& entry : topic.partitions()) {
    std::vector<std::string> cells({absl::StrCat(topic.topic(), ":", entry.partition()),
                                    Cell(entry.has_earliest_offset(), entry.earliest_offset()),
                                    Cell(entry.has_latest_offset(), entry.latest_offset()),
                                    Cell(entry.has_leader_epoch(), entry.leader_epoch()),
                                    Cell(entry.has_leader_id(), entry.leader_id())});
    if (command.since_ms.has_value()) {
      cells.push_back(Cell(entry.has_timestamp_offset(), entry.timestamp_offset()));
    }
    table.AddRow(cells);
  }
  session.streams.out << table.ToString();
  return EntriesCode("offsets of", topic, session);
}

}  // namespace quorum::client::quorumctl
