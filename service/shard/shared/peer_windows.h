// PeerWindows: flow control for Fetch and FetchSnapshot. It says how many bytes this process may
// request from a peer, so that the response arrives in time.
//
// The problem: a request has a fixed deadline. A response that misses it is discarded although the
// link has carried it, and the next response waits behind it. The fetch sessions of all lanes (hash
// buckets of partitions) and the snapshot downloads share one network link, so each response may be
// small and all together still come too late.
//
// The idea: all requests to a peer share one *window*, the bytes that the link carries in a quarter
// of the fetch timeout. A *flow* is the requests of one fetch session, or of one download. A flow
// is *backlogged* if a recent response has used at least half of its *budget*, the byte limit of
// its request. Backlogged flows divide the window among them. Any other flow gets a share in
// proportion to its lanes, because all lanes may get records at once. The window begins small, and
// adapts to the throughput that is measured during each request.
//
// Windows and budgets count the bytes that travel. A backlog of compressed batches may have more
// plain bytes than its budget, or it would never fill the link, and the window would not grow.
//
// Thread: any. Each call takes a short lock.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

struct WindowLimits {
  // The window of a peer that has sent nothing yet. At 1 Mbit/s it takes a quarter of a second.
  size_t window_first = 32 << 10;
  // No request asks for less, because the headers of a response have a few hundred bytes.
  size_t grant_min = 1 << 10;
};

class PeerWindows {
 public:
  // A fetch session, identified by its first lane, or the snapshot download of a partition.
  using Flow = std::variant<Lane, PartitionId>;

  // The same for all requests of a process.
  struct Rules {
    WindowLimits limits;
    uint32_t lane_count = 1;
    Duration fetch_timeout;
  };

  // The bytes that one request may ask for.
  struct Budget {
    ReplicaKey peer;
    Flow flow;
    size_t bytes = 0;
    // The peer should have data ready. Otherwise the request may be a long poll.
    bool backlogged = false;
    MonoTime at;
    // The total bytes received from the peer at the time `at`.
    uint64_t arrived_before = 0;
    size_t window = 0;
    // The plain size of `bytes`, if they compress like the flow's last response.
    size_t plain_bytes = 0;
  };

  struct Arrival {
    size_t bytes = 0;
    // The response has bytes of the metadata log, which a node needs before all others.
    bool of_catalog = false;
    // The request may have been a long poll, so its latency says nothing about the link.
    bool may_have_waited = false;
    // The response has a chunk of a batch that exceeded an earlier budget.
    bool has_chunk = false;
    // The credit that the responses of a standing Fetch have used since the request, apart from
    // `bytes`. Many small ones exhaust a budget as one large one does.
    size_t sent_ahead = 0;
    // The part of `bytes` that compression has kept off the link. If it counted as throughput, the
    // window would outgrow the link, and values that do not compress would then time out.
    size_t saved = 0;
  };

  // The budget has at most `bytes_max`. `lanes` is the number of lanes in the fetch session.
  Budget Ask(const Rules& rules, const ReplicaKey& peer, const Flow& flow, size_t bytes_max,
             MonoTime now, size_t lanes = 1);
  // Call this for each response. `arrival` is absent if the request has failed.
  void End(const Rules& rules, const Budget& budget, const std::optional<Arrival>& arrival,
           MonoTime now);
  // The shortest time that a request to the peer has taken; Duration::max() before the first.
  Duration RoundTrip(const ReplicaKey& peer);
  // The bytes that have counted as throughput of the link from the peer.
  uint64_t Arrived(const ReplicaKey& peer);

 private:
  // A flow's last response that used half of its budget, or its last request that timed out.
  struct Demand {
    // Zero after a timeout.
    size_t bytes = 0;
    bool of_catalog = false;
    MonoTime at;
    // The plain bytes for each byte that has travelled.
    size_t expansion = 1;
  };
  struct Link {
    size_t window = 0;
    uint64_t arrived = 0;
    MonoTime asked_at;
    // The shortest time of any response, as an estimate of the round-trip time.
    Duration fastest = Duration::max();
    // An entry expires after one fetch timeout.
    std::map<Flow, Demand> demands;
  };

  Link& LinkTo(const Rules& rules, const ReplicaKey& peer, MonoTime now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  // Adding a link evicts those that have been idle for minutes.
  std::map<ReplicaKey, Link> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
