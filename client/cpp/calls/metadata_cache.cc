#include "client/cpp/calls/metadata_cache.h"

#include <utility>

#include "absl/algorithm/container.h"

namespace quorum::client {

MetadataCache::MetadataCache(std::vector<std::string> bootstrap, bool direct)
    : bootstrap_(std::move(bootstrap)), direct_(direct) {}

void MetadataCache::NoteLeader(const PartitionName& partition, NodeId node,
                               std::optional<Epoch> epoch, const std::string& address) {
  const auto found = leaders_.find(partition);
  if (found != leaders_.end()) {
    Leader& known = found->second;
    if (epoch.has_value() && *epoch < known.epoch) return;
    // An answer often names only the leader's id. The known address stays valid for the same node.
    if (known.node != node || !address.empty()) known.address = address;
    known.node = node;
    if (epoch.has_value()) known.epoch = *epoch;
    return;
  }
  if (leaders_.size() >= kPartitionsMax) leaders_.erase(leaders_.begin());
  leaders_[partition] = Leader{node, epoch.value_or(Epoch(0)), address};
}

void MetadataCache::ForgetLeader(const PartitionName& partition) { leaders_.erase(partition); }

void MetadataCache::NoteNode(NodeId node, const std::string& address) {
  if (address.empty()) return;
  if (nodes_.count(node) == 0 && nodes_.size() >= kNodesMax) return;
  nodes_[node] = address;
}

void MetadataCache::NoteUnreachable(const std::string& address, MonoTime until) {
  if (avoid_until_.count(address) == 0 && avoid_until_.size() >= kNodesMax) {
    avoid_until_.erase(avoid_until_.begin());
  }
  avoid_until_[address] = until;
  if (answered_last_ == address) answered_last_.clear();
}

void MetadataCache::NoteReachable(const std::string& address) {
  avoid_until_.erase(address);
  answered_last_ = address;
}

std::string MetadataCache::LeaderAddress(const PartitionName& partition) const {
  const auto leader = leaders_.find(partition);
  if (leader == leaders_.end()) return "";
  const std::string& hinted = leader->second.address;
  if (!hinted.empty() && avoid_until_.count(hinted) == 0) return hinted;
  const auto node = nodes_.find(leader->second.node);
  return node == nodes_.end() ? hinted : node->second;
}

bool MetadataCache::LacksLeaderAddress(const PartitionName& partition) const {
  if (leaders_.count(partition) == 0) return false;
  const std::string address = LeaderAddress(partition);
  return address.empty() || avoid_until_.count(address) > 0;
}

bool MetadataCache::TakesSeeds(const std::string& name) const {
  return !direct_ && absl::c_linear_search(bootstrap_, name);
}

void MetadataCache::NoteSeeds(const std::string& name, std::vector<std::string> seeds) {
  seeds_[name] = std::move(seeds);
}

std::vector<std::string> MetadataCache::Seeds() const {
  std::vector<std::string> all;
  for (const auto& [name, seeds] : seeds_) all.insert(all.end(), seeds.begin(), seeds.end());
  return all;
}

bool MetadataCache::IsGiven(const std::string& address) const {
  return absl::c_count(bootstrap_, address) > 0 || absl::c_count(Seeds(), address) > 0;
}

bool MetadataCache::Admits(const std::string& address, MonoTime now) const {
  const auto avoided = avoid_until_.find(address);
  if (avoided != avoid_until_.end() && now < avoided->second) return false;
  return !direct_ || IsGiven(address);
}

std::vector<std::string> MetadataCache::Candidates(const std::optional<PartitionName>& partition,
                                                   MonoTime now) const {
  std::vector<std::string> ordered;
  const auto add = [this, &ordered](const std::string& address) {
    if (address.empty()) return;
    if (direct_ && !IsGiven(address)) return;
    if (absl::c_linear_search(ordered, address)) return;
    ordered.push_back(address);
  };
  if (partition.has_value()) add(LeaderAddress(*partition));
  add(answered_last_);
  for (const std::string& address : bootstrap_) add(address);
  for (const auto& [node, address] : nodes_) add(address);
  // These are older than the cluster's own addresses, and a dead one costs a connect timeout.
  for (const auto& [name, seeds] : seeds_) absl::c_for_each(seeds, add);

  const auto avoided_until = [this, now](const std::string& address) {
    const auto found = avoid_until_.find(address);
    return found == avoid_until_.end() || found->second <= now ? MonoTime::min() : found->second;
  };
  // Stable, so that the addresses that are not avoided keep their order.
  absl::c_stable_sort(ordered, [&avoided_until](const std::string& a, const std::string& b) {
    return avoided_until(a) < avoided_until(b);
  });
  return ordered;
}

}  // namespace quorum::client
