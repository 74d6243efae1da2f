// Diagnose on surveys that are made by hand. Each case spoils a healthy cluster of three nodes.

#include "client/quorumctl/diagnosis/findings.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/diagnosis/doctor_report.h"
#include "client/quorumctl/diagnosis/latencies.h"
#include "tests/main/goldens.h"

namespace quorum::client::quorumctl {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

class FindingsTest : public testing::Test {
 protected:
  using Report = v1::DescribeNodeResponse;
  using Lines = std::vector<std::string>;
  static constexpr int64_t kNow = 1'900'000'000;
  static constexpr int64_t kDay = 86400;
  static constexpr uint64_t kGiB = uint64_t{1} << 30;

  FindingsTest() {
    survey_.taken_ms = 1000 * kNow;
    survey_.cluster.set_cluster_id("shop");
    survey_.cluster.set_controller_id(1);
    survey_.cluster.set_format_level(2);
    Grow(3);
    AddPartition("orders", {1, 2, 3});
  }

  void Grow(int32_t count) {
    survey_.nodes.assign(static_cast<size_t>(count), SurveyedNode());
    for (int32_t id = 1; id <= count; ++id) {
      Node(id).entry.set_node_id(id);
      Node(id).entry.set_format_level_max(2);
      Node(id).entry.set_software_version("0.2.0");
      Node(id).address = absl::StrCat("host", id, ":7101");
      Report& report = Node(id).report.emplace();
      report.set_node_id(id);
      report.set_software_version("0.2.0");
      Disk(id).set_room(Report::ROOM_PLENTY);
      Disk(id).set_size_bytes(100 * kGiB);
      Disk(id).set_free_bytes(50 * kGiB);
      Disk(id).set_low_water_bytes(kGiB);
      SetSyncs(id, 1, 20);
      for (int32_t other = 1; other <= count; ++other) {
        if (other == id) continue;
        report.add_peers()->set_node_id(other);
        report.mutable_peers()->rbegin()->set_reached(true);
      }
      report.add_certificates()->set_file("/tls/tls.crt");
      SetEnd(id, 30 * kDay);
    }
  }

  SurveyedNode& Node(int32_t id) { return survey_.nodes[static_cast<size_t>(id - 1)]; }
  Report::Disk& Disk(int32_t id) { return *Node(id).report->mutable_disk(); }

  void SetEnd(int32_t id, int64_t left) {
    auto& certificate = *Node(id).report->mutable_certificates(0);
    certificate.mutable_start_time()->set_seconds(kNow + left - 35 * kDay);
    certificate.mutable_expire_time()->set_seconds(kNow + left);
  }

  // All recent fsyncs take about so long.
  void SetSyncs(int32_t id, double ms, uint64_t count) {
    v1::DurationHistogram& times = *Disk(id).mutable_recent_sync_times();
    times.Clear();
    for (const double bound : {0.99 * ms, ms}) times.add_bound_seconds(bound / 1000);
    for (const uint64_t each : {uint64_t{0}, count, uint64_t{0}}) times.add_counts(each);
  }

  void Cut(int32_t caller, int32_t callee) {
    if (!Node(caller).report.has_value()) return;
    for (Report::Peer& peer : *Node(caller).report->mutable_peers()) {
      if (peer.node_id() == callee) peer.set_reached(false);
    }
  }

  void FailCall(int32_t id, const Error& error) {
    Node(id).report.reset();
    Node(id).error = error;
  }

  void Stop(int32_t id) {
    FailCall(id, NotSentError("no node could be reached"));
    for (const SurveyedNode& node : survey_.nodes) Cut(node.entry.node_id(), id);
  }

  StatusRow& AddPartition(const std::string& topic, const std::vector<int32_t>& nodes) {
    StatusRow& row = survey_.partitions.emplace_back();
    row.partition = {topic, 0};
    for (const int32_t node : nodes) {
      row.quorum.add_target_replicas()->set_node_id(node);
      row.quorum.add_current_voters()->set_node_id(node);
      row.quorum.mutable_current_voters()->rbegin()->set_soundness(v1::SOUNDNESS_SOUND);
    }
    return row;
  }

