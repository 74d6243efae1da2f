// StallNotices warns the user of a stall: the node that serves a read may be stale, so the client
// tries another. Otherwise the output of `tail` or `table` would look like that of an idle log.
//
// Thread: stalls arrive on the client's thread. Tell must run on the verb's thread, because a
// write to standard error also flushes standard output.

#pragma once

#include <chrono>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/consumer.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class StallNotices {
 public:
  // A subcommand calls Tell at least this often.
  static constexpr Duration kTellInterval = std::chrono::seconds(1);

  // Options for a consumer that reports its stalls here. This object must outlive it.
  ConsumerOptions OptionsFor(const Session& session);
  // Prints a warning about the newest stall, at most once in 10 s.
  void Tell(const Session& session);

 private:
  Mutex mutex_;
  std::string untold_ ABSL_GUARDED_BY(mutex_);
  MonoTime quiet_until_ = MonoTime::min();
};

}  // namespace quorum::client::quorumctl
