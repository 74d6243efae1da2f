// AppendReport prints the outcome of each append, in the order of the appends. It prints in a
// thread of its own, because the reader of the output may be slow and the client's thread must not
// wait.
//
// It can print a line for each append, or a line for each partition at the end. The second is for
// standard input, which may have many lines.
//
// Thread: the verb's. Outcomes and retries arrive on the client's thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/text/byte_source.h"
#include "client/append_outcome.h"
#include "client/producer.h"
#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/records/append_lines.h"

namespace quorum::client::quorumctl {

// The place of committed records in the log. Records of others may lie between them.
struct CommittedSpan {
  int64_t records = 0;
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  int64_t first_epoch = 0;
  int64_t last_epoch = 0;

  void Add(const Committed& committed, int64_t count);
  // "offsets 17-19 epoch 4".
  std::string ToString() const;
};

// The facts about one append.
struct AppendFacts {
  uint32_t partition = 0;
  int64_t records = 0;
  // An estimate of the memory that the records take until their outcome.
  size_t memory = 0;
  // The lines of the first and the last record; 0 if the records are not from lines.
  int64_t first_line = 0;
  int64_t last_line = 0;
};

class AppendReport {
 public:
  // Prints a line for each append if `each` is true. A failed append wakes `input`.
  AppendReport(const Append& command, Session& session, bool each, text::ByteSource& input);
  ~AppendReport() { Finish(); }
  AppendReport(const AppendReport&) = delete;
  AppendReport& operator=(const AppendReport&) = delete;

  // Waits at most for `time_max` until there is room for another append, and returns whether there
  // is. This bounds the memory if the cluster or the reader of the output is slow.
  bool AwaitRoom(Duration time_max);

  // Makes the callback for the next append.
  Producer::Done Expect(const AppendFacts& facts);

  void NoteRetry(const RetryNotice& notice, const CallOptions& call);
  void Warn(const std::string& warning);

  // True once an append has failed.
  bool failed();

  // Waits until all outcomes are printed, and explains the first failure. Call it after the last
  // outcome.
  void Finish();

  // Valid after Finish.
  ExitCode code() const { return code_; }
  std::string Summary() const;

 private:
  struct Slot {
    AppendFacts facts;
    std::optional<AppendOutcome> outcome;
  };
  // Appends with the same kind of failure.
  struct Failures {
    int64_t records = 0;
    // The error of the first of them.
    Json first;
  };
  // The outcomes of one partition.
  struct Tally {
    CommittedSpan committed;
    Failures refused;
    Failures unknown;
  };
  struct Failure {
    AppendFacts facts;
    Error error;
    ExitCode code = ExitCode::kRefused;
  };

  PartitionName NameOf(uint32_t partition) const { return {command_.partition.topic, partition}; }
  bool HasRoom() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Write();
  // Waits for the next outcome; empty after the last one.
  std::optional<Slot> Next();
  void NoteCommitted(const Committed& committed, const AppendFacts& facts);
  void NoteFailed(const Failure& failure);
  void WriteSpan(uint32_t partition, const CommittedSpan& span, const Committed* committed);
  void WriteTogether();
  void Explain(const Failure& failure);
  // Tells which lines the log has, and how to append the rest.
  std::string WayOn(const Failure& failure) const;
  void ShowProgress();

  const Append& command_;
  Session& session_;
  const bool each_;
  text::ByteSource& input_;
  // The stream that standard error flushes before each write, outside of the life of the writer.
  std::ostream* const tied_;

  Mutex mutex_;
  CondVar changed_;
  // Appends whose outcome is missing or not printed.
  std::deque<Slot> open_ ABSL_GUARDED_BY(mutex_);
  // The number of the first append in `open_`.
  int64_t first_ ABSL_GUARDED_BY(mutex_) = 0;
  // The memory of the appends without an outcome.
  size_t memory_ ABSL_GUARDED_BY(mutex_) = 0;
  bool failed_ ABSL_GUARDED_BY(mutex_) = false;
  bool finished_ ABSL_GUARDED_BY(mutex_) = false;
  // Held while standard error is written.
  Mutex err_mutex_;

  // Used only by the writer until it has ended.
  std::map<uint32_t, Tally> tallies_;
  int64_t committed_ = 0;
  int64_t refused_ = 0;
  int64_t unknown_ = 0;
  // The failure with the lowest line. The later ones of its partition follow from it.
  std::optional<Failure> first_failure_;
  int64_t last_committed_line_ = 0;
  int64_t shown_ = 0;
  ExitCode code_ = ExitCode::kDone;
  std::thread writer_;
};

}  // namespace quorum::client::quorumctl
