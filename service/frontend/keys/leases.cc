#include "service/frontend/keys/leases.h"

#include <algorithm>

#include "service/base/plant.h"

namespace quorum::transport {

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

std::vector<std::string> Leases::Overdue(MonoTime now, MonoTime leads_since, Duration grace_max,
                                         size_t count) {
  std::vector<std::string> keys;
  for (auto next = order_.begin();
       next != order_.end() && next->first <= now && keys.size() < count;) {
    const auto due = next++;
    Lease& lease = leases_.at(due->second);
    const MonoTime grace_end = leads_since + std::min(lease.ttl, grace_max);
    if (lease.extended || grace_end <= now) {
      keys.push_back(lease.key);
      continue;
    }
    lease.extended = true;
    lease.deadline = grace_end;
    order_.emplace(grace_end, due->second);
    order_.erase(due);
  }
  return keys;
}

}  // namespace quorum::transport
