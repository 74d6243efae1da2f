// AuditLog makes the audit lines of a node: `AUDIT` and one JSON object.
//
// Guarantees:
//   1. A line is ASCII without a line break, and holds nothing that looks like a token.
//   2. Each call of Write gives a line. Only a list of changes above kAuditChangeBytesMax is spread
//      over several, because the log cuts a longer line.
//   3. Equal refusals give one line in kRefusalWindow, and all refusals together at most
//      kRefusalLinesPerSecond. The counts of the lines, with `dropped`, add up to the refusals.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum::v1 {
class AlterAccessRequest;
}  // namespace quorum::v1

namespace quorum::transport {

inline constexpr Duration kRefusalWindow = std::chrono::seconds(10);
// gRPC's lines about handshakes have a limit of their own.
inline constexpr int kRefusalLinesPerSecond = 50;
inline constexpr size_t kAuditChangeBytesMax = 20'000;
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
  std::vector<std::string> changes = {};
  bool validate_only = false;
};

// Returns a text for each change, without the digests of tokens.
std::vector<std::string> DescribeChanges(const v1::AlterAccessRequest& request);

class AuditLog {
 public:
  // `clock` must outlive the object.
  AuditLog(NodeId node, const Clock& clock, std::function<void(const std::string&)> write_line)
      : node_(node), clock_(clock), write_line_(std::move(write_line)) {}

  void Write(const AuditEntry& entry) const;
  // Writes the first of equal refusals at once, and counts the others for Flush.
  void NoteRefusal(const AuditEntry& entry);
  // Writes the counts of the windows that have ended. Must be called about once a second.
  void Flush();

 private:
  struct Window {
    AuditEntry entry;
    MonoTime end;
    uint64_t unwritten = 0;
  };

  bool TakeLine(MonoTime now) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WriteRefusal(const AuditEntry& entry, uint64_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const NodeId node_;
  const Clock& clock_;
  const std::function<void(const std::string&)> write_line_;
  Mutex mutex_;
  // Each window has begun with a line, so the limit of lines bounds them.
  std::map<std::string, Window> windows_ ABSL_GUARDED_BY(mutex_);
  MonoTime second_end_ ABSL_GUARDED_BY(mutex_);
  int lines_left_ ABSL_GUARDED_BY(mutex_) = 0;
  // The refusals that were above the limit, since the last line.
  uint64_t dropped_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::transport
