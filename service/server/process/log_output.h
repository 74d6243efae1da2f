// LogOutput: writes the log of a serving process without ever blocking the threads that log.
//
// Standard error is often a pipe. If nobody reads the pipe any more, it is full after 64 KiB, and a
// thread that writes to it waits until the reader goes on. A shard or a health page must not wait
// like that. So a thread that logs only puts its line into a bounded queue, and one thread of this
// class writes the queue to standard error.
//
//   LogOutput log(STDERR_FILENO);
//   LOG(INFO) << "never blocks";
//
// While the object exists, glog writes nowhere else, neither to standard error itself nor to files.
// gRPC's own log lines come here too. If the queue is full, a line is dropped and counted. The
// count is logged as soon as there is room again. Lines of severity FATAL are always accepted, and
// the thread that fails waits until they are written, but not longer than a second.
//
// Thread: any, but one owner makes and destroys the object. Only one object may exist at a time.

#pragma once

#include <glog/logging.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {

class LogOutput : public google::LogSink {
 public:
  // Room for about ten thousand lines, enough for a reader that pauses for seconds.
  static constexpr size_t kQueuedBytesMax = size_t{4} << 20;

  // `file` stays open while the object exists. `before_end` is called after a FATAL line, before
  // glog itself writes the last lines of the process to standard error.
  explicit LogOutput(int file, size_t queued_bytes_max = kQueuedBytesMax,
                     void (*before_end)() = nullptr);
  // Drops lines that could not be written within a second.
  ~LogOutput() override;
  LogOutput(const LogOutput&) = delete;
  LogOutput& operator=(const LogOutput&) = delete;

  using google::LogSink::send;
  void send(google::LogSeverity severity, const char* full_filename, const char* base_filename,
            int line, const google::LogMessageTime& time, const char* message,
            size_t message_size) override;
  // glog calls this after each message. It waits only after a FATAL one.
  void WaitTillSent() override;

 private:
  void Run();
  // Returns false if the thread must end.
  bool Take(std::string* line);
  void Write(const std::string& line);

  const int file_;
  const size_t queued_bytes_max_;
  void (*const before_end_)();
  std::atomic<bool> fatal_{false};
  std::atomic<bool> stopping_{false};
  Mutex mutex_;
  CondVar changed_;
  std::deque<std::string> lines_ ABSL_GUARDED_BY(mutex_);
  size_t queued_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // The number of dropped lines that the log has reported.
  uint64_t told_dropped_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<storage::WorkerThread> thread_;
};

// From now on all lines are JSON (log_format.h). While no LogOutput exists, the thread that logs
// writes its line to standard error. Call it once, before other threads exist. `end` must end the
// process. It follows a FATAL line, because glog would write its last lines as text.
void UseJsonLog(void (*end)());

// Logs an audit line as INFO, regardless of --minloglevel. A LogOutput must not be destroyed
// meanwhile.
void LogAuditLine(const std::string& line);

// Writes to a file that may be a full pipe, and gives up after a second. Returns how much was
// written. A signal handler may call it.
size_t WriteBounded(int file, const char* data, size_t size);

// The number of lines that were dropped since the start of the process.
uint64_t DroppedLogLines();

// Waits until all lines that were logged before are written, but not longer than a second. Does
// nothing without a LogOutput. A signal handler may call it.
void FlushLog();

}  // namespace quorum::server
