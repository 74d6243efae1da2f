// MarginPoll: asks the other nodes repeatedly how close the partitions that they lead are to the
// loss of their majority (transport/peers/voter_margin.h). Keeps the newest answer of each node.
//
// Thread: Ask and Sum from one thread; completions run on gRPC's. `channels` outlive the object.

#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/node.pb.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/transport/common/outstanding_calls.h"
#include "service/transport/common/peer_channels.h"
#include "service/transport/peers/voter_margin.h"

namespace quorum::transport {

class MarginPoll {
 public:
  // An older answer does not count, because voters may have been lost since.
  static constexpr Duration kAnswerAgeMax = std::chrono::seconds(5);

  MarginPoll(std::string cluster_id, const Clock& clock, PeerChannels& channels)
      : cluster_id_(std::move(cluster_id)), clock_(clock), channels_(channels) {}

  // Asks each of `nodes`, except those whose last question is still open, and forgets all other
  // nodes. Returns at once.
  void Ask(const std::vector<NodeId>& nodes);

  struct Heard {
    // The sum over all nodes whose answer is new enough.
    VoterMargin margin;
    std::vector<NodeId> nodes;
    // True if a question to each wanted node has ended, with an answer or with an error.
    bool complete = true;
  };
  Heard Sum(const std::vector<NodeId>& wanted) const;

  // Cancels the open questions. Asks nobody afterwards.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  struct Answer {
    bool asking = false;
    // The time at which the question was sent. The answer is at least as new.
    MonoTime asked_at;
    MonoTime of;
    bool given = false;
    // True once a question has ended, with an answer or without one.
    bool concluded = false;
    VoterMargin margin;
  };

  void OnAnswer(NodeId node, bool ok, const v1::DescribeVoterMarginResponse& response);

  const std::string cluster_id_;
  const Clock& clock_;
  PeerChannels& channels_;
  mutable Mutex mutex_;
  // One per node, so the size of the cluster bounds it.
  std::map<NodeId, Answer> answers_ ABSL_GUARDED_BY(mutex_);
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