  void SetRacks(const std::string& racks) {
    for (size_t i = 0; i < racks.size(); ++i) survey_.nodes[i].entry.set_rack(racks.substr(i, 1));
  }

  // "SEVERITY CHECK NODES" for each finding. Also checks what must hold for every finding.
  Lines Found() const {
    static const std::string* const headings =
        new std::string(ReadGolden("tests/client/quorumctl/released_headings.txt"));
    Lines lines;
    for (const Finding& finding : Diagnose(survey_)) {
      lines.push_back(absl::StrCat(SeverityName(finding.severity), " ", finding.check,
                                   finding.nodes.empty() ? "" : " ",
                                   absl::StrJoin(finding.nodes, ",")));
      EXPECT_NE(finding.advice, "") << finding.summary;
      EXPECT_TRUE(finding.severity == Severity::kNote || !finding.command.empty())
          << finding.summary;
      EXPECT_EQ(std::count(std::begin(kChecks), std::end(kChecks), finding.check), 1);
      EXPECT_TRUE(finding.heading.empty() ||
                  absl::StrContains(*headings, absl::StrCat("\n", finding.heading, "\n")))
          << finding.heading;
    }
    return lines;
  }

  Finding First() const { return Diagnose(survey_).at(0); }
  ExitCode Code() const { return DoctorExitCode(Diagnose(survey_)); }

