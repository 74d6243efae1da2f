// Runs small forms of the experiments, and checks the statements that docs/operations/sizing.md
// draws from them. All times are simulated.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "tests/sim/experiments/command.h"
#include "tests/sim/experiments/scale.h"
#include "tests/sim/experiments/tcp_network.h"
#include "tests/sim/experiments/timeouts.h"
#include "tests/sim/world/event_queue.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;
using testing::HasSubstr;

Trial TrialOf(const std::vector<int>& fetch_timeouts_ms, Trouble trouble) {
  Trial trial{1, milliseconds(1), {}, trouble};
  for (const int ms : fetch_timeouts_ms) trial.timeouts.push_back(ScaledTimeouts(milliseconds(ms)));
  return trial;
}

TEST(TcpNetworkTest, ALostPacketDelaysLaterCallsAndFailsNone) {
  EventQueue queue;
  TcpNetwork network(&queue, {milliseconds(1), 100'000}, Prng(1));
  network.OnStarted(NodeId(2));
  std::vector<int> answered;
  WorldTime last_at = WorldTime::zero();
  for (int i = 0; i < 100; ++i) {
    const auto done = [&, i] {
      answered.push_back(i);
      last_at = queue.now();
    };
    network.Send({NodeId(1), NodeId(2), Line::kFetch, minutes(1),
                  [done](const TcpNetwork::Reply& reply) { reply(done); },
                  [](auto) { ADD_FAILURE(); }});
  }
  while (queue.RunNext()) {
  }
  EXPECT_EQ(answered.size(), 100u);
  EXPECT_TRUE(std::is_sorted(answered.begin(), answered.end()));
  EXPECT_TRUE(last_at > milliseconds(200));
  const TcpNetwork::Traffic traffic = network.TakeTraffic().at(NodeId(2));
  EXPECT_EQ(traffic.calls, 100u);
  EXPECT_EQ(traffic.connections, 1u);
}

TEST(TimeoutsTest, ASilentDeathCostsAboutTheFetchTimeout) {
  for (const int ms : {500, 2'000}) {
    const std::vector<Duration> times = TimeSilentDeaths(TrialOf({ms, ms, ms}, Trouble::kNone), 10);
    ASSERT_GE(times.size(), 10u);
    EXPECT_TRUE(times.front() > milliseconds(ms / 2)) << times.front().count();
    EXPECT_TRUE(times[times.size() / 2] < milliseconds(ms * 3 / 2));
  }
}

TEST(TimeoutsTest, StallsDeposeLeadersOnlyIfTheTimeoutIsShorter) {
  for (const Trouble trouble : {Trouble::kPauses, Trouble::kDiskStalls}) {
    EXPECT_GT(CountNeedlessElections(TrialOf({500, 500, 500}, trouble), minutes(10)), 0);
    EXPECT_EQ(CountNeedlessElections(TrialOf({8'000, 8'000, 8'000}, trouble), minutes(10)), 0);
  }
}

TEST(TimeoutsTest, NodesWhoseTimeoutsDifferByTwoWorkTogether) {
  for (const std::vector<int>& nodes : std::vector<std::vector<int>>{{1'000, 2'000, 2'000},
                                                                     {1'000, 1'000, 2'000},
                                                                     {4'000, 2'000, 2'000},
                                                                     {4'000, 4'000, 2'000}}) {
    SCOPED_TRACE(testing::PrintToString(nodes));
    for (const Trouble trouble : {Trouble::kIdle, Trouble::kNone}) {
      EXPECT_EQ(CountNeedlessElections(TrialOf(nodes, trouble), minutes(2)), 0);
      EXPECT_FALSE(TimeSilentDeaths(TrialOf(nodes, trouble), 5).empty());
    }
  }
}

TEST(ScaleTest, OnlyTheControllerAndTheCatalogGrowWithTheCluster) {
  ScalePlan plan;
  plan.partitions_per_node = 6;
  plan.racks = 3;
  const ScaleCounts small = CountAtScale(plan, 6);
  const ScaleCounts large = CountAtScale(plan, 24);
  EXPECT_LT(large.idle.calls_per_second.mean, 1.5 * small.idle.calls_per_second.mean);
  EXPECT_GT(large.idle.connections.max, 23);
  EXPECT_EQ(large.idle.catalog_bytes.max, 0);
  EXPECT_EQ(large.idle.elections, 0u);
  EXPECT_LT(large.restarts.catalog_bytes.mean, 1.5 * small.restarts.catalog_bytes.mean);
  EXPECT_GT(large.founding.catalog_bytes.mean, 3 * small.founding.catalog_bytes.mean);
  EXPECT_GT(large.death.elections, 0u);
  EXPECT_TRUE(large.controller_known_after < seconds(6));
}

TEST(ExperimentCommandTest, ASeedGivesTheSameTableTwice) {
  for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
           {"timeouts", "--minutes=1", "--deaths=2", "--round-trips=0.2", "--seed=5",
            "--setting=1000,2000,2000/500/500/1000/250"},
           {"scale", "--nodes=3,4", "--partitions-per-node=2", "--racks=3"}}) {
    std::ostringstream first;
    std::ostringstream second;
    EXPECT_EQ(RunExperiment(arguments, first, first), 0);
    EXPECT_EQ(RunExperiment(arguments, second, second), 0);
    EXPECT_THAT(first.str(), HasSubstr(arguments[0] == "scale" ? "| 4 nodes |" : "| 0.2 | 1000/"));
    EXPECT_EQ(first.str(), second.str());
  }
}

TEST(ExperimentCommandTest, AWrongArgumentIsNamed) {
  for (const std::vector<std::string>& arguments :
       std::vector<std::vector<std::string>>{{"scale", "--nodes=2"},
                                             {"scale", "--minutes=1"},
                                             {"timeouts", "--round-trips=nan"},
                                             {"timeouts", "--deaths=0"},
                                             {"timeouts", "--setting=500,500"},
                                             {"timeouts", "--setting=500/500/500/500/100"}}) {
    std::ostringstream out;
    std::ostringstream err;
    EXPECT_EQ(RunExperiment(arguments, out, err), 2);
    EXPECT_THAT(err.str(), HasSubstr(": " + arguments[1]));
    EXPECT_EQ(out.str(), "");
  }
}

}  // namespace
}  // namespace quorum::sim
