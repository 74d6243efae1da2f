#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <string>

#include "service/server/process/limits.h"

namespace quorum::server {
namespace {

class CpuLimitTest : public testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = root_ + path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << "\n";
  }

  const std::string root_ =
      testing::TempDir() + "/cpu" + testing::UnitTest::GetInstance()->current_test_info()->name();
  // The limit without any control group.
  const size_t cores_ = CpuLimit(root_ + "/nowhere");
};

TEST_F(CpuLimitTest, TheAffinityCounts) {
  cpu_set_t all{};
  ASSERT_EQ(sched_getaffinity(0, sizeof(all), &all), 0);
  EXPECT_EQ(cores_, static_cast<size_t>(CPU_COUNT(&all)));
  cpu_set_t one{};
  const auto core = static_cast<size_t>(sched_getcpu());
  CPU_SET(core, &one);
  ASSERT_EQ(sched_setaffinity(0, sizeof(one), &one), 0);
  EXPECT_EQ(CpuLimit(root_), 1u);
  ASSERT_EQ(sched_setaffinity(0, sizeof(all), &all), 0);
}

TEST_F(CpuLimitTest, TheLowestQuotaOfAllGroupsCountsAndIsRoundedUp) {
  Write("/proc/self/cgroup", "0::/pods/node");
  Write("/sys/fs/cgroup/pods/node/cpu.max", "max 100000");
  EXPECT_EQ(CpuLimit(root_), cores_);
  Write("/sys/fs/cgroup/pods/node/cpu.max", "150000 100000");
  EXPECT_EQ(CpuLimit(root_), std::min<size_t>(cores_, 2));
  Write("/sys/fs/cgroup/pods/cpu.max", "20000 100000");
  EXPECT_EQ(CpuLimit(root_), 1u);
}

TEST_F(CpuLimitTest, VersionOneOfControlGroupsIsReadToo) {
  Write("/proc/self/cgroup", "5:cpuset:/a\n4:cpu,cpuacct:/node\n0::/");
  Write("/sys/fs/cgroup/cpu/node/cpu.cfs_period_us", "100000");
  Write("/sys/fs/cgroup/cpu/node/cpu.cfs_quota_us", "-1");
  EXPECT_EQ(CpuLimit(root_), cores_);
  Write("/sys/fs/cgroup/cpu/node/cpu.cfs_quota_us", "100000");
  EXPECT_EQ(CpuLimit(root_), 1u);
}

}  // namespace
}  // namespace quorum::server
