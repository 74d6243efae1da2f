// Import: appends the input lines of `quorumctl append` as records, until the first one fails.
//
// Many batches are in flight at a time. If one fails, the producer keeps the later ones of that
// partition out of the log (ProducerOptions::stop_at_failure), but not those of other partitions.
// So the import validates lines itself, and sends a record that is probably too large only while
// nothing else is in flight. Then only a failing partition normally leaves a gap in the import.
//
// Thread: the verb's.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>

#include "absl/status/status.h"
#include "base/system_clock.h"
#include "base/text/byte_source.h"
#include "client/append_spec.h"
#include "client/producer.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/records/append_lines.h"
#include "client/quorumctl/records/append_report.h"

namespace quorum::client::quorumctl {

// How often a wait for append results checks for a stop signal.
inline constexpr Duration kSignalCheckPeriod = std::chrono::milliseconds(100);

class Import {
 public:
  // All arguments must outlive the import.
  Import(const Append& command, Producer& producer, AppendReport& report,
         const StopSignals& signals)
      : command_(command), producer_(producer), report_(report), signals_(signals) {}

  // Passes the lines to the producer, until the input ends or fails, an append fails, or a signal
  // arrives. Does not wait for the last results. Returns the input's error: UNAVAILABLE if it
  // cannot be read, and another code if it is malformed.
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
  // Sends the buffered records.
  void Send();
  // Sends them, and waits for the results of all appends.
  void SendAndWait();

  const Append& command_;
  Producer& producer_;
  AppendReport& report_;
  const StopSignals& signals_;
  const SystemClock clock_{};

  // The buffered records by partition, and their total count and size.
  std::map<uint32_t, Batch> gathered_;
  size_t records_ = 0;
  size_t bytes_ = 0;
  // The linger deadline, at which they are sent even if the batch is not full.
  MonoTime due_;
  int64_t next_line_ = 1;
};

}  // namespace quorum::client::quorumctl
