// Stage: a coordinator with a fake clock, fake partitions and obedient members. Calls are answered
// at once unless a test holds them back.

#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/lead/coordinator.h"

namespace quorum::lead {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct Actor {
  std::string id;
  std::string group = "lead";
  uint64_t instance = 0;
  StreamId stream = 0;
  bool joined = false;
  std::optional<EndStream::Reason> ended;

  bool beats = true;
  bool answers_standby = true;
  bool answers_revoke = true;

  std::map<uint32_t, Holding> owns;
  std::set<uint32_t> reads;
  std::set<uint32_t> revoked;
  int grants = 0;
  // Grants of partitions that it was reading.
  int warm_grants = 0;
  int losses = 0;
  uint64_t sent = 0;
  uint64_t answered = 0;
  // Of the last Alive, and the number of those that have named a partition.
  std::optional<Alive::Unowned> unowned;
  int warnings = 0;
  MonoTime beats_at = kNever;
};

class Stage {
 public:
  explicit Stage(uint32_t partitions, const Settings& settings = {});

  // Replaces the coordinator. The members have not joined the new one.
  void Elect();
  // Starts a process that joins.
  Actor& Start(const std::string& id, const std::string& group = "lead");
  // Starts members m0, m1 and so on, and lets a second pass.
  std::vector<Actor*> StartMany(int count);
  // Joins on a new stream, with `owns` as claims.
  void Rejoin(Actor* actor);
  void Disconnect(Actor* actor, StreamGone::Cause cause);
  // Steps, and carries out everything that follows at the same moment.
  void Do(Event event);
  void Pass(Duration time);
  // Moves the clock while nothing runs.
  void Jump(Duration time) { now_ += time; }
  // Answers the calls that were held back.
  void Resume();
  void InitProducer(uint32_t partition);

  Coordinator& coordinator() { return *coordinator_; }
  OwnershipGrant BindingOf(uint32_t partition) {
    return bindings_.at({"lead", partition}).value().grant.value();
  }

  bool holds_rounds = false;
  bool holds_binds = false;
  bool rounds_fail = false;
  // So many of the next calls with binds are committed, but their answers are lost.
  int answers_to_lose = 0;
  std::set<uint32_t> leaderless;

  int rounds = 0;
  int asks = 0;
  // Counts committed bindings.
  int writes = 0;
  int steps = 0;

 private:
  void Drain();
  void Perform(const Send& send);
  void Perform(const EndStream& end);
  void Perform(const ConfirmLeadership& prove);
  void Perform(const BindingsCall& call);
  BindingReport Execute(const std::string& group, const BindingsCall::Entry& entry);

  const uint32_t partitions_;
  const Settings settings_;
  MonoTime now_;
  std::unique_ptr<Coordinator> coordinator_;
  std::deque<Actor> actors_;
  std::map<StreamId, Actor*> streams_;
  StreamId last_stream_ = 0;
  std::map<std::pair<std::string, uint32_t>, std::optional<NameHolder>> bindings_;
  std::deque<Event> events_;
  Effects held_;
};

}  // namespace quorum::lead
