// LeadDrivers holds a LeadDriver for each topic whose group coordinator runs on this node. A driver
// is created by the first call about its topic, and ends when this node stops leading the topic's
// partition 0.
//
// Thread: the lead thread, unless a function says otherwise.

#pragma once

#include <functional>
#include <map>
#include <memory>

#include "base/ids.h"
#include "service/frontend/lead/lead_driver.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/frontend/routing/client_parts.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

class LeadDrivers : public std::enable_shared_from_this<LeadDrivers> {
 public:
  // `parts` must live until the thread is stopped.
  LeadDrivers(ClientParts& parts, LeadObserver observer);

  // Returns the driver of a topic. `own` describes the local replica of its partition 0. Returns
  // null if this node cannot coordinate the topic now.
  std::shared_ptr<LeadDriver> For(const shard::PartitionDescription& own);

  // Thread: any.
  const LeadParts& parts() const { return parts_; }
  const std::shared_ptr<LeadThread>& thread() const { return parts_.thread; }

 private:
  // Makes the next change of the cluster metadata (catalog) call OnCatalogChanged.
  void WatchCatalog();
  void OnCatalogChanged();

  LeadParts parts_;
  // At most one for each topic. An ended one stays until the cluster metadata changes.
  std::map<TopicId, std::shared_ptr<LeadDriver>> drivers_;
  // Null while nothing waits for the cluster metadata.
  std::shared_ptr<const std::function<void()>> catalog_waiter_;
};

}  // namespace quorum::frontend
