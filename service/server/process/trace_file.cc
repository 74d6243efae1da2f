#include "service/server/process/trace_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

void AddReplica(const char* name, const std::optional<ReplicaKey>& key, std::string* line) {
  if (key.has_value()) absl::StrAppend(line, ",\"", name, "\":", key->id.value());
}

// All texts here are words of this program, so nothing needs escaping.
std::string EventFields(const raft::TraceEvent& event) {
  std::string fields =
      absl::StrCat("\"event\":\"", raft::Name(event.kind), "\",\"epoch\":", event.epoch.value());
  if (event.kind == raft::TraceKind::kTransition) {
    absl::StrAppend(&fields, ",\"from\":\"", raft::Name(event.from), "\",\"to\":\"",
                    raft::Name(event.to), "\"");
  }
  AddReplica("leaderId", event.leader, &fields);
  AddReplica("peerId", event.peer, &fields);
  absl::StrAppend(&fields, ",\"offset\":", event.offset.value());
  if (event.reason[0] != '\0') absl::StrAppend(&fields, ",\"reason\":\"", event.reason, "\"");
  return fields;
}

}  // namespace

FatalOr<std::unique_ptr<TraceFile>> TraceFile::Open(const std::string& path, const Clock* clock) {
  const int descriptor = open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (descriptor < 0) {
    return ConfigError(kTraceFile, absl::StrCat("Cannot open the trace file ", path, ": ",
                                                std::strerror(errno), "."));
  }
  return std::unique_ptr<TraceFile>(new TraceFile(descriptor, clock));
}

TraceFile::~TraceFile() { close(descriptor_); }

void TraceFile::Write(PartitionId partition, const raft::TraceEvent& event) {
  const std::string line = absl::StrCat(
      "{\"timeMs\":", clock_.WallTimeMs(), ",\"nodeId\":", node_.value(),
      ",\"incarnation\":", incarnation_.value(), ",\"topicId\":", partition.topic.value(),
      ",\"partition\":", partition.index, ",", EventFields(event), "}\n");
  MutexLock lock(&mutex_);
  const ssize_t written = write(descriptor_, line.data(), line.size());
  if (written == static_cast<ssize_t>(line.size())) return;
  LOG_FIRST_N(WARNING, 1) << "a line could not be written to the trace file: "
                          << std::strerror(errno);
}

}  // namespace quorum::server
