#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "client/keyed_table.h"
#include "client/partitioner.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/records/growth_watch.h"
#include "client/quorumctl/records/stall_notices.h"

namespace quorum::client::quorumctl {
namespace {

struct ShowTable : Command {
  Target target;
  std::optional<std::string> only_key;
  bool watch = false;
  bool stale_ok = false;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target).Required();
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
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, target.topic}; }
  ExitCode Run(Session& session) override;
};

// Loads and prints one partition at a time, so that only --watch keeps a whole topic in memory.
class TablePrinter {
 public:
  TablePrinter(const ShowTable& command, const Session& session)
      : command_(command),
        session_(session),
        consumer_(session.client, stalls_.OptionsFor(session)) {}

  // Times out only without progress, because a large table takes long.
  std::optional<Error> Print(const TopicOffsets& topic, const PartitionOffsets& offsets) {
    if (auto error = EntryErrorOf(offsets)) return error;
    const uint32_t index = offsets.partition();
    const TableFold& table = Open(topic, index);
    loading_ = index;
    progressed_ = clock_.Now();
    while (table.state().next_offset < Offset(offsets.latest_offset())) {
      const Duration left = progressed_ + session_.timeout - clock_.Now();
      if (left <= Duration(0)) {
        return ClientError(google::rpc::DEADLINE_EXCEEDED,
                           "timed out while reading the rest of the log");
      }
      if (auto error = Poll(left)) return error;
      session_.ShowProgress(table.loading() ? "loading the snapshot" : "reading the log",
                            static_cast<uint64_t>(table.state().next_offset.value()),
                            static_cast<uint64_t>(offsets.latest_offset()));
    }
    loading_.reset();
    session_.ClearProgress();
    for (const auto& [key, row] : table.state().rows) PrintRow(index, key, &row);
    if (command_.watch) return std::nullopt;
    consumer_.Remove({command_.target.topic, index});
    tables_.erase(index);
    return std::nullopt;
  }

  // Applies the next event of any open partition.
  std::optional<Error> Poll(Duration time_max) {
    std::optional<ConsumerEvent> next = consumer_.Next(time_max);
    stalls_.Tell(session_);
    if (!next.has_value()) return std::nullopt;
    const Result<bool> advanced = tables_.at(next->partition.index).Handle(next->event);
    if (!advanced.ok()) return advanced.error();
    if (advanced.value() && next->partition.index == loading_) progressed_ = clock_.Now();
    return std::nullopt;
  }

  bool printed() const { return printed_; }

  // From now on, Poll prints the changes of this partition.
  const TableFold& Open(const TopicOffsets& topic, uint32_t index) {
    TableFold::Options options{TableOptions().bytes_max};
    options.keeps = [this](const std::string& key) {
      return !command_.only_key.has_value() || key == *command_.only_key;
    };
    options.on_change = [this, index](const std::string& key, const TableRow* row) {
      if (index != loading_) PrintRow(index, key, row);
    };
    TableState empty;
    if (topic.has_topic_id()) empty.topic_id = topic.topic_id();
    const PartitionName name{command_.target.topic, index};
    const TableFold& table = tables_.try_emplace(index, name, options, empty).first->second;
    TailSpec spec = table.Rest();
    spec.stale_ok = command_.stale_ok;
    // Only a heartbeat tells of a control record at the end of the log.
    spec.progress_interval = StallNotices::kTellInterval;
    consumer_.Add(spec);
    return table;
  }

 private:
  // A null `row` is a deletion.
  void PrintRow(uint32_t index, const std::string& key, const TableRow* row) {
    printed_ = true;
    std::ostream& out = session_.streams.out;
    const bool whole_topic = !command_.target.partition.has_value();
    if (session_.json) {
      Json json;
      if (whole_topic) json["partition"] = index;
      AddBytes("key", key, session_.json_bytes, &json);
      if (row != nullptr) {
        AddBytes("value", row->value, session_.json_bytes, &json);
        json["offset"] = absl::StrCat(row->offset.value());
      }
      out << Line(json);
    } else if (session_.raw && row != nullptr) {
      out << row->value << "\n";
    } else {
      if (whole_topic) out << absl::StrFormat("%9d  ", index);
      out << absl::StrFormat("%-12s  %s\n", text::Escaped(key),
                             row == nullptr ? "(deleted)" : text::Escaped(row->value));
    }
  }

  const ShowTable& command_;
  const Session& session_;
  const SystemClock clock_{};
  std::map<uint32_t, TableFold> tables_;
  // The partition whose rows are not printed yet, and when it last advanced.
  std::optional<uint32_t> loading_;
  MonoTime progressed_;
  bool printed_ = false;
  // Declared before the consumer, whose callback uses it.
  StallNotices stalls_;
  Consumer consumer_;
};

ExitCode ShowTable::Run(Session& session) {
  const std::string what = "table " + target.ToString();
  const std::string all_keys = Suggest("table", {target.ToString()});
  const auto fail = [&](const Error& error) {
    return session.Fail(CallKind::kRead, what, error,
                        Suggest("quorum describe", {target.ToString()}));
  };
  if (only_key.has_value() && !target.partition.has_value()) {
    const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
    if (!topic.ok()) return fail(topic.error());
    const uint32_t count = topic.value().partition_count();
    if (count > 0) {
      target.partition = PartitionUnder(PartitionerOf(topic.value()), *only_key, count);
    }
  }
  const auto listed = session.admin.ListOffsets(target.topic, PartitionsOf(target), session.Call());
  if (!listed.ok()) return fail(listed.error());
  TablePrinter printer(*this, session);
  for (const PartitionOffsets& offsets : listed.value().partitions()) {
    if (const auto error = printer.Print(listed.value(), offsets)) return fail(*error);
    if (!session.streams.out) break;
  }
  GrowthWatch growth(target.topic, listed.value().topic_id(),
                     static_cast<uint32_t>(listed.value().partitions_size()));
  while (watch && session.FlushToReader()) {
    if (!target.partition.has_value()) {
      for (const uint32_t index : growth.TakeAdded(session)) printer.Open(listed.value(), index);
    }
    if (const auto error = printer.Poll(StallNotices::kTellInterval)) return fail(*error);
  }
  if (watch || !only_key.has_value() || printer.printed()) return ExitCode::kDone;
  session.Explain(
      absl::StrCat("table ", target.ToString(), ": not found"),
      absl::StrCat("the key ", text::Escaped(*only_key), " has no value in that partition"),
      "see all keys: " + all_keys);
  return ExitCode::kNotFound;
}

const Verb<ShowTable> kTable("table", R"(Show the latest value of each key.

Examples:
  quorumctl table owners
  quorumctl table owners --key=k1 -o raw
  quorumctl table owners:0 --watch -o json

Rows:
  - The rows are sorted by partition and key, and include every append that was acknowledged
    before the command.
  - Given a topic, each row names its partition. --key then reads only the partition that the
    key hashes to, so name the partition if the producer chose it, or if partitions were added.

Output:
  - With -o json each row is a line, keys and values are base64, and a deletion has no value.
  - -o json-text prints UTF-8 as keyText and valueText.
  - Without --watch, a --key with no value exits with code 3.)");

}  // namespace
}  // namespace quorum::client::quorumctl
