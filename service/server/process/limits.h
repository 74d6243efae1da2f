// The cores, the memory and the files that this process may use. In a container, its control groups
// (version 1 or 2) often allow only a small part of the machine.
//
// `root` is the directory that contains /proc and /sys/fs/cgroup; tests use their own.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace quorum::server {

// The cores in the CPU affinity mask, or fewer if a cgroup has a CPU quota. At least 1, because a
// quota is rounded up.
size_t CpuLimit(const std::string& root = "");

// The machine's RAM in bytes, or the lowest cgroup limit. Above that limit, the kernel kills the
// process without any message.
size_t MemoryLimit(const std::string& root = "");

// With a lower limit, reads of the store can fail and connections can be refused under load.
inline constexpr uint64_t kOpenFilesMin = 4'096;

// Raises the soft limit of open files as far as the process is allowed to. Returns the new limit.
uint64_t RaiseOpenFilesLimit();

}  // namespace quorum::server
