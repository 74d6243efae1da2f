#include "service/server/process/exit.h"

#include <execinfo.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "service/server/process/log_format.h"
#include "service/server/process/log_output.h"
#include "service/server/process/loop_thread.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {
namespace {

constexpr Duration kLastLineWait = std::chrono::milliseconds(1000);

constexpr unsigned kLastWordsSeconds = 2;

// If the text cannot be written within a second, it is lost: nothing can be done about that here.
void WriteToStandardError(const std::string& text) {
  (void)WriteBounded(STDERR_FILENO, text.data(), text.size());
}

std::string LastLine(const std::string& text, absl::string_view reason) {
  if (!LogIsJson()) return text + "\n";
  return JsonLine({SystemClock().WallTimeMs(), "FATAL", "", text, reason});
}

std::string LastLine(const FatalError& error) {
  std::ostringstream line;
  line << "FATAL " << error;
  std::string text = line.str();
  // RocksDB gives the cause only as text. For other errors with this code, the manual says to
  // replace the disk.
  if (error.exit_code == kExitDamage && absl::StrContains(text, std::strerror(EACCES))) {
    text += " Run as the owner of the directory, or `chown -R` it.";
  }
  std::replace(text.begin(), text.end(), '\n', ' ');
  // Lower layers put paths and cluster ids into messages as they are.
  if (!text::IsPrintableUtf8(text)) text = text::Escaped(text);
  return LastLine(text, error.reason);
}

// Called for each line of the trace. The log is written first, so that the reason stands before the
// trace. If one line cannot be written, the others are skipped, so that the process does not wait
// for each of them.
void WriteCrashTrace(const char* data, size_t size) {
  static std::atomic<bool> began{false};
  static std::atomic<bool> lost{false};
  if (!began.exchange(true)) FlushLog();
  char buffer[kTraceLineBytesMax];
  absl::string_view line(data, size);
  if (LogIsJson()) line = JsonTraceLine(line, buffer);
  if (!lost) lost = WriteBounded(STDERR_FILENO, line.data(), line.size()) < line.size();
}

void WriteFrames(void* const* frames, int count) {
  if (!LogIsJson()) return backtrace_symbols_fd(frames, count, STDERR_FILENO);
  // Not freed, because the process ends.
  char** const names = backtrace_symbols(frames, count);
  for (int i = 0; names != nullptr && i < count; ++i) WriteCrashTrace(names[i], strlen(names[i]));
}

void ExitOfAssertionNow(int) { _exit(kExitAssertion); }

// glog's function type needs this attribute instead of [[noreturn]].
__attribute__((noreturn)) void ExitOfAssertion() {
  BoundEndOfAssertion();
  constexpr int kFramesMax = 64;
  void* frames[kFramesMax];
  const int count = backtrace(frames, kFramesMax);
  WriteFrames(frames, count);
  WriteToStandardError(LastLine(
      "FATAL reason=ASSERTION An internal check failed; the lines above name it.", "ASSERTION"));
  _exit(kExitAssertion);
}

}  // namespace

int Report(const FatalError& error) {
  FlushLog();
  WriteToStandardError(LastLine(error));
  return error.exit_code;
}

void EndWith(const FatalError& error) {
  const SystemClock clock;
  Waker written;
  // The write may block forever, so another thread does it, and this one ends the process in time.
  const storage::WorkerThread writer("last-line", [&] {
    Report(error);
    written.Wake();
  });
  written.WaitUntil(clock.Now() + kLastLineWait, clock);
  std::_Exit(error.exit_code);
}

void EndOfStuckDisk(Duration outstanding) {
  const auto out = std::chrono::duration_cast<std::chrono::milliseconds>(outstanding);
  EndWith(DamageError(kDiskStuck,
                      absl::StrCat("The disk has not completed an fsync for ", out.count(),
                                   " ms. Check the disk before you start the node again.")));
}

void EndOfStore(const FatalError& error) {
  if (!LogIsJson()) storage::DieOf(error);
  WriteToStandardError(LastLine(error));
  _exit(error.exit_code);
}

void EndOfStop() {
  FlushLog();
  std::_Exit(kExitStopped);
}

void BoundEndOfAssertion() {
  signal(SIGALRM, &ExitOfAssertionNow);
  alarm(kLastWordsSeconds);
}

void InstallCrashTrace() {
  google::InstallFailureSignalHandler();
  google::InstallFailureWriter(&WriteCrashTrace);
  // glog treats SIGTERM as a crash too, but it is a request to stop.
  signal(SIGTERM, SIG_DFL);
}

void InstallJsonLog() { UseJsonLog(&ExitOfAssertion); }

void InstallAssertionExit() { google::InstallFailureFunction(&ExitOfAssertion); }

}  // namespace quorum::server
