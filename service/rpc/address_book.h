// AddressBook knows the address of each node. It learns addresses from several sources: the voter
// set that founded the cluster, the catalog, the messages of leaders, and the nodes of the
// bootstrap list. They may contradict each other, because a node can come back under another
// address while the catalog still holds the old one.
//
// The address of the newest process of a data directory is used, no matter which source it comes
// from. The newest process has the highest incarnation, because each start raises it. Of one
// process, the highest version counts. But one wrong message must not cut off a node. So the older
// addresses are kept, and after a failed connection the next one is tried (Failed). The limits of
// the book never drop the address that the catalog names, because all other sources may be forged.
//
// One node id can have several data directories: a lost one and its replacement, or one that was
// formatted with a wrong id. Each directory has its own addresses, so that none of them takes the
// messages of another. A caller that knows only the node id gets the directory that the catalog
// names, or else the one that was named last.
//
// A call can fail long after it was sent. If the address has answered another call in the meantime,
// the failure is old news. So each answer is counted, and each failure names the count at the time
// of its call.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/cluster/known_address.h"
#include "base/ids.h"
#include "base/mutex.h"

namespace quorum {

class AddressBook {
 public:
  // In a full book, a node of the catalog takes the place of a node that the catalog lacks.
  static constexpr size_t kNodesMax = 10'000;
  // For each node, and for each of its directories.
  static constexpr size_t kDirectoriesMax = 3;
  static constexpr size_t kAddressesMax = 4;

  // Sets the address of this process. Addresses of this node from other sources are ignored then.
  void SetSelf(const KnownAddress& self);

  // Adds an address that some source names.
  void Learn(const KnownAddress& word);
  // Adds an address from the catalog, whose directory is the current one of its node.
  void LearnRegistered(const KnownAddress& word);
  // Drops the addresses of a directory that the catalog has retired, and ignores later ones.
  void Retire(const ReplicaKey& key);

  // Returns the address to use now, or nothing if no source has named one.
  std::optional<std::string> Find(NodeId node) const;
  // Returns the same address with the process that it belongs to.
  std::optional<KnownAddress> Describe(NodeId node) const;
  // Returns the address of exactly this directory.
  std::optional<KnownAddress> Describe(const ReplicaKey& key) const;
  // Returns the address for a call to this directory: its own, or else that of its node.
  std::optional<std::string> Choose(const ReplicaKey& key);

  // The number of answers of the node, at any address. Ask for it before each call.
  uint64_t Answers(NodeId node) const;
  // Must be called if the directory has answered at `address`. If a failure has turned to an older
  // address, this one is used again.
  void Answered(const ReplicaKey& key, const std::string& address);
  // Must be called if the node could not be reached at `address`, or if another node answered
  // there. `answers_before` is the number of answers before the call. From then on Find returns the
  // next known address, if there is one. If the node has answered since, nothing changes.
  void Failed(NodeId node, const std::string& address, uint64_t answers_before);
  // Like Failed, if the node has answered at `address`, but not as this directory, or with a start
  // that does not count. Other directories of the node keep the address.
  void Misled(const ReplicaKey& key, const std::string& address, uint64_t answers_before);
  // True if an address was unknown or has failed since the last call. Other nodes may know better.
  bool TakeMiss();

  // Returns the newest address of each node, this one included, in the order of node ids.
  std::vector<KnownAddress> List() const;
  // Returns all addresses of the other nodes, in the order of node ids, each node's best one first.
  std::vector<KnownAddress> ListOthers() const;

 private:
  struct Directory {
    // Never empty; the newest first.
    std::vector<KnownAddress> known;
    size_t current = 0;
    // The address that the catalog names; empty if it has named none.
    std::string registered;

    const KnownAddress& in_use() const { return known[current]; }
    // Returns true if `word` is news about the newest process.
    bool Add(const KnownAddress& word);
    // Turns to the next address. Returns false if all have been tried.
    bool Turn();
  };

  struct Node {
    // Never empty; the best first.
    std::vector<Directory> directories;
    // The directory that the catalog names. It is the first one, unless it is zero.
    DirectoryId registered;
    uint64_t answers = 0;

    // The size of `directories` if the key is unknown.
    size_t IndexOf(const ReplicaKey& key) const;
    bool has_registered() const { return !registered.IsZero(); }
  };

  void Add(const KnownAddress& word, bool registered);
  void DropUnregisteredNode() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  NodeId self_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, Node> nodes_ ABSL_GUARDED_BY(mutex_);
  // Bounded by the catalog.
  std::set<ReplicaKey> retired_ ABSL_GUARDED_BY(mutex_);
  bool missed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum
