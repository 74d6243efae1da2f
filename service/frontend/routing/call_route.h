// CallRoute decides what happens next to a client's call that not every node can execute. An
// append, for example, can only be executed by the leader of the partition.
//
// The problem: a client may send its call to any node. That node knows the leader only from a hint,
// which may be old, and the leader may change or become unreachable at any moment. The obvious way
// is to send the call to the hinted leader, and to send it again after each error until one node
// succeeds. That way can execute an append twice, because a lost connection or a time-out does not
// tell whether the other node has executed the call.
//
// The idea: each attempt ends with an AttemptResult, which says what is proven about it. A call is
// sent again only after an attempt that was certainly not executed, or if executing the call twice
// is harmless. Otherwise the client is told that the outcome is unknown.
//
// This class only decides: execute the call here, forward it to another node, wait, answer, or give
// up. RoutedCall (routed_call.h) does it. This class does not use gRPC, so that
// call_route_model_test can test the rules in a model of a lossy network.
//
//   CallRoute route(rules, replicas, deadline);
//   CallRoute::Next next = route.Begin(leader, now);
//   // Do what `next` says. After an attempt:
//   next = route.After(AttemptResult::kElsewhere, leader, now);
//
// The table of methods (dispatch/methods.cc) says which calls are sent again after an unknown
// outcome. The kinds of calls differ only in two more points:
//
//   call                          executed by                    if it may not be forwarded
//                                                                and no leader is known
//   Append, AppendBatch           leader                         waits (*)
//   InitProducer (name)           leader                         waits (*)
//   change of catalog             controller                     waits (*)
//   TrimTopic                     leader                         waits (*)
//   RefillReplica                 the named node                 fails at once
//   ElectLeader                   leader                         fails at once
//   ListOffsets, DescribeQuorum   leader, or any with stale_ok   fails at once
//   Tail                          any replica                    fails at once
//
// (*) Fails at once if another node has forwarded the call, because that node waits instead.
//
// Guarantees:
//   1. After kDone, kRefused and kUnknownAndFinal the only step is kAnswer. So it is after
//      kUnknown, unless rules.may_repeat is set.
//   2. kForward never names this node, and is never returned if rules.may_forward is false.
//   3. After `deadline` no further attempt begins.
//   4. At most three attempts follow each other without a wait.
//
// Thread: one at a time.

#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace quorum::frontend {

struct RouteRules {
  NodeId self;
  // False if another node has forwarded the call already, or if the client forbids it.
  bool may_forward = true;
  // If false, the call ends at once when no node is known that can execute it. For example, a
  // forwarded call does not wait, because the node that forwarded it waits and tries again.
  bool may_wait = true;
  // Executing the call twice is harmless.
  bool may_repeat = false;
  // Every replica can execute the call, so this node's own replica is asked before the leader.
  bool any_replica = false;
};

// How an attempt ended.
enum class AttemptResult {
  kDone,
  // Not executed, and never will be. Another node may be able to: the one that was asked does not
  // lead, or has no replica.
  kElsewhere,
  // There was no connection, so nothing was sent.
  kNotSent,
  // Not executed, and any other node would refuse it too.
  kRefused,
  // The call may have been executed, or may still be executed.
  kUnknown,
  // The same, and no further attempt is safe or could settle it.
  kUnknownAndFinal,
};

class CallRoute {
 public:
  enum class Step {
    // Try it on this node.
    kHere,
    // Send it to `target`.
    kForward,
    // Do nothing for `wait`, then call Begin again.
    kWait,
    // Tell the client how the last attempt ended.
    kAnswer,
    // Tell the client that no node was found that could execute the call.
    kGiveUp,
  };
  struct Next {
    Step step = Step::kGiveUp;
    NodeId target;
    Duration wait = Duration::zero();
  };

  // `replicas` are the nodes that hold the partition according to the catalog. They are asked in
  // turn while no leader is known.
  CallRoute(const RouteRules& rules, std::vector<NodeId> replicas, MonoTime deadline);

  // Replaces the replicas, because the partition may move while the call waits.
  void SetReplicas(std::vector<NodeId> replicas) { replicas_ = std::move(replicas); }

  // Returns the first step, and the step after each wait. `leader` is the newest hint.
  Next Begin(std::optional<NodeId> leader, MonoTime now);

  // Returns the step after an attempt. `leader` is the newest hint, which may come from the answer
  // to that attempt.
  Next After(AttemptResult result, std::optional<NodeId> leader, MonoTime now);

 private:
  Next Attempt(std::optional<NodeId> leader);
  Next Wait(MonoTime now);
  NodeId NextReplica();

  const RouteRules rules_;
  std::vector<NodeId> replicas_;
  const MonoTime deadline_;
  // Where the last attempt went.
  std::optional<NodeId> target_;
  // The hinted leader that was unreachable, or said that it does not lead. The next attempt goes to
  // another replica, which may know the new leader.
  std::optional<NodeId> unreachable_;
  size_t next_replica_ = 0;
  // Attempts since the last wait.
  int attempts_ = 0;
  Duration backoff_ = kBackoffMin;
  // The sum of all waits.
  Duration waited_ = Duration::zero();

  static constexpr Duration kBackoffMin = std::chrono::milliseconds(5);
  static constexpr Duration kBackoffMax = std::chrono::milliseconds(100);
  // A leader that hands over has a successor within kHandOverTime. Until then the waits stay short,
  // because the last one adds to the pause that the client sees.
  static constexpr Duration kHandOverTime = std::chrono::milliseconds(300);
  static constexpr Duration kHandOverBackoffMax = std::chrono::milliseconds(20);
  static constexpr int kAttemptsInARowMax = 3;
};

}  // namespace quorum::frontend
