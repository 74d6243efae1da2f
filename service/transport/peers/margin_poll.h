// MarginPoll: asks the other nodes repeatedly for their reports (margin_report.h), and keeps the
// newest one of each. The questions use the connections that carry votes. So they also show which
// nodes this one could ask for a vote.
//
// Thread: Ask and Collect from one thread; completions run on gRPC's. `channels` outlive the
// object.

#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/node.pb.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/transport/common/outstanding_calls.h"
#include "service/transport/common/peer_channels.h"
#include "service/transport/peers/margin_report.h"

namespace quorum::transport {

class MarginPoll {
 public:
  // An older answer does not count, because voters may have been lost since.
  static constexpr Duration kAnswerAgeMax = std::chrono::seconds(5);

  MarginPoll(std::string cluster_id, const Clock& clock, PeerChannels& channels)
      : cluster_id_(std::move(cluster_id)), clock_(clock), channels_(channels) {}

  // Asks each of `nodes`, except those whose last question is still open, and forgets all other
  // nodes. A node whose counts are older than `wanted_as_of` is asked to count again. Returns at
  // once.
  void Ask(const std::vector<NodeId>& nodes, std::optional<MonoTime> wanted_as_of);

  struct Heard {
    // The answers that are new enough.
    std::map<NodeId, MarginReport> reports;
    // For the report of this node; see MarginReport.
    std::map<NodeId, std::optional<MonoTime>> reached;
    // True if a question to each wanted node has ended, with an answer or with an error.
    bool complete = true;
  };
  Heard Collect(const std::vector<NodeId>& wanted) const;

  // Cancels the open questions. Asks nobody afterwards.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  struct Answer {
    bool asking = false;
    // The time at which the newest question was sent.
    MonoTime asked_at;
    // True once a question has ended, and whether the last one has ended without an answer.
    bool concluded = false;
    bool failed = false;
    // The newest answer, and the time of its question.
    std::optional<MarginReport> report;
    MonoTime of;
  };

  void AskOne(NodeId node, bool count_again);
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
