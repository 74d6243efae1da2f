// A simulated recovery from a lost majority (docs/internals/voters.md): two of three founders are
// lost, the cluster is recovered, the old voters return, and blank disks take their places.
//
// Ordinary seeds recover under all faults (fault_recovery.cc). But their oracles follow one
// catalog, and here the old voters run a second one. So this script hides the nodes from the
// oracles, and has its own checks:
//
//   I28       each epoch has one leader, and a replica with records of the old generation enters
//             the new one only by the plan, or as superseded with its log untouched;
//   kept      the records below the planned end, all later acknowledged ones, and those of a topic
//             that the recovered catalog never knew, stay at their offsets;
//   ids       no id of a topic or a producer is given twice;
//   told      a reader learns that its records are lost, and a table of keys forgets them;
//   liveness  each step ends within a limit.
//
// The seed decides the timeouts, the faults of network and disks, the survivor, and the order.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <ostream>
#include <string>

namespace quorum::sim {

// Returns the first violation; empty if there is none. `trace` may be null.
std::string RunLostMajority(uint64_t seed, std::ostream* trace);

}  // namespace quorum::sim
