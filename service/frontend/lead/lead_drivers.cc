#include "service/frontend/lead/lead_drivers.h"

#include <chrono>
#include <iterator>
#include <utility>

namespace quorum::frontend {
namespace {

// A change of the cluster metadata visits all drivers, so the changes of this time share one visit.
constexpr Duration kCatalogChangePause = std::chrono::milliseconds(100);

}  // namespace

LeadDrivers::LeadDrivers(ClientParts& parts, LeadObserver observer)
    : parts_{parts, std::make_shared<LeadThread>(parts.scheduler), std::move(observer)} {}

// Cluster metadata that is still being read may show former settings, such as a shorter timeout.
std::shared_ptr<LeadDriver> LeadDrivers::For(const shard::PartitionDescription& own) {
  const controller::CatalogView& catalog = parts_.client.catalog;
  if (!own.ready_leader || own.hands_over || !catalog.CaughtUp()) return nullptr;
  WatchCatalog();
  const auto topic = catalog.FindTopic(own.partition.topic);
  if (topic == nullptr) return nullptr;
  auto found = drivers_.find(topic->id);
  if (found == drivers_.end() || found->second->epoch() < own.hint.epoch) {
    if (found != drivers_.end()) found->second->Resign();
    const auto made = std::make_shared<LeadDriver>(parts_, *topic, own);
    if (!made->Subscribe()) return nullptr;
    found = drivers_.insert_or_assign(topic->id, made).first;
  }
  found->second->FollowCatalog();
  return found->second->has_ended() ? nullptr : found->second;
}

void LeadDrivers::WatchCatalog() {
  if (catalog_waiter_ != nullptr) return;
  catalog_waiter_ =
      std::make_shared<const std::function<void()>>([thread = thread(), self = weak_from_this()] {
        thread->PostAfter(kCatalogChangePause, [self] {
          if (const std::shared_ptr<LeadDrivers> drivers = self.lock()) drivers->OnCatalogChanged();
        });
      });
  const controller::CatalogView& catalog = parts_.client.catalog;
  catalog.Await({catalog.Position() + 1, /*or_caught_up=*/!catalog.CaughtUp()}, catalog_waiter_);
}

void LeadDrivers::OnCatalogChanged() {
  catalog_waiter_ = nullptr;
  // First, so that no change falls between the visit and the wait.
  if (!drivers_.empty()) WatchCatalog();
  for (auto entry = drivers_.begin(); entry != drivers_.end();) {
    entry->second->FollowCatalog();
    entry = entry->second->has_ended() ? drivers_.erase(entry) : std::next(entry);
  }
}

}  // namespace quorum::frontend
