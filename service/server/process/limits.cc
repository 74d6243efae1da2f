#include "service/server/process/limits.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorum::server {
namespace {

// Returns the folders of the process's control group and of all groups around it, because the
// limits of all of them count. `controller` is a name of version 1, such as "memory". A folder need
// not exist.
std::vector<std::string> ControlGroupFolders(const std::string& root,
                                             const std::string& controller) {
  std::vector<std::string> folders;
  std::ifstream groups(absl::StrCat(root, "/proc/self/cgroup"));
  // A line is "number:controllers:group". Version 2 has only one line, "0::group".
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3) continue;
    std::string mount = absl::StrCat(root, "/sys/fs/cgroup");
    if (!parts[1].empty()) {
      const std::string controllers = absl::StrCat(",", parts[1], ",");
      if (!absl::StrContains(controllers, absl::StrCat(",", controller, ","))) continue;
      absl::StrAppend(&mount, "/", controller);
    }
    // In a container, the root of the mounted tree is the group of the process, even if /proc gives
    // the group another name.
    folders.push_back(mount);
    std::string group = parts[2];
    while (!group.empty() && group != "/") {
      folders.push_back(mount + group);
      group.resize(group.rfind('/') == std::string::npos ? 0 : group.rfind('/'));
    }
  }
  return folders;
}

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

// The number at the beginning of a file; SIZE_MAX if there is none, as in "max".
size_t ReadLimit(const std::string& path) {
  std::string text;
  std::ifstream(path) >> text;
  uint64_t limit = 0;
  return absl::SimpleAtoi(text, &limit) ? limit : SIZE_MAX;
}

}  // namespace

size_t CpuLimit(const std::string& root) {
  size_t cores = AllowedCores();
  for (const std::string& folder : ControlGroupFolders(root, "cpu")) {
    cores = std::min(cores, CoresOfQuota(folder));
  }
  return cores;
}

size_t MemoryLimit(const std::string& root) {
  size_t limit =
      static_cast<size_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
  for (const std::string& folder : ControlGroupFolders(root, "memory")) {
    limit = std::min(
        {limit, ReadLimit(folder + "/memory.max"), ReadLimit(folder + "/memory.limit_in_bytes")});
  }
  return limit;
}

uint64_t RaiseOpenFilesLimit() {
  rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  const rlimit raised{limit.rlim_max, limit.rlim_max};
  if (setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  return limit.rlim_cur;
}

}  // namespace quorum::server
