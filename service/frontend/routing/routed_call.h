// RoutedCall gets a client's call executed by the node that can do it, no matter which node the
// client has called. CallRoute (call_route.h) decides each step. RoutedCall carries the steps out:
// it looks up the partition, executes the call here or forwards it to another node, waits, and
// remembers the leader. Each kind of call derives from this class and defines how it is executed,
// how it is forwarded, and how its client is answered.
//
//   class Question : public RoutedCall {
//     std::expected<FoundPartition, CallError> Find() const override;
//     void TryHere() override;      // Must call Ended(...), now or later.
//     void TryAt(...) override;     // Must call Ended(...) too.
//     void Answer() override;       // The client gets the outcome of the last attempt.
//     void Refuse(const CallError& error) override;
//   };
//   std::make_shared<Question>(...)->Start();
//
// A call avoids unresponsive nodes (peer_liveness.h), also if a hint names one as the leader. It
// asks the other replicas instead. If one of them names that leader too, the call goes there,
// because the node may have been merely slow.
//
// Lifecycle: owned by shared_ptr. Completions hold a reference, so the call lives until its client
// is answered; `parts` must live as long. Thread: any, but one at a time, because each step begins
// after the one before it has ended.

#pragma once

#include <google/rpc/status.pb.h>

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/call_route.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/peer_calls.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// Whether the table of methods allows to repeat a request. `marked` is the condition of
// Repeat::kIfMarked.
template <typename Request>
bool MayRepeat(bool marked = false) {
  const Repeat repeat = MethodAt(PathOf<Request>()).repeat;
  return repeat == Repeat::kAlways || (repeat == Repeat::kIfMarked && marked);
}

class RoutedCall : public std::enable_shared_from_this<RoutedCall> {
 public:
  virtual ~RoutedCall() = default;
  RoutedCall(const RoutedCall&) = delete;
  RoutedCall& operator=(const RoutedCall&) = delete;

  // Must be called once. The client may be answered before this returns.
  void Start();

  // The error for a call whose client has gone, or whose node stops.
  static CallError Cancelled();

 protected:
  // The part of RouteRules that depends on the kind of call. `may_repeat` comes from MayRepeat.
  struct Rules {
    bool may_wait = true;
    bool may_repeat = false;
    bool any_replica = false;
    ChannelUse channel_use = ChannelUse::kForward;
  };

  RoutedCall(ClientParts& parts, CallOptions options, Rules rules);

