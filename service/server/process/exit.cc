#include "service/server/process/exit.h"

#include <execinfo.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/system_clock.h"
#include "service/base/text/shown.h"
#include "service/server/process/log_output.h"
#include "service/server/process/loop_thread.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {
namespace {

constexpr Duration kLastLineWait = std::chrono::milliseconds(1000);

constexpr unsigned kLastWordsSeconds = 2;

// If the text cannot be written within a second, it is lost: nothing can be done about that here.
void WriteToStandardError(const std::string& text) {
  (void)WriteBounded(STDERR_FILENO, text.data(), text.size());
}

// Called for each line of the trace. The log is written first, so that the reason stands before the
// trace. If one line cannot be written, the others are skipped, so that the process does not wait
// for each of them.
void WriteCrashTrace(const char* data, size_t size) {
  static std::atomic<bool> began{false};
  static std::atomic<bool> lost{false};
  if (!began.exchange(true)) FlushLog();
  if (!lost) lost = WriteBounded(STDERR_FILENO, data, size) < size;
}

void ExitOfAssertionNow(int) { _exit(kExitAssertion); }

// glog's function type needs this attribute instead of [[noreturn]].
__attribute__((noreturn)) void ExitOfAssertion() {
  BoundEndOfAssertion();
  constexpr int kFramesMax = 64;
  void* frames[kFramesMax];
  const int count = backtrace(frames, kFramesMax);
  backtrace_symbols_fd(frames, count, STDERR_FILENO);
  WriteToStandardError(
      "FATAL reason=ASSERTION An internal check failed; the lines above name it.\n");
  _exit(kExitAssertion);
}

}  // namespace

int Report(const FatalError& error) {
  std::ostringstream line;
  line << "FATAL " << error;
  std::string text = line.str();
  std::replace(text.begin(), text.end(), '\n', ' ');
  // Lower layers put paths and cluster ids into messages as they are.
  if (!text::IsPrintableUtf8(text)) text = text::Escaped(text);
  FlushLog();
  WriteToStandardError(text + "\n");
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
                      absl::StrCat("The disk has not answered a sync for ", out.count(),
                                   " ms. Check the disk before you start the node again.")));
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

void InstallAssertionExit() { google::InstallFailureFunction(&ExitOfAssertion); }

}  // namespace quorum::server
