// LogPrinter: prints the records and snapshots of one partition, for `tail` and `read`, and its
// resets: the notices that the records at the reader's position were removed.
//
// Thread: the main thread. Ownership: the command and the session must outlive the printer.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/partition_name.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/records/reading.h"
#include "client/tail_event.h"

namespace quorum::client::quorumctl {

// Prints the column headers to standard error, if that is a terminal and the output is text.
void PrintTitle(const RecordReadCommand& command, const Session& session);

// The record in the output format of the session, with its line feed.
std::string RecordLine(const RecordReadCommand& command, const PartitionName& partition,
                       const TailRecord& record, const Session& session);

class LogPrinter {
 public:
  LogPrinter(const RecordReadCommand& command, PartitionName partition, const Session& session);

  const PartitionName& partition() const { return partition_; }

  // Whether a reset has skipped records that the command asked for, and no snapshot replaces them.
  bool has_gap() const { return has_gap_; }

  void Print(const std::vector<TailRecord>& records);
  // `topic_id` is that of the stream or answer which has brought the reset.
  void Print(const TailReset& reset, std::optional<uint64_t> topic_id);
  // Says so if --from lies above the high watermark. The user could think that nobody appends.
  void NoteBeyondEnd(Offset high_watermark) const;
  // Says once per snapshot that its bytes, which an application has uploaded, are not printed.
  void NoteUploadedSnapshot();
  // Writes a line to standard error. The line names the partition if the command reads a topic.
  void Note(const std::string& text) const;

 private:
  // Says why all restored records follow, although the command has asked for a later start.
  void NoteRestored(std::optional<uint64_t> topic_id) const;

  const RecordReadCommand& command_;
  const PartitionName partition_;
  const Session& session_;
  // True if the consumer of the output may hold state that a reset invalidates.
  bool has_position_;
  bool has_gap_ = false;
  bool told_piece_ = false;
};

}  // namespace quorum::client::quorumctl
