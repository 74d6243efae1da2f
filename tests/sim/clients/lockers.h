// Lockers: clients that take turns at one lock through the real TurnService, at any node.
//
// While faults last, the sound ones also pause, vanish and abandon their lock. Liars never stop:
// they claim to have waited for hours, and each of their acquires fails on a second condition. Once
// faults end, each other locker must acquire the lock. KeyOracle checks exclusion.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/key.pb.h"
#include "service/controller/catalog/catalog.h"
#include "tests/sim/oracles/oracle_keys.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Lockers {
 public:
  // Starts the lockers, if the seed has any. `oracle` must outlive them.
  Lockers(World* world, KeyOracle* oracle, size_t nodes, Prng prng);

  // The faults have ended. Each locker leaves after its next turn, or the others could mend a queue
  // that is stuck.
  void Heal() { healed_ = true; }
  // Empty if each locker that is no liar has had the lock since Heal.
  std::string WhoStillWaits() const;
  // No new acquires from now on.
  void Stop() { stopped_ = true; }
  void OnRecovered() { ++recoveries_; }
  size_t calls() const { return calls_; }

 private:
  // A locker that polls sends no `turn`, like a library of 0.7.0.
  enum class Kind { kSound, kLies, kPolls };
  struct Locker {
    Kind kind = Kind::kSound;
    WorldTime waits_since = WorldTime::zero();
    bool is_served = false;
  };

  // Null if the topic of the key users has no leases.
  const controller::Topic* LockTopic() const;
  bool Misbehaves() { return !healed_ && prng_.Chance(150'000); }
  // Runs `step` after a random pause, unless the lockers have stopped.
  void Later(Duration pause_max, std::function<void()> step);
  void Begin(Locker* locker);
  void Acquire(Locker* locker, v1::Turn turn);
  void OnRefused(Locker* locker, v1::Turn turn, const grpc::Status& status);
  void Hold(Locker* locker, const KeyOracle::Txn& acquire);
  void Await(Locker* locker);
  void OnCalled(Locker* locker);
  void Write(const KeyOracle::Txn& txn, std::function<void(const grpc::Status&)> done);
  template <typename Response, typename Request, typename Done>
  void Call(const Request& request, Done done);

  World& world_;
  KeyOracle& oracle_;
  const size_t nodes_;
  Prng prng_;
  const Duration election_ = world_.options.raft.election_timeout;
  std::vector<Locker> lockers_;
  uint64_t values_ = 0;
  int recoveries_ = 0;
  size_t calls_ = 0;
  bool healed_ = false;
  bool stopped_ = false;
};

}  // namespace quorum::sim