  // Returns the partition whose leader must execute the call, or an error if there is no such
  // partition. Called again after each wait, because the topic may have been deleted meanwhile. The
  // error LEADER_NOT_AVAILABLE means that this node's catalog may be behind. The call waits for
  // it then (topic_ids.h).
  virtual std::expected<FoundPartition, CallError> Find() const = 0;
  virtual void TryHere() = 0;
  // `channel` leads to `target` and is connected.
  virtual void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) = 0;
  // Exactly one of these two is called, at the end. Answer tells the client how the last attempt
  // ended. Refuse tells it that no node was found that could execute the call; an earlier attempt
  // that ended as kUnknown may have been executed nevertheless.
  virtual void Answer() = 0;
  virtual void Refuse(const CallError& error) = 0;

  // Returns a completion that keeps this call alive, and passes its arguments to `method`.
  template <typename Derived, typename... Args>
  auto Then(void (Derived::*method)(Args...)) {
    return [self = shared_from_this(), method](Args... args) {
      (static_cast<Derived&>(*self).*method)(std::forward<Args>(args)...);
    };
  }

  // In TryAt: as ForwardCall, but the attempt ends with LeaderReplaced instead of waiting for a
  // node that no longer leads.
  template <typename Response, typename Request>
  void ForwardAttempt(PeerChannel& channel, const Caller* caller, Request request,
                      MonoTime deadline, UnaryDone<Response> done, Trailers* trailers = nullptr) {
    const Duration timeout = MarkForwarded(parts_, deadline, &request);
    channel.Call(PathOf<Request>(), PrincipalOf(caller), Serialized(request), timeout,
                 UntilReplaced(Parsing(std::move(done), trailers), PeerAnswer{LeaderReplaced()}));
  }
  // The same for the completion of an entry of an EntryForwarder.
  template <typename Entry, typename Done>
  auto EntryAttempt(Done done) {
    static const auto* const replaced = new google::rpc::Status(RpcStatusOf(LeaderReplaced()));
    return UntilReplaced(std::move(done), std::cref(*replaced),
                         std::cref(Entry::default_instance()));
  }
  template <typename Done, typename... Unanswered>
  auto UntilReplaced(Done done, Unanswered... unanswered) {
    return parts_.attempts.Guard(partition_.id, target_, GiveUpRule(), std::move(done),
                                 std::move(unanswered)...);
  }
  virtual GiveUp GiveUpRule() const;
  static grpc::Status LeaderReplaced();

  // Looks the partition up, and makes an attempt. TryHere and TryAt may call this later instead of
  // Ended, if they have sent nothing.
  void Begin();
  void Ended(AttemptResult result);
  // Ends the attempt with `error` as its status.
  void Fail(const CallError& error, AttemptResult result);
  // Gives the call to the shard of the partition, or refuses the client if the shard has no room.
  void PostOrRefuse(shard::ShardCall call);
  // Remembers what a replica or another node says about the leader.
  void Note(const shard::LeaderHint& hint);
  // Remembers the leader that a successful answer names. Otherwise a node without a replica would
  // begin each call at the former leader, which may have left the cluster.
  void NoteAnswered(NodeId leader, Epoch epoch);
  // Returns the result of a forwarded attempt that failed with `status`, and remembers the leader
  // that the status names. `proven` is true if the status proves that the attempt was not executed.
  AttemptResult ResultOf(const google::rpc::Status& status, bool proven);
  // The same for the answer of this node's shard.
  AttemptResult ResultOf(const shard::AppendResult& result);
  // Returns true if a forwarded attempt has reached the client port of the other node, or a node
  // of another cluster, which has not read it. Later attempts use the next address. ResultOf calls
  // this too.
  bool LeaveWrongPort(const google::rpc::Status& status);
  // ResultOf for a call that is safe to repeat. THROTTLED is not final then: a node that has too
  // much to do now may have time later.
  AttemptResult ResultOfRepeatable(const google::rpc::Status& status);

  const FoundPartition& partition() const { return partition_; }
  const CallOptions& options() const { return options_; }

  ClientParts& parts_;
  // How the last attempt ended, for a call whose client gets a gRPC status.
  grpc::Status status_;

 private:
  // Whether the call should spare this node's replica, because its answer would wait for the disk.
  bool AvoidsOwnDisk() const;
  AttemptResult AfterFilesLost();
  void Do(const CallRoute::Next& next);
  void Forward(NodeId target);
  // The hinted leader, unless the call avoids it.
  std::optional<NodeId> Leader() const;
  // The error if no node was found in time that could execute the call.
  CallError GivenUp() const;

  CallOptions options_;
  const RouteRules rules_;
  const ChannelUse channel_use_;
  FoundPartition partition_;
  std::optional<CallRoute> route_;
  // The nodes that were unresponsive at the last Begin.
  std::vector<NodeId> avoided_;
  // The leader that a replica has named, until the call has tried it.
  std::optional<NodeId> confirmed_;
  // The last attempt that was forwarded: its node, its way, and the node's answers before it.
  // `way_` is null during an attempt on this node.
  NodeId target_;
  std::shared_ptr<PeerChannel> way_;
  uint64_t answers_before_ = 0;
  // When a leader first refused the call because voters have lost files.
  MonoTime files_lost_at_ = kNever;
};

// Returns false if the shard has no room. Its answers wait for the fsync of a new epoch, so an
// append or a description ends without one if this node's disk hangs and another node leads.
bool PostToShard(ClientParts& parts, PartitionId partition, shard::ShardCall call);

// The options for routed calls that share one response. They leave it a third of the time, because
// thousands of errors, or the way to a distant client, take longer than the margin of TimeLeft.
CallOptions LeaveTimeToAnswer(CallOptions options, MonoTime now);

}  // namespace quorum::frontend
