#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/keyed_table.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/records/stall_notices.h"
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
                         "timed out while reading the rest of the log");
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

struct ShowTable : Command {
  PartitionName partition;
  std::optional<std::string> only_key;
  bool watch = false;
  bool stale_ok = false;

  void Declare(Options& options) override {
    options.Partition(&partition);
    options.Text("--key", &only_key, "Show only this key");
    options.Flag("--watch", &watch, "After the rows, show each change");
    options.Flag("--stale-ok", &stale_ok, "Stay on a replica that may lack new changes")
        .Needs("--watch");
  }
  std::string Check(const Globals& globals) override {
    if (!watch || globals.format != Format::kRaw) return "";
    return "-o raw cannot show a deletion; use --watch with -o json";
  }
  bool HasRawOutput() const override { return true; }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, partition.topic}; }
  ExitCode Run(Session& session) override;
};

ExitCode ShowTable::Run(Session& session) {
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
  options.stale_ok = stale_ok;
  StallNotices stalls;
  options.consumer.on_retry = [&stalls](const RetryNotice& notice) { stalls.Note(notice); };
  if (only_key.has_value()) {
    options.keeps = [this](const std::string& key) { return key == *only_key; };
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

  watching = watch;
  while (watching && out.flush()) {
    const Result<bool> polled = table.Poll(StallNotices::kTellInterval);
    stalls.Tell(session);
    if (!polled.ok()) return fail(polled.error());
  }
  if (watching || !only_key.has_value() || !table.state().rows.empty()) return ExitCode::kDone;
  session.Explain(absl::StrCat(what, ": not found"),
                  absl::StrCat("the key ", text::Escaped(*only_key), " has no value"),
                  absl::StrCat("see all keys: quorumctl ", what));
  return ExitCode::kNotFound;
}

const Verb<ShowTable> kTable("table", R"(Show the latest value of each key of a partition.

Examples:
  quorumctl table owners:0
  quorumctl table owners:0 --key=k1 -o raw
  quorumctl table owners:0 --watch -o json

The rows are sorted by key, and include every append that was acknowledged before the command. With
-o json each row is a line, keys and values are base64, and a deletion has no value. -o json-text
prints UTF-8 as keyText and valueText. Without --watch, a --key with no value exits with code 3.)");

}  // namespace
}  // namespace quorum::client::quorumctl
