#include "service/server/process/memory_limit.h"

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <fstream>

#include "absl/strings/numbers.h"
#include "service/server/process/control_groups.h"

namespace quorum::server {
namespace {

// The number at the beginning of a file; SIZE_MAX if there is none, as in "max".
size_t ReadLimit(const std::string& path) {
  std::string text;
  std::ifstream(path) >> text;
  uint64_t limit = 0;
  return absl::SimpleAtoi(text, &limit) ? limit : SIZE_MAX;
}

}  // namespace

size_t MemoryLimit(const std::string& root) {
  size_t limit =
      static_cast<size_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<size_t>(sysconf(_SC_PAGESIZE));
  for (const std::string& folder : ControlGroupFolders(root, "memory")) {
    limit = std::min(
        {limit, ReadLimit(folder + "/memory.max"), ReadLimit(folder + "/memory.limit_in_bytes")});
  }
  return limit;
}

}  // namespace quorum::server
