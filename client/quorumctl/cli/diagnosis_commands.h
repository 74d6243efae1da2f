// The commands that examine a cluster. They belong to command_line.h.
//
// Thread: plain values.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "service/base/time.h"

namespace quorum::client::quorumctl {

struct Doctor {
  // The file for a bug report.
  std::optional<std::string> bundle;
};

struct Console {
  // 0: any free port.
  uint16_t port = 0;
  // The options that the user has typed, with their values.
  std::map<std::string, std::string> options = {};
};

struct Bench {
  Duration duration = std::chrono::seconds(10);
  // The appends that may wait for their commit at one time.
  uint32_t writers = 64;
  // Records in one append, and the bytes of each value.
  uint32_t batch = 1;
  size_t size = 100;
  // Appends a second; empty: as many as the writers can make.
  std::optional<uint32_t> rate;
  uint32_t partitions = 3;
  std::optional<uint32_t> replicas;
  // The topic's name is this and 16 random digits.
  std::string prefix = "quorumctl-bench-";
};

}  // namespace quorum::client::quorumctl
