// LastWarnings: the newest warnings and errors of the log, for bug reports.
//
// A caller with the role `observe` can read them. So it omits audit lines, which name other
// callers, and the lines of gRPC and protobuf, which may quote a header or a message.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"

namespace quorum::server {

class LastWarnings {
 public:
  static constexpr size_t kLinesMax = 200;
  static constexpr size_t kLineBytesMax = 1000;

  // The process-wide instance, which the log sink (LogOutput) feeds.
  static LastWarnings& OfProcess();

  // `line` is `message` as the log shows it.
  void Note(absl::string_view message, absl::string_view line);

  // Oldest first, without line breaks at their ends.
  std::vector<std::string> Read() const;

 private:
  mutable Mutex mutex_;
  std::deque<std::string> lines_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::server
