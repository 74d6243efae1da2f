#include <gtest/gtest.h>

#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string>

#include "service/server/process/limits.h"

namespace quorum::server {
namespace {

class MemoryLimitTest : public testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << "\n";
  }

  const std::string root_ =
      testing::TempDir() + "/" + testing::UnitTest::GetInstance()->current_test_info()->name();
};

constexpr size_t kMiB = size_t{1} << 20;

TEST_F(MemoryLimitTest, WithoutControlGroups_ItIsTheMachinesMemory) {
  EXPECT_GT(MemoryLimit(root_), 64 * kMiB);
}

TEST_F(MemoryLimitTest, InAContainer_ItIsTheLimitAtTheRoot) {
  Write("/proc/self/cgroup", "0::/");
  Write("/sys/fs/cgroup/memory.max", "67108864");
  EXPECT_EQ(MemoryLimit(root_), 64 * kMiB);
  Write("/sys/fs/cgroup/memory.max", "max");
  EXPECT_GT(MemoryLimit(root_), 64 * kMiB);
}

TEST_F(MemoryLimitTest, TheLowestLimitOfAllGroupsAroundItCounts) {
  Write("/proc/self/cgroup", "0::/pods/quorum/node");
  Write("/sys/fs/cgroup/pods/quorum/node/memory.max", "max");
  Write("/sys/fs/cgroup/pods/quorum/memory.max", "33554432");
  Write("/sys/fs/cgroup/pods/memory.max", "67108864");
  EXPECT_EQ(MemoryLimit(root_), 32 * kMiB);
}

TEST_F(MemoryLimitTest, VersionOneOfControlGroupsIsReadToo) {
  Write("/proc/self/cgroup", "5:cpuset:/a\n4:hugetlb,memory:/pods/node\n0::/");
  Write("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
  Write("/sys/fs/cgroup/memory/pods/node/memory.limit_in_bytes", "16777216");
  EXPECT_EQ(MemoryLimit(root_), 16 * kMiB);
}

}  // namespace
}  // namespace quorum::server
