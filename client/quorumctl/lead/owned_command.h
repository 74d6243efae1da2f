// The parts that `lead` and `consume` share to run a command for an owned partition.
//
// Thread: that of the partition.

#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "base/time.h"
#include "client/error.h"
#include "client/lead.h"
#include "client/quorumctl/lead/supervised_command.h"

namespace quorum::client::quorumctl {

// How often a thread looks at its shard while it waits for its command.
inline constexpr Duration kShardLook = std::chrono::milliseconds(50);

inline std::vector<std::string> VariablesOf(const Grant& grant) {
  return {absl::StrCat("QUORUM_LEAD_TOPIC=", grant.partition.topic),
          absl::StrCat("QUORUM_LEAD_PARTITION=", grant.partition.index),
          absl::StrCat("QUORUM_LEAD_MEMBER=", grant.member),
          absl::StrCat("QUORUM_LEAD_TOKEN=", grant.token.value()),
          absl::StrCat("QUORUM_LEAD_EPOCH=", grant.leader_epoch.value()),
          absl::StrCat("QUORUM_LEAD_PRODUCER_ID=", grant.producer.producer_id),
          absl::StrCat("QUORUM_LEAD_PRODUCER_EPOCH=", grant.producer.epoch)};
}

// Whether a member has ended at a limit of this process, such as that of threads.
inline bool IsOwnLimit(const Error& error) {
  return error.code == google::rpc::RESOURCE_EXHAUSTED && error.origin != Error::Origin::kServer;
}
inline constexpr char kOwnLimitAdvice[] =
    "raise the limit, or share the partitions among more members";

// How a command ends after a revoke, or when quorumctl stops.
struct StopPolicy {
  std::function<bool()> is_stopping;
  bool sends_sigterm = false;
  Duration kill_after;
};

// Waits for the command, and kills it at once if its partition is lost. `command` is a
// SupervisedCommand or a BatchCommand, and `owner` is a Shard or a Batch.
template <typename Kept, typename Owner>
SupervisedCommand::End AwaitWhileOwned(Kept& command, Owner& owner, const StopPolicy& policy) {
  MonoTime kill_at = kNever;
  for (;;) {
    if (const auto end = command.Await(kShardLook)) return *end;
    const Shard::State state = owner.state();
    if (state == Shard::State::kLost) {
      kill_at = std::min(kill_at, SystemClock().Now());
    } else if (state == Shard::State::kRevoked || policy.is_stopping()) {
      kill_at = std::min(kill_at, SystemClock().Now() + policy.kill_after);
      if (policy.sends_sigterm) command.Terminate();
    }
    command.KillAt(std::min(kill_at, owner.lease_end()));
  }
}

}  // namespace quorum::client::quorumctl
