#include "tests/explorer/search.h"

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/explorer/history.h"
#include "tests/explorer/liveness.h"
#include "tests/explorer/model.h"

namespace quorum::explorer {
namespace {

// A state in 16 bytes. Each half has two machines, a half of the history and one late message.
using Packed = std::pair<uint64_t, uint64_t>;

constexpr int kLocalBits = 19;
constexpr int kHalfHistoryBits = 10;
constexpr int kLateBits = 16;

uint64_t PackHalf(LocalId a, LocalId b, uint32_t history, LateId late) {
  CHECK(((a | b) >> kLocalBits | history >> kHalfHistoryBits | late >> kLateBits) == 0)
      << "the world is too large for the size of a state";
  return ((uint64_t{a} << kLocalBits | b) << kHalfHistoryBits | history) << kLateBits | late;
}

Packed PackWorld(const WorldState& state) {
  const uint32_t low = state.history % (1u << kHalfHistoryBits);
  return {
      PackHalf(state.locals[0], state.locals[1], low, state.late[0]),
      PackHalf(state.locals[2], state.locals[3], state.history >> kHalfHistoryBits, state.late[1])};
}

uint32_t TakeBits(int bits, uint64_t* half) {
  const auto value = static_cast<uint32_t>(*half % (uint64_t{1} << bits));
  *half >>= bits;
  return value;
}

WorldState Unpack(Packed packed) {
  WorldState state;
  state.late = {TakeBits(kLateBits, &packed.first), TakeBits(kLateBits, &packed.second)};
  state.history = TakeBits(kHalfHistoryBits, &packed.first) |
                  TakeBits(kHalfHistoryBits, &packed.second) << kHalfHistoryBits;
  state.locals[1] = TakeBits(kLocalBits, &packed.first);
  state.locals[0] = TakeBits(kLocalBits, &packed.first);
  state.locals[3] = TakeBits(kLocalBits, &packed.second);
  state.locals[2] = TakeBits(kLocalBits, &packed.second);
  return state;
}

class Searcher {
 public:
  Searcher(const World& world, const Rules& rules)
      : world_(world), rules_(rules), model_(world), liveness_(world, model_.steps()) {}

  Result Run() {
    Visit(model_.First());
    for (size_t next = 0; next < order_.size() && result_.violation.empty(); ++next) {
      if (next == level_starts_.back()) level_starts_.push_back(order_.size());
      Expand(Unpack(order_[next]));
    }
    const bool complete = result_.violation.empty();
    // After a complete search the newest level is empty.
    result_.depth = level_starts_.size() - (complete ? 2 : 1);
    result_.states = order_.size();
    result_.machine_states = model_.steps().size();
    result_.quiet_runs = liveness_.runs();
    if (complete) {
      Audit();
    } else {
      result_.run = RunTo(order_.back()) + result_.run;
    }
    return result_;
  }

 private:
  void Expand(const WorldState& state) {
    const std::vector<Successor>& successors = model_.Successors(state);
    result_.moves += successors.size();
    for (const Successor& successor : successors) seen_.prefetch(PackWorld(successor.state));
    for (const Successor& successor : successors) {
      if (result_.violation.empty()) Visit(successor.state);
    }
  }

  void Visit(const WorldState& state) {
    const Packed packed = PackWorld(state);
    if (!seen_.insert(packed).second) return;
    order_.push_back(packed);
    const History& history = model_.history(state);
    if (IsSpent(history)) ++result_.spent_states;
    for (size_t node = 0; node < world_.nodes(); ++node) {
      const Facts& facts = model_.steps().facts(state.locals[node]);
      const char* rule = FindViolation(history, node, facts);
      if (rules_.own_removal && HoldsUncommittedRemoval(history, facts)) rule = kOwnRemoval;
      if (rule == nullptr) continue;
      result_.violation = rule;
      result_.run = absl::StrCat("  the committed log is [", Describe(history.committed), "]\n");
      return;
    }
    if (!rules_.liveness) return;
    if (const std::optional<Nodes> live =
            liveness_.FindLeaderless(state.locals, history.committed)) {
      result_.violation = kNoLeader;
      result_.run = absl::StrCat("  from here on only ", NamesOf(*live), " run\n");
    }
  }

  bool IsSpent(const History& history) const {
    const Budget& left = history.left;
    return left.appends + left.additions + left.removals + left.crashes + left.burials == 0 &&
           !history.committed.empty() && Decode(history.committed.back()).epoch == world_.epochs;
  }

  void Audit() {
    const std::optional<LocalId> local = model_.steps().Audit();
    if (!local.has_value()) return;
    result_.violation = "two machines with one fingerprint behave differently";
    WorldState state;
    state.locals.fill(*local);
    result_.run = model_.Describe(state);
  }

  // Finds a state of `level` with a move to `*target`, and makes that state the target.
  Move StepBack(size_t level, Packed* target) {
    for (size_t index = level_starts_[level];; ++index) {
      for (const Successor& successor : model_.Successors(Unpack(order_.at(index)))) {
        if (PackWorld(successor.state) != *target) continue;
        *target = order_[index];
        return successor.move;
      }
    }
  }

  // The search keeps no parents, because only a failed search needs them.
  std::string RunTo(Packed target) {
    std::string run = model_.Describe(Unpack(target));
    for (size_t level = result_.depth; level > 0; --level) {
      run = absl::StrCat(level, ". ", model_.Describe(StepBack(level - 1, &target)), "\n", run);
    }
    return run;
  }

  const World& world_;
  const Rules rules_;
  Model model_;
  Liveness liveness_;
  absl::flat_hash_set<Packed> seen_;
  // All states, by their distance from the first one, and where each distance begins.
  std::deque<Packed> order_;
  std::vector<size_t> level_starts_ = {0};
  Result result_;
};

}  // namespace

Result Search(const World& world, const Rules& rules) { return Searcher(world, rules).Run(); }

}  // namespace quorum::explorer
