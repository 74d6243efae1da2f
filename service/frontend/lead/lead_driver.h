// LeadDriver runs the coordinator of one topic (service/lead) for one leadership of its partition
// 0. It feeds it with the messages of members and with the time, and carries out its effects. It
// also serves the topic's watchers.
//
// Lifecycle: owned by LeadDrivers, which drops it after its end. Thread: the lead thread.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "quorum/v1/lead.pb.h"
#include "service/base/ids.h"
#include "service/base/lead_settings.h"
#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_bindings.h"
#include "service/frontend/lead/lead_responses.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/frontend/routing/client_parts.h"
#include "service/lead/coordinator.h"
#include "service/rpc/lead_stats.h"
#include "service/shard/api/client_calls.h"

namespace quorum::transport {

class LeadDriver : public std::enable_shared_from_this<LeadDriver> {
 public:
  // `own` describes this node's replica of partition 0, which leads.
  LeadDriver(ClientParts& parts, std::shared_ptr<LeadThread> thread,
             const controller::TopicView& topic, const shard::PartitionDescription& own);

  // The driver must not have ended, and the stream must not be over. `request` is a `join`.
  void Join(const v1::LeadRequest& request, const std::shared_ptr<ClientStream>& stream);
  void Watch(const std::string& group, const std::shared_ptr<ClientStream>& stream);
  v1::Owners Describe(const std::string& group) const;

  // Follows the catalog and the hints about the leader, which costs little.
  void Review();
  // Asks the replica whether it still leads. No hint tells of a leader that has merely resigned.
  void CheckLeadership();
  // Ends all streams, because another node may coordinate now.
  void Resign() { End(lead::LeadershipEnded{}, CoordinatorChanged(topic_)); }

  // Adds the gauges, and the grants since the last call.
  void Count(LeadStats* stats);
  Epoch epoch() const { return epoch_; }
  bool has_ended() const { return farewell_.has_value(); }
  bool has_streams() const { return !members_.empty() || !watched_.empty(); }

 private:
  struct Member {
    std::string id;
    std::shared_ptr<ClientStream> stream;
  };
  struct Watched {
    std::map<lead::StreamId, std::shared_ptr<ClientStream>> streams;
    uint64_t version = 0;
    // The message that all streams have got.
    std::string shown;
  };

  void Take(lead::StreamId id, const v1::LeadRequest& request);
  void Step(lead::Event event);
  void Do(const lead::Send& send);
  void Do(const lead::EndStream& end);
  void Do(const lead::ProveLeadership& prove);
  void Do(const lead::AskBindings& ask) { CarryOut(parts_, topic_, ask, Taker()); }
  void Do(const lead::Bind& bind) { CarryOut(parts_, topic_, bind, Taker()); }
  // Returns a function that hands events of other threads to Step.
  TakeLeadEvent Taker();
  void OnAlarm();
  // Sends the owners to the watchers of each group that has changed.
  void Publish();
  void Show(const std::string& group, Watched* watched) const;
  void End(lead::Event last, const CallError& error);

  ClientParts& parts_;
  const std::shared_ptr<LeadThread> thread_;
  const LedTopic topic_;
  const Epoch epoch_;
  LeadSettings settings_;
  lead::Coordinator coordinator_;
  LeadAlarm alarm_;

  lead::StreamId last_stream_ = 0;
  std::map<lead::StreamId, Member> members_;
  // By the name of the group.
  std::map<std::string, Watched> watched_;
  MonoTime publish_at_ = kNever;
  // An effect can cause an event, which must wait for the other effects of its step. The first
  // event is the one in work.
  std::deque<lead::Event> events_;
  uint64_t grants_ = 0;
  // The status of all streams after the end.
  std::optional<grpc::Status> farewell_;
};

}  // namespace quorum::transport
