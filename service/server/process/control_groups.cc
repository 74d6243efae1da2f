#include "service/server/process/control_groups.h"

#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorum::server {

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

}  // namespace quorum::server
