// Node: one quorumd of a test, with its data directory, its port and its process.
//
//   Node node(NodeSettings{...});
//   ASSERT_EQ(node.Found(voters).exit_code, 0);
//   node.Start();
//   node.Kill();                    // kill -9
//   node.Start();                   // the same disk and port
//   EXPECT_EQ(node.Terminate(), 0); // SIGTERM, and the exit code
//
// Thread: the test's main thread (see process.h).

#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tests/integration/harness/process.h"

namespace quorum::integration {

// The path of a program that Bazel has built for the test, e.g. "service/server/quorumd". If the
// test runs without Bazel, the program is below $QUORUM_BIN.
std::string ProgramPath(const std::string& label);

// A free port of 127.0.0.1. The kernel does not use it for outgoing connections, so it stays free
// until the node listens there.
int PickPort();

struct NodeSettings {
  int32_t id = 1;
  std::string cluster_id = "test";
  // Must not exist yet.
  std::string data_dir;
  std::string log_path;
  // More flags for `quorumd format`. Node adds ids and paths itself.
  std::vector<std::string> format_flags;
  // More flags for `quorumd serve`. Node adds ids, paths and the address itself.
  std::vector<std::string> flags;
  // The words before `quorumd serve` in its command line, such as /usr/bin/env and its arguments.
  std::vector<std::string> prefix;
};

class Node {
 public:
  // Picks a port and a directory id.
  explicit Node(NodeSettings settings);

  int32_t id() const { return settings_.id; }
  // `127.0.0.1:port`. It stays the same when the node restarts; only Move changes it.
  const std::string& address() const { return address_; }
  // Gives the node another port, at which its next process listens. The node must not run.
  void Move();
  const std::string& directory_id() const { return directory_id_; }
  const std::string& data_dir() const { return settings_.data_dir; }
  const std::string& log_path() const { return settings_.log_path; }
  NodeSettings& settings() { return settings_; }

  // The entry of this node in --initial-voters.
  std::string Voter() const;

  // Run `quorumd format`: Found for a node that founds the cluster, Join for one that joins it.
  ProgramResult Found(const std::string& initial_voters);
  ProgramResult Join();

  // Runs another command of quorumd on the data directory of this node.
  ProgramResult Run(const std::vector<std::string>& words) const;

  // Starts `quorumd serve`, and does not wait until it serves; see Cluster::AwaitServing.
  void Start();
  // The command line of Start, for tests that run it with other flags.
  std::vector<std::string> ServeWords() const;
  bool running();
  int pid() const { return process_->pid(); }
  // Waits until the process has ended, and returns its exit code.
  int AwaitExit();

  void Kill();
  int Terminate();
  // Pause sends SIGSTOP and waits until the process has stopped. Resume sends SIGCONT.
  void Pause();
  void Resume();

 private:
  ProgramResult Format(const std::vector<std::string>& how);

  NodeSettings settings_;
  std::string address_;
  std::string directory_id_;
  std::unique_ptr<Process> process_;
};

}  // namespace quorum::integration
