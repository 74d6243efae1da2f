// MarginReport: what a node tells the others about once a second (proto/quorum/v1/node.proto). It
// holds the *margin*: how many of the partitions that the node leads are short of voters, or one
// failure away from losing their majority. It also says which nodes it can reach.
//
// The clocks of two nodes cannot be compared, so times are sent as ages. The receiver subtracts
// them from the time at which it sent its probe. So a report never seems fresher than it is.
//
// Thread: plain values; the board from any.

#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "quorum/v1/node.pb.h"
#include "service/transport/peers/voter_margin.h"

namespace quorum::transport {

struct MarginReport {
  // The assumed age of a report that states none. Earlier versions recompute it about once a
  // second.
  static constexpr Duration kUnnamedAge = std::chrono::milliseconds(2500);

  VoterMargin margin;
  // `margin` shows everything that has happened before this time.
  MonoTime as_of;
  // For each node that was asked, the time of the last probe; absent if that has failed. Empty in
  // the report of an earlier version, and incomplete in that of another node (EncodeReport).
  std::map<NodeId, std::optional<MonoTime>> reached;
};

// `asker` gets only the rows of `reached` that it needs: its own, and the failures. All rows would
// make the traffic of a cluster grow with the cube of its size. Node 0 gets all.
void EncodeReport(const MarginReport& report, NodeId asker, MonoTime now,
                  v1::DescribeVoterMarginResponse* message);
MarginReport DecodeReport(const v1::DescribeVoterMarginResponse& message, MonoTime asked_at);

// Holds the newest report of this node for NodeService, which sends it to other nodes.
class VoterMarginBoard {
 public:
  // `clock` must outlive the board.
  explicit VoterMarginBoard(const Clock& clock) : clock_(clock) {}

  void Set(MarginReport report) {
    MutexLock lock(&mutex_);
    report_ = std::move(report);
  }

  // Fills in all fields except the node id. Returns false before the first report.
  bool Answer(const v1::DescribeVoterMarginRequest& request,
              v1::DescribeVoterMarginResponse* response);

  // True if a node has asked for newer counts since the last call.
  bool TakeRecountRequest() { return recount_requested_.exchange(false); }

 private:
  const Clock& clock_;
  std::atomic<bool> recount_requested_{false};
  Mutex mutex_;
  std::optional<MarginReport> report_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
