// The outputs (effects) of the group coordinator's state machine (coordinator.h), which its caller
// executes. The messages of one stream must reach the member in the order of their effects, and
// none may be left out while the stream goes on.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/grant.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/lead/values.h"

namespace quorum::lead {

// --- To members (proto/quorum/v1/lead.proto)

struct Joined {
  std::vector<Holding> claims;
  Settings settings;
};

struct Standby {
  std::vector<uint32_t> add;
  std::vector<uint32_t> remove;
};

struct Granted {
  struct Partition {
    Holding holding;
    BoundProducer producer;
    Offset data_end;
  };
  std::vector<Partition> partitions;
};

struct Revoke {
  std::vector<Holding> partitions;
};

struct Lost {
  std::vector<Holding> partitions;
};

struct Alive {
  // The partition that has lacked an owner for the longest time, if that is worth a warning.
  struct Unowned {
    uint32_t partition = 0;
    Duration duration;
    std::string reason;
  };
  uint64_t number = 0;
  std::optional<Unowned> unowned = std::nullopt;
};

using Message = std::variant<Joined, Standby, Granted, Revoke, Lost, Alive>;

struct Send {
  StreamId stream = 0;
  Message message;
};

// Ends a stream after the messages before it.
struct EndStream {
  enum class Reason {
    // After Leave: the member owns nothing any more.
    kLeft,
    // Another process (instance) has taken the member's id.
    kReplaced,
    // The same instance has joined on another stream.
    kSuperseded,
    // No heartbeat has come within the session timeout.
    kExpired,
    // The session timeout, grace period or partition count has changed. The member must rejoin.
    kSettingsChanged,
    // kMembersMax and kGroupsMax.
    kTooManyMembers,
    kTooManyGroups,
  };
  StreamId stream = 0;
  Reason reason = Reason::kLeft;
};

// --- To partitions. Each call must be answered, at the latest soon after its deadline.

// Begins a ReadIndex round on partition 0. It confirms the leadership only if this node still leads
// in the epoch for which the coordinator was made. At most one is in flight.
struct ConfirmLeadership {
  uint64_t round = 0;
  MonoTime deadline;
};

// Asks the leader of each partition to look up or replace the binding of the producer name `group`:
// the log record that says which producer may write under that name, and fences earlier ones.
struct BindingsCall {
  struct Entry {
    uint32_t partition = 0;
    // Absent: only look up who is bound. The answer must be committed, and no older than this
    // effect.
    std::optional<ConditionalBind> conditional_bind = std::nullopt;
  };
  std::string group;
  uint64_t call = 0;
  // No partition twice.
  std::vector<Entry> entries;
  MonoTime deadline;
};

using Effect = std::variant<Send, EndStream, ConfirmLeadership, BindingsCall>;
using Effects = std::vector<Effect>;

}  // namespace quorum::lead