  Survey survey_;
};

TEST_F(FindingsTest, AHealthyClusterHasNone) {
  EXPECT_EQ(Found(), Lines{});
  EXPECT_EQ(Code(), ExitCode::kDone);
}

TEST_F(FindingsTest, LateAnswersNameTheNodeThatLosesPackets) {
  const auto set_late = [&](int32_t a, int32_t b, uint32_t late) {
    for (const auto& [caller, callee] : {std::pair(a, b), std::pair(b, a)}) {
      for (Report::Peer& peer : *Node(caller).report->mutable_peers()) {
        if (peer.node_id() != callee) continue;
        peer.set_recent_answer_count(20);
        peer.set_late_answer_count(late);
      }
    }
  };
  set_late(1, 2, 2);
  EXPECT_EQ(Found(), Lines{});
  set_late(1, 2, 6);
  EXPECT_EQ(Found(), Lines{"warning links 1,2"});
  set_late(2, 3, 5);
  EXPECT_EQ(Found(), Lines{"warning links 2"});
  EXPECT_EQ(First().summary,
            "node 2 seems to lose packets: 22 of 80 recent calls between it and nodes 1, 3 were "
            "200 ms or more late");
  Stop(2);
  EXPECT_EQ(Found(), Lines{"warning nodes 2"});
}

TEST_F(FindingsTest, TheTimeOfALogLiesInTheFuture) {
  AddPartition("__metadata", {1, 2, 3}).quorum.set_log_time_ms(1000 * (kNow + 365 * kDay));
  survey_.partitions[0].quorum.set_log_time_ms(1000 * (kNow + 590));
  EXPECT_EQ(Found(), Lines{});
  survey_.partitions[0].quorum.set_log_time_ms(1000 * (kNow + 365 * kDay));
  EXPECT_EQ(Found(), Lines{"warning clocks"});
  EXPECT_EQ(First().summary,
            "new records of 1 partition (orders:0) get timestamps up to 365 days in the future");
  // The clock of this machine is the wrong one.
  for (SurveyedNode& node : survey_.nodes) node.clock_offset = seconds(365 * kDay);
  EXPECT_EQ(Found(), Lines{"note clocks"});
}

TEST_F(FindingsTest, RestoredVolumesGetTheWayOutAndNoAdviceToWait) {
  survey_.partitions.clear();
  survey_.partitions_error = NotSentError("the catalog has no leader");
  for (int32_t id = 1; id <= 3; ++id) {
    Node(id).report->set_directory_id(absl::StrCat("d", id));
    Node(id).report->add_not_ready_reasons("not registered");
    Node(id).report->set_leaderless_replica_count(2);
  }
  const auto advises_recovery = [&] {
    const std::vector<Finding> found = Diagnose(survey_);
    return std::any_of(found.begin(), found.end(), [](const Finding& finding) {
      return absl::StrContains(finding.command, "recover plan");
    });
  };
  Node(1).report->add_refused_by()->set_node_id(2);
  EXPECT_FALSE(advises_recovery()) << "the two others are a majority";
  Node(3).report->add_refused_by()->set_node_id(2);
  EXPECT_EQ(Found(), Lines{"critical nodes 1,3"});
  EXPECT_TRUE(absl::StrContains(First().advice, "loses each partition without a replica"));
  EXPECT_EQ(First().command,
            "quorumctl recover plan node2.inspection --lost=d1 --lost=d3 --to=recovery.plan");
  Stop(2);
  EXPECT_FALSE(advises_recovery());
}

TEST_F(FindingsTest, OnlyTheControllerIsWorthMovingAwayFromASlowDisk) {
  SetSyncs(2, 1500, 20);
  EXPECT_FALSE(absl::StrContains(First().advice, "elect"));
  survey_.cluster.set_controller_id(2);
  EXPECT_TRUE(absl::StrContains(First().advice, "quorumctl elect __metadata:0"));
}

TEST_F(FindingsTest, ADiskIsSlowBesideTheOthersOrAtAll) {
  SetSyncs(2, 30, 20);
  EXPECT_EQ(Found(), Lines{});
  SetSyncs(2, 50, 20);
  EXPECT_EQ(Found(), Lines{"warning syncs 2"});
  EXPECT_EQ(Code(), ExitCode::kUnhealthy);
  for (const int32_t id : {1, 3}) SetSyncs(id, 40, 20);
  EXPECT_EQ(Found(), Lines{});
  for (const int32_t id : {1, 2, 3}) SetSyncs(id, 200, 20);
  EXPECT_EQ(Found(), (Lines{"warning syncs 1", "warning syncs 2", "warning syncs 3"}));
}

TEST_F(FindingsTest, AFewSyncsProveNothingUnlessOneHangs) {
  SetSyncs(2, 500, 3);
  EXPECT_EQ(Found(), Lines{});
  Disk(2).mutable_sync_outstanding()->set_seconds(5);
  EXPECT_EQ(Found(), Lines{"critical syncs 2"});
}

TEST_F(FindingsTest, RoomGetsWorseInSteps) {
  Disk(3).set_free_bytes(9 * kGiB);
  EXPECT_EQ(Found(), Lines{"note room 3"});
  EXPECT_EQ(Code(), ExitCode::kDone);
  Disk(3).set_free_bytes(3 * kGiB / 2);
  EXPECT_EQ(Found(), Lines{"warning room 3"});
  for (const Report::Room room : {Report::ROOM_LOW, Report::ROOM_NONE}) {
    Disk(3).set_room(room);
    Node(3).report->add_not_ready_reasons("an effect of the full disk");
    EXPECT_EQ(Found(), Lines{"critical room 3"});
  }
}

TEST_F(FindingsTest, ARestoreThatWouldNotFitIsANote) {
  Disk(3).set_live_bytes(20 * kGiB);
  Disk(3).set_plain_bytes(98 * kGiB);
  EXPECT_EQ(Found(), Lines{});
  Disk(3).set_plain_bytes(100 * kGiB);
  EXPECT_EQ(Found(), Lines{"note room 3"});
  EXPECT_TRUE(absl::StrContains(First().summary, "restore")) << First().summary;
  EXPECT_EQ(Code(), ExitCode::kDone);
}

TEST_F(FindingsTest, AHistoryThatItsBytesEndEarlyIsAWarning) {
  survey_.short_histories.push_back({{{"orders", 0}}, 60'000, 7 * kDay * 1000});
  EXPECT_EQ(Found(), Lines{"warning room"});
  EXPECT_EQ(Code(), ExitCode::kUnhealthy);
}

TEST_F(FindingsTest, OnlyCompressionLowersTheStoredShareOfADisk) {
  Disk(3).set_live_bytes(20 * kGiB);
  Disk(3).set_plain_bytes(20 * kGiB);
  EXPECT_EQ(StoredShareOf(Disk(3)), 1);
  Disk(3).set_plain_bytes(100 * kGiB);
  EXPECT_NEAR(StoredShareOf(Disk(3)), 0.2, 0.01);
  Disk(3).set_live_bytes(0);
  Disk(3).set_plain_bytes(kGiB / 64);
  EXPECT_EQ(StoredShareOf(Disk(3)), 1) << "records that are not flushed yet";
}

TEST_F(FindingsTest, ACompressedTopicBesideACompactedOneFreesOnlyWhatItStores) {
  Report node;
  node.set_node_id(3);
  node.mutable_disk()->set_plain_bytes(140 * kGiB);
  node.mutable_disk()->set_live_bytes(100 * kGiB);
  PartitionQuorum topic;
  topic.set_log_bytes(50 * kGiB);
  EXPECT_EQ(FreedBytes(node, {topic}), 0) << "the node has no replica";
  topic.add_target_replicas()->set_node_id(3);
  const auto gibibytes = [&] { return FreedBytes(node, {topic}) / static_cast<double>(kGiB); };
  EXPECT_NEAR(gibibytes(), 10, 0.1);
  topic.set_compacted(true);
  EXPECT_EQ(gibibytes(), 50);
  topic.set_compacted(false);
  node.mutable_disk()->set_plain_bytes(100 * kGiB);
  EXPECT_EQ(gibibytes(), 50) << "nothing is compressed";
}

TEST_F(FindingsTest, CompactionIsNotAdvisedForAnEmptyDiskThatIsTooSmall) {
  Disk(3).set_room(Report::ROOM_NONE);
  Disk(3).set_uncompacted_bytes(2000);
  EXPECT_TRUE(absl::StartsWith(First().advice, "enlarge the disk")) << First().advice;
  Disk(3).set_uncompacted_bytes(kGiB);
  EXPECT_TRUE(absl::StrContains(First().advice, "awaits compaction")) << First().advice;
}

TEST_F(FindingsTest, ADrainIsOfferedOnlyIfOtherNodesCanTakeTheReplicas) {
  Grow(4);
  Disk(3).set_room(Report::ROOM_NONE);
  EXPECT_EQ(First().command, "quorumctl node drain 3");
  Node(4).entry.set_draining(true);
  EXPECT_EQ(First().command, "quorumctl topic list --sizes");
}

TEST_F(FindingsTest, ACutLinkIsNamedOnceWithItsDirection) {
  Cut(3, 1);
  EXPECT_EQ(Found(), Lines{"warning links 3,1"});
  EXPECT_EQ(First().summary, "node 3 cannot reach node 1, but the reverse direction works");
  Cut(1, 3);
  EXPECT_EQ(Found(), Lines{"warning links 1,3"});
  EXPECT_EQ(First().summary, "nodes 1 and 3 cannot reach each other");
}

TEST_F(FindingsTest, ANodeWithAllLinksCutIsBlamedAlone) {
  for (const int32_t other : {1, 3}) Cut(other, 2);
  EXPECT_EQ(Found(), Lines{"warning links 2"});
  EXPECT_EQ(First().summary, "no other node reaches node 2, although it runs");
  for (const int32_t other : {1, 3}) Cut(2, other);
  EXPECT_EQ(Found(), Lines{"warning links 2"});
  EXPECT_EQ(First().summary, "node 2 runs, but is isolated from all other nodes");
  Grow(3);
  for (const int32_t other : {1, 3}) Cut(2, other);
  EXPECT_EQ(Found(), Lines{"warning links 2"});
  EXPECT_EQ(First().summary, "node 2 reaches no other node");
}

TEST_F(FindingsTest, ASplitNetworkDoesNotFloodTheOutput) {
  Grow(20);
  for (int32_t left = 1; left <= 10; ++left) {
    for (int32_t right = 11; right <= 20; ++right) {
      Cut(left, right);
      Cut(right, left);
    }
  }
  EXPECT_EQ(Found().size(), 11u);
  EXPECT_EQ(Diagnose(survey_).back().summary, "further links that are down: 90");
}

TEST_F(FindingsTest, ANodeThatIsDownIsNoCutLink) {
  Stop(3);
  EXPECT_EQ(Found(), Lines{"warning nodes 3"});
  EXPECT_EQ(First().heading, "A process has died");
  Node(3).entry.set_drained(true);
  EXPECT_EQ(Found(), Lines{});
}

TEST_F(FindingsTest, ANodeThatOnlyThisMachineMissesIsNotDown) {
  FailCall(3, NotSentError("no node could be reached"));
  EXPECT_EQ(Found(), Lines{"warning nodes 3"});
  EXPECT_EQ(First().heading, "A node is not reached");
}

TEST_F(FindingsTest, NodesWithoutAReportAreUnchecked) {
  FailCall(2, ErrorFromStatus(google::rpc::PERMISSION_DENIED, "", ""));
  Node(3).report.reset();
  Node(3).address.clear();
  EXPECT_EQ(Found(), (Lines{"unchecked nodes 3", "unchecked nodes 2"}));
  EXPECT_EQ(Code(), ExitCode::kIncomplete);
  Node(2).entry.set_software_version("0.1.0");
  EXPECT_EQ(First().summary, "the versions differ: 0.1.0 on node 2; 0.2.0 on nodes 1, 3");
  EXPECT_EQ(Code(), ExitCode::kUnhealthy);
}

TEST_F(FindingsTest, AnUnfinishedUpgradeIsANote) {
  survey_.cluster.set_format_level(1);
  EXPECT_EQ(Found(), Lines{"note versions"});
  Node(2).entry.set_format_level_max(1);
  EXPECT_EQ(Found(), Lines{});
}

TEST_F(FindingsTest, TheClockThatDiffersFromMostIsWrong) {
  Node(1).clock_offset = seconds(-5);
  EXPECT_EQ(Found(), Lines{"warning clocks 1"});
  EXPECT_EQ(First().summary, "node 1: its clock is 5.0 s behind the others");
  Node(1).clock_offset = seconds(700);
  EXPECT_EQ(Found(), Lines{"critical clocks 1"});
  for (const int32_t id : {2, 3}) Node(id).clock_offset = seconds(700);
  EXPECT_EQ(Found(), Lines{"note clocks"});
}

TEST_F(FindingsTest, ASlowAnswerIsNoWrongClock) {
  Node(1).clock_offset = seconds(2);
  Node(1).clock_uncertainty = seconds(2);
  EXPECT_EQ(Found(), Lines{});
}

TEST_F(FindingsTest, CertificatesThatEndSoonestComeFirst) {
  SetEnd(1, 8 * kDay);
  SetEnd(2, 6 * kDay);
  SetEnd(3, kDay);
  Node(1).report->set_credentials_stale(true);
  survey_.own_certificates["me/tls.crt"] = {1000 * (kNow - kDay), 1000 * (kNow + 60)};
  EXPECT_EQ(Found(), (Lines{"critical certificates 3", "warning certificates 1",
                            "warning certificates 2", "note certificates"}));
}

TEST_F(FindingsTest, CertificatesWarnInTheLastFifthOfTheirLifetime) {
  const auto set_life = [this](int32_t id, int64_t used, int64_t left) {
    SetEnd(id, left);
    Node(id).report->mutable_certificates(0)->mutable_start_time()->set_seconds(kNow - used);
  };
  set_life(1, 4 * 3600 - 1, 3600);
  set_life(2, 4 * 3600, 3600);
  set_life(3, 300 * kDay, 65 * kDay);
  EXPECT_EQ(Found(), (Lines{"critical certificates 2", "warning certificates 3"}));
}

TEST_F(FindingsTest, TheChartsCertificateGetsNoCommandThatNeedsTheKeyOfTheCa) {
  SetEnd(1, kDay);
  EXPECT_EQ(First().command, "quorumctl certs node 1 --dir=pki --renew");
  Node(1).report->mutable_certificates(0)->set_file("/etc/quorum-tls/tls.crt");
  EXPECT_EQ(First().command, "");
  EXPECT_NE(First().advice.find("deploy/README.md"), std::string::npos);
}

TEST_F(FindingsTest, PartitionsBlameTheirMissingNodes) {
  Stop(3);
  survey_.partitions[0].state = StatusRow::State::kAtLastMajority;
  AddPartition("lonely", {3}).state = StatusRow::State::kLeaderless;
  StatusRow& weak = AddPartition("weak", {1, 2});
  weak.state = StatusRow::State::kShortOfVoters;
  weak.quorum.mutable_current_voters(1)->set_soundness(v1::SOUNDNESS_STALLED);
  AddPartition("stuck", {1}).state = StatusRow::State::kAlarm;
  AddPartition("moves", {1}).state = StatusRow::State::kMoving;
  AddPartition("busy", {1}).state = StatusRow::State::kBehind;
  EXPECT_EQ(Found(), (Lines{"critical partitions 3", "critical partitions 3", "warning nodes 3",
                            "warning partitions 2", "warning partitions", "note partitions",
                            "note partitions"}));
  EXPECT_EQ(First().summary, "no leader in 1 partition (lonely:0)");
  EXPECT_EQ(First().command, "quorumctl topic describe lonely");
  survey_.partitions[1].quorum.add_target_replicas()->set_node_id(1);
  EXPECT_EQ(First().command, "quorumctl quorum describe lonely:0 --stale-ok");
}

TEST_F(FindingsTest, ANoteNamesEachTopicThatOneFailureWouldStop) {
  AddPartition("single", {1});
  AddPartition("pair", {1, 2});
  EXPECT_EQ(Found(), Lines{"note partitions"});
  EXPECT_TRUE(absl::EndsWith(First().summary, ": pair, single")) << First().summary;
  EXPECT_EQ(First().command, "quorumctl topic alter pair --replicas=3");
  EXPECT_EQ(Code(), ExitCode::kDone);
  Grow(2);
  EXPECT_EQ(Found(), Lines{});
}

TEST_F(FindingsTest, WithoutTheListTheNodesStillTellOfLostLeaders) {
  survey_.partitions.clear();
  survey_.partitions_error = NotSentError("no catalog");
  EXPECT_EQ(Found(), Lines{"unchecked partitions"});
  Node(1).report->set_leaderless_replica_count(4);
  EXPECT_EQ(Found(), (Lines{"critical partitions", "unchecked partitions"}));
}

TEST_F(FindingsTest, ARackWithAMajorityIsAWarningIfAnotherCouldHelp) {
  Grow(4);
  SetRacks("abca");
  EXPECT_EQ(Found(), Lines{});
  SetRacks("aabc");
  EXPECT_EQ(Found(), Lines{"warning racks"});
  EXPECT_EQ(First().command, "quorumctl quorum alter orders:0 --nodes=1,3,4");
  Node(4).entry.set_draining(true);
  EXPECT_EQ(Found(), Lines{"warning racks"}) << "a drain has given up the third rack";
  SetRacks("aabb");
  EXPECT_EQ(Found(), Lines{"note racks"});
  Grow(3);
  SetRacks("ab");
  EXPECT_EQ(Found(), Lines{"note racks 3"});
}

TEST_F(FindingsTest, FaultsOfANodeItselfAreNamed) {
  Node(1).report->add_not_ready_reasons("it catches up");
  Node(2).report->add_not_ready_reasons("orders:0 is quarantined here");
  Node(2).report->set_quarantined_replica_count(1);
  Node(3).report->set_suspected_bug_count(1);
  EXPECT_EQ(Found(), (Lines{"critical nodes 2", "warning nodes 1", "warning nodes 3"}));
}

TEST_F(FindingsTest, ARefusedDiskIsCriticalAndHasAWayOut) {
  Node(3).report->add_not_ready_reasons("a peer does not count this start");
  Node(3).report->add_refused_by()->set_node_id(2);
  EXPECT_EQ(Found(), Lines{"critical nodes 3"});
  EXPECT_EQ(
      First().summary,
      "node 3: it does not vote, because its disk has lost fsynced writes, according to node 2");
  EXPECT_EQ(First().command, "quorumd recover unfence --data-dir=DIR");
}

TEST_F(FindingsTest, TheTextShowsNodesAndFindingsAndEscapesThem) {
  Node(1).entry.set_rack("\033[2J");
  Node(2).entry.set_rack("b");
  Node(3).entry.set_rack("c");
  SetSyncs(2, 300, 20);
  EXPECT_EQ(DoctorText(survey_, Diagnose(survey_), /*has_colour=*/false),
            R"(cluster shop: 3 nodes, 1 partition

NODE  ADDRESS     VERSION  RACK     CLOCK   FSYNC      FREE  REACHES  CERTIFICATE
   1  host1:7101  0.2.0    \x1b[2J   same  1.0 ms  50.0 GiB   2 of 2      30 days
   2  host2:7101  0.2.0    b         same  299 ms  50.0 GiB   2 of 2      30 days
   3  host3:7101  0.2.0    c         same  1.0 ms  50.0 GiB   2 of 2      30 days

warning: node 2: its disk is slow: recent fsyncs take about 299 ms, and on the other nodes 1.0 ms
  do:  check its host for competing I/O and an exhausted IOPS quota
  run: iostat -dx 1 5
  see: docs/operations/troubleshooting.md, "A disk is slow"
)"
            "\n1 problem\n");
}

TEST(QuantileOfTest, InterpolatesAndRefusesMalformedHistograms) {
  v1::DurationHistogram times;
  for (const double bound : {1.0, 2.0}) times.add_bound_seconds(bound);
  for (const uint64_t count : {2u, 6u}) times.add_counts(count);
  EXPECT_EQ(QuantileOf(times, 0.5), std::nullopt);
  times.add_counts(2);
  EXPECT_EQ(QuantileOf(times, 0.1), 0.5);
  EXPECT_EQ(QuantileOf(times, 0.5), 1.5);
  EXPECT_EQ(QuantileOf(times, 0.99), 2.0);
}

TEST(LatenciesTest, PercentilesAreAtMostOnePercentTooHigh) {
  Latencies latencies;
  EXPECT_EQ(latencies.Milliseconds(0.5), 0);
  for (int i = 1; i <= 1000; ++i) latencies.Add(milliseconds(i) + microseconds(1));
  EXPECT_EQ(latencies.Milliseconds(0.001), 1.01);
  EXPECT_EQ(latencies.Milliseconds(0.5), 501);
  EXPECT_EQ(latencies.Milliseconds(0.99), 991);
  EXPECT_EQ(latencies.Milliseconds(1), 1010);
}

TEST_F(FindingsTest, LostLargeProbesNameTheirSender) {
  auto& peers = *Node(2).report->mutable_peers();
  for (Report::Peer& peer : peers) peer.set_large_probe(Report::LARGE_PROBE_ANSWERED);
  EXPECT_EQ(Found(), Lines());
  peers[0].set_large_probe(Report::LARGE_PROBE_NOT_CONNECTED);
  EXPECT_EQ(Found(), Lines{"warning links 2,1"});
  for (Report::Peer& peer : peers) peer.set_large_probe(Report::LARGE_PROBE_LOST);
  EXPECT_EQ(Found(), Lines{"warning links 2"});
}

TEST_F(FindingsTest, EachLimitOnKeysNamesItsTopicAboveEightyPercent) {
  using Usage = v1::TopicKeyUsage;
  const auto fill = [this](Usage::LimitKind kind, uint64_t used) {
    for (const int32_t id : {1, 2}) {
      Report::KeyTables& tables = *Node(id).report->mutable_key_tables();
      tables.Clear();
      tables.set_limit_bytes(kind == Usage::LIMIT_KIND_TABLE_MEMORY ? 100 : 1000);
      tables.set_size_bytes(used);
      Usage& usage = *tables.add_topics();
      usage.set_topic("live");
      usage.set_node_id(id);
      usage.add_partitions()->set_size_bytes(used);
      usage.mutable_nearest_limit()->set_kind(kind);
      usage.mutable_nearest_limit()->set_used_bytes(used);
      usage.mutable_nearest_limit()->set_limit_bytes(100);
    }
  };
  const auto expect = [&](Usage::LimitKind kind, const Lines& lines, const char* words) {
    fill(kind, 80);
    EXPECT_EQ(Found(), Lines());
    fill(kind, 81);
    ASSERT_EQ(Found(), lines);
    const Finding finding = Diagnose(survey_).front();
    EXPECT_TRUE(absl::StrContains(finding.summary, words)) << finding.summary;
    EXPECT_EQ(finding.command, "quorumctl topic describe live");
  };
  expect(Usage::LIMIT_KIND_PARTITION_LEASES, {"warning room"}, "for leases in live:0");
  expect(Usage::LIMIT_KIND_NODE_LEASES, {"warning room 1"}, "for leases on node 1");
  expect(Usage::LIMIT_KIND_TABLE_MEMORY, {"warning room 1", "warning room 2"}, "topic is live");
}

}  // namespace
}  // namespace quorum::client::quorumctl
