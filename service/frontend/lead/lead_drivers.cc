#include "service/frontend/lead/lead_drivers.h"

#include <chrono>
#include <cstdint>
#include <iterator>
#include <utility>

namespace quorum::transport {
namespace {

// Members learn within this time that their coordinator or their topic has changed.
constexpr Duration kDriverReviewPause = std::chrono::milliseconds(200);
// The pause while no driver has a stream or a member.
constexpr Duration kIdleReviewPause = std::chrono::seconds(10);
constexpr Duration kLeadershipCheckPause = std::chrono::seconds(1);

}  // namespace

LeadDrivers::LeadDrivers(ClientParts& parts, std::shared_ptr<LeadThread> thread)
    : parts_(parts),
      thread_(std::move(thread)),
      alarm_(thread_, parts.clock, [this] { Review(); }) {}

// A catalog that is still being read may show former settings, such as a shorter timeout.
std::shared_ptr<LeadDriver> LeadDrivers::For(const shard::PartitionDescription& own) {
  if (!own.ready_leader || own.hands_over || !parts_.catalog.CaughtUp()) return nullptr;
  const auto topic = parts_.catalog.FindTopic(own.partition.topic);
  if (topic == nullptr) return nullptr;
  std::shared_ptr<LeadDriver>& driver = drivers_[topic->id];
  if (driver != nullptr && driver->epoch() < own.hint.epoch) {
    driver->Resign();
    driver = nullptr;
  }
  if (driver == nullptr) driver = std::make_shared<LeadDriver>(parts_, thread_, *topic, own);
  alarm_.SetBy(parts_.clock.Now() + kDriverReviewPause, weak_from_this());
  driver->Review();
  return driver->has_ended() ? nullptr : driver;
}

void LeadDrivers::Review() {
  const MonoTime now = parts_.clock.Now();
  const bool checks = now >= check_at_;
  if (checks) check_at_ = now + kLeadershipCheckPause;
  LeadStats counted;
  counted.grants = stats().grants;
  bool any_used = false;
  for (auto entry = drivers_.begin(); entry != drivers_.end();) {
    LeadDriver& driver = *entry->second;
    driver.Review();
    const uint64_t members_before = counted.members;
    driver.Count(&counted);
    const bool is_used = driver.has_streams() || counted.members > members_before;
    if (checks && is_used) driver.CheckLeadership();
    any_used = any_used || is_used;
    entry = driver.has_ended() ? drivers_.erase(entry) : std::next(entry);
  }
  if (!drivers_.empty()) {
    alarm_.SetBy(now + (any_used ? kDriverReviewPause : kIdleReviewPause), weak_from_this());
  }
  MutexLock lock(&mutex_);
  stats_ = counted;
}

LeadStats LeadDrivers::stats() const {
  MutexLock lock(&mutex_);
  return stats_;
}

}  // namespace quorum::transport
