// LeadDesks: the part of the nodes that serves Lead. A *desk* is the product's coordinator on a
// node that leads partition 0, for one epoch. A member's stream enters at any node, which relays it
// to a desk.
//
// A stream keeps its order, as TCP does. It stalls while a process on its path is paused or a link
// is cut. If a node on its path ends, the others may notice that, or not.
//
//   lead_desks.cc    the coordinators, and their effects
//   lead_streams.cc  the streams
//
// Thread: the simulator's only one.

#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "service/base/prng.h"
#include "service/lead/coordinator.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/oracles/oracle_lead.h"
#include "tests/sim/world/lead_calls.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// The member's end of its streams.
class LeadClient {
 public:
  // Absent if no coordinator has ended the stream.
  using Ending = std::optional<lead::EndStream::Reason>;

  virtual ~LeadClient() = default;
  virtual bool Speaks() const = 0;
  virtual bool Hears() const = 0;
  virtual void OnMessage(lead::StreamId stream, const lead::Message& message) = 0;
  virtual void OnEnd(lead::StreamId stream, Ending ending) = 0;
};

class LeadDesks {
 public:
  LeadDesks(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, LeadOracle* oracle,
            Prng prng);

  // Opens a stream and sends `join` with its id.
  lead::StreamId Open(LeadClient* client, TopicId topic, lead::Join join);
  void Send(lead::StreamId id, lead::Event event);
  // The client no longer listens to the stream. If `noticed`, the node sees the connection close.
  void Close(lead::StreamId id, bool noticed);
  // The entry node ends the stream, for example because of its age.
  void Interrupt(lead::StreamId id);
  void Heal();

  // The only coordinator of the topic, if exactly these streams are open at it, and no other stream
  // has anything on its way. Otherwise null.
  const lead::Coordinator* SoleCoordinator(TopicId topic,
                                           const std::set<lead::StreamId>& ids) const;
  // The last moment at which the cluster has failed a coordinator, has kept it waiting for a read
  // round, or has changed it.
  WorldTime disturbed_at() const;
  // The calls that wait in a shard.
  size_t pending() const { return calls_.pending() + rounds_.size(); }

 private:
  struct Desk {
    SimNode* node = nullptr;
    uint64_t life = 0;
    TopicId topic;
    Epoch epoch;
    // Null after the end.
    std::unique_ptr<lead::Coordinator> coordinator;
    // The events that wait while the node is paused.
    std::deque<lead::Event> inbox = {};
    WorldTime wakes_at = WorldTime::max();
    // The groups and partitions whose leader has told this desk who is bound.
    std::set<std::pair<std::string, uint32_t>> told = {};
  };
  template <typename Item>
  struct Pipe {
    // Each with the time at which it arrives if nothing stalls.
    std::deque<std::pair<WorldTime, Item>> items;
    bool pumps = false;
  };
  struct Stream {
    // Null when the client no longer listens.
    LeadClient* client = nullptr;
    TopicId topic;
    lead::Join join;
    // The node that holds the member's connection, and the one that it relays to.
    SimNode* entry = nullptr;
    SimNode* host = nullptr;
    uint64_t entry_life = 0;
    uint64_t host_life = 0;
    // Set while the coordinator knows the stream.
    Desk* desk = nullptr;
    // Nothing more reaches a coordinator.
    bool over = false;
    // The first heartbeat that has reached the desk after a later leader had committed.
    std::optional<uint64_t> stale_beat = std::nullopt;
    Pipe<lead::Event> up = {};
    Pipe<std::variant<lead::Message, LeadClient::Ending>> down = {};
  };

  // --- lead_desks.cc ---
  void Watch();
  void Watch(Desk& desk);
  static bool Leads(const Desk& desk);
  // Whether a later leader of partition 0 has committed, in a run without recoveries.
  bool IsSuperseded(const Desk& desk) const;
  // Null if the node does not lead partition 0.
  Desk* DeskAt(SimNode& node, TopicId topic);
  void Deliver(Desk& desk, lead::Event event);
  void Run(Desk& desk);
  void Perform(Desk& desk, const lead::Send& send);
  void Perform(Desk& desk, const lead::EndStream& end);
  void Perform(Desk& desk, const lead::ProveLeadership& prove);
  void Perform(Desk& desk, const lead::AskBindings& ask);
  void Perform(Desk& desk, const lead::Bind& bind);

  // --- lead_streams.cc ---
  void Watch(Stream& stream);
  // Ends the stream without the coordinator. Each side notices that only if its flag is set.
  void Break(Stream& stream, bool desk_notices, bool client_notices);
  template <typename Item, typename Given>
  void Push(Stream& stream, Pipe<Item>& pipe, Given item);
  template <typename Item>
  void Pump(Stream& stream, Pipe<Item>& pipe);
  // Both return false if the path stalls.
  bool Arrive(Stream& stream, const lead::Event& event);
  bool Arrive(Stream& stream, const std::variant<lead::Message, LeadClient::Ending>& item);
  void Tell(Stream& stream, std::variant<lead::Message, LeadClient::Ending> item);

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  LeadOracle& oracle_;
  Prng prng_;
  LeadCalls calls_;
  OpenCalls rounds_;
  // When each open round becomes slow.
  std::multiset<WorldTime> slow_at_;
  bool healed_ = false;
  WorldTime disturbed_at_ = WorldTime::zero();
  // Neither gives up an element, so that events of the queue may point to them.
  std::deque<Desk> desks_;
  std::map<lead::StreamId, Stream> streams_;
  // The streams that are not over.
  std::set<lead::StreamId> open_;
};

}  // namespace quorum::sim
