#include "tests/integration/log/memory_group.h"

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace quorum::integration {
namespace {

bool Write(const std::string& path, const std::string& text) {
  std::ofstream file(path);
  file << text << std::flush;
  return file.good();
}

// Makes a group below `mount`, and sets its limit. Returns its folder; empty if that is not
// allowed.
std::string Make(const std::string& mount, const std::string& name, const char* file, size_t max) {
  std::error_code error;
  const std::string folder = absl::StrCat(mount, "/quorum-test-", getpid(), "-", name);
  if (!std::filesystem::create_directory(folder, error) || error) return "";
  if (Write(absl::StrCat(folder, "/", file), absl::StrCat(max))) return folder;
  std::filesystem::remove(folder, error);
  return "";
}

}  // namespace

MemoryGroup::MemoryGroup(const std::string& name, size_t bytes_max)
    : folder_(Make("/sys/fs/cgroup/memory", name, "memory.limit_in_bytes", bytes_max)) {
  if (folder_.empty()) folder_ = Make("/sys/fs/cgroup", name, "memory.max", bytes_max);
}

MemoryGroup::~MemoryGroup() {
  std::error_code ignored;
  if (valid()) std::filesystem::remove(folder_, ignored);
}

std::vector<std::string> MemoryGroup::Prefix() const {
  if (!valid()) return {};
  return {"/bin/sh", "-c", absl::StrCat("echo $$ >", folder_, "/cgroup.procs && exec \"$@\""),
          "sh"};
}

size_t PeakMemory(int pid) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  for (std::string word; status >> word;) {
    size_t kibibytes = 0;
    if (word == "VmHWM:" && status >> kibibytes) return kibibytes << 10;
  }
  return 0;
}

}  // namespace quorum::integration
