// The number of cores that this process can keep busy: those of its affinity, or fewer if one of
// its control groups has a quota. In a container that is often a small part of the machine.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <string>

namespace quorum::server {

// At least 1, because a quota is rounded up. `root` is the directory that contains /proc and
// /sys/fs/cgroup; tests use their own.
size_t CpuLimit(const std::string& root = "");

}  // namespace quorum::server
