// The options that `tail` and `read` share, and option parsers for the subcommands on records.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/ids.h"
#include "client/quorumctl/cli/verb.h"
#include "client/tail_spec.h"

namespace quorum::client::quorumctl {

struct RecordReadCommand : Command {
  Target target;
  TailStart from;
  // Counts the records of all partitions together.
  std::optional<int64_t> max_records;
  bool print_epoch = false;
  bool print_headers = false;
  // For raw output; empty: print values only.
  std::string key_separator;
  bool linearizable = false;
  bool stale_ok = false;
  std::optional<Offset> min_offset;
  std::optional<Epoch> last_epoch;
  std::optional<uint64_t> topic_id;

  // Declares everything except the target. `starts` lists the forms that --from takes.
  void DeclareShared(Options& options, const std::string& starts);
  // Declares only the options that shape a record's line.
  void DeclareFormat(Options& options);
  std::string Check(const Globals& globals) override;
  // An offset without --id may stem from another topic.
  bool UsesRestoredOffsets() const {
    return topic_id.has_value() && std::holds_alternative<Offset>(from);
  }
  bool HasRawOutput() const override { return true; }
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, target.topic}; }
};

// Declares --key-separator. It reads "\\t" as a tab, which is hard to type in a shell.
void DeclareSeparator(Options& options, std::string* field, const std::string& help);

// Declares an option that takes a time or an age, and stores milliseconds since 1970 UTC. It
// warns about a time without a zone, unless this machine is on UTC.
Option& DeclareInstant(Options& options, const std::string& name, std::optional<int64_t>* field,
                       const std::string& help);
// The usage error if --until lies before --since, or "".
std::string TimeRangeFault(std::optional<int64_t> since_ms, std::optional<int64_t> until_ms);

}  // namespace quorum::client::quorumctl
