#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/keyed_table.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/records/stall_notices.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/system_clock.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {

namespace {

// A null `row` is a deletion.
std::string RowLine(const std::string& key, const TableRow* row, const Session& session) {
  if (session.json) {
    Json json;
    AddBytes("key", key, session.json_bytes, &json);
    if (row != nullptr) {
      AddBytes("value", row->value, session.json_bytes, &json);
      json["offset"] = absl::StrCat(row->offset.value());
    }
    return Line(json);
  }
  if (row == nullptr) return absl::StrFormat("%-12s  (deleted)\n", text::Escaped(key));
  if (session.raw) return row->value + "\n";
  return absl::StrFormat("%-12s  %s\n", text::Escaped(key), text::Escaped(row->value));
}

// Unlike WaitFor, this gives up only if the table stands still, because a large one takes long.
std::optional<Error> Load(Offset end, const Session& session, KeyedTable* table) {
  const SystemClock clock;
  MonoTime moved = clock.Now();
  while (table->state().next_offset < end) {
    const Duration left = moved + session.timeout - clock.Now();
    if (left <= Duration(0)) {
      return ClientError(google::rpc::DEADLINE_EXCEEDED,
                         "the rest of the log did not come in time");
    }
    const Result<bool> polled = table->Poll(left);
    if (!polled.ok()) return polled.error();
    if (polled.value()) moved = clock.Now();
    session.ShowProgress(table->loading() ? "loading the snapshot" : "reading the log",
                         static_cast<uint64_t>(table->state().next_offset.value()),
                         static_cast<uint64_t>(end.value()));
  }
  session.ClearProgress();
  return std::nullopt;
}

}  // namespace

ExitCode RunVerb(const ShowTable& command, Session& session) {
  const PartitionName& partition = command.partition;
  const std::string what = absl::StrCat("table ", partition.ToString());
  const auto fail = [&](const Error& error) {
    return session.Fail(CallKind::kRead, what, error,
                        absl::StrCat("quorumctl quorum describe ", partition.ToString()));
  };
  const auto listed = session.admin.ListOffsets(partition.topic, {partition.index}, session.Call());
  if (!listed.ok()) return fail(listed.error());
  const PartitionOffsets& offsets = listed.value().partitions(0);
  if (const auto error = EntryErrorOf(offsets)) return fail(*error);

  std::ostream& out = session.streams.out;
  bool watching = false;
  TableOptions options;
  options.consumer.timeout = session.timeout;
  options.stale_ok = command.stale_ok;
  StallNotices stalls;
  options.consumer.on_retry = [&stalls](const RetryNotice& notice) { stalls.Note(notice); };
  if (command.key.has_value()) {
    options.keeps = [&command](const std::string& key) { return key == *command.key; };
  }
  options.on_change = [&](const std::string& key, const TableRow* row) {
    if (watching) out << RowLine(key, row, session);
  };
  TableState empty;
  if (listed.value().has_topic_id()) empty.topic_id = listed.value().topic_id();
  KeyedTable table(session.client, partition, options, empty);
  if (const auto error = Load(Offset(offsets.latest_offset()), session, &table))
    return fail(*error);
  for (const auto& [key, row] : table.state().rows) out << RowLine(key, &row, session);

  watching = command.watch;
  while (watching && out.flush()) {
    const Result<bool> polled = table.Poll(StallNotices::kTellInterval);
    stalls.Tell(session);
    if (!polled.ok()) return fail(polled.error());
  }
  if (watching || !command.key.has_value() || !table.state().rows.empty()) return ExitCode::kDone;
  session.Explain(absl::StrCat(what, ": not found"),
                  absl::StrCat("the key ", text::Escaped(*command.key), " has no value"),
                  absl::StrCat("see all keys: quorumctl ", what));
  return ExitCode::kNotFound;
}

}  // namespace quorum::client::quorumctl
