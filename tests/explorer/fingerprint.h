// A fingerprint names the facts of a machine or a message that can change what happens later. It is
// not a hash: values with equal fingerprints are treated as one value.
//
// A fingerprint leaves out times, request numbers, counters of failures, the order of successors, a
// vote in an epoch whose leader is known, and acknowledgements that can no longer move the
// watermark. LocalSteps::Audit tests that these facts have no effect.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "tests/explorer/machine.h"

namespace quorum::explorer {

std::string Fingerprint(const Machine& machine);
std::string Fingerprint(const Request& request);
std::string Fingerprint(const Answer& answer);

// The part of a machine that decides who can be elected: log, epoch, promise, and whether it leads.
std::string Standing(const Machine& machine);

}  // namespace quorum::explorer
