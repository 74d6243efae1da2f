// AuditLog makes the audit lines of a node: `AUDIT` and one JSON object.
//
// Guarantees:
//   1. A line is ASCII without a line break, and holds nothing that looks like a token.
//   2. Each call of Write gives a line. Only lists above kAuditListBytesMax are spread over
//      several, because collectors of logs cut long lines.
//   3. Identical denials give one line per kRefusalWindow, and all denials together at most
//      kRefusalLinesPerSecond. The counts of the lines, with `dropped`, add up to the denials.
//
// Thread: any.

#pragma once

#include <google/protobuf/message.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/log_limit.h"
#include "base/mutex.h"
#include "base/time.h"
#include "google/rpc/status.pb.h"

namespace quorum::transport {

inline constexpr Duration kRefusalWindow = std::chrono::seconds(10);
// gRPC's lines about handshakes have a limit of their own.
inline constexpr int kRefusalLinesPerSecond = 50;
inline constexpr size_t kAuditListBytesMax = 20'000;
inline constexpr size_t kAuditTopicsMax = 16;

enum class Decision { kAllow, kDeny, kWouldDeny };
const char* Name(Decision decision);

struct AuditEntry {
  std::string principal;
  // HOST:PORT.
  std::string address;
  std::string method;
  // At most kAuditTopicsMax.
  std::vector<std::string> topics;
  Decision decision = Decision::kAllow;
  // "OK", or the reason of the error.
  std::string outcome;
  // The role that a refused caller lacks.
  std::string role = {};
  // Why a credential was refused, for people.
  std::string reason = {};
  // Results of DescribeMessage, by JSON field name.
  std::map<std::string, std::vector<std::string>> lists = {};
  bool validate_only = false;
};

// Returns one string per leaf entry of a message, prefixed with the fields of its parents:
//
//   topic orders partition 0 before_offset=7
//
// Fields of bytes are left out, because they hold hashes and snapshots. The message must not have
// records. With `only_failed`, the result has just the entries that end in an error, as `=REASON`.
std::vector<std::string> DescribeMessage(const google::protobuf::Message& message,
                                         bool only_failed = false);

// "OK", or the reason of the error, or else the name of its code.
std::string OutcomeOf(const google::rpc::Status& status);

class AuditLog {
 public:
  // `clock` must outlive the object.
  AuditLog(NodeId node, const Clock& clock, std::function<void(const std::string&)> write_line)
      : node_(node), clock_(clock), write_line_(std::move(write_line)) {}

  void Write(const AuditEntry& entry) const;
  // Logs the first of identical denials at once, and counts the others for Flush.
  void NoteRefusal(const AuditEntry& entry);
  // Writes the counts of the windows that have ended. Must be called about once a second.
  void Flush();

 private:
  struct Window {
    AuditEntry entry;
    MonoTime end;
    uint64_t unwritten = 0;
  };

  void WriteRefusal(const AuditEntry& entry, uint64_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const NodeId node_;
  const Clock& clock_;
  const std::function<void(const std::string&)> write_line_;
  Mutex mutex_;
  // One per distinct denial. Each began with a logged line, so the rate limit bounds the map.
  std::map<std::string, Window> windows_ ABSL_GUARDED_BY(mutex_);
  LogLimit refusal_lines_{kRefusalLinesPerSecond};
  // The denials that the rate limit has suppressed since the last line.
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::transport
