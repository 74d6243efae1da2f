// LocalSteps: all states of single machines that a search has met, and the steps between them.
//
// A world has millions of states, but they are combinations of far fewer states of its machines. So
// each machine state and each message gets a number, the real core computes each step of a machine
// once, and the search combines numbers.
//
// Thread: the search's.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "service/raft/trace.h"
#include "tests/explorer/machine.h"
#include "tests/explorer/world.h"

namespace quorum::explorer {

using LocalId = uint32_t;
// For both kinds of message, 0 stands for none.
using RequestId = uint32_t;
using AnswerId = uint32_t;

// Gives each fingerprint the next free number, beginning with 0.
class Numbering {
 public:
  uint32_t Of(std::string fingerprint) {
    return numbers_.emplace(std::move(fingerprint), numbers_.size()).first->second;
  }

 private:
  absl::flat_hash_map<std::string, uint32_t> numbers_;
};

// One thing that can happen to a machine.
struct Input {
  enum class Kind : uint8_t {
    kServe,
    kTake,
    kExpire,
    kAppend,
    kChange,
    kSync,
    kCrash,
    kBury,
    kSendAhead,
    kAcknowledge
  };
  Kind kind = Kind::kExpire;
  // For kTake: the node that answers. For kSendAhead: the follower.
  uint8_t peer = 0;
  // A RequestId for kServe and kAcknowledge, an AnswerId for kTake, the new voters for kChange,
  // and the position for kSendAhead.
  uint32_t value = 0;
};

// The facts of a machine state that the search reads for each of its own states.
struct Facts {
  Log log;
  std::array<RequestId, kNodesMax> calls = {};
  // The number of Standing (fingerprint.h).
  uint32_t standing = 0;
  // The latest voter set.
  Nodes voters = 0;
  int epoch = 0;
  raft::RoleKind role = raft::RoleKind::kUnattached;
  size_t committed = 0;
  // The offset after the last record that removes this replica; 0 if there is none.
  size_t removal_end = 0;
  bool unsynced = false;
  bool promised = false;
  bool quarantined = false;

  bool Leads() const { return role == raft::RoleKind::kLeader; }
};

class LocalSteps {
 public:
  struct Outcome {
    LocalId next = 0;
    // For kServe and kSendAhead: the possible answers begin with AnswerAt(first_answer).
    uint32_t first_answer = 0;
    uint32_t answers = 0;
  };

  LocalSteps();

  LocalId Add(Machine machine);
  Outcome Apply(LocalId local, const Input& input);
  AnswerId AnswerAt(uint32_t index) const { return answer_lists_[index]; }

  // The references stay valid.
  const Facts& facts(LocalId local) const { return *facts_[local]; }
  const Machine& machine(LocalId local) const { return machines_[local]; }
  const Request& request(RequestId id) const { return requests_[id]; }
  const Answer& answer(AnswerId id) const { return answers_[id]; }
  size_t size() const { return machines_.size(); }

  // Repeats each step with another machine that had the same fingerprint, where there was one.
  // Returns a machine state whose two machines behave differently, if there is one. The fingerprint
  // then lacks a fact.
  std::optional<LocalId> Audit() const;

 private:
  std::vector<Answer> Run(const Input& input, Machine& machine) const;
  Outcome Compute(LocalId local, const Input& input);
  bool TwinAgrees(LocalId local, const Input& input, const Outcome& outcome) const;
  Facts FactsOf(const Machine& machine);

  Numbering local_ids_;
  Numbering request_ids_;
  Numbering answer_ids_;
  Numbering standings_;
  std::deque<Machine> machines_;
  // For each state, the last other machine that was merged into it; null if there was none.
  std::vector<std::unique_ptr<Machine>> twins_;
  std::vector<std::unique_ptr<Facts>> facts_;
  std::deque<Request> requests_;
  std::deque<Answer> answers_;
  std::vector<AnswerId> answer_lists_;
  // By machine state and input.
  absl::flat_hash_map<uint64_t, Outcome> outcomes_;
};

}  // namespace quorum::explorer
