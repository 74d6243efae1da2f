#include "service/frontend/keys/table/tenants.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/plant.h"

namespace quorum::frontend {
namespace {

constexpr size_t kLargestTenantsMax = 5;
// An append may write a first component of a megabyte, and each refresh copies these names.
constexpr size_t kTenantNameBytesMax = 256;

}  // namespace

void Tenants::ResizeRow(absl::string_view key, size_t from, size_t to) {
  if (from == to || (to == 0 && Planted(Plant::kTenantCounterIgnoresDeletes))) return;
  const absl::string_view name = TenantOf(key);
  auto tenant = counters_.lower_bound(name);
  if (tenant == counters_.end() || tenant->first != name) {
    tenant = counters_.emplace_hint(tenant, name, Counter());
    ranking_.insert(&*tenant);
    bytes_ += CounterBytes(name);
  }
  auto rank = ranking_.extract(&*tenant);
  Counter& counter = tenant->second;
  CHECK_GE(counter.bytes, from);
  counter.bytes = counter.bytes - from + to;
  if (from == 0) ++counter.keys;
  if (to == 0) --counter.keys;
  if (counter.keys > 0) {
    ranking_.insert(std::move(rank));
  } else {
    bytes_ -= CounterBytes(name);
    counters_.erase(tenant);
  }
}

size_t Tenants::BytesOf(absl::string_view tenant) const {
  const auto found = counters_.find(tenant);
  return found == counters_.end() ? 0 : found->second.bytes;
}

std::vector<TenantSize> Tenants::Largest() const {
  std::vector<TenantSize> largest;
  largest.reserve(std::min(ranking_.size(), kLargestTenantsMax));
  for (const auto* tenant : ranking_) {
    if (largest.size() == kLargestTenantsMax) break;
    const auto& [name, counter] = *tenant;
    largest.push_back({name.substr(0, kTenantNameBytesMax), counter.keys, counter.bytes});
  }
  return largest;
}

}  // namespace quorum::frontend
