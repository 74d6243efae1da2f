// ExchangeBindings writes ownership grants in many partitions of a topic, and looks up which
// producer is bound there (base/grant.h). A binding is a log record that gives a producer
// name to a new producer and fences the previous one. A grant is the binding by which LeadService
// assigns a partition to one member of a group of writers. Each partition is routed to its leader.
// Those with the same leader travel in one call, which this node makes with its own identity, not
// the client's.
//
// Thread: any.

#pragma once

#include <google/rpc/status.pb.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/grant.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/client_service.h"
#include "service/lead/effects.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

struct BindingsCall {
  using Entry = lead::BindingsCall::Entry;
  std::string topic;
  TopicId topic_id;
  // 1 to kProducerNameMax bytes.
  std::string name;
  // No partition twice.
  std::vector<Entry> entries;
  // A partition without a leader is retried until then. One whose leader has no majority delays the
  // others of that leader until then, so a few seconds are best.
  MonoTime deadline;
};

struct BindingAnswer {
  uint32_t partition = 0;
  BindingReport report;
  // With kRefused and kUnknown: why, in the form in which clients get errors.
  google::rpc::Status error;
};

// Each entry gets exactly one answer. `take` runs once or several times, so that a partition
// without a leader does not delay the others. It runs on any thread, perhaps before this returns,
// and must not block. A conditional (compare-and-set) bind of unknown outcome is not retried.
//
// The node's shutdown waits for the last answer (Peers::Hold). After it, all entries are refused.
void ExchangeBindings(ClientParts& parts, BindingsCall call,
                      std::function<void(std::vector<BindingAnswer>)> take);

// The server side: the method ExchangeBindings of NodeService.
class BindingService : public ClientService {
 public:
  explicit BindingService(ClientParts& parts);
};

}  // namespace quorum::frontend
