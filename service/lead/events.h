// The inputs of the group coordinator's state machine (coordinator.h). A member's `instance` is the
// random id of its process, and its `claims` are the partition grants that it held before it
// joined.
//
// The caller has checked the messages of members: ids and names have allowed lengths, the instance
// is not 0, each partition exists, no claim is named twice, and Join is the first message of its
// stream and only that. An event of a stream that has ended is ignored.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/grant.h"
#include "service/lead/values.h"

namespace quorum::lead {

// --- From members (proto/quorum/v1/lead.proto)

struct Join {
  StreamId stream = 0;
  std::string group;
  std::string member;
  uint64_t instance = 0;
  std::string address = {};
  std::vector<Holding> claims = {};
};

struct Heartbeat {
  StreamId stream = 0;
  uint64_t number = 0;
};

struct Ready {
  StreamId stream = 0;
  std::vector<uint32_t> partitions;
};

struct Release {
  StreamId stream = 0;
  std::vector<Holding> partitions;
};

struct Leave {
  StreamId stream = 0;
};

// The stream is over, and the coordinator has not ended it. No EndStream follows.
struct StreamGone {
  enum class Cause {
    // The node that holds the member's own connection has seen the member close it. The member has
    // the grace period (Settings::grace) to reconnect.
    kClosedByMember,
    // Anything else: a lost proxy node, a node that stops, a full queue, an expired token, a bad
    // message. This proves nothing about the member, so it has the rest of its session timeout.
    kInterrupted,
  };
  StreamId stream = 0;
  Cause cause = Cause::kInterrupted;
};

// --- Answers to effects

// Answers ConfirmLeadership.
struct RoundEnded {
  uint64_t round = 0;
  bool confirmed = false;
};

// Answers BindingsCall (which producer may write to each partition). An answer may come in parts,
// such as one for each node, so that a slow node delays only its own partitions. Each partition of
// the call must be in exactly one part.
struct BindingsReported {
  struct Entry {
    uint32_t partition = 0;
    BindingReport report;
    // Why the call has failed, for people.
    std::string error = {};
  };
  std::string group;
  uint64_t call = 0;
  std::vector<Entry> entries;
};

// --- From the node

// The time of Coordinator::wake_at has come. An early or needless one does no harm.
struct TimePassed {};

struct SettingsChanged {
  Settings settings;
  // Ignored unless it is above the coordinator's count.
  uint32_t partition_count = 0;
};

using Event = std::variant<Join, Heartbeat, Ready, Release, Leave, StreamGone, RoundEnded,
                           BindingsReported, TimePassed, SettingsChanged>;

}  // namespace quorum::lead
