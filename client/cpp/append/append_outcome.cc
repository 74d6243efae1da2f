#include "client/append_outcome.h"

#include <utility>

namespace quorum::client {

AppendOutcome OutcomeOf(const v1::AppendResponse& response) {
  if (!response.has_base_offset() || response.base_offset() < 0) {
    return Unknown{ClientError(google::rpc::INTERNAL, "malformed append response: no base offset")};
  }
  Committed committed;
  committed.base_offset = Offset(response.base_offset());
  committed.leader_epoch = Epoch(response.leader_epoch());
  if (response.has_leader_id()) committed.leader = NodeId(response.leader_id());
  committed.duplicate = response.duplicate();
  if (response.has_topic_id()) committed.topic_id = response.topic_id();
  return committed;
}

AppendOutcome OutcomeOf(Error error) {
  if (ProvesRefusal(error) && !error.earlier_unproven) return Refused{std::move(error)};
  return Unknown{std::move(error)};
}

}  // namespace quorum::client
