// The state of a group (group.h): its members, its partitions, and what it shares with the other
// groups of its topic. A binding is the log record that makes a member a partition's writer and
// fences the previous one. A claim is a grant of ownership that a member reports when it rejoins. A
// plan is a rebalance. The timeout is the session timeout.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/grant.h"
#include "base/time.h"
#include "service/lead/effects.h"
#include "service/lead/read_index.h"
#include "service/lead/values.h"

namespace quorum::lead {

class Group;

// The messages of one step for one member, so that each of them names many partitions.
struct Outbox {
  std::optional<Joined> joined;
  Lost lost;
  Granted grant;
  // True: the partition enters the member's standby set. False: it leaves.
  std::map<uint32_t, bool> standby;
  Revoke revoke;
  std::optional<Alive> alive;
};

struct Member {
  struct Claim {
    Holding holding;
    // The member has released it while it was waiting.
    bool released = false;
  };
  struct PendingHeartbeat {
    uint64_t number = 0;
    uint64_t round = 0;
  };

  std::string id;
  uint64_t instance = 0;
  std::string address;
  // The latest instances (processes) that had this id before. They may return as zombies.
  std::deque<uint64_t> replaced;

  std::optional<StreamId> stream;
  // The present stream has got Joined. No other message is sent before that.
  bool joined_sent = false;
  bool leaving = false;
  // Joined waits for this ReadIndex round, and until `claims_until` for `claims` to be verified.
  uint64_t join_round = 0;
  std::map<uint32_t, Claim> claims;
  MonoTime claims_until = kNever;

  // The heartbeats that wait for their ReadIndex rounds.
  std::deque<PendingHeartbeat> pending_heartbeats;
  // When the session expires, and the member loses its partitions.
  ConfirmedDeadline expiry;
  // The latest end of any lease that a Joined or Alive (heartbeat response) has given the member.
  MonoTime acts_until;

  // The last plan has included the member in its current state.
  bool planned = false;
  // A free partition is assigned to the member, and waits until it has been sent Joined.
  bool inherits = false;

  // The partitions whose `owner` or `reader` it is.
  std::set<uint32_t> owns;
  std::set<uint32_t> reads;
  Outbox outbox;
};

// One partition.
struct PartitionState {
  enum class Phase {
    kFree,
    // A binding is requested.
    kBinding,
    // The binding is committed, and the grant waits for a ReadIndex round.
    kBound,
    kOwned,
    // The owner was sent Revoke.
    kRevoked,
  };
  Phase phase = Phase::kFree;

  // False before the first answer of the partition's leader, and after a binding that has failed.
  bool known = false;
  // The newest committed binding of the group's name. Absent if the name is not bound.
  std::optional<NameHolder> binding;
  Offset data_end;
  // The id of the BindingsCall in flight; 0 if there is none.
  uint64_t call = 0;
  // The calls that have failed since the partition last had an owner.
  int failures = 0;
  // The error of the last of them.
  std::string failure;
  // Without an owner: when it lost the last one, or was added.
  MonoTime unowned_since;

  // Set in kOwned and kRevoked.
  Member* owner = nullptr;
  // The plan: who should own the partition, and who should be its hot standby.
  Member* target = nullptr;
  Member* standby = nullptr;
  // The member that was told to read the partition, and whether it has sent Ready.
  Member* reader = nullptr;
  bool ready = false;

  // This coordinator has neither bound the partition nor seen an owner lose it.
  bool claimable = true;
  // An owner from before this leadership may still come with its claim.
  bool reserved = true;

  // When to bind (in kFree), to send the grant (in kBound), or to revoke by force (in kRevoked).
  ConfirmedDeadline phase_deadline;
  // In kFree the end of the backoff after a failed call, in kOwned that of the wait for Ready.
  MonoTime waits_until = MonoTime::min();

  // Whether the binding is a grant for this instance.
  bool IsBoundFor(uint64_t instance) const {
    return binding.has_value() && binding->grant.has_value() &&
           binding->grant->instance == instance;
  }
};

// Shared by the groups of a topic.
struct TopicState {
  Settings settings;
  MonoTime now;
  // The end of the first timeout of this leadership. Until then earlier owners may reclaim.
  ConfirmedDeadline settling;
  ReadIndexRounds read_index_rounds;
  // Of the present step.
  Effects effects = {};
  std::map<StreamId, std::pair<Group*, Member*>> streams = {};
  uint64_t last_call = 0;
  // Counts the changes to the result of Describe, over all groups. `names_version` is its value at
  // the last change that all of them show: the topic grew, or a group got its first member or lost
  // its last one.
  uint64_t version = 0;
  uint64_t names_version = 0;
};

}  // namespace quorum::lead
