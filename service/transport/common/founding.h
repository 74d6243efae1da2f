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
// Thread: any.

#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/voter_set.h"

namespace quorum::transport {

// Returns the hash of a set of founding voters. It is never 0, and the same in every version.
uint64_t FoundingIdOf(const VoterSet& voters);

class Founding {
 public:
  // Sets the voters that founded this node's cluster. Only the first call has an effect.
  void Learn(const VoterSet& voters);

  // The hash of the founding voters; 0 while they are not known.
  uint64_t id() const { return id_.load(); }
  // The voters as text, such as "1@8c1f0c52 2@e2b7d6b4"; empty while they are not known.
  std::string voters() const;
  // Empty while they are not known.
  VoterSet founders() const;

  // Whether to serve a request of node `from`, whose hash is `id`. The hash 0 is always accepted.
  bool Accepts(NodeId from, uint64_t id);

  // One of these must be called when another node has served a request of this node, or has refused
  // it because of other founding voters. `answer` is the message of the refusal.
  void OnServed() { served_ = true; }
  void OnRefused(const std::string& answer);

  // Returns why this node does not belong to the cluster of the other nodes, or an empty text if it
  // does. If any node has served this one, the result is empty: then a node that refuses is the one
  // that was founded by mistake.
  std::string Fault() const;

 private:
  std::atomic<uint64_t> id_{0};
  std::atomic<bool> served_{false};
  std::atomic<uint64_t> refusals_{0};
  mutable Mutex mutex_;
  std::string voters_ ABSL_GUARDED_BY(mutex_);
  VoterSet founders_ ABSL_GUARDED_BY(mutex_);
  std::string refused_by_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
