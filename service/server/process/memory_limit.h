// The memory that this process may use: the lowest limit of its control groups, or the memory of
// the machine. If a process exceeds the limit of its control group, the kernel kills it without any
// message.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <string>

namespace quorum::server {

// The limit in bytes. `root` is the directory that contains /proc and /sys/fs/cgroup; tests use
// their own.
size_t MemoryLimit(const std::string& root = "");

}  // namespace quorum::server
