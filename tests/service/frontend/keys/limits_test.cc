// Drives the leader's limits past their capacity, in an open loop with fsyncs of 800 ms, on
// simulated time. The rate of timely answers must stay level.

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorum/v1/log.pb.h"
#include "quorum/v1/turn.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Sends one kind of write to a follower, for topics that have the same leader.
class Flood {
 public:
  enum Call { kPut, kAppend, kRenewal, kPutBesideLeases };

  static SimOptions Options() {
    SimOptions options = CalmKeyOptions();
    options.raft.silence_timeout = raft::kSilenceTimeout;
    options.keys.stamp_slots = 2;
    return options;
  }

  Flood(const SimOptions& options, Call call, size_t topics) : cluster_(options), call_(call) {
    int leader = 0;
    for (int i = 0; topics_.size() < topics; ++i) {
      const std::string name = absl::StrCat("t", i);
      const PartitionId id =
          cluster_.Create(name, /*leases=*/call == kRenewal || call == kPutBesideLeases);
      if (i == 0) leader = cluster_.LeaderOf(id);
      if (cluster_.LeaderOf(id) == leader) topics_.push_back(name);
    }
    node_ = leader % 3 + 1;
    for (size_t i = 0; call == kRenewal && i < kLeases; ++i) {
      EXPECT_EQ(cluster_.Call(leader, LeaseOf(i)).reason(), "OK");
    }
    for (int id = 1; id <= 3; ++id) cluster_.node(id).SlowDisk(milliseconds(800));
  }

  void Run(size_t rate, size_t for_seconds, bool counts = false) {
    for (size_t i = 0; i < rate * for_seconds; ++i) {
      Start(sent_++, counts);
      cluster_.RunFor(Duration(seconds(1)) / rate);
    }
  }

  // Returns the share of the calls that succeed, once the queues have had time to fill.
  double Offer(size_t rate) {
    outcomes_.clear();
    Run(rate, 20);
    Run(rate, 16, /*counts=*/true);
    Run(rate, 5);
    cluster_.RunFor(2 * kTimeout);
    return outcomes_["OK"] / static_cast<double>(16 * rate);
  }

  // `sustained` must be close to the capacity.
  bool StaysLevel(size_t sustained) {
    const double share = Offer(3 * sustained);
    EXPECT_LT(share, 0.5) << "the limit was not reached";
    return 3 * share >= 0.7;
  }

  KeyCluster& cluster() { return cluster_; }
  int Count(const std::string& reason) { return outcomes_[reason]; }

 private:
  static constexpr Duration kTimeout = seconds(5);
  static constexpr size_t kLeases = 600;

