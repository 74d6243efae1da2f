// The kinds of runs that main.cc can start. Each run returns one JSON object for the driver
// (tests/bench/driver/main.py). The names of its fields end with their unit.
//
// Errors: if a run is not possible, or if too many of its calls fail, the process ends without a
// result. Thread: any; each function blocks it.

#pragma once

#include <cstddef>
#include <cstdint>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "service/base/time.h"
#include "tests/bench/closed_loop.h"
#include "tests/bench/resources.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

// Tells the driver about an event of the run. It reads the CPU time of all processes at "begin" and
// at "end".
inline void Announce(const std::string& event) { std::cout << event << std::endl; }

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

// Measures a load twice: alone, and while the first node relays `count` idle tails of another topic
// on one TailMany. Counts the tails that end.
nlohmann::json RunRelayed(const Clock& clock, const System& system, const LoadSpec& spec,
                          size_t count);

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

// Kills a node with SIGKILL, and measures the time until the others lead every partition of the
// topic, and until a record is committed in each.
nlohmann::json RunFailover(const Clock& clock, const System& system, const std::string& topic,
                           uint32_t partitions, size_t victim);

// Kills the leader of partition 0 with SIGKILL, and measures the time until another node commits a
// record there. It tries that every 10 ms. If there are several partitions, which only Quorum has,
// it also measures the time until all of them have a leader again. Unless `busy_time` is zero, the
// leader is killed in the middle of a load that has run for so long.
// With SIGSTOP as `signal`, the leader falls silent and its connections stay open.
nlohmann::json RunGap(const Clock& clock, const System& system, const std::string& topic,
                      uint32_t partitions, Duration busy_time, int signal);

// The runs below need a new cluster, and a driver that starts nodes on request (scenario.h).

struct CompactSpec {
  uint64_t updates = 0;
  // 0 for the default of the server. The updates must fill several segments.
  uint64_t segment_bytes = 0;
};

// Updates 100 keys of a compacted topic while one node is away and a Tail is paused, and samples
// the data directories each second. Then it compares the tables of all kinds of readers with the
// one that the answers to the appends imply.
nlohmann::json RunCompact(const Clock& clock, const System& system, const CompactSpec& spec);

struct SpaceSpec {
  uint64_t records = 0;
  // Whether another topic gets as many records at the same time, so that both share all files.
  bool shared = false;
  // The pause before the trim, and how long the directory is watched after it.
  Duration settle{0};
  Duration time_max{0};
};

// Trims the older half of a log, and watches the directory of its idle leader.
nlohmann::json RunSpace(const Clock& clock, const System& system, const SpaceSpec& spec);

struct InstallSpec {
  uint32_t partitions = 0;
  // Appends a second.
  uint32_t rate = 0;
  // The pause between the phases, and the length of those without installations.
  Duration settle{0};
  Duration time_max{0};
};

// Measures appends before, while and after a returning node installs a snapshot of each partition.
nlohmann::json RunInstall(const Clock& clock, const System& system, const InstallSpec& spec);

// Appends `records` while a follower is away, starts it, and measures the time until it has
// committed them.
nlohmann::json RunCatchUp(const Clock& clock, const System& system, uint64_t records);

// Creates so many topics, deletes all except ten, and waits for `settle`.
nlohmann::json RunTopics(const Clock& clock, const System& system, uint64_t topics,
                         Duration settle);

// Starts the first `nodes` nodes, and measures the time until they are ready. `topics` is copied to
// the result.
nlohmann::json RunStart(const Clock& clock, const System& system, uint64_t topics, size_t nodes);

// Gives a partition 1, 3, 5, 3 and 1 voters under load, and measures the longest gap between two
// acknowledged appends in each step. Five nodes must run. `settle` is the pause after each step.
nlohmann::json RunVoters(const Clock& clock, const System& system, Duration settle);

}  // namespace quorum::bench
