// LogPrinter: prints the records, resets and snapshots of one partition, for `tail` and `read`.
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

// Prints the titles of the columns, if a person reads them.
void PrintTitle(const Reading& command, const Session& session);

class LogPrinter {
 public:
  LogPrinter(const Reading& command, PartitionName partition, const Session& session);

  const PartitionName& partition() const { return partition_; }

  void Print(const std::vector<TailRecord>& records);
  void Print(const TailReset& reset);
  // Tells once for each snapshot that its uploaded bytes are not printed.
  void NotePiece();
  // Writes a line to standard error. The line names the partition if the command reads a topic.
  void Note(const std::string& text) const;

 private:
  std::string LineOf(const TailRecord& record) const;

  const Reading& command_;
  const PartitionName partition_;
  const Session& session_;
  // True if the reader of the output may have a state that a reset makes invalid.
  bool has_position_;
  bool told_piece_ = false;
};

}  // namespace quorum::client::quorumctl
