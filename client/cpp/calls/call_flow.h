// CallFlow: one call of the client, with all its attempts.
//
// A node may be down, or may not lead the partition, so one attempt is often not enough. A flow
// chooses a node, waits for a connection to it, and lets the subclass send the request. After a
// failure, RetryPolicy decides whether and when the flow tries again, possibly at another node.
//
//   kConnecting --> kSending --> kDone
//        ^             | failed
//        |             v
//        +--------- kWaiting (back-off)
//
// The difficult failures are lost connections and time-outs, because the node may have executed the
// call. The flow remembers such an attempt (Error::earlier_unproven): if a later attempt is
// refused, the call as a whole may still have been executed. To have few such attempts, the flow
// sends a request only over an established connection. If no node can be reached, it is then
// certain that nothing was executed.
//
// Lifecycle: ClientCore::flows holds the flow from Start until the call is over. gRPC operations
// that have not completed hold it too. Thread: the event loop's.

#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/error.h"
#include "client/partition_name.h"

namespace quorum::client {

// A larger request is a transfer.
inline constexpr size_t kTransferBytesMin = 64 << 10;
// A transfer waits so long for its next message. 4 MiB take about half of that at 0.5 Mbit/s.
inline constexpr Duration kTransferPatience = std::chrono::seconds(120);

struct CallSettings {
  CallKind kind = CallKind::kRead;
  // The partition whose leader is asked first; empty: any node.
  std::optional<PartitionName> partition;
  CallOptions options;
  // An upper limit, in addition to ClientOptions::attempt_timeout, for the time that one node has
  // to answer a call that may be repeated.
  Duration attempt_time_max = std::chrono::hours(24);
  // Called after a failed attempt. If it returns false, the call ends with that failure even if
  // another attempt could help. Empty: always true.
  std::function<bool()> may_repeat = nullptr;
  // The request or its response may be large (CallFlow::SetTransfers).
  bool transfers = false;
  // The response is rarely large. The call becomes a transfer when it has lost two attempts.
  bool may_transfer = false;
  // No attempt follows an error that fails ProvesRefusal.
  bool repeats_only_refusals = false;
  // No attempt follows an error for which this returns true. May be empty.
  std::function<bool(const Error&)> is_final = nullptr;
  // The first attempt goes to the leader of this key, if KeyLeaders has a hint of it. Only for a
  // call that may be repeated.
  std::optional<CalledKey> key = {};
  // Once this is true, the call does not start, and ClientCore::CancelAbandoned ends it. May be
  // null.
  std::shared_ptr<const std::atomic<bool>> abandoned = nullptr;
  // The attempts of a GatheredCall may share a batch.
  bool gathers = false;
};

class CallFlow : public std::enable_shared_from_this<CallFlow> {
 public:
  // `core` outlives the flow.
  CallFlow(ClientCore& core, CallSettings settings);
  virtual ~CallFlow() = default;
  CallFlow(const CallFlow&) = delete;
  CallFlow& operator=(const CallFlow&) = delete;

  void Start();

  // Ends the call, at once or when the current attempt has ended. The error is a refusal
  // (ProvesRefusal) if certainly no attempt was executed.
  void Cancel();
  bool IsAbandoned() const { return settings_.abandoned != nullptr && settings_.abandoned->load(); }

  // Ends the current attempt if it is at `address` and may be repeated elsewhere.
  void LeaveSilent(const std::string& address);
  // Probes the node of the current attempt (channel_pool.h), because a caller waits for it.
  void ProbeNode();
  // Shortens the waits between attempts, unless a node asks for a longer one.
  void LimitBackoff(Duration time_max) { backoff_max_ = time_max; }
  // Whether the current attempt goes through another node although the leader's address is known.
  bool IsRelayedToKnownLeader() const;

 protected:
  // Starts an attempt. After Send has returned, the subclass calls either AttemptFailed or
  // Conclude(nullptr), exactly once.
  virtual void Send(NodeStubs& node) = 0;

  // Makes the current attempt fail soon.
  virtual void CancelSend() = 0;

  // Makes the current attempt fail soon with `why`, although the call goes on.
  virtual void Leave(Error why);

  // The call is over. `error` is null if it succeeded. Called once.
  virtual void Finish(const Error* error) = 0;

