// Discovery: asks other nodes for addresses and for the leader of `__metadata` (DiscoverBrokers).
//
// The catalog holds the addresses of all nodes, but it is a log that needs a leader. A node that
// has just joined cannot read it. If all addresses have changed, it holds only old ones and cannot
// take new ones. And a node that was away may know only voters that are gone. So a node searches
// while its replica of `__metadata` hears from no leader, and while the address of a peer is
// unknown, or a call to it fails or times out.
//
// One question is awaited at a time, and each tells this node's own address. A pass asks the
// bootstrap nodes, and then some of the known addresses. The pause between two questions doubles
// with each pass. The address book and the replica get the answers. The replica then fetches from
// the nodes that were named, and believes them, until one of them names the leader.
//
// Thread: Round from one thread, Observe from any; completions run on gRPC's. `parts` outlive the
// object.

#pragma once

#include <grpcpp/support/status.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/cluster/known_address.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "base/time.h"
#include "quorum/v1/observer.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/founding.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/runtime/outstanding_calls.h"

namespace quorum::transport {

// The content of one DiscoverBrokers answer.
struct Discovered {
  std::vector<KnownAddress> addresses;
  // The leader of `__metadata` alone if the answer names it, else all nodes of the answer. The
  // replica asks a random one of these and of its voters. In a large cluster the responder probably
  // still follows a dead leader, and naming that one would cost another request timeout.
  std::vector<ReplicaKey> peers;
};

// `asked` is the address that answered. The address that the responder gives for itself is
// preferred, because `asked` may be a name that several nodes share.
Discovered ReadDiscovered(const v1::DiscoverBrokersResponse& response, const std::string& asked);

// True if this node's replica of `__metadata` finds its leader without help. A replica that has
// read no voters yet does not: it knows only the leader that it was told, whose disk may be lost.
bool FindsItsWay(const shard::PartitionDescription& metadata);

// Returns the voters that founded the cluster, if a replica of `__metadata` still knows them, or
// else an empty set. `first` is its oldest voter set. In a trimmed log that may be a later one.
VoterSet FoundersIn(const VoterSet& first, Offset log_start);

class Discovery {
 public:
  static constexpr Duration kPauseMin = std::chrono::milliseconds(20);
  static constexpr Duration kPauseMax = std::chrono::seconds(1);

  struct Parts {
    const Clock& clock;
    AddressBook& addresses;
    Founding& founding;
    // Gives peers to this node's replica of `__metadata`. May be called on any thread.
    std::function<void(std::vector<ReplicaKey>)> introduce;
    // Asks for a round, from any thread.
    std::function<void()> wake;
    // The nodes that are registered in this node's catalog. May be called on any thread.
    std::function<std::vector<ReplicaKey>()> registered;
  };

  // `self` is this process, with the address at which others reach it. `seed` varies the pauses.
  Discovery(std::string cluster_id, KnownAddress self, const std::vector<std::string>& bootstrap,
            uint64_t seed, Parts parts);

  // Takes the state of this node's replica of `__metadata`. Must be called a few times a second.
  void Observe(const shard::PartitionDescription& metadata);

  // Asks the next node if that is due. Returns at once, with the latest time for the next round.
  MonoTime Round();

  // Cancels the open calls. Asks nobody afterwards.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  // The next address to ask; absent if there is no reason to ask, or nobody.
  std::optional<std::string> Next() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<std::string> NextOfPass() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<std::string> NextIntroduction() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // The nodes that may name the founders to this one.
  std::vector<ReplicaKey> Witnesses(const ReplicaKey& leader) const;
  v1::DiscoverBrokersRequest MakeRequest() const;
  void OnStatus(const grpc::Status& status, const std::string& asked);
  void OnAnswer(const v1::DiscoverBrokersResponse& response, const std::string& asked);
  Duration NextPause() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndQuestion(uint64_t question);

  const std::string cluster_id_;
  const KnownAddress self_;
  // Without this node's own address.
  std::vector<std::string> bootstrap_;
  const Parts parts_;

  Mutex mutex_;
  // The replica needs help to find its leader.
  bool lost_ ABSL_GUARDED_BY(mutex_) = true;
  // The leader whose log the replica holds; absent while it is lost.
  std::optional<ReplicaKey> leader_ ABSL_GUARDED_BY(mutex_);
  // The number of the newest question.
  uint64_t question_ ABSL_GUARDED_BY(mutex_) = 0;
  MonoTime ask_at_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  // The passes since the node last had no reason to ask.
  int passes_ ABSL_GUARDED_BY(mutex_) = 0;
  // The rest of the present pass, and the place of the next one among the known addresses.
  std::deque<std::string> pass_ ABSL_GUARDED_BY(mutex_);
  size_t next_known_ ABSL_GUARDED_BY(mutex_) = 0;
  // The bootstrap addresses that have neither answered nor refused, and how often each was asked.
  std::map<std::string, int> unheard_ ABSL_GUARDED_BY(mutex_);
  Prng prng_ ABSL_GUARDED_BY(mutex_);
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
