// OpenCalls: the calls of a client that wait for an answer. Each call ends exactly once: with its
// answer, or without one if the process does not take the call or ends. The client goes on in an
// event of its own, when the oracles have seen the round that gave the answer.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <utility>

#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class OpenCalls {
 public:
  // Gets null if there is no answer.
  template <typename Result>
  using Then = std::function<void(const Result*)>;

  explicit OpenCalls(World* world) : world_(*world) { Sweep(); }

  // Returns the completion for a call to `node`, whose process must run.
  template <typename Result>
  std::function<void(Result)> Expect(const SimNode& node, Then<Result> then) {
    open_.emplace(++last_id_, Open{&node, node.life(), [then] { then(nullptr); }});
    return [this, id = last_id_, then](Result result) {
      if (open_.erase(id) == 0) return world_.failure.Report("I9", "a call is answered twice");
      world_.queue.After(Duration::zero(), [then, answer = std::move(result)] { then(&answer); });
    };
  }

  // Posts a call to a shard. If `call.done` is set, it sees the answer inside of the round.
  template <typename Result, typename Call>
  void Post(SimNode& node, Call call, Then<Result> then) {
    call.done = [sees = call.done, done = Expect(node, then)](Result result) {
      if (sees) sees(result);
      done(std::move(result));
    };
    const PartitionId partition = call.partition;
    if (!node.Post(partition, std::move(call))) open_.at(last_id_).node = nullptr;
  }

  size_t size() const { return open_.size(); }

 private:
  struct Open {
    // Null if the process has not taken the call.
    const SimNode* node = nullptr;
    uint64_t life = 0;
    std::function<void()> lost;
  };

  void Sweep() {
    for (auto it = open_.begin(); it != open_.end();) {
      const bool lost = it->second.node == nullptr || it->second.node->life() != it->second.life;
      if (lost) world_.queue.After(Duration::zero(), it->second.lost);
      it = lost ? open_.erase(it) : std::next(it);
    }
    world_.queue.After(world_.options.raft.election_timeout / 2, [this] { Sweep(); });
  }

  World& world_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Open> open_;
};

}  // namespace quorum::sim
