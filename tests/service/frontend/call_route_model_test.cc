// Whole calls over a network that loses messages, to leaders that change. CallRoute decides the
// steps. The model does what RoutedCall and the replicas do: it executes a call on the node that
// leads, loses requests and answers, and gives nodes old hints about the leader.
//
// After each call the test compares the client's answer with the number of times that the call was
// executed.

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/plant_testing.h"
#include "base/prng.h"
#include "service/frontend/routing/call_route.h"

namespace quorum::frontend {
namespace {

constexpr Duration kTimeout = std::chrono::seconds(5);
constexpr int kNodes = 5;

struct Told {
  // Empty if no node was found that could execute the call.
  std::optional<AttemptResult> answer;
  int executed = 0;
  // An attempt had an unknown outcome.
  bool unknown = false;
  Duration took = Duration::zero();
};

class Model {
 public:
  explicit Model(uint64_t seed) : prng_(seed) { Elect(); }

  // From now on nothing is lost, and the leader stays.
  void Heal() { healthy_ = true; }

  Told Play(bool may_repeat) {
    const NodeId entry(static_cast<int32_t>(1 + prng_.Below(kNodes)));
    const MonoTime begin = now_;
    CallRoute route({entry, true, true, may_repeat}, {NodeId(1), NodeId(2), NodeId(3)},
                    begin + kTimeout);
    Told told;
    CallRoute::Next next = route.Begin(Hint(entry), now_);
    while (next.step != CallRoute::Step::kAnswer && next.step != CallRoute::Step::kGiveUp) {
      if (next.step == CallRoute::Step::kWait) {
        now_ += next.wait;
        next = route.Begin(Hint(entry), now_);
        continue;
      }
      told.answer = Attempt(entry, next.target, &told.executed);
      told.unknown = told.unknown || told.answer == AttemptResult::kUnknown;
      next = route.After(*told.answer, Hint(entry), now_);
    }
    if (next.step == CallRoute::Step::kGiveUp) told.answer.reset();
    told.took = now_ - begin;
    return told;
  }

 private:
  bool Happens(uint32_t ppm) { return !healthy_ && prng_.Chance(ppm); }

  void Elect() { leader_ = NodeId(static_cast<int32_t>(1 + prng_.Below(3))); }

  std::optional<NodeId> Hint(NodeId node) const {
    const auto found = beliefs_.find(node);
    if (found == beliefs_.end()) return std::nullopt;
    return found->second;
  }

  // One attempt of `entry` at `target`.
  AttemptResult Attempt(NodeId entry, NodeId target, int* executed) {
    now_ += prng_.Between(Duration(1), std::chrono::milliseconds(20));
    if (Happens(200'000)) Elect();
    const bool hop = target != entry;
    if (hop && Happens(200'000)) return AttemptResult::kNotSent;
    // The request is lost on its way.
    if (hop && Happens(100'000)) return AttemptResult::kUnknown;
    if (target != leader_) {
      // A follower usually knows its leader. A node without a replica does not.
      if (target.value() <= 3 && !Happens(300'000)) beliefs_[entry] = leader_;
      return AttemptResult::kElsewhere;
    }
    if (Happens(50'000)) return AttemptResult::kRefused;
    ++*executed;
    beliefs_[entry] = leader_;
    // The answer is lost, or the leader loses its leadership before it knows the outcome.
    return Happens(150'000) ? AttemptResult::kUnknown : AttemptResult::kDone;
  }

  Prng prng_;
  MonoTime now_{std::chrono::seconds(10)};
  bool healthy_ = false;
  NodeId leader_;
  std::map<NodeId, NodeId> beliefs_;
};

// Returns what is wrong with the client's answer; empty if it is correct.
std::string Contradiction(const Told& told, bool may_repeat) {
  if (!may_repeat && told.executed > 1) return "executed twice";
  if (!told.answer.has_value() || told.answer == AttemptResult::kRefused) {
    // After an attempt with an unknown outcome, AppendFlow answers "unknown" instead of "refused".
    if (told.executed > 0 && !told.unknown) return "refused, but executed";
  }
  if (told.answer == AttemptResult::kDone && told.executed == 0) return "done, but never executed";
  return "";
}

// Returns the first wrong answer in many calls; empty if there is none.
std::string Search() {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Model model(seed);
    for (int call = 0; call < 50; ++call) {
      const bool may_repeat = call % 2 == 0;
      const std::string wrong = Contradiction(model.Play(may_repeat), may_repeat);
      if (!wrong.empty()) return wrong;
    }
  }
  return "";
}

TEST(CallRouteModelTest, TheAnswerIsCorrectInALossyNetwork) { EXPECT_EQ(Search(), ""); }

TEST(CallRouteModelTest, InAHealthyClusterEveryCallIsDoneSoon) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    Model model(seed);
    for (int call = 0; call < 10; ++call) (void)model.Play(false);
    model.Heal();
    for (int call = 0; call < 10; ++call) {
      const Told told = model.Play(false);
      ASSERT_EQ(told.answer, AttemptResult::kDone) << "seed " << seed;
      ASSERT_EQ(told.executed, 1) << "seed " << seed;
      ASSERT_LT(told.took, std::chrono::milliseconds(500)) << "seed " << seed;
    }
  }
}

TEST(CallRouteModelTest, ThePlantedBugIsFound) {
  plants::SetPlant(Plant::kForwarderRepeatsUnknown);
  EXPECT_EQ(Search(), "executed twice");
  plants::SetPlant(Plant::kNone);
}

}  // namespace
}  // namespace quorum::frontend
