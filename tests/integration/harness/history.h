// History: the calls that clients have made to one partition, the answers, and the final logs of
// its replicas. CheckHistory (history_checker.h) decides from it whether the partition kept its
// promises.
//
// Every payload is unique. A client never sends a payload again, not even after an unknown outcome.
// All times come from the same clock.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::integration {

enum class Outcome {
  // The append is in the log permanently.
  kCommitted,
  // The append is not in the log, and never will be.
  kRefused,
  // The append may be in the log.
  kUnknown,
};

// One append of one batch.
struct AppendOperation {
  int client = 0;
  MonoTime invoked;
  // Empty if the call never returned.
  std::optional<MonoTime> returned;
  Outcome outcome = Outcome::kUnknown;
  std::vector<std::string> payloads;
  // Only for a committed append: its place according to the answer.
  int64_t base_offset = -1;
  int64_t leader_epoch = -1;
};

struct LoggedRecord {
  int64_t offset = 0;
  int64_t leader_epoch = 0;
  std::string payload;
};

inline bool operator==(const LoggedRecord& a, const LoggedRecord& b) {
  return a.offset == b.offset && a.leader_epoch == b.leader_epoch && a.payload == b.payload;
}
inline bool operator!=(const LoggedRecord& a, const LoggedRecord& b) { return !(a == b); }

// The records of [start, next) that one reader has received, in this order, over all its
// connections.
struct ReadOperation {
  std::string reader;
  int64_t start = 0;
  int64_t next = 0;
  std::vector<LoggedRecord> records;
  // The arrival time of each record.
  std::vector<MonoTime> seen;
  // The highest high watermark that the reader has received; empty if it has received none.
  std::optional<int64_t> high_watermark;
};

// The log of one replica after all clients have ended.
struct ReplicaLog {
  std::string replica;
  // `records` holds every record below this offset, except control records.
  int64_t end = 0;
  std::vector<LoggedRecord> records;
};

// An answer that names the leader of an epoch. `witness` says where it was.
struct LeaderSighting {
  int64_t epoch = 0;
  int32_t leader = 0;
  std::string witness;
};

struct PartitionHistory {
  std::string partition;
  std::vector<AppendOperation> appends;
  std::vector<ReadOperation> reads;
  std::vector<ReplicaLog> replicas;
  std::vector<LeaderSighting> leaders;
};

}  // namespace quorum::integration
