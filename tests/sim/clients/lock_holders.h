// LockHolders: clients that compete for one lock through KeyService.Lock. Their calls time out and
// break, and they pause and die with the lock (docs/internals/consume.md, "Proof"):
//
//   K1  No two believe at the same time that they hold it, if the clocks agree.
//   K2  The fencing token rises with each hold, and stays the same during one.
//   K3  When the faults have ended, each gets the lock.
//
// Thread: the simulator's only one.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/key.pb.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class LockHolders {
 public:
  LockHolders(World* world, size_t nodes, Prng prng);

  void Heal() { healed_ = true; }
  void Stop() { stopped_ = true; }
  // Empty if each has had the lock since Heal.
  std::string WhoStillWaits() const;

 private:
  using Token = std::pair<int64_t, int64_t>;

  struct Holder {
    v1::LockRequest request;
    // Absent while it waits.
    std::optional<Token> token;
    WorldTime acts_until = WorldTime::zero();
    bool is_served = false;
  };

  bool Misbehaves() { return !healed_ && prng_.Chance(150'000); }
  void Begin(Holder* holder);
  void CallAfter(Duration pause, Holder* holder);
  void OnAnswer(Holder* holder, WorldTime sent_at, const grpc::Status& status,
                const v1::LockResponse& response);
  void OnHeld(Holder* holder, WorldTime until, Token token);

  World& world_;
  const size_t nodes_;
  Prng prng_;
  const Duration ttl_ = world_.options.keys.ttl_max;
  std::vector<Holder> holders_;
  uint64_t attempts_ = 0;
  // That of the last hold in which its holder could act.
  Token newest_;
  uint64_t topic_id_ = 0;
  bool is_replaced_ = false;
  bool healed_ = false;
  bool stopped_ = false;
};

}  // namespace quorum::sim
