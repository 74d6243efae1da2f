// The control groups that limit this process, in version 1 and 2.
//
// Thread: any.

#pragma once

#include <string>
#include <vector>

namespace quorum::server {

// Returns the folders of the process's group and of all groups around it, because the limits of
// all of them count. `controller` is a name of version 1, such as "memory". A folder need not
// exist. `root` is the directory that contains /proc and /sys/fs/cgroup.
std::vector<std::string> ControlGroupFolders(const std::string& root,
                                             const std::string& controller);

}  // namespace quorum::server
