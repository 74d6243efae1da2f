// MarginPoll: asks the other nodes repeatedly for their reports (margin_report.h), and keeps the
// newest one of each. The questions use the connections that carry votes. So they also show which
// nodes this one could ask for a vote.
//
// Thread: Ask and Collect from one thread; completions run on gRPC's. `channels` outlive the
// object.

#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/transport/peers/margin_answers.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {

class MarginPoll {
 public:
  using Heard = MarginAnswers::Heard;

  MarginPoll(std::string cluster_id, NodeId self, const Clock& clock, PeerChannels& channels)
      : cluster_id_(std::move(cluster_id)), self_(self), clock_(clock), channels_(channels) {}

  // Asks the nodes that MarginAnswers::Begin chooses. Returns at once.
  void Ask(const std::set<NodeId>& nodes, const std::set<NodeId>& partners,
           std::optional<MonoTime> wanted_as_of);

  Heard Collect(const std::set<NodeId>& wanted) const;

  // Cancels the open questions. Asks nobody afterwards.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  void AskOne(NodeId node, bool count_again);

  const std::string cluster_id_;
  const NodeId self_;
  const Clock& clock_;
  PeerChannels& channels_;
  mutable Mutex mutex_;
  MarginAnswers answers_ ABSL_GUARDED_BY(mutex_);
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
