#include "service/server/process/cpu_limit.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>

#include "service/server/process/control_groups.h"

namespace quorum::server {
namespace {

size_t AllowedCores() {
  cpu_set_t allowed{};
  // The call fails on a machine with more cores than the set can hold.
  const long cores = sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                         ? CPU_COUNT(&allowed)
                         : sysconf(_SC_NPROCESSORS_ONLN);
  return static_cast<size_t>(std::max(cores, 1L));
}

// SIZE_MAX if the group has no quota. Version 2 then writes "max", and version 1 writes -1.
size_t CoresOfQuota(const std::string& folder) {
  int64_t quota = 0;
  int64_t period = 0;
  std::ifstream both(folder + "/cpu.max");
  if (both.is_open()) {
    both >> quota >> period;
  } else {
    std::ifstream(folder + "/cpu.cfs_quota_us") >> quota;
    std::ifstream(folder + "/cpu.cfs_period_us") >> period;
  }
  if (quota <= 0 || period <= 0) return SIZE_MAX;
  return static_cast<size_t>((quota - 1) / period + 1);
}

}  // namespace

size_t CpuLimit(const std::string& root) {
  size_t cores = AllowedCores();
  for (const std::string& folder : ControlGroupFolders(root, "cpu")) {
    cores = std::min(cores, CoresOfQuota(folder));
  }
  return cores;
}

}  // namespace quorum::server
