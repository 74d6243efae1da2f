// LogPrinter: prints the records and snapshots of one partition, for `tail` and `read`, and its
// resets: the notices that the records at the reader's position were removed.
//
// Thread: the main thread. Ownership: the command and the session must outlive the printer.

#pragma once

#include <string>
#include <vector>

#include "client/partition_name.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/records/reading.h"
#include "client/tail_event.h"

namespace quorum::client::quorumctl {

// Prints the column headers to standard error, if that is a terminal and the output is text.
void PrintTitle(const RecordReadCommand& command, const Session& session);

class LogPrinter {
 public:
  LogPrinter(const RecordReadCommand& command, PartitionName partition, const Session& session);

  const PartitionName& partition() const { return partition_; }

  void Print(const std::vector<TailRecord>& records);
  void Print(const TailReset& reset);
  // Says once per snapshot that its bytes, which an application has uploaded, are not printed.
  void NoteUploadedSnapshot();
  // Writes a line to standard error. The line names the partition if the command reads a topic.
  void Note(const std::string& text) const;

 private:
  std::string LineOf(const TailRecord& record) const;

  const RecordReadCommand& command_;
  const PartitionName partition_;
  const Session& session_;
  // True if the consumer of the output may hold state that a reset invalidates.
  bool has_position_;
  bool told_piece_ = false;
};

}  // namespace quorum::client::quorumctl
