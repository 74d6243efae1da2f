#include "service/server/process/memory_limit.h"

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

// The number at the beginning of a file; SIZE_MAX if there is none, as in "max".
size_t ReadLimit(const std::string& path) {
  std::string text;
  std::ifstream(path) >> text;
  uint64_t limit = 0;
  return absl::SimpleAtoi(text, &limit) ? limit : SIZE_MAX;
}

// The limits of all groups around a group count too. In a container, the root of the mounted tree
// is the group of the process, even if /proc gives the group another name.
size_t LowestLimit(const std::string& mount, std::string group, const char* file) {
  size_t lowest = ReadLimit(absl::StrCat(mount, "/", file));
  while (!group.empty() && group != "/") {
    lowest = std::min(lowest, ReadLimit(absl::StrCat(mount, group, "/", file)));
    group.resize(group.rfind('/') == std::string::npos ? 0 : group.rfind('/'));
  }
  return lowest;
}

}  // namespace

size_t MemoryLimit(const std::string& root) {
  size_t limit =
      static_cast<size_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
  const std::string mount = absl::StrCat(root, "/sys/fs/cgroup");
  std::ifstream groups(absl::StrCat(root, "/proc/self/cgroup"));
  // A line is "number:controllers:group". Version 2 of control groups has only one line,
  // "0::group".
  for (std::string line; std::getline(groups, line);) {
    const std::vector<std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3) continue;
    if (parts[1].empty()) {
      limit = std::min(limit, LowestLimit(mount, parts[2], "memory.max"));
    } else if (absl::StrContains(absl::StrCat(",", parts[1], ","), ",memory,")) {
      limit = std::min(
          limit, LowestLimit(absl::StrCat(mount, "/memory"), parts[2], "memory.limit_in_bytes"));
    }
  }
  return limit;
}

}  // namespace quorum::server
