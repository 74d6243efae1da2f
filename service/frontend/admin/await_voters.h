// AwaitVoters waits until the leaders of partitions have committed the changes that AddVoter or
// RemoveVoter has written into the catalog. It asks the leaders again and again, as a client of
// DescribeQuorum would, so a change of a leader does not disturb it.
//
// Thread: any.

#pragma once

#include <google/protobuf/repeated_ptr_field.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <vector>

#include "base/ids.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

using VoterResults = google::protobuf::RepeatedPtrField<v1::VoterChangeResult>;
// The results are valid only if the status is OK.
using VotersDone = std::function<void(const grpc::Status&, VoterResults)>;

struct VoterGoal {
  // True: the nodes must become voters. False: they must leave.
  bool add = true;
  // One for each result.
  std::vector<NodeId> nodes;
};

// `results` name the partitions and their new plan versions. `done` runs once, and gets them with
// the committed voters. Errors: PLAN_CHANGED if a later plan has undone a change,
// UNKNOWN_TOPIC_OR_PARTITION, and REQUEST_TIMED_OUT at the deadline or if this node stops.
void AwaitVoters(ClientParts& parts, CallOptions options, VoterGoal goal, VoterResults results,
                 VotersDone done);

}  // namespace quorum::frontend
