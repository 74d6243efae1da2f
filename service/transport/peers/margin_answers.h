// MarginAnswers: the newest report of each other node on how close its partitions are to losing
// their majority (margin_report.h), and the choice of the nodes to probe next.
//
// If every node asked all others each second, the calls of a cluster would grow with the square of
// its size. But only the *partners* of a node, with which it shares a partition, decide whether it
// may stop. The reports of the other nodes only add to the metrics of the whole cluster. So these
// nodes are probed round-robin, as long as they respond and have nothing to report.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/transport/peers/margin_report.h"

namespace quorum::transport {

// How another node answers the probes of this one.
struct PeerReach {
  // It has answered the last probe.
  bool reached = false;
  // Its latest answers, and those among them that came late, as after a lost packet.
  uint32_t answers = 0;
  uint32_t late = 0;
};

class MarginAnswers {
 public:
  // An older answer does not count, because voters may have been lost since.
  static constexpr Duration kAnswerAgeMax = std::chrono::seconds(5);
  // How many of the round-robin nodes are probed at a time.
  static constexpr size_t kRoundRobinProbes = 32;
  // How many responses PeerReach covers. One is late if it took kLateBy longer than the fastest,
  // which is TCP's minimum retransmission timeout.
  static constexpr size_t kTimedAnswers = 20;
  static constexpr Duration kLateBy = std::chrono::milliseconds(200);

  struct Probe {
    NodeId node;
    // Asks the node to recompute its report, which is missing or older than `wanted_as_of`.
    bool count_again = false;
  };
  // Chooses among `nodes`, and forgets all others. A node whose last probe is still in flight is
  // not chosen. End must follow for each probe.
  std::vector<Probe> Begin(const std::set<NodeId>& nodes, const std::set<NodeId>& partners,
                           std::optional<MonoTime> wanted_as_of, MonoTime now);
  // `response` is null if the probe has failed.
  void End(NodeId node, const v1::DescribeVoterMarginResponse* response, MonoTime now);

  struct Heard {
    // The answers that are new enough.
    std::map<NodeId, MarginReport> reports;
    // For the report of this node; see MarginReport.
    std::map<NodeId, std::optional<MonoTime>> reached;
    // The same nodes, for diagnostics.
    std::map<NodeId, PeerReach> peers;
    // True if a probe to each wanted node has ended, with an answer or with an error.
    bool complete = true;
  };
  Heard Collect(const std::set<NodeId>& wanted, MonoTime now) const;

 private:
  struct Answer {
    bool asking = false;
    // The time at which the newest probe was sent.
    MonoTime asked_at;
    // True once a probe has ended, and whether the last one has ended without an answer.
    bool concluded = false;
    bool failed = false;
    // The newest answer, and the time of its probe.
    std::optional<MarginReport> report;
    MonoTime of;
    // How long the latest answers took, oldest first.
    std::vector<Duration> times;
  };

  // One per node, so the size of the cluster bounds it.
  std::map<NodeId, Answer> answers_;
};

// Why clients are better served by another node; empty if they are not. Only `peers` count. A node
// is cut off if it reaches none of them, only a minority of the cluster, or fewer than one of them
// does. So a node that is down counts against nobody, and cut links never rule out all nodes of a
// majority.
std::string WhyCutOff(const MarginAnswers::Heard& heard, NodeId self,
                      const std::set<NodeId>& peers);

}  // namespace quorum::transport
