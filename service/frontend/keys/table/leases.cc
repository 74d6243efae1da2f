#include "service/frontend/keys/table/leases.h"

#include <algorithm>

#include "base/plant.h"

namespace quorum::frontend {

void Leases::Add(const RecordView& record, Duration ttl, MonoTime now) {
  const auto known = leases_.find(record.offset);
  if (known != leases_.end() && known->second.epoch == record.epoch &&
      !Planted(Plant::kReloadRestartsLeases)) {
    known->second.loaded = true;
    return;
  }
  Remove(record.offset);
  leases_.emplace(record.offset, Lease{std::string(*record.key), record.epoch, ttl, now + ttl});
  order_.emplace(now + ttl, record.offset);
  bytes_ += kLeaseBytes + record.key->size();
}

void Leases::Remove(Offset offset) {
  const auto removed = leases_.extract(offset);
  if (removed.empty()) return;
  order_.erase({removed.mapped().deadline, offset});
  bytes_ -= kLeaseBytes + removed.mapped().key.size();
}

void Leases::Reset() {
  loading_ = true;
  for (auto& [offset, lease] : leases_) lease.loaded = false;
}

void Leases::EndLoad() {
  if (!std::exchange(loading_, false)) return;
  for (auto next = leases_.begin(); next != leases_.end();) {
    const auto& [offset, lease] = *next++;
    if (!lease.loaded) Remove(offset);
  }
}

std::vector<std::string> Leases::Overdue(MonoTime now, const Outages& outages, Duration grace_max,
                                         size_t count) {
  std::vector<std::string> keys;
  for (auto next = order_.begin();
       next != order_.end() && next->first <= now && keys.size() < count;) {
    const auto due = next++;
    Lease& lease = leases_.at(due->second);
    for (size_t kind = 0; kind < outages.size() && lease.deadline <= now; ++kind) {
      const MonoTime grace_end = outages[kind] + std::min(lease.ttl, grace_max);
      if (grace_end > now && !std::exchange(lease.extended[kind], true)) lease.deadline = grace_end;
    }
    if (lease.deadline <= now) {
      keys.push_back(lease.key);
      continue;
    }
    order_.emplace(lease.deadline, due->second);
    order_.erase(due);
  }
  return keys;
}

}  // namespace quorum::frontend