  void AttemptFailed(Error error);

  // The node should send something by `due`, and is probed while it is late. At the start of an
  // attempt that is at once. kNever ends the probes.
  void ExpectAnswer(MonoTime due);

  // A *transfer* moves so many bytes that a slow link looks like a frozen node, because probes wait
  // behind them (docs/client-contract.md, "Slow links"). So it leaves a silent node only once.
  void SetTransfers(bool transfers) { transfers_ = transfers; }
  bool transfers() const { return transfers_; }
  // The transfer is over, so the next one may leave a node again.
  void EndTransfer() { transfers_ = has_left_ = false; }

  // The attempt has worked and may go on for long, as a stream does. The next failure counts as the
  // first one, and the time-out starts again.
  void Progressed();
  // Only the time-out starts again. The waits between failures go on growing.
  void RestartTimeout();

  void Conclude(const Error* error);

  // True from Cancel on.
  bool cancelled() const { return cancelled_; }
  bool hinted() const { return hinted_; }

  ClientCore& core() { return core_; }
  const CallSettings& settings() const { return settings_; }
  // How long the next attempt may take, if the call may be repeated. Each attempt
  // that ran out of time doubles it. Otherwise a loaded cluster would get the same megabytes again
  // and again, and would answer none of them in time.
  Duration AttemptTime() const;
  // The time until the deadline; negative when it has passed. While the client has never reached a
  // node, the earlier contact deadline counts.
  Duration Left() const {
    return (core_.reached ? deadline_ : contact_deadline_) - core_.loop.Now();
  }

  // This flow as its subclass, for callbacks that must keep it alive while a gRPC operation runs.
  template <typename T>
  std::shared_ptr<T> SharedAs() {
    return std::static_pointer_cast<T>(shared_from_this());
  }

 private:
  enum class State { kConnecting, kSending, kWaiting, kDone };

  void BeginRound();
  void TryCandidate();
  void OnConnected(NodeStubs* node);
  // A change goes to a node that reaches its leader (leader_check.h).
  bool NeedsLeaderCheck() const;
  void OnLeaderChecked(bool passed);
  // The error of a round in which no node could be used.
  Error Unreached() const;
  // The wait before the next attempt; empty: give up.
  std::optional<Duration> DelayAfter(const Error& error);
  // An append or a change is not sent if less time than this is left.
  Duration SendTimeMin() const;
  // Updates the cache with what the error says about nodes and leaders.
  void LearnFrom(const Error& error);

  ClientCore& core_;
  const CallSettings settings_;
  // Made by Start, because it draws from the core's Prng, which belongs to the loop's thread.
  std::optional<RetryPolicy> retry_;
  MonoTime deadline_;
  // At most deadline_; see ClientOptions::contact_time_max.
  MonoTime contact_deadline_;
  // From then on, a change goes to any node, which waits for a leader or explains the outage.
  MonoTime leader_checks_end_;
  Duration backoff_max_ = Duration::max();
  State state_ = State::kConnecting;
  bool cancelled_ = false;
  int attempts_ = 0;
  // Attempts that ran out of their full time.
  int timeouts_ = 0;
  // Attempts that the client has ended, because no answer came.
  int lost_attempts_ = 0;
  // The current attempt is hinted, or may be forwarded to a silent node, so it is short.
  bool hurried_ = false;
  bool transfers_ = settings_.transfers;
  // The transfer has left a silent node.
  bool has_left_ = false;
  // True from the first Progressed on.
  bool worked_ = false;
  // Why the flow has cancelled the current attempt.
  std::optional<Error> left_for_;
  // True if an attempt ended without a proof that it was refused.
  bool unproven_ = false;
  // The last error that a server sent. If the attempts after it reach no node, the call ends with
  // this error, because it tells the caller more.
  std::optional<Error> judged_;
  // The nodes to try in this round, and the index of the next one.
  std::vector<std::string> candidates_;
  size_t next_candidate_ = 0;
  // The node of the current or the last attempt.
  std::string address_;
  // A hint has chosen that node, and the attempt is not over.
  bool hinted_ = false;
  MonoTime sent_at_;
  // Ends kWaiting. In kSending it probes the node.
  EventLoop::TimerId timer_;
};

}  // namespace quorum::client
