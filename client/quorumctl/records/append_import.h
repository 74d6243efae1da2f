// Import: appends the lines of an input, until the first one that fails.
//
// Many batches are in flight at a time. The producer keeps the later ones of a partition out of
// the log if one fails (ProducerOptions::stop_at_failure). It cannot do so across partitions. So
// the import finds wrong lines itself, and sends a record that is probably too large only while
// nothing else is in flight. Then the failure of a partition is the only usual cause of a gap.
//
// Thread: the verb's.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "client/append_spec.h"
#include "client/producer.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/records/append_lines.h"
#include "client/quorumctl/records/append_report.h"
#include "service/base/system_clock.h"
#include "service/base/text/byte_source.h"

namespace quorum::client::quorumctl {

// How long a wait for outcomes may overlook a signal.
inline constexpr Duration kSignalCheckPeriod = std::chrono::milliseconds(100);

class Import {
 public:
  // All arguments must outlive the import.
  Import(const Append& command, Producer& producer, AppendReport& report,
         const StopSignals& signals)
      : command_(command), producer_(producer), report_(report), signals_(signals) {}

  // Gives the lines to the producer, until the input ends or fails, an append fails, or a signal
  // comes. Does not wait for the last outcomes. Returns the failure of the input: UNAVAILABLE if it
  // cannot be read, and another code if it is wrong.
  absl::Status Run(text::ByteSource& input);

  // The first line that was neither given to the producer nor skipped.
  int64_t next_line() const { return next_line_; }

 private:
  struct Batch {
    AppendSpec spec;
    AppendFacts facts;
  };

  bool Stopped() const { return signals_.came() || report_.failed(); }
  // Returns false if the import has stopped, and has not taken the record.
  bool Add(v1::Record record, uint32_t partition, int64_t line);
  // Sends the gathered records.
  void Send();
  // Sends them, and waits for all outcomes.
  void Settle();

  const Append& command_;
  Producer& producer_;
  AppendReport& report_;
  const StopSignals& signals_;
  const SystemClock clock_{};

  // The records that are not sent, by partition, with their number and size.
  std::map<uint32_t, Batch> gathered_;
  size_t records_ = 0;
  size_t bytes_ = 0;
  // When they must leave.
  MonoTime due_;
  int64_t next_line_ = 1;
};

}  // namespace quorum::client::quorumctl
