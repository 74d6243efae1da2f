// Founding knows the voters that founded the cluster to which this node's data directory belongs.
//
// The problem: the cluster id is a name that an operator chooses, so two clusters can have the same
// id by mistake. That happens if one node is formatted with other --initial-voters than the rest,
// or with itself as the only voter. Both clusters then have leaders for the same partitions. Their
// nodes must not vote for each other or replicate from each other, because the logs are different.
//
// So each request between nodes carries a hash of the founding voters. A node that was founded by
// other voters refuses the request, and names its own founding voters in the error.
//
// A node that was formatted to join a cluster does not know the founding voters at first. It reads
// them from the beginning of the log of `__metadata`, or asks the leader that it follows if that
// beginning is gone. Until then it accepts all requests, and other nodes accept its requests. The
// present voters may be others, so each node stores the founders (server/node/peers_file.h).
//
// A founding of several nodes needs a majority, so a node that has it by mistake commits nothing. A
// node that was founded alone is its own majority, and would acknowledge records beside the cluster
// that it was meant for. So it becomes a *stray* when another founding names it as a voter, and
// serves nobody from then on. A single mistaken node must not stop a cluster that has grown from
// one founder. So once another node has registered, only a leader of the other founding counts, and
// once `__metadata` has further voters, nobody does.
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/mutex.h"

namespace quorum {

// Returns the hash of a set of founding voters. It is never 0, and the same in every version.
uint64_t FoundingIdOf(const VoterSet& voters);

// A stray gives this reason to its operator and to its clients.
inline constexpr char kStrayReason[] =
    "this node was bootstrapped alone, but another cluster with the same id lists it as a voter, "
    "so it rejects all requests. To add it to that cluster, empty its data directory and run "
    "`quorumd format --join`. If the other nodes are the mistake, stop them and this node, and "
    "delete the file `stray` in its data directory";

class Founding {
 public:
  // How far a cluster has grown beyond its only founder.
  enum class Growth { kAlone, kHasObservers, kHasVoters };

  // Sets the voters that founded this node's cluster. Only the first call has an effect.
  void Learn(const VoterSet& voters);

  // The hash of the founding voters; 0 while they are not known.
  uint64_t id() const { return id_.load(); }
  // The voters as text, such as "1@8c1f0c52 2@e2b7d6b4"; empty while they are not known.
  std::string voters() const;
  // Empty while they are not known.
  VoterSet founders() const;

  // Whether to serve a request of node `from`, whose hash is `id`. Only a stray refuses the hash 0.
  bool Accepts(NodeId from, uint64_t id);

  // One of these must be called when another node has served a request of this node, or has refused
  // it because of other founding voters. `answer` is the message of the refusal, and `voters` are
  // the founders that it names, in the form of voters().
  void OnServed() { served_ = true; }
  void OnRefused(const std::string& answer, const std::string& voters = "");

  // A request of another founding was addressed to the voter `to`. If that has another directory
  // than this node, only a leader's request counts, because a single mistaken node elects nobody.
  void OnAddressed(const ReplicaKey& to, bool by_leader);
  // Must be called only with the knowledge of a complete catalog.
  void SetGrowth(Growth growth);
  // Nothing takes this back.
  void MarkStray();
  bool stray() const { return stray_.load(); }

  // Returns why this node does not belong to the cluster of the other nodes, or an empty text if it
  // does. If any node has served this one, the result is empty: then a node that refuses is the one
  // that was founded by mistake.
  std::string Fault() const;

 private:
  // Another founding names the only founder of this one.
  void NoteNamed(bool by_leader) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::atomic<uint64_t> id_{0};
  std::atomic<bool> served_{false};
  std::atomic<uint64_t> refusals_{0};
  std::atomic<bool> stray_{false};
  mutable Mutex mutex_;
  std::string voters_ ABSL_GUARDED_BY(mutex_);
  VoterSet founders_ ABSL_GUARDED_BY(mutex_);
  std::string refused_by_ ABSL_GUARDED_BY(mutex_);
  // Absent until the catalog is read. Until then, the next two keep what NoteNamed was told.
  std::optional<Growth> growth_ ABSL_GUARDED_BY(mutex_);
  bool named_ ABSL_GUARDED_BY(mutex_) = false;
  bool named_by_leader_ ABSL_GUARDED_BY(mutex_) = false;
};

// A forwarded call names the founding of its sender in this header, because the address of a dead
// node may lead to another cluster with the same id.
inline constexpr char kFoundingHeader[] = "quorum-founding";

// The value of that header. Empty if `founding` is null, or does not know its voters yet.
inline std::string FoundingTextOf(const Founding* founding) {
  return founding == nullptr || founding->id() == 0 ? "" : std::to_string(founding->id());
}

}  // namespace quorum
