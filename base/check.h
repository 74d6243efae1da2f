// CHECK and its comparisons (glog) end the process if an invariant is broken, and print both
// operands. They are active in every build, also with `-c opt`. QUORUM_BUG is for a state that
// should not occur, but from which the process can safely go on. In production it is counted and
// logged. Tests make it fatal.
//
// Thread: any.

#pragma once

#include <glog/logging.h>

#include <atomic>
#include <cstdint>

namespace quorum {

// The number of QUORUM_BUGs in this process so far.
inline std::atomic<uint64_t>& BugCount() {
  static std::atomic<uint64_t> count{0};
  return count;
}

// Tests and the simulator set this to true, so that every QUORUM_BUG fails them.
inline std::atomic<bool>& BugsAreFatal() {
  static std::atomic<bool> fatal{false};
  return fatal;
}

}  // namespace quorum

#define QUORUM_BUG(message)                                         \
  do {                                                              \
    ::quorum::BugCount().fetch_add(1, ::std::memory_order_relaxed); \
    LOG(ERROR) << "BUG: " << message;                               \
    CHECK(!::quorum::BugsAreFatal().load()) << "BUG: " << message;  \
  } while (false)
