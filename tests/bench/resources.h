// Reads the memory, the disk writes and the syncs of the servers, from /proc and from their
// /metrics pages.
//
// Thread: any; Measure blocks it for some milliseconds.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorum::bench {

// The servers that are measured.
struct Subjects {
  std::vector<int> pids;
  // HOST:PORT of the Prometheus page of each server; may be empty.
  std::vector<std::string> metrics;
  // The names of the counters for syncs on these pages. Their sum is the number of syncs.
  std::vector<std::string> sync_counters;
  // The folder that has the data directories.
  std::string data_dir;
};

struct ProcessUsage {
  uint64_t rss_bytes = 0;
  // The bytes that the process has given to the block layer of the kernel.
  uint64_t written_bytes = 0;
};

// Totals since the start of the servers. Except for memory, only differences have a
// meaning.
struct Usage {
  std::vector<ProcessUsage> servers;
  // The syncs of all servers; absent if a page could not be read.
  std::optional<double> syncs;
};

// Absent if there is no such process.
std::optional<ProcessUsage> ReadProcess(int pid);

// If a server has ended, this process ends too, because its figures would have no meaning.
Usage Measure(const Subjects& subjects);

// The sum of all rows of a counter on a Prometheus page; absent if there is none.
std::optional<double> SumOfCounter(const std::string& page, const std::string& name);

}  // namespace quorum::bench