  const std::string& TopicOf(size_t number) const { return topics_[number % topics_.size()]; }
  v1::PutRequest LeaseOf(size_t number) const {
    return PutOf(TopicOf(number), absl::StrCat("k/", number % kLeases), "v", 3'600);
  }

  void Start(size_t number, bool counts) {
    if (call_ == kPut || call_ == kPutBesideLeases)
      return Send<v1::PutResponse>(PutOf(TopicOf(number), "k/", "v"), counts);
    if (call_ == kRenewal) {
      v1::PutRequest renewal = LeaseOf(number);
      renewal.set_if_value("v");
      return Send<v1::PutResponse>(renewal, counts);
    }
    v1::AppendRequest append;
    append.set_topic(TopicOf(number));
    append.set_partition(0);
    v1::Record& record = *append.add_records();
    record.set_key("k/");
    record.set_value("v");
    Send<v1::AppendResponse>(append, counts);
  }

  template <typename Response, typename Request>
  void Send(const Request& request, bool counts) {
    CallUnary<Response>(*cluster_.world().calls.Dial(NodeId(node_)), "", request, kTimeout,
                        [this, counts](const grpc::Status& status, const Response&) {
                          if (counts) ++outcomes_[ReasonOf(status)];
                        });
  }

  std::map<std::string, int> outcomes_;
  KeyCluster cluster_;
  const Call call_;
  std::vector<std::string> topics_;
  int node_ = 0;
  size_t sent_ = 0;
};

template <Flood::Call kCall>
bool IsLevelBeyondAppendsInFlight() {
  SimOptions options = Flood::Options();
  options.raft.appends_in_flight_max = 20;
  Flood flood(options, kCall, /*topics=*/4);
  const bool is_level = flood.StaysLevel(30);
  EXPECT_EQ(flood.Count("LEADER_NOT_AVAILABLE"), 0);
  // Only a renewal is worth a late commit.
  return is_level && (kCall == Flood::kRenewal || flood.Count("COMMIT_UNKNOWN") == 0);
}

TEST(LimitsTest, TheRateStaysLevelBeyondTheAppendsInFlight) {
  ExpectOnlyPlantFails(Plant::kThrottledWriteIgnoresDeadline,
                       IsLevelBeyondAppendsInFlight<Flood::kPut>);
  EXPECT_TRUE(IsLevelBeyondAppendsInFlight<Flood::kRenewal>());
  EXPECT_TRUE(IsLevelBeyondAppendsInFlight<Flood::kAppend>());
}

TEST(LimitsTest, TheRateStaysLevelBeyondTheUnsyncedBytes) {
  SimOptions options = Flood::Options();
  options.unsynced_bytes_max = 1'000;
  EXPECT_TRUE(Flood(options, Flood::kPut, 1).StaysLevel(13));
  EXPECT_TRUE(Flood(options, Flood::kRenewal, 1).StaysLevel(6));
  EXPECT_TRUE(Flood(options, Flood::kAppend, 1).StaysLevel(15));
}

template <Flood::Call kCall>
bool IsLevelBeyondReplication() {
  SimOptions options = Flood::Options();
  options.fetch_bytes_max = 1'000;
  return Flood(options, kCall, 1).StaysLevel(30);
}

TEST(LimitsTest, TheRateStaysLevelBeyondWhatTheFollowersFetch) {
  ExpectOnlyPlantFails(Plant::kLateCommitsRefuseNothing, IsLevelBeyondReplication<Flood::kAppend>);
  EXPECT_TRUE(IsLevelBeyondReplication<Flood::kPut>());
}

TEST(LimitsTest, AllPutsSucceedIfEachCommitAnswersAllSlots) {
  ExpectOnlyPlantFails(Plant::kIdleSlotsForgetSlowLeader, [] {
    SimOptions options = Flood::Options();
    options.keys.producer_ids = 4;
    return Flood(options, Flood::kPut, /*topics=*/4).Offer(60) == 1;
  });
}

TEST(LimitsTest, LeasesAreRenewedAndExpireInAnOverloadedPartition) {
  SimOptions options = Flood::Options();
  options.fetch_bytes_max = 1'000;
  Flood flood(options, Flood::kPutBesideLeases, 1);
  KeyCluster& cluster = flood.cluster();
  ASSERT_EQ(cluster.Call(1, PutOf("t0", "dead/", "v", 40)).reason(), "OK");
  ASSERT_EQ(cluster.Call(1, PutOf("t0", "live/", "v", 40)).reason(), "OK");
  flood.Run(90, 30);
  // Its deadline is shorter than a commit.
  cluster.Send<v1::PutResponse>(1, PutOf("t0", "live/", "v", 40), seconds(2));
  flood.Run(90, 25, /*counts=*/true);
  const auto dead = cluster.Send<v1::GetKeyResponse>(1, GetOf("t0", "dead/"));
  const auto live = cluster.Send<v1::GetKeyResponse>(1, GetOf("t0", "live/"));
  flood.Run(90, 10);
  EXPECT_GT(flood.Count("THROTTLED"), 0);
  EXPECT_EQ(dead->reason(), "OK");
  EXPECT_FALSE(dead->response.has_entry());
  EXPECT_TRUE(live->response.has_entry());
}

TEST(LimitsTest, AnImpossibleDeadlineGetsNoPatientCallerRefused) {
  ExpectOnlyPlantFails(Plant::kHastyCallerRefusesOthers, [] {
    KeyCluster cluster;
    const int leader = cluster.LeaderOf(cluster.Create("cfg"));
    for (int id = 1; id <= 3; ++id) cluster.node(id).SlowDisk(milliseconds(100));
    std::vector<std::shared_ptr<const Answer<v1::PutResponse>>> patient;
    for (int tick = 1; tick <= 400; ++tick) {
      cluster.Send<v1::PutResponse>(leader, PutOf("cfg", "hasty/", "v"), milliseconds(80));
      for (int i = 0; tick % 50 == 0 && i < 50; ++i) {
        patient.push_back(cluster.Send<v1::PutResponse>(
            leader, PutOf("cfg", "k/", std::string(10'000, 'v')), seconds(30)));
      }
      cluster.RunFor(milliseconds(20));
    }
    int failed = 0;
    for (const auto& put : patient) failed += cluster.Await(put).reason() != "OK";
    return failed == 0;
  });
}

std::string CauseOf(const grpc::Status& status) {
  return MetadataText(RpcStatusOf(status), "cause").value_or("");
}

// All simulated nodes share one process, so a forwarding node would raise the count too.
void ExpectRefusalsBy(ThrottleCause cause, const SimOptions& options) {
  KeyCluster cluster(options);
  const int follower = cluster.Beside(cluster.Create("cfg"));
  for (int id = 1; id <= 3; ++id) cluster.node(id).SlowDisk(milliseconds(800));
  const uint64_t before = ThrottledCount(cause);
  std::vector<std::shared_ptr<const Answer<v1::PutResponse>>> puts;
  for (int i = 0; i < 20; ++i) {
    puts.push_back(
        cluster.Send<v1::PutResponse>(follower, PutOf("cfg", "k/", std::string(300, 'v'))));
  }
  uint64_t refused = 0;
  for (const auto& put : puts) {
    if (cluster.Await(put).reason() == "OK") continue;
    ++refused;
    EXPECT_EQ(put->reason(), "THROTTLED");
    EXPECT_EQ(CauseOf(*put->status), NameOf(cause));
    EXPECT_NE(put->status->error_message().find(NameOf(cause)), std::string::npos);
  }
  EXPECT_GT(refused, 0u);
  EXPECT_EQ(ThrottledCount(cause) - before, refused);
}

TEST(LimitsTest, AForwardedRefusalNamesItsLimitAndCountsOnce) {
  SimOptions few_appends = CalmKeyOptions();
  few_appends.raft.appends_in_flight_max = 5;
  ExpectRefusalsBy(ThrottleCause::kAppendsInFlight, few_appends);
  SimOptions few_bytes = CalmKeyOptions();
  few_bytes.unsynced_bytes_max = 1'000;
  ExpectRefusalsBy(ThrottleCause::kUnsyncedBytes, few_bytes);
}

TEST(LimitsTest, ANodeBoundsTheWaitersOfAllTopicsAlsoIfItForwardsThem) {
  ExpectOnlyPlantFails(Plant::kWaitersOfNodeUnbounded, [] {
    SimOptions options = CalmKeyOptions();
    options.keys.turn_waiters_min = 4;
    options.keys.memory_max = 6 * (16 << 10);
    KeyCluster cluster(options);
    const std::vector<std::string> topics = {"a", "b", "c"};
    for (const std::string& topic : topics) {
      cluster.Create(topic, /*leases=*/true);
      EXPECT_EQ(cluster.Call(1, PutOf(topic, "lock/", "holder", 600)).reason(), "OK");
    }
    bool holds = true;
    // The second round shows that an answer frees its place.
    for (int round = 0; round < 2; ++round) {
      std::vector<std::shared_ptr<const Answer<v1::AwaitTurnResponse>>> waits;
      for (size_t i = 0; i < 9; ++i) {
        v1::AwaitTurnRequest request;
        request.set_topic(topics[i % 3]);
        request.set_key("lock/");
        waits.push_back(cluster.Send<v1::AwaitTurnResponse>(1, request));
      }
      cluster.RunFor(milliseconds(100));
      EXPECT_EQ(cluster.Call(1, PutOf("a", "lock/", "holder", 600)).reason(), "OK");
      std::multiset<std::string> causes;
      for (const auto& wait : waits) causes.insert(CauseOf(*cluster.Await(wait).status));
      holds = holds && causes.count("node_waiters") == 3 && causes.count("") == 6;
      cluster.RunFor(seconds(1));
    }
    return holds;
  });
}

}  // namespace
}  // namespace quorum::sim
