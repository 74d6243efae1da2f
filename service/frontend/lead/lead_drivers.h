// LeadDrivers holds the drivers of the topics that this node coordinates. A driver begins with the
// first call about its topic, and ends with the leadership of partition 0.
//
// Thread: the lead thread, unless a function says otherwise.

#pragma once

#include <map>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/frontend/lead/lead_driver.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/lead_stats.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

class LeadDrivers : public std::enable_shared_from_this<LeadDrivers> {
 public:
  // `parts` must live until the thread is stopped.
  LeadDrivers(ClientParts& parts, std::shared_ptr<LeadThread> thread);

  // Returns the driver of a topic, whose partition 0 `own` describes. Returns null if this node
  // cannot coordinate the topic now.
  std::shared_ptr<LeadDriver> For(const shard::PartitionDescription& own);

  // Thread: any. The figures are up to 200 ms old, and lack `streams`.
  LeadStats stats() const;
  const std::shared_ptr<LeadThread>& thread() const { return thread_; }

 private:
  void Review();

  ClientParts& parts_;
  const std::shared_ptr<LeadThread> thread_;
  LeadAlarm alarm_;
  // At most one for each partition that this node leads.
  std::map<TopicId, std::shared_ptr<LeadDriver>> drivers_;
  MonoTime check_at_;

  mutable Mutex mutex_;
  LeadStats stats_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
