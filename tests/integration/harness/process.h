// Process: another program that a test starts. It ends with the test at the latest.
//
//   Process process({"/bin/true"}, "/tmp/log");
//   ASSERT_TRUE(process.AwaitExit(&exit));
//
// Thread: the test's main thread, because the kernel kills the program when the thread that started
// it ends.

#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "tests/integration/harness/await.h"

namespace quorum::integration {

class Process {
 public:
  // Starts the program `words[0]` with the other words as its arguments. Appends its standard error
  // to `log_path`, and its standard output to `output_path`, or also to `log_path` if that is
  // empty.
  Process(const std::vector<std::string>& words, const std::string& log_path,
          const std::string& output_path = "");
  // Kills the process.
  ~Process();
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  pid_t pid() const { return pid_; }

  // Sends a signal, unless the process has ended.
  void Signal(int signal);

  // Sends SIGSTOP, and waits until all threads have stopped. On a busy machine some of them run on
  // for a moment, and could still do what the test wants to prevent.
  testing::AssertionResult Pause();

  // The exit code, or 128 + the signal that ended the process; empty while it runs.
  std::optional<int> exit_code();

  // Waits until the process has ended.
  testing::AssertionResult AwaitExit(int* code, Duration limit = kWaitMax);

 private:
  pid_t pid_ = -1;
  std::optional<int> exit_code_;
};

// The exit code, standard output and standard error of a program.
struct ProgramResult {
  int exit_code = -1;
  std::string output;
  std::string error;
};

// Runs a program to its end. If that takes longer than kWaitMax, kills the program and fails the
// test.
ProgramResult RunProgram(const std::vector<std::string>& words);

// The content of the file; empty if there is none.
std::string ReadFile(const std::string& path);

// The last lines of a file.
std::string LastLines(const std::string& path, size_t count);

// Makes an empty folder for this test case below $TEST_TMPDIR. It must be on a real disk, because a
// sync has no effect on a file system in memory.
std::string MakeScratchFolder(const std::string& name);

}  // namespace quorum::integration
