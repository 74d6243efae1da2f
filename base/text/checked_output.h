// The output of a program, for a caller that must know whether all of it was written.
//
//   CheckedOutput output(STDOUT_FILENO);
//   std::ostream out(&output);
//   out << ...;
//   if (const absl::Status status = output.Finish(); !status.ok()) ...
//
// The first failed write ends the output: the stream turns bad, and later bytes are dropped, so
// the file has no gap. A process that ignores SIGPIPE sees a closed pipe as reader_left().
// One thread at a time may use an object.
#pragma once

#include <streambuf>
#include <vector>

#include "absl/status/status.h"

namespace quorum::text {

class CheckedOutput : public std::streambuf {
 public:
  // Does not own the descriptor, which may be non-blocking.
  explicit CheckedOutput(int descriptor);
  CheckedOutput(const CheckedOutput&) = delete;
  CheckedOutput& operator=(const CheckedOutput&) = delete;
  ~CheckedOutput() override;

  // Writes the buffered bytes. Returns "cannot write the output: REASON" if any write has failed. A
  // closed pipe (EPIPE), as with `head`, is not a failure.
  absl::Status Finish();

  // The errno of the first failed write, or 0.
  int error() const { return error_; }
  bool reader_left() const;

 protected:
  int_type overflow(int_type byte) override;
  int sync() override;

 private:
  bool Drain();

  const int descriptor_;
  std::vector<char> buffer_;
  int error_ = 0;
};

}  // namespace quorum::text
