// Daemon: the program quorumd, started by a test. It never runs longer than the test.
//
// Thread: the test's main thread.

#pragma once

#include <gtest/gtest.h>
#include <sys/types.h>

#include <string>
#include <vector>

namespace quorum::server {

class Daemon {
 public:
  // Starts quorumd with these arguments. Its output is appended to `log_path`, unless `output`
  // is a descriptor for its standard output.
  Daemon(const std::vector<std::string>& arguments, const std::string& log_path, int output = -1);
  // Kills the program.
  ~Daemon();
  Daemon(const Daemon&) = delete;
  Daemon& operator=(const Daemon&) = delete;

  void Signal(int signal);

  // Waits until the log contains `text`. Fails after half a minute, or if the program has ended
  // without this text.
  testing::AssertionResult AwaitLog(const std::string& text);

  // Waits until the program ends. Returns the exit code, or 128 + the signal; -1 after half a
  // minute.
  int AwaitExit();

  std::string Log() const;

 private:
  // True if the program has ended. Keeps its exit code.
  bool Ended();

  const std::string log_path_;
  pid_t pid_;
  int exit_code_ = -1;
  bool ended_ = false;
};

// A TCP port of 127.0.0.1 that is free at the moment.
int FreePort();

}  // namespace quorum::server
