// The kinds of runs that main.cc can start. Each run returns one JSON object for the driver
// (tests/bench/driver/main.py). The names of its fields end with their unit.
//
// Errors: if a run is not possible, or if too many of its calls fail, the process ends without a
// result. Thread: any; each function blocks it.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/time.h"
#include "tests/bench/closed_loop.h"
#include "tests/bench/resources.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

// Tells the driver about an event of the run. It reads the CPU time of all processes at "begin" and
// at "end".
inline void Announce(const std::string& event) { std::cout << event << std::endl; }

inline double SecondsOf(Duration time) { return std::chrono::duration<double>(time).count(); }

// The servers under test. Node N has the Nth address and the Nth of `subjects.pids`.
struct System {
  // quorum, etcd or echo.
  std::string name;
  std::vector<std::string> addresses;
  Subjects subjects;
};

// The way in which a load appends to Quorum.
enum class Way {
  // An Append to one partition.
  kAppend,
  // The same, and each caller has a producer id.
  kIdempotent,
  // An AppendBatch to all partitions of a leader.
  kAppendBatch,
  // An append of the client library's Producer.
  kProducer,
};

struct LoadSpec {
  size_t outstanding = 1;
  // The calls a second of an open loop (open_loop.h), or 0 for a closed loop (closed_loop.h).
  uint32_t rate = 0;
  Shape shape;
  // The highest number of connections. The callers share them.
  size_t channels = 4;
  LoopOptions loop;
  // The other fields are for Quorum only. The run creates the topic if it does not exist, and
  // spreads the callers over its partitions.
  std::string topic;
  uint32_t partitions = 1;
  Way way = Way::kAppend;
};

// Measures appends to Quorum, or calls of the echo server.
nlohmann::json RunLoad(const Clock& clock, const System& system, const LoadSpec& spec);

// Opens `count` Tails at the end of partition 0, spread over the nodes, and announces "ready". Then
// it measures how far they are behind the appends of another process, until its input ends.
nlohmann::json RunTails(const Clock& clock, const System& system, const std::string& topic,
                        uint32_t partitions, size_t count);

struct SyncSpec {
  std::string folder;
  size_t bytes = 4096;
  Duration time_max{0};
};

// Measures the syncs of the disk alone (fsync_floor.h).
nlohmann::json RunSyncFloor(const Clock& clock, const SyncSpec& spec);

struct IdleSpec {
  std::string topic;
  uint32_t partitions = 1000;
  // The pause between the last election and the measured part.
  Duration settle{0};
  Duration time_max{0};
};

// Creates a topic with many partitions, and measures the cost of these partitions while nobody
// writes.
nlohmann::json RunIdle(const Clock& clock, const System& system, const IdleSpec& spec);

// Kills the leader of a topic with one partition, and measures the time until another node commits
// a record there. It tries that every 10 ms. With SIGSTOP as `signal`, the leader falls silent and
// its connections stay open.
nlohmann::json RunGap(const Clock& clock, const System& system, const std::string& topic,
                      int signal);

}  // namespace quorum::bench
