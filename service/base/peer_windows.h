// PeerWindows: how many bytes this process may ask a peer for, so that the answer arrives in time.
//
// The problem: a request has a fixed deadline. An answer that misses it is thrown away although the
// line has carried it, and the next answer waits behind it. Sixteen lanes and the downloads share
// one line, so each answer may be small and all of them together still come too late.
//
// The idea: all requests to a peer share one *window*, the bytes that the line carries in a quarter
// of the fetch timeout. A *flow* is the series of requests of one lane, or of one download. A flow
// is *hungry* if an answer has lately used half of what it could. Hungry flows divide the window
// among them. Any other flow gets the share of one lane, because all lanes may get records at once.
// The window begins small, and follows the bytes that arrive while a request waits.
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
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum {

struct WindowLimits {
  // The window of a peer that has sent nothing yet. At 1 Mbit/s it takes a quarter of a second.
  size_t window_first = 32 << 10;
  // No request asks for less, because the headers of an answer have a few hundred bytes.
  size_t grant_min = 1 << 10;
};

class PeerWindows {
 public:
  // The Fetches of a lane, or the download of a partition.
  using Flow = std::variant<Lane, PartitionId>;

  // The same for all requests of a process.
  struct Rules {
    WindowLimits limits;
    uint32_t lane_count = 1;
    Duration fetch_timeout;
  };

  // The right of one request.
  struct Budget {
    ReplicaKey peer;
    Flow flow;
    size_t bytes = 0;
    // The flow expects bytes at once. Otherwise the peer may hold the request until it has some.
    bool backlogged = false;
    MonoTime at;
    // All bytes that had come from the peer by then.
    uint64_t arrived_before = 0;
    size_t window = 0;
  };

  struct Arrival {
    size_t bytes = 0;
    // The answer has bytes of the catalog, which a node needs before all others.
    bool of_catalog = false;
    // The peer may have held the request for long, so its time says nothing about the line.
    bool may_have_waited = false;
  };

  // The grant has at most `bytes_max`.
  Budget Ask(const Rules& rules, const ReplicaKey& peer, const Flow& flow, size_t bytes_max,
             MonoTime now);
  // Call this once for each grant. `arrival` is absent if the request has failed.
  void End(const Rules& rules, const Budget& grant, const std::optional<Arrival>& arrival,
           MonoTime now);

 private:
  // The last answer of a flow that was full, or its last request that timed out.
  struct Demand {
    // Zero after a time-out.
    size_t bytes = 0;
    bool of_catalog = false;
    MonoTime at;
  };
  struct Link {
    size_t window = 0;
    uint64_t arrived = 0;
    MonoTime asked_at;
    // The shortest time of any answer, which stands for the round trip.
    Duration fastest = Duration::max();
    // An entry goes after one fetch timeout.
    std::map<Flow, Demand> demands;
  };

  Link& LinkTo(const Rules& rules, const ReplicaKey& peer, MonoTime now)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  // A new line drops those that nobody has used for minutes.
  std::map<ReplicaKey, Link> links_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
