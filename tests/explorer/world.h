// World: the bounds of one exhaustive search, and the small values that describe its replicas.
// docs/internals/testing.md, "The explorer" explains the worlds and what they leave out.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/cluster/voter_set.h"
#include "base/ids.h"

namespace quorum::explorer {

inline constexpr size_t kNodesMax = 4;
inline constexpr int kEpochsMax = 7;
inline constexpr size_t kLateMax = 2;

// How often each limited event may happen in one run.
struct Budget {
  int appends = 0;
  int additions = 0;
  int removals = 0;
  int crashes = 0;
  int burials = 0;
};

struct World {
  std::string name;
  // The first voters.
  size_t voters = 3;
  // No replica enters a higher epoch.
  int epochs = 3;
  Budget budget;
  // How many messages the network may hold back at the same time, at most kLateMax. It may lose any
  // number, and repeat each request for which the sender still waits.
  size_t late = 0;
  // If false, the network holds back requests only.
  bool late_answers = false;
  // If false, each poll is won at once, which allows every campaign that real polls allow.
  bool polls = false;
  // If true, the search begins before the first election. Otherwise A leads epoch 1, and all
  // replicas hold its log.
  bool from_birth = false;
  // The test of the explorer searches this world too.
  bool quick = false;
  // If true, leaders also send ahead (docs/internals/protocol.md, "Standing Fetch").
  bool sends_ahead = false;
  // If true, one more replica joins with an empty log.
  bool has_joiner = true;

  size_t nodes() const { return voters + (has_joiner ? 1 : 0); }
};

// The bounds in words.
std::string Describe(const World& world);

// A set of nodes. Node 0 is the lowest bit, and is called A.
using Nodes = uint32_t;

inline Nodes Only(size_t node) { return Nodes{1} << node; }
inline Nodes FirstNodes(size_t count) { return Only(count) - 1; }
inline bool Has(Nodes nodes, size_t node) { return (nodes & Only(node)) != 0; }
inline int CountOf(Nodes nodes) { return __builtin_popcount(nodes); }
inline bool IsMajority(Nodes part, Nodes voters) {
  return 2 * CountOf(part & voters) > CountOf(voters);
}
// For example "ABD".
std::string NamesOf(Nodes nodes);

ReplicaKey KeyOf(size_t node);
size_t NodeOf(const ReplicaKey& key);
VoterSet SetOf(Nodes nodes);
Nodes NodesOf(const VoterSet& set);

// A log, with one byte for each record. An epoch has one leader, so offset and epoch identify a
// record, and the content of a client's record is not needed.
using Log = std::string;

struct Record {
  int epoch = 0;
  // The set of a voters record; empty for all other records.
  Nodes voters = 0;
  // The next record belongs to the same batch.
  bool continued = false;
};

char Encode(const Record& record);
Record Decode(char byte);
// The last voter set among the first `end` records; `none` if there is no such set.
Nodes VotersAt(const Log& log, size_t end, Nodes none);
// For example "1 1:ABC 2".
std::string Describe(const Log& log);

}  // namespace quorum::explorer
