// TraceFile: the protocol events of a node as JSON lines, in the order in which each shard saw
// them. It is off by default. Each line is written at once, so that a killed process loses none.
//
//   {"timeMs":1700000000000,"nodeId":1,"incarnation":3,"topicId":17,"partition":0,
//    "event":"transition","epoch":5,"from":"Candidate","to":"Leader","leaderId":1,"offset":98,
//    "reason":"majority"}
//
// Absent fields are left out. `offset` is the watermark for a high_watermark, the place where the
// log was cut for a truncation, and the end of the log for all other events.
//
// Thread: Write from any.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/fatal_error.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/raft/trace.h"

namespace quorum::server {

class TraceFile {
 public:
  // Appends to the file at `path`, and makes it if it is missing. Returns TRACE_FILE if it cannot
  // be opened. `clock` outlives the file.
  static FatalOr<std::unique_ptr<TraceFile>> Open(const std::string& path, const Clock* clock);
  ~TraceFile();
  TraceFile(const TraceFile&) = delete;
  TraceFile& operator=(const TraceFile&) = delete;

  // Call it once, before the first Write. The node id may be known only after the file was opened.
  void SetProcess(NodeId node, Incarnation incarnation) {
    node_ = node;
    incarnation_ = incarnation;
  }

  // If a line cannot be written, it is lost. Only the first such loss is logged.
  void Write(PartitionId partition, const raft::TraceEvent& event);

 private:
  TraceFile(int descriptor, const Clock* clock) : descriptor_(descriptor), clock_(*clock) {}

  const int descriptor_;
  const Clock& clock_;
  NodeId node_;
  Incarnation incarnation_;
  Mutex mutex_;
};

}  // namespace quorum::server
