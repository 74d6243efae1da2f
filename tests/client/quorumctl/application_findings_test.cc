// The findings about tenants and consumer groups, on surveys that are made by hand.

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/diagnosis/doctor_report.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/group_survey.h"

namespace quorum::client::quorumctl {
namespace {

class ApplicationFindingsTest : public testing::Test {
 protected:
  using Lines = std::vector<std::string>;
  using Stalls = std::map<uint32_t, int64_t>;
  static constexpr int64_t kNowMs = 1'900'000'000'000;
  static constexpr int64_t kMinuteMs = 60'000;

  ApplicationFindingsTest() {
    lag_.input.set_name("jobs");
    lag_.group.set_name("runner");
    inspected_.groups.emplace();
  }

  PartitionLag& AddBehind(int64_t unread_minutes, int64_t stored_minutes) {
    PartitionLag& lag = lag_.partitions.emplace_back();
    lag.behind = 1;
    lag.age_ms = unread_minutes * kMinuteMs;
    lag.stored_ms = kNowMs - stored_minutes * kMinuteMs;
    lag.owner = "worker";
    return lag;
  }

  void SetTenants(const std::vector<uint64_t>& sizes) {
    inspected_.nodes.assign(1, SurveyedNode());
    auto& usage = *inspected_.nodes[0].report.emplace().mutable_key_tables()->add_topics();
    usage.set_topic("shared");
    usage.set_topic_id(7);
    usage.mutable_nearest_limit();
    for (const uint64_t size : sizes) {
      v1::TopicKeyUsage::Partition& table = *usage.add_partitions();
      table.set_partition(static_cast<uint32_t>(usage.partitions_size() - 1));
      table.add_largest_tenants()->set_name(absl::StrCat("t", table.partition()));
      table.mutable_largest_tenants(0)->set_size_bytes(size);
    }
  }

  Lines Found() {
    inspected_.groups->groups = {{lag_, StallsOf(lag_, kNowMs, 0)}};
    Lines lines;
    for (const Finding& finding : Diagnose(Survey(), inspected_)) {
      if (finding.check != "groups" && finding.check != "room") continue;
      lines.push_back(absl::StrCat(SeverityName(finding.severity), ": ", finding.summary));
    }
    return lines;
  }

  GroupLag lag_;
  Survey inspected_;
};

TEST_F(ApplicationFindingsTest, OnlyAnOldRecordBehindAnOldPositionIsAStall) {
  AddBehind(3, 5);
  // A backlog that shrinks, and a new record after a quiet day.
  AddBehind(600, 0);
  AddBehind(0, 1440);
  AddBehind(4, 0).stored_ms = 0;
  AddBehind(4, 0).stored_ms = INT64_MIN;
  EXPECT_EQ(StallsOf(lag_, kNowMs, 0),
            (Stalls{{0, 3 * kMinuteMs}, {3, 4 * kMinuteMs}, {4, 4 * kMinuteMs}}));
  EXPECT_EQ(StallsOf(lag_, kNowMs, /*ahead_ms=*/3 * kMinuteMs), Stalls());
}

TEST_F(ApplicationFindingsTest, EachStalledPartitionIsNamedAndOneWithoutAMemberIsANote) {
  EXPECT_EQ(Found(), Lines());
  AddBehind(3, 3);
  AddBehind(0, 0);
  AddBehind(9, 9);
  AddBehind(5, 5).owner = "";
  EXPECT_EQ(Found(), (Lines{"warning: the consumer group runner is stuck: for 3 minutes, it has "
                            "made no progress in jobs:0, jobs:2",
                            "note: the consumer group runner has no member for records that have "
                            "waited 5 minutes in jobs:3"}));
  lag_.owners_error = NotSentError("no node could be reached");
  EXPECT_EQ(Found().size(), 1u);
}

TEST_F(ApplicationFindingsTest, APartitionThatNoMemberCanConsumeIsAWarning) {
  for (int i = 0; i < 7; ++i) AddBehind(0, 0).is_covered = false;
  EXPECT_EQ(Found(), Lines{"warning: the consumer group runner is stuck, because it has no "
                           "partition for jobs:0, jobs:1, jobs:2, jobs:3, jobs:4 and 2 more"});
}

TEST_F(ApplicationFindingsTest, GroupsThatWereNotCheckedAreNotes) {
  inspected_.groups->is_complete = false;
  inspected_.groups->unreadable_count = 2;
  EXPECT_EQ(Found(),
            (Lines{"note: some consumer groups were not checked, because a partition has not "
                   "answered in time",
                   "note: consumer groups were not checked in 2 topics that you may not read"}));
  EXPECT_TRUE(DoctorText(inspected_, {}, /*has_colour=*/false)
                  .ends_with("no problem found; some checks were skipped\n"));
}

TEST_F(ApplicationFindingsTest, ATenantIsNamedAboveEightyPercentOfItsLimit) {
  SetTenants({10, 300});
  EXPECT_EQ(Found(), Lines());
  inspected_.tenant_limits[7] = 100;
  EXPECT_EQ(Found(), Lines{"warning: the tenant t1/ of topic shared uses 300% of tenant.bytes "
                           "(100 B), so its new keys are refused"});
  SetTenants({80, 80});
  EXPECT_EQ(Found(), Lines());
  SetTenants({90, 85});
  EXPECT_EQ(Found(), Lines{"warning: the tenant t0/ of topic shared uses 90% of tenant.bytes "
                           "(100 B); at the limit, its new keys are refused; at least 2 tenants "
                           "are above 80%"});
}

}  // namespace
}  // namespace quorum::client::quorumctl
