// CallBacklog holds the calls of clients that arrive at a poller faster than it can start them.
//
// gRPC reads a socket only when the poller has no event left. If every call started at once, the
// excess of an overload would wait in the sockets. There its age is unknown, and the answers of
// other nodes wait behind it, until no call ends before its deadline. So the poller starts a few
// calls, and then finishes what it can of the running ones, and reads the sockets again.
//
// Guarantees:
//   1. Calls start in the order of their arrival, except that between two turns each connection
//      may start a few urgent ones at once. So the renewal of a lease overtakes a flood of reads.
//      A queue for each connection would give a peer or a proxy only the share of one client.
//   2. A call is refused only if the backlog has lasted for longer than the call's whole timeout.
//      So a burst that the node can serve in time loses no call, and one without a deadline is
//      never refused.
//   3. After that time, refusals begin when most calls have waited for three quarters of their
//      timeout. A call without a deadline counts as timely. They end once the backlog has
//      been empty for a 32nd of that timeout, or runs empty without a recent refusal.
//   4. Meanwhile the surplus is refused on arrival, which costs less than half as much as after a
//      wait, and the backlog stays short. A call with twice that timeout or more is refused only
//      after it has waited for an eighth of its own.
//   5. A full backlog starts its oldest call, so a burst of any size loses none. But its calls
//      count as late in 3.
//
// Thread: one poller.

#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/time.h"
#include "service/rpc/server_call.h"

namespace quorum::transport {

// Must ensure that the call is finished. Nothing of the request has been read.
using CallHandler = std::function<void(ServerCall&)>;

enum class CallLoad {
  kOrdinary,
  // A few of these overtake the backlog.
  kUrgent,
  // It carries many operations, and takes the rest of its turn. The backlog reads no request, so it
  // does not know how many.
  kBatch,
};

class CallBacklog {
 public:
  static constexpr int kCallsPerTurn = 32;
  // To refuse thousands at once would take seconds, in which no call starts and no vote is read.
  static constexpr int kRefusalsPerTurn = 3 * kCallsPerTurn;
  // For each connection. Together they take at most half of the next turn, because the Puts of many
  // connections would otherwise bypass the backlog, and no overload would be refused.
  static constexpr int kUrgentCallsPerTurn = 4;

  // `ask_for_turn` must arrange one call of Turn, for when the poller has no event ready.
  CallBacklog(const Clock& clock, size_t calls_max, std::function<void()> ask_for_turn)
      : clock_(clock), calls_max_(calls_max), ask_for_turn_(std::move(ask_for_turn)) {}

  // Gives the call to `handler`, now or later, or ends it. `handler` must live until then.
  void Add(ServerCall& call, const CallHandler& handler, CallLoad load);
  void Turn();
  // For a server that stops, because only a handler can end its call gracefully.
  void StartAll();

 private:
  struct Waiting {
    ServerCall* call;
    const CallHandler* handler;
    CallLoad load;
    MonoTime since;
  };

  void AskForTurn();
  void CountStart(CallLoad load) { starts_left_ = load == CallLoad::kBatch ? 0 : starts_left_ - 1; }
  // Called when a call joins an empty backlog.
  void Begin(MonoTime now);
  // These three apply guarantees 2 to 4. A call without a deadline has the longest timeout.
  void NoteWait(Duration timeout, bool is_late, MonoTime now);
  bool IsSurplus(Duration timeout, Duration wait, int share, MonoTime now) const;
  bool IsSurplusOnArrival(Duration timeout, MonoTime now) const;
  void Refuse(ServerCall& call, MonoTime now);
  // Starts or ends the oldest call. If `is_full`, it cannot keep its place.
  void TakeOldest(bool is_full);

  const Clock& clock_;
  const size_t calls_max_;
  const std::function<void()> ask_for_turn_;
  bool awaits_turn_ = false;
  std::deque<Waiting> waiting_;
  // Since when calls have waited, or been refused. A turn is asked for as long as any waits.
  MonoTime began_;
  MonoTime refused_at_;
  MonoTime taken_at_;
  // By how many the recent calls that were close to their deadline outnumber the others.
  int late_majority_ = 0;
  // Present while the surplus is refused: the timeout of the calls that were late.
  std::optional<Duration> overload_timeout_;
  int starts_left_ = kCallsPerTurn;
  int refusals_left_ = 0;
  // The urgent calls that have started at once since the last turn.
  int overtaken_ = 0;
  // The urgent calls since the last turn, by the remote address of their connection.
  absl::flat_hash_map<std::string, int> urgent_calls_;
};

}  // namespace quorum::transport
