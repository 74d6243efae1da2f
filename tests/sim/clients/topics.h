// Topics: the administrators of the simulated cluster. Each of them looks after one topic. It
// creates the topic, deletes it after a while, and creates it again under the same name. It asks
// the node that it takes for the controller, and repeats the call until the topic is as it wants.
//
// The answers are compared with the committed catalog. An acknowledged change is at the offset that
// the answer names. A refused change never happened. A change with an unknown outcome happened at
// most once.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cleanup_policy.h"
#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/catalog/catalog.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// Random settings for a topic with this policy.
topics::TopicConfig DrawTopicConfig(CleanupPolicy::Kind kind, const World& world, Prng& prng);

class Topics {
 public:
  // Says whether a topic will never work again, because too many of its disks are lost.
  using IsLost = std::function<bool(TopicId)>;

  Topics(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng);

  // Creates the topics that exist from the beginning.
  void Start();
  // Empty if every topic is as its administrator wants.
  std::string WhatIsMissing() const;
  // Creates the other topics within `length`, and begins to delete topics.
  void GoOn(Duration length);
  // Creates all topics that are missing, and one more.
  void Settle();
  // From now on, deletes the topics that are lost.
  void DeleteLost(IsLost is_lost);
  bool has_deleted_lost() const { return has_deleted_lost_; }
  // Creates one more topic, whose retention keeps no record, and returns its name.
  std::string CreateShortLived();
  // The process of the node has ended, so its calls will never be answered.
  void OnStopped(NodeId node);
  // A recovery has given up the committed records of the catalog from `from` on.
  void OnRecovered(Offset from);
  // The run is over. Compares the answers with the catalog, which no longer changes.
  void Finish();

 private:
  enum class Goal { kExists, kIsGone };
  struct Topic {
    std::string name;
    uint32_t partitions = 1;
    // GoOn creates the topic, not Start.
    bool late = false;
    // The retention keeps no record.
    bool short_lived = false;
    Goal goal = Goal::kIsGone;
    // An answer has said that the goal is fulfilled.
    bool fulfilled = true;
    // The calls since the heal that got no turn in the queue of the controller.
    int throttles = 0;
    // The number of goals so far. It tells an old retry that there is a newer goal.
    uint64_t goals = 0;
  };
  enum class Outcome { kPending, kDone, kRefused, kUnknown };
  // One call.
  struct Attempt {
    size_t topic = 0;
    Goal goal = Goal::kExists;
    NodeId node;
    // The end of the committed catalog when it was sent, and its format level.
    Offset sent_at;
    uint32_t sent_level = 0;
    Outcome outcome = Outcome::kPending;
    // The offset of the acknowledged change.
    Offset done_at;
  };

  Topic& Add(uint32_t partitions);
  void SetGoal(size_t topic, Goal goal);
  void Try(size_t topic, uint64_t goals, Duration delay);
  void Ask(size_t topic);
  void Send(uint64_t id, SimNode& node);
  // Gives a new topic a policy, and perhaps the origins of a restore.
  void DrawCleanup(controller::TopicCreation* creation);
  SimNode& ChooseNode();
  void OnAnswer(uint64_t id, const controller::ControllerResult& result);
  // Checks the answer. Returns whether it says that the goal is fulfilled.
  bool Judge(Attempt& attempt, const controller::ControllerResult& result);
  void CheckDone(const Attempt& attempt, const controller::ControllerResult& result);
  void CheckInTheWay(const Attempt& attempt, const controller::ControllerResult& result);
  void CheckUnknownTopic(const Attempt& attempt);
  void OnFulfilled(size_t topic);
  // Looks after the topics that a recovered catalog has found again under another name.
  void AdoptFound();
  void DeleteLost();

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  bool going_on_ = false;
  bool settled_ = false;
  IsLost is_lost_;
  bool has_deleted_lost_ = false;
  std::vector<Topic> topics_;
  uint64_t last_attempt_ = 0;
  std::map<uint64_t, Attempt> attempts_;
  std::optional<NodeId> controller_;
};

}  // namespace quorum::sim
