#include "service/frontend/keys/table/leases.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace quorum::frontend {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::IsEmpty;

class LeasesTest : public testing::Test {
 protected:
  static MonoTime At(int64_t second) { return MonoTime(seconds(1'000 + second)); }

  void Add(const char* key, int64_t offset, int64_t now, int64_t ttl = 30, int64_t epoch = 1) {
    leases_.Add({Offset(offset), Epoch(epoch), 0, key, "value", {}}, seconds(ttl), At(now));
  }
  std::vector<std::string> Overdue(int64_t now, int64_t leads_since = -100, size_t count = 100) {
    return leases_.Overdue(At(now), {At(leads_since), freed_at_}, seconds(10), count);
  }

  Leases leases_;
  MonoTime freed_at_ = MonoTime::min();
};

TEST_F(LeasesTest, KeysAreOverdueByTheirDeadlinesUntilTheLogRemovesThem) {
  Add("long", 1, 0, 60);
  Add("short", 2, 0);
  EXPECT_THAT(Overdue(29), IsEmpty());
  EXPECT_THAT(Overdue(60), ElementsAre("short", "long"));
  EXPECT_THAT(Overdue(60, -100, 1), ElementsAre("short"));
  leases_.Remove(Offset(2));
  EXPECT_THAT(Overdue(60), ElementsAre("long"));
}

TEST_F(LeasesTest, AReloadKeepsOnlyTheDeadlinesOfTheSameRecords) {
  Add("same", 1, 0);
  Add("replaced", 2, 0);
  Add("gone", 3, 0);
  leases_.Reset();
  Add("same", 1, 20);
  Add("replaced", 2, 20, 30, /*epoch=*/2);
  leases_.EndLoad();
  EXPECT_THAT(Overdue(30), ElementsAre("same"));
  EXPECT_THAT(Overdue(50), ElementsAre("same", "replaced"));
}

TEST_F(LeasesTest, AnElectionExtendsEachLeaseOnlyOnce) {
  Add("brief", 1, 20, 3);
  Add("key", 2, 0);
  EXPECT_THAT(Overdue(30, /*leads_since=*/29), IsEmpty());
  EXPECT_THAT(Overdue(38, 29), ElementsAre("brief")) << "its grace is its TTL";
  EXPECT_THAT(Overdue(39, /*leads_since=*/38), ElementsAre("brief", "key"));
}

TEST_F(LeasesTest, AFullDiskExtendsEachLeaseOnceMore) {
  Add("key", 1, 0);
  EXPECT_THAT(Overdue(30, /*leads_since=*/29), IsEmpty());
  freed_at_ = At(50);
  EXPECT_THAT(Overdue(59, 29), IsEmpty());
  freed_at_ = At(58);
  EXPECT_THAT(Overdue(60, 29), ElementsAre("key")) << "a disk that flaps keeps no lease forever";
}

}  // namespace
}  // namespace quorum::frontend
