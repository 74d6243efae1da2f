// BatchCommand: one run of the command of `consume`. It is a SupervisedCommand that reads a batch,
// and whose output is copied line by line.
//
// Commands that shared one output would tear each other's lines, because a program writes whenever
// its buffer is full. So each command writes to a pipe, and only whole lines go to the LineWriter.
// The run ends when all of them are written, so that a stored position covers the output too.
//
// Thread: that of the partition.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "client/consume.h"
#include "client/quorumctl/consume/line_writer.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/supervised_command.h"

namespace quorum::client::quorumctl {

class BatchCommand {
 public:
  // The descriptors that a run holds after its start: the keeper's socket, and the pipe.
  static constexpr size_t kOpenFiles = 2;

  // The errnos of the steps around the command; 0 for a step that has not failed.
  struct Faults {
    int input = 0;
    // ETIMEDOUT if the deadline has passed before the output was written.
    int output = 0;
  };

  // `input` is the text of the batch. Without a writer, the command inherits the output.
  BatchCommand(const Job& job, const Batch& batch, absl::string_view input, LineWriter* writer);
  ~BatchCommand();
  BatchCommand(const BatchCommand&) = delete;
  BatchCommand& operator=(const BatchCommand&) = delete;

  // As in SupervisedCommand. The deadline also holds for the copy of the output, and a run that
  // misses it counts as stopped. Await may return early.
  void Terminate();
  void KillAt(MonoTime time);
  std::optional<SupervisedCommand::End> Await(Duration time_max);
  bool AwaitStopSignal(Duration time_max);

  const Faults& faults() const { return faults_; }

 private:
  // Returns false if `writing_` is still to be waited for.
  bool AwaitWrite(Duration time_max);
  void ReadOutput();
  void ClosePipe();

  LineWriter* const writer_;
  // If there is none, `end_` says why.
  std::optional<SupervisedCommand> command_;
  std::optional<SupervisedCommand::End> end_;
  MonoTime kill_at_ = kNever;
  bool missed_deadline_ = false;
  Faults faults_;
  // The reading end; -1 once nothing more is to be read.
  int pipe_ = -1;
  // The bytes after the last line feed.
  std::string unfinished_;
  // The pipe is not read during a write, so a slow reader holds up the command.
  std::shared_ptr<LineWriter::Piece> writing_;
};

}  // namespace quorum::client::quorumctl
