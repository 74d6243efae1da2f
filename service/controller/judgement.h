// Decides whether a change of the catalog is allowed, and which records make it. The catalog must
// hold all earlier changes, and the list of live nodes must be fresh (changes.cc).
//
// Thread: the controller's thread.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "service/base/record_codec.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {

// The decision about a change: the records to write, or a refusal. The refusal of a start may have
// a record too.
struct Judgement {
  ControllerResult result;
  std::vector<RecordFields> records;
  TopicId topic;
  int64_t first_producer_id = 0;
};

// --- changes.cc ---
ControllerResult Refusal(const ControllerState& state, ControllerError error,
                         std::string message = "");
Judgement Refuse(const ControllerState& state, ControllerError error, std::string message = "");
// Refuses with kInvalidRequest.
Judgement RefuseField(const ControllerState& state, std::string field, std::string why);

// --- topic_changes.cc ---
Judgement Judge(const ControllerState& state, const TopicCreation& creation);
Judgement Judge(const ControllerState& state, const TopicAlteration& alteration);
Judgement Judge(const ControllerState& state, const TopicRemoval& removal);
Judgement Judge(const ControllerState& state, const DeletionSweep& sweep);

// --- cluster_changes.cc ---
Judgement Judge(const ControllerState& state, const BrokerRegistration& registration);
Judgement Judge(const ControllerState& state, const ClusterUpgrade& upgrade);
Judgement Judge(const ControllerState& state, const ProducerIdAllocation& allocation);
// Tells the operator of a node why it must end.
std::string ExplainUnsupportedLevel(ClusterLevel cluster, uint32_t supported);

}  // namespace quorum::controller
