// LeadDriver does the I/O for one topic's coordinator (service/lead), the state machine that
// assigns partitions to the members of a group. It lives for one leader epoch of partition 0, feeds
// in the members' messages and the time, and executes the outputs (effects). It also serves the
// topic's WatchOwners streams (watchers).
//
// The shard (the event loop that runs the replica) reports the loss of leadership, and the driver
// then ends all streams. That only speeds up failover. A stuck shard reports nothing, but it
// completes no ReadIndex round either, so the coordinator extends no lease.
//
// Lifecycle: owned by LeadDrivers. Thread: the lead thread.

#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/lead_settings.h"
#include "base/time.h"
#include "quorum/v1/lead.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_responses.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/frontend/routing/client_parts.h"
#include "service/lead/coordinator.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// One step of a coordinator, before its effects are carried out.
struct LeadStep {
  TopicId topic;
  Epoch epoch;
  // Expires when the driver ends.
  std::weak_ptr<const lead::Coordinator> coordinator;
  const lead::Event& event;
  const lead::Effects& effects;
};
using LeadObserver = std::function<void(const LeadStep&)>;

// Shared by the drivers of a node.
struct LeadParts {
  ClientParts& client;
  const std::shared_ptr<LeadThread> thread;
  // For the simulator's invariant checks. May be empty.
  const LeadObserver observer;
  // As in LeadStats. Any thread may read them.
  std::atomic<uint64_t> groups{0}, members{0}, owned{0}, unowned{0}, grants{0};
};

class LeadDriver : public std::enable_shared_from_this<LeadDriver> {
 public:
  // `own` describes this node's replica of partition 0, which leads.
  LeadDriver(LeadParts& parts, const controller::TopicView& topic,
             const shard::PartitionDescription& own);
  // Returns false if the shard's queue is full. The driver must not be used then.
  [[nodiscard]] bool Subscribe();

  // The driver must not have ended, and the stream must not be over. `request` is a `join`.
  void Join(const v1::LeadRequest& request, const std::shared_ptr<ClientStream>& stream);
  void Watch(const std::string& group, const std::shared_ptr<ClientStream>& stream);
  v1::Owners Describe(const std::string& group) const;

  // Applies the topic's settings, partition count and deletion from the cluster metadata (catalog).
  void FollowCatalog();
  // Ends all streams, because another node may coordinate now.
  void Resign();

  Epoch epoch() const { return epoch_; }
  bool has_ended() const { return coordinator_ == nullptr; }

 private:
  struct Member {
    std::string id;
    std::shared_ptr<ClientStream> stream;
  };
  struct Watched {
    std::map<lead::StreamId, std::shared_ptr<ClientStream>> streams;
    uint64_t version = 0;
    // The serialized response that was last sent to all streams.
    std::string shown;
  };

  // A message that names an unknown partition, after its wait for current cluster metadata.
  struct Deferred {
    lead::StreamId stream = 0;
    v1::LeadRequest request;
    bool catalog_current = false;
  };

  void Take(lead::StreamId id, const v1::LeadRequest& request);
  void Defer(lead::StreamId id, const v1::LeadRequest& request);
  void TakeDeferred(Deferred deferred);
  void Step(lead::Event event);
  void Do(const lead::Send& send);
  void Do(const lead::EndStream& end);
  void Do(const lead::ConfirmLeadership& request);
  // Reads or changes which producer may write to each partition. A change fences the old owner.
  void Do(const lead::BindingsCall& call);
  // Returns a function for any thread, which passes its argument to `handle` on the lead thread,
  // unless the driver has ended by then.
  template <typename Value>
  std::function<void(Value)> Posting(void (LeadDriver::*handle)(Value));
  void OnStatus(shard::ReplicaStatus status);
  void SetAlarm();
  void OnAlarm();
  // Updates the metrics, and sends the owners to the watchers of each group that has changed.
  void Publish();
  void Count(const lead::GroupCounts& counts);
  void Show(const std::string& group, Watched* watched) const;
  void End(const CallError& error);

  LeadParts& lead_;
  ClientParts& parts_;
  CoordinatedTopic topic_;
  const Epoch epoch_;
  LeadSettings settings_;
  // Both are null after the end.
  std::shared_ptr<lead::Coordinator> coordinator_;
  std::shared_ptr<const shard::Subscriber> subscriber_;
  LeadTimer alarm_;

  lead::StreamId last_stream_ = 0;
  std::map<lead::StreamId, Member> members_;
  // By the name of the group.
  std::map<std::string, Watched> watched_;
  MonoTime publish_at_ = kNever;
  // An effect can cause an event, which must wait for the other effects of its step. The first
  // event is being processed.
  std::deque<lead::Event> events_;
  // This driver's share of the metrics.
  lead::GroupCounts counted_;
};

}  // namespace quorum::frontend
