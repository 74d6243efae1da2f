// MemoryGroup: a control group with a memory limit. If its processes need more, the kernel kills
// one.
//
//   MemoryGroup group("node1", size_t{512} << 20);
//   node.settings().prefix = group.Prefix();
//
// A build machine may not allow control groups. Then valid() is false and Prefix() is empty, and a
// test can only check PeakMemory.
//
// Thread: the test's main thread.

#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace quorum::integration {

class MemoryGroup {
 public:
  MemoryGroup(const std::string& name, size_t bytes_max);
  // Its processes must have ended.
  ~MemoryGroup();
  MemoryGroup(const MemoryGroup&) = delete;
  MemoryGroup& operator=(const MemoryGroup&) = delete;

  bool valid() const { return !folder_.empty(); }
  // The beginning of a command line that starts a program inside the group.
  std::vector<std::string> Prefix() const;

 private:
  // The folder of the group, in version 1 or 2 of control groups; empty if it could not be made.
  std::string folder_;
};

// The most memory that the process has ever had, in bytes.
size_t PeakMemory(int pid);

}  // namespace quorum::integration
