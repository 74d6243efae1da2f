// LineWriter: one thread that writes pieces of output, each whole and in the order of their
// arrival.
//
// A write blocks while the reader of the output pauses. The threads of the partitions must not
// block, because a keeper kills its command unless they keep extending its deadline. So they only
// wait for a limited time, and the writer holds no lock during a write.
//
// Thread: any.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/time.h"

namespace quorum::client::quorumctl {

class LineWriter {
 public:
  struct Piece;

  // Does not own the descriptor, which may be non-blocking.
  explicit LineWriter(int descriptor);
  // Does not wait for the thread, whose write may block until the process ends.
  ~LineWriter();
  LineWriter(const LineWriter&) = delete;
  LineWriter& operator=(const LineWriter&) = delete;

  // The errno with which the thread did not start, or 0.
  int start_error() const { return start_error_; }

  // Does not wait.
  std::shared_ptr<Piece> Write(std::string bytes);
  // Waits up to `time_max` for the write. Returns its errno, or 0 after a success.
  std::optional<int> Await(Piece& piece, Duration time_max);
  // Drops the piece, unless its write has begun.
  void Withdraw(const std::shared_ptr<Piece>& piece);

 private:
  struct Queue;

  const std::shared_ptr<Queue> queue_;
  int start_error_ = 0;
};

}  // namespace quorum::client::quorumctl
