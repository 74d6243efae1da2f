#include <algorithm>
#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "client/quorumctl/cli/complete_since.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

// The table of other topics keeps its columns, because scripts may read it.
bool HasCompactedHistory(const TopicOffsets& offsets, const Session& session) {
  const auto is_compacted = [](const auto& entry) { return entry.has_complete_since(); };
  if (std::none_of(offsets.partitions().begin(), offsets.partitions().end(), is_compacted))
    return false;
  const Result<Topic> topic = session.admin.DescribeTopic(offsets.topic(), session.Call());
  return topic.ok() && topic.value().config().count("history.ms") > 0;
}

// EARLIEST is the end of the restored records, so they would look lost.
void NoteRestoredRecords(const TopicOffsets& offsets, const Session& session) {
  std::vector<uint32_t> indexes;
  for (const PartitionOffsets& entry : offsets.partitions()) {
    if (!entry.has_error() && entry.earliest_offset() > 0) indexes.push_back(entry.partition());
  }
  if (indexes.empty()) return;
  const Result<TopicQuorums> quorums =
      session.admin.DescribeTopicQuorums(offsets.topic(), indexes, View::kLeader, session.Call());
  if (!quorums.ok()) return;
  for (const PartitionQuorum& quorum : quorums.value().partitions()) {
    if (quorum.image().kind() != v1::IMAGE_KIND_RESTORED) continue;
    return session.Note("restored records lie below EARLIEST; tail and read show them");
  }
}

struct Offsets : Command {
  Target target;
  std::optional<int64_t> since_ms;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
    DeclareInstant(options, "--since", &since_ms, "Also show the first offset at this time or age");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, target.topic}; }

  ExitCode Run(Session& session) override {
    const Result<TopicOffsets> result =
        session.admin.ListOffsetsAt(target.topic, PartitionsOf(target), since_ms, session.Call());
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
    std::vector<Table::Column> columns(
        {"PARTITION", Numeric("EARLIEST"), Numeric("LATEST"), Numeric("EPOCH"), Numeric("LEADER")});
    if (since_ms.has_value()) columns.push_back(Numeric("SINCE"));
    const bool shows_history = HasCompactedHistory(topic, session);
    if (shows_history) columns.emplace_back("COMPLETE SINCE");
    Table table(columns);
    for (const auto& entry : topic.partitions()) {
      std::vector<std::string> cells({absl::StrCat(topic.topic(), ":", entry.partition()),
                                      Cell(entry.has_earliest_offset(), entry.earliest_offset()),
                                      Cell(entry.has_latest_offset(), entry.latest_offset()),
                                      Cell(entry.has_leader_epoch(), entry.leader_epoch()),
                                      Cell(entry.has_leader_id(), entry.leader_id())});
      if (since_ms.has_value()) {
        cells.push_back(Cell(entry.has_timestamp_offset(), entry.timestamp_offset()));
      }
      if (shows_history) cells.push_back(CompleteSince(entry));
      table.AddRow(cells);
    }
    session.streams.out << table.ToString() << std::flush;
    NoteRestoredRecords(topic, session);
    return EntriesCode("offsets of", topic, session);
  }
};

const Verb<Offsets> kOffsets("offsets", R"(Show the earliest and latest offsets of partitions.

Examples:
  quorumctl offsets orders:0
  quorumctl offsets orders
  quorumctl offsets orders --since=7d
  quorumctl offsets orders --since="2026-01-31 12:00-05:00"

--since takes an age (10m, 7d, 1w2d), a date with or without a time, or milliseconds since 1970. A
time without a zone is UTC.)");

}  // namespace
}  // namespace quorum::client::quorumctl
