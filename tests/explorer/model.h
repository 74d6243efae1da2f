// Model: the states of a world and the moves between them.
//
// The network needs almost no state. A request for which its sender still waits may arrive at any
// time and any number of times, so it is a part of the sender. One move delivers it, and then
// delivers the answer, loses it, or holds it back. When a sender stops waiting for a request, the
// network may hold that request back. A message that is held back may arrive after any later move.
//
// No fetch session remembers what was sent ahead. Instead a leader may send the entry for any
// position of its log, which covers each loss, repetition and reordering of entries.
//
// Thread: the search's.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/explorer/history.h"
#include "tests/explorer/liveness.h"
#include "tests/explorer/local_steps.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

// The number of a message that is held back; 0 stands for none.
using LateId = uint32_t;

struct WorldState {
  Locals locals = {};
  HistoryId history = 0;
  // In falling order.
  std::array<LateId, kLateMax> late = {};
};

struct Move {
  // The machine that gets `input`.
  size_t node = 0;
  Input input;
  // For a request or kSendAhead: the answer, if it arrives in the same move.
  AnswerId answer = 0;
  // The input is a message that was held back.
  bool late = false;
};

struct Successor {
  WorldState state;
  Move move;
};

class Model {
 public:
  // `world` must outlive the model.
  explicit Model(const World& world);

  WorldState First();
  // Returns the states after one move. The next call overwrites them.
  const std::vector<Successor>& Successors(const WorldState& state);

  std::string Describe(const Move& move) const;
  // One line for each machine.
  std::string Describe(const WorldState& state) const;

  const LocalSteps& steps() const { return steps_; }
  const History& history(const WorldState& state) const { return histories_[state.history]; }

 private:
  struct Late {
    size_t from = 0;
    size_t to = 0;
    // 0 if `answer` is an entry that `to` has sent ahead.
    RequestId request = 0;
    // Not 0 if the request has arrived, and its answer is held back.
    AnswerId answer = 0;
  };

  // Changes one machine. Returns false if the world has no room for its new epoch.
  bool Put(size_t node, LocalId local, WorldState* state);
  void AddExchanges(size_t from, size_t to);
  // Adds nothing unless the request of `move` is a Fetch with `continues`.
  void AddAcknowledgement(WorldState next, Move move);
  void AddEntries(size_t leader, size_t follower, size_t position);
  bool Fetches(size_t from, size_t to) const;
  void AddLateArrival(size_t slot);
  void AddOwnMoves(size_t node);
  void AddVoterChanges(size_t node);
  void AddOwnMove(size_t node, const Input& input, const Budget& cost);
  // Adds `next`, and also the states in which the network holds back requests that this move ended.
  void Add(WorldState next, const Move& move);
  void AddWithLate(const WorldState& next, const Move& move, size_t first_link);
  // Returns false if the network has no room.
  bool Hold(const Late& late, WorldState* state);
  bool MayHaveEffect(const Late& late, const WorldState& state) const;

  const World& world_;
  LocalSteps steps_;
  Histories histories_;
  Numbering late_ids_;
  std::vector<Late> lates_;
  // The argument and the result of Successors.
  WorldState present_;
  std::vector<Successor> successors_;
};

}  // namespace quorum::explorer
