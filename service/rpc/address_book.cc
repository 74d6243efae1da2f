#include "service/rpc/address_book.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/plant.h"

namespace quorum {
namespace {

// Both addresses belong to one data directory.
bool IsNewer(const KnownAddress& word, const KnownAddress& known) {
  return std::tie(word.incarnation, word.version) > std::tie(known.incarnation, known.version);
}

}  // namespace

bool AddressBook::Directory::Add(const KnownAddress& word) {
  const std::string used = known.empty() ? "" : in_use().address;
  const auto same = std::find_if(known.begin(), known.end(), [&word](const KnownAddress& entry) {
    return entry.address == word.address;
  });
  if (same != known.end()) {
    if (!IsNewer(word, *same)) return false;
    known.erase(same);
  }
  const auto place = std::find_if(known.begin(), known.end(), [&word](const KnownAddress& entry) {
    return IsNewer(word, entry);
  });
  const bool newest = place == known.begin();
  known.insert(place, word);
  if (known.size() > kAddressesMax) {
    known.erase(known.end() - (known.back().address == registered ? 2 : 1));
  }
  current = 0;
  if (newest) return true;
  // News about an earlier process must not change which address is in use.
  for (size_t i = 0; i < known.size(); ++i) {
    if (known[i].address == used) current = i;
  }
  return false;
}

bool AddressBook::Directory::Turn() {
  current = (current + 1) % known.size();
  return current != 0;
}

size_t AddressBook::Node::IndexOf(const ReplicaKey& key) const {
  size_t index = 0;
  while (index < directories.size() && directories[index].in_use().key != key) ++index;
  return index;
}

void AddressBook::SetSelf(const KnownAddress& self) {
  MutexLock lock(&mutex_);
  self_ = self.key.id;
  nodes_[self_] = Node{{Directory{{self}, 0, self.address}}, self.key.directory, 0};
}

void AddressBook::Learn(const KnownAddress& word) { Add(word, /*registered=*/false); }

void AddressBook::LearnRegistered(const KnownAddress& word) { Add(word, /*registered=*/true); }

void AddressBook::Add(const KnownAddress& word, bool registered) {
  if (word.address.empty() || word.key.id < NodeId(1)) return;
  MutexLock lock(&mutex_);
  if (word.key.id == self_ || retired_.count(word.key) > 0) return;
  if (nodes_.size() >= kNodesMax && nodes_.count(word.key.id) == 0) {
    if (!registered) return;
    DropUnregisteredNode();
  }
  if (Planted(Plant::kFirstAddressStays) && nodes_.count(word.key.id) > 0) return;
  Node& node = nodes_[word.key.id];
  std::vector<Directory>& directories = node.directories;
  const size_t index = node.IndexOf(word.key);
  if (index == directories.size()) directories.emplace_back();
  if (registered) directories[index].registered = word.address;
  const bool newest = directories[index].Add(word);
  if (registered) node.registered = word.key.directory;
  if (!newest && !registered) return;
  // Incarnations of different directories cannot be compared. A new directory replaces a lost one,
  // so the directory that is named last comes first, unless the catalog names another one.
  const bool first = !node.has_registered() || node.registered == word.key.directory;
  const auto moved = directories.begin() + static_cast<ptrdiff_t>(index);
  std::rotate(directories.begin() + (first ? 0 : 1), moved, moved + 1);
  if (directories.size() > kDirectoriesMax) directories.pop_back();
}

// The book must not grow instead, because other nodes refuse a list of more than kNodesMax nodes.
void AddressBook::DropUnregisteredNode() {
  const auto last = std::find_if(nodes_.rbegin(), nodes_.rend(),
                                 [](const auto& entry) { return !entry.second.has_registered(); });
  if (last != nodes_.rend()) nodes_.erase(std::prev(last.base()));
}

void AddressBook::Retire(const ReplicaKey& key) {
  MutexLock lock(&mutex_);
  if (key.id == self_) return;
  retired_.insert(key);
  const auto found = nodes_.find(key.id);
  if (found == nodes_.end()) return;
  Node& node = found->second;
  const size_t index = node.IndexOf(key);
  if (index == node.directories.size()) return;
  node.directories.erase(node.directories.begin() + static_cast<ptrdiff_t>(index));
  if (node.registered == key.directory) node.registered = DirectoryId();
  if (node.directories.empty()) nodes_.erase(found);
}

std::optional<std::string> AddressBook::Find(NodeId node) const {
  std::optional<KnownAddress> known = Describe(node);
  if (!known.has_value()) return std::nullopt;
  return std::move(known->address);
}

std::optional<KnownAddress> AddressBook::Describe(NodeId node) const {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return std::nullopt;
  return found->second.directories.front().in_use();
}

std::optional<KnownAddress> AddressBook::Describe(const ReplicaKey& key) const {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(key.id);
  if (found == nodes_.end()) return std::nullopt;
  const size_t index = found->second.IndexOf(key);
  if (index == found->second.directories.size()) return std::nullopt;
  return found->second.directories[index].in_use();
}

std::optional<std::string> AddressBook::Choose(const ReplicaKey& key) {
  std::optional<KnownAddress> own = Describe(key);
  if (own.has_value()) return std::move(own->address);
  {
    MutexLock lock(&mutex_);
    if (retired_.count(key) == 0) missed_ = true;
  }
  return Find(key.id);
}

uint64_t AddressBook::Answers(NodeId node) const {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? 0 : found->second.answers;
}

// A slow answer looks like a failure too. Without the way back, calls would go to the old address
// until one of them fails with no other answer in between.
void AddressBook::Answered(const ReplicaKey& key, const std::string& address) {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(key.id);
  if (found == nodes_.end()) return;
  ++found->second.answers;
  for (Directory& directory : found->second.directories) {
    if (directory.in_use().key != key) continue;
    for (size_t i = 0; i < directory.current; ++i) {
      if (directory.known[i].address == address) directory.current = i;
    }
  }
}

void AddressBook::Failed(NodeId id, const std::string& address, uint64_t answers_before) {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(id);
  if (found == nodes_.end() || found->second.answers != answers_before) return;
  std::vector<Directory>& directories = found->second.directories;
  bool first_has_failed = false;
  for (Directory& directory : directories) {
    // Many calls fail together, and only the first of them may turn to the next address.
    if (directory.in_use().address != address) continue;
    missed_ = true;
    if (!directory.Turn() && &directory == &directories.front()) first_has_failed = true;
  }
  if (first_has_failed && !found->second.has_registered()) {
    std::rotate(directories.begin(), directories.begin() + 1, directories.end());
  }
}

void AddressBook::Misled(const ReplicaKey& key, const std::string& address,
                         uint64_t answers_before) {
  MutexLock lock(&mutex_);
  const auto found = nodes_.find(key.id);
  if (found == nodes_.end() || found->second.answers != answers_before) return;
  for (Directory& directory : found->second.directories) {
    if (directory.in_use().key != key || directory.in_use().address != address) continue;
    missed_ = true;
    directory.Turn();
  }
}

bool AddressBook::TakeMiss() {
  MutexLock lock(&mutex_);
  return std::exchange(missed_, false);
}

std::vector<KnownAddress> AddressBook::List() const {
  MutexLock lock(&mutex_);
  std::vector<KnownAddress> newest;
  newest.reserve(nodes_.size());
  for (const auto& [id, node] : nodes_) newest.push_back(node.directories.front().known.front());
  return newest;
}

std::vector<KnownAddress> AddressBook::ListOthers() const {
  MutexLock lock(&mutex_);
  std::vector<KnownAddress> all;
  for (const auto& [id, node] : nodes_) {
    if (id == self_) continue;
    for (const Directory& directory : node.directories) {
      all.insert(all.end(), directory.known.begin(), directory.known.end());
    }
  }
  return all;
}

}  // namespace quorum
