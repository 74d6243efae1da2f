// GroupCalls: the concurrency and the timeouts of the many calls that find and measure groups.
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstddef>
#include <functional>

#include "base/time.h"
#include "client/client_options.h"
#include "client/quorum_client.h"

namespace quorum::client::quorumctl {

class GroupCalls {
 public:
  // `timeout` is for one call, and no call outlasts `deadline`. The client must outlive the object.
  GroupCalls(const QuorumClient& client, Duration timeout, MonoTime deadline = kNever)
      : client_(client), timeout_(timeout), deadline_(deadline) {}

  const QuorumClient& client() const { return client_; }

  // The options for the next call.
  CallOptions Call() const;

  // Runs `task` for each index below `count`, on a bounded number of threads, and waits for all.
  // Once a task has taken a whole timeout, later calls get a short one. Otherwise many partitions
  // without a leader would cost many timeouts.
  void ForEach(size_t count, const std::function<void(size_t)>& task);

 private:
  const QuorumClient& client_;
  const Duration timeout_;
  const MonoTime deadline_;
  std::atomic<bool> is_hurried_{false};
};

}  // namespace quorum::client::quorumctl
