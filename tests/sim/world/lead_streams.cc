// The streams between members and desks.

#include "absl/strings/str_cat.h"
#include "tests/sim/world/lead_desks.h"

namespace quorum::sim {
namespace {

// How often a neighbour notices that a node has ended. A machine without power closes nothing.
constexpr uint64_t kEndIsNoticedPpm = 700'000;

}  // namespace

template <typename Item, typename Given>
void LeadDesks::Push(Stream& stream, Pipe<Item>& pipe, Given item) {
  const NetworkOptions& network = world_.options.network;
  const bool slow = !healed_ && prng_.Chance(network.slow_ppm);
  const Duration delay =
      prng_.Between(network.delay_min, slow ? network.slow_max : 2 * network.delay_max);
  pipe.items.emplace_back(world_.queue.now() + delay, std::move(item));
  if (std::exchange(pipe.pumps, true)) return;
  world_.queue.After(delay, [this, &stream, &pipe] { Pump(stream, pipe); });
}

template <typename Item>
void LeadDesks::Pump(Stream& stream, Pipe<Item>& pipe) {
  while (!pipe.items.empty()) {
    WorldTime next = pipe.items.front().first;
    if (next <= world_.queue.now()) {
      // The arrival may change the pipe.
      const Item item = pipe.items.front().second;
      if (Arrive(stream, item)) {
        pipe.items.pop_front();
        continue;
      }
      next = world_.queue.now() + world_.options.raft.election_timeout / 4;
    }
    return world_.queue.At(next, [this, &stream, &pipe] { Pump(stream, pipe); });
  }
  pipe.pumps = false;
}

lead::StreamId LeadDesks::Open(LeadClient* client, TopicId topic, lead::Join join) {
  const lead::StreamId id = join.stream = streams_.size() + 1;
  SimNode* entry = nodes_[prng_.Below(nodes_.size())].get();
  SimNode* host = AnyLeaderOf(nodes_, {topic, 0}, prng_);
  Stream& stream = streams_[id];
  stream.client = client;
  stream.topic = topic;
  stream.join = join;
  stream.entry = entry;
  stream.host = host == nullptr ? entry : host;
  stream.entry_life = stream.entry->life();
  stream.host_life = stream.host->life();
  open_.insert(id);
  world_.tracer.Note(entry->id(), absl::StrCat("gets stream ", id, " of ", join.member, "/",
                                               join.instance, " for ", stream.host->id().value()));
  if (entry->up() && host != nullptr) {
    Push(stream, stream.up, std::move(join));
  } else {
    disturbed_at_ = world_.queue.now();
    Break(stream, false, true);
  }
  return id;
}

void LeadDesks::Send(lead::StreamId id, lead::Event event) {
  Stream& stream = streams_.at(id);
  if (!stream.over) Push(stream, stream.up, std::move(event));
}

void LeadDesks::Close(lead::StreamId id, bool noticed) {
  Stream& stream = streams_.at(id);
  stream.client = nullptr;
  if (noticed) Send(id, lead::StreamGone{id, lead::StreamGone::Cause::kClosedByMember});
}

void LeadDesks::Interrupt(lead::StreamId id) {
  if (!streams_.at(id).over) Break(streams_.at(id), true, true);
}

void LeadDesks::Tell(Stream& stream, std::variant<lead::Message, LeadClient::Ending> item) {
  if (stream.client != nullptr) Push(stream, stream.down, std::move(item));
}

void LeadDesks::Watch(Stream& stream) {
  if (stream.over) return;
  if (stream.entry->life() == stream.entry_life && stream.host->life() == stream.host_life) return;
  const bool desk_notices = prng_.Chance(kEndIsNoticedPpm);
  Break(stream, desk_notices, prng_.Chance(kEndIsNoticedPpm));
}

void LeadDesks::Break(Stream& stream, bool desk_notices, bool client_notices) {
  stream.over = true;
  open_.erase(stream.join.stream);
  if (client_notices) Tell(stream, LeadClient::Ending());
  Desk* desk = std::exchange(stream.desk, nullptr);
  if (desk == nullptr || !desk_notices || desk->node->life() != desk->life) return;
  world_.statistics.Add(Counter::kRelaysLost);
  Deliver(*desk, lead::StreamGone{stream.join.stream, lead::StreamGone::Cause::kInterrupted});
}

bool LeadDesks::Arrive(Stream& stream, const lead::Event& event) {
  Watch(stream);
  if (stream.over) return true;
  if ((stream.client != nullptr && !stream.client->Speaks()) || stream.entry->paused() ||
      stream.host->paused() || world_.network.IsCut(stream.entry->id(), stream.host->id())) {
    return false;
  }
  if (std::holds_alternative<lead::Join>(event)) stream.desk = DeskAt(*stream.host, stream.topic);
  Desk* desk = stream.desk;
  if (desk == nullptr) {
    disturbed_at_ = world_.queue.now();
    Break(stream, false, true);
    return true;
  }
  const auto* beat = std::get_if<lead::Heartbeat>(&event);
  if (beat != nullptr && !stream.stale_beat.has_value() && IsSuperseded(*desk)) {
    stream.stale_beat = beat->number;
  }
  if (std::holds_alternative<lead::StreamGone>(event)) {
    world_.statistics.Add(Counter::kConnectionsClosed);
    // A member closes a stream for a newer one. That is harmless unless this one has come last.
    if (Leads(*desk)) oracle_.EndRest("a member has closed its stream");
    Break(stream, false, false);
  }
  Deliver(*desk, event);
  return true;
}

bool LeadDesks::Arrive(Stream& stream,
                       const std::variant<lead::Message, LeadClient::Ending>& item) {
  if (stream.client == nullptr) return true;
  if (!stream.client->Hears() || stream.entry->paused() ||
      world_.network.IsCut(stream.host->id(), stream.entry->id())) {
    return false;
  }
  if (const auto* message = std::get_if<lead::Message>(&item)) {
    stream.client->OnMessage(stream.join.stream, *message);
  } else {
    std::exchange(stream.client, nullptr)
        ->OnEnd(stream.join.stream, std::get<LeadClient::Ending>(item));
  }
  return true;
}

}  // namespace quorum::sim
