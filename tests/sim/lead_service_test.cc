// LeadService on three simulated nodes without random faults. These cases cover what the seeds with
// members do not: watchers, the limits of a stream, and the events that wake a driver.

#include <gtest/gtest.h>

#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorum/v1/lead.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/world/sim_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

SimOptions CalmOptions() {
  SimOptions options;
  options.round_cost = std::chrono::microseconds(10);
  options.network.delay_min = options.network.delay_max = milliseconds(1);
  options.disk.sync_min = options.disk.sync_max = milliseconds(1);
  options.snapshots.metadata_segment_bytes = 1 << 20;
  options.snapshots.fold_dead_min = 1000;
  options.snapshots.renewal_period = seconds(5);
  options.voters.metadata_voters = 3;
  return options;
}

// The client's end of a stream.
template <typename Response>
struct Stream {
  void Send(const google::protobuf::Message& request) { call->Write(Serialized(request)); }
  std::string Reason() const {
    const auto info = ErrorInfoOf(RpcStatusOf(end.value()));
    return info.has_value() ? info->reason() : end->error_message();
  }

  std::shared_ptr<PeerStream> call;
  std::vector<Response> got;
  std::optional<grpc::Status> end;
  bool reads = true;
};
using Member = Stream<v1::LeadResponse>;
using Watcher = Stream<v1::WatchOwnersResponse>;

class LeadServiceTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.Found();
    cluster_.RunFor(seconds(10));
    controller::TopicCreation creation{"jobs", 2, 3};
    creation.config = {{"lead.timeout.ms", "60000"}, {"lead.grace.ms", "300"}};
    Controller().ServeClient(creation, [this](const controller::ControllerResult& result) {
      ASSERT_EQ(result.error, controller::ControllerError::kNone) << result.message;
      first_ = {result.topic->id, 0};
    });
    cluster_.RunFor(seconds(10));
    home_ = &LeaderOf(first_);
    away_ = &cluster_.node(home_->id().value() % 3 + 1);
  }
  void TearDown() override { EXPECT_FALSE(cluster_.failed()) << cluster_.failure(); }

  SimNode& LeaderOf(PartitionId partition) {
    for (int id = 1; id < 3; ++id) {
      const raft::Replica* replica = cluster_.node(id).Find(partition);
      if (replica != nullptr && replica->is_ready_leader()) return cluster_.node(id);
    }
    return cluster_.node(3);
  }
  controller::ControllerApi& Controller() { return *LeaderOf(kMetadataPartition).controller(); }

  template <typename Request, typename Response>
  Stream<Response>& Open(const SimNode& node, std::list<Stream<Response>>* streams) {
    Stream<Response>& stream = streams->emplace_back();
    stream.call = cluster_.world().calls.Dial(node.id())->NewStream(PathOf<Request>(), "");
    const auto on_message = [&stream](grpc::ByteBuffer bytes) {
      Response& message = stream.got.emplace_back();
      EXPECT_TRUE(grpc::SerializationTraits<Response>::Deserialize(&bytes, &message).ok());
      if (stream.reads) stream.call->Read();
    };
    EXPECT_TRUE(stream.call->Start({on_message, [&stream](const auto& end) { stream.end = end; }}));
    stream.call->Read();
    return stream;
  }

  // The member gets its grants, and sends nothing by itself.
  Member& Join(const SimNode& node) {
    Member& member = Open<v1::LeadRequest>(node, &members_);
    v1::LeadRequest request;
    request.mutable_join()->set_topic("jobs");
    request.mutable_join()->set_member("m");
    request.mutable_join()->set_instance(1);
    member.Send(request);
    cluster_.RunFor(seconds(1));
    EXPECT_TRUE(!member.got.empty() && member.got.front().has_joined());
    return member;
  }
  static void Beat(Member& member) {
    v1::LeadRequest request;
    request.mutable_heartbeat();
    member.Send(request);
  }
  Watcher& Watch(const SimNode& node) {
    Watcher& watcher = Open<v1::WatchOwnersRequest>(node, &watchers_);
    v1::WatchOwnersRequest request;
    request.set_topic("jobs");
    watcher.Send(request);
    cluster_.RunFor(seconds(1));
    return watcher;
  }

  std::list<Member> members_;
  std::list<Watcher> watchers_;
  Statistics statistics_;
  SimCluster cluster_{CalmOptions(), &statistics_, nullptr};
  PartitionId first_;
  // The coordinator, and a node that relays to it.
  SimNode* home_ = nullptr;
  SimNode* away_ = nullptr;
};

TEST_F(LeadServiceTest, WatchersSeeEachChangeOfTheOwnersAndNothingElse) {
  const std::vector<Watcher*> watchers{&Watch(*home_), &Watch(*away_)};
  Member& member = Join(*away_);
  for (Watcher* watcher : watchers) {
    ASSERT_GE(watcher->got.size(), 2u);
    EXPECT_EQ(watcher->got.front().owners().unowned_size(), 2);
    ASSERT_EQ(watcher->got.back().owners().members_size(), 1);
    EXPECT_EQ(watcher->got.back().owners().members(0).partitions_size(), 2);
    watcher->got.clear();
  }
  Beat(member);
  cluster_.RunFor(seconds(1));
  EXPECT_TRUE(member.got.back().has_alive());
  for (const Watcher* watcher : watchers) EXPECT_TRUE(watcher->got.empty());
}

TEST_F(LeadServiceTest, AWatchedCoordinatorDoesNotPollItsShard) {
  const Watcher& watcher = Watch(*home_);
  int calls = 0;
  home_->WatchCalls([&calls](shard::ShardCall&) { ++calls; });
  cluster_.RunFor(seconds(30));
  EXPECT_EQ(calls, 0);
  EXPECT_FALSE(watcher.end.has_value());
}

TEST_F(LeadServiceTest, ALeaderThatResignsWithinItsEpochEndsAllStreams) {
  const Member& member = Join(*home_);
  const Watcher& watcher = Watch(*home_);
  const Epoch epoch = home_->Find(first_)->election().epoch;
  for (const NodeId other : {NodeId(1), NodeId(2), NodeId(3)}) {
    if (other == home_->id()) continue;
    cluster_.world().network.Cut(other, home_->id());
    cluster_.world().network.Cut(home_->id(), other);
  }
  while (home_->Find(first_)->role() == raft::RoleKind::kLeader) cluster_.RunFor(milliseconds(1));
  cluster_.RunFor(milliseconds(20));
  EXPECT_EQ(home_->Find(first_)->election().epoch, epoch);
  EXPECT_EQ(member.Reason(), "LEADER_NOT_AVAILABLE");
  EXPECT_EQ(watcher.Reason(), "LEADER_NOT_AVAILABLE");
}

TEST_F(LeadServiceTest, ADeposedCoordinatorWhoseDiskIsStuckExtendsNoLease) {
  Member& member = Join(*home_);
  member.got.clear();
  home_->SetDiskStuck(true);
  home_->Pause(seconds(10));
  cluster_.RunFor(seconds(9));
  Beat(member);
  cluster_.RunFor(seconds(70));
  EXPECT_TRUE(member.got.empty());
  EXPECT_EQ(member.Reason(), "LEADER_NOT_AVAILABLE");
}

TEST_F(LeadServiceTest, ADeposedCoordinatorWhoseDiskIsStuckEndsItsWatchers) {
  const Watcher& watcher = Watch(*home_);
  home_->SetDiskStuck(true);
  home_->Pause(seconds(10));
  cluster_.RunFor(seconds(20));
  EXPECT_EQ(watcher.Reason(), "LEADER_NOT_AVAILABLE");
}

TEST_F(LeadServiceTest, ARelayLeavesACoordinatorThatHangs) {
  home_->Pause(seconds(60));
  const Watcher& watcher = Watch(*away_);
  cluster_.RunFor(seconds(5));
  ASSERT_EQ(watcher.got.size(), 1u);
  EXPECT_NE(watcher.got.front().owners().coordinator_id(), home_->id().value());
}

TEST_F(LeadServiceTest, EachChangeOfTheTimeoutEndsTheStreamsOfMembers) {
  for (const int timeout : {70, 80}) {
    const Member& member = Join(*away_);
    EXPECT_EQ(member.got.at(0).joined().timeout().seconds(), timeout - 10);
    Controller().ServeClient(
        controller::TopicAlteration{
            "jobs", std::nullopt, {{"lead.timeout.ms", std::to_string(timeout * 1000)}}},
        [](const controller::ControllerResult&) {});
    cluster_.RunFor(seconds(1));
    EXPECT_EQ(member.Reason(), "MEMBER_EXPIRED");
  }
}

class LeadGrowthTest : public LeadServiceTest {
 protected:
  void Grow(uint32_t count) {
    Controller().ServeClient(controller::TopicAlteration{"jobs", std::nullopt, {}, kNever, count},
                             [](const controller::ControllerResult& result) {
                               EXPECT_EQ(result.error, controller::ControllerError::kNone)
                                   << result.message;
                             });
    cluster_.RunFor(seconds(1));
  }
  Member& JoinWithClaim(uint32_t partition) {
    Member& member = Open<v1::LeadRequest>(*away_, &members_);
    v1::LeadRequest request;
    request.mutable_join()->set_topic("jobs");
    request.mutable_join()->set_member("m");
    request.mutable_join()->set_instance(1);
    v1::Holding* claim = request.mutable_join()->add_claims();
    claim->set_partition(partition);
    claim->set_token(1);
    claim->set_leader_epoch(1);
    member.Send(request);
    cluster_.RunFor(seconds(1));
    return member;
  }
  // Stalls the catalog of the coordinator's node, which therefore must not be the controller.
  void StallHome() {
    while (&LeaderOf(kMetadataPartition) == &LeaderOf(first_)) {
      shard::ResignCall resign;
      resign.partition = kMetadataPartition;
      resign.done = [](auto&&...) {};
      ASSERT_TRUE(home_->Post(kMetadataPartition, resign));
      cluster_.RunFor(seconds(10));
    }
    home_->StallController(seconds(60));
  }
};

TEST_F(LeadGrowthTest, MembersAndWatchersLearnTheNewCount) {
  const Watcher& watcher = Watch(*away_);
  Grow(3);
  EXPECT_EQ(watcher.got.back().owners().unowned_size(), 3);
  const Member& member = Join(*away_);
  Grow(5);
  EXPECT_EQ(member.Reason(), "MEMBER_EXPIRED");
  EXPECT_EQ(Join(*away_).got.at(0).joined().partition_count(), 5u);
  cluster_.RunFor(seconds(5));
  EXPECT_EQ(watcher.got.back().owners().members(0).partitions_size(), 5);
}

TEST_F(LeadGrowthTest, ALaggingCoordinatorDeniesAClaimOnlyWhenItIsCertain) {
  StallHome();
  Grow(4);
  const Member& early = JoinWithClaim(3);
  cluster_.RunFor(seconds(3));
  EXPECT_EQ(early.Reason(), "LEADER_NOT_AVAILABLE");
  const Member& right = JoinWithClaim(3);
  const Member& wrong = JoinWithClaim(4);
  home_->WakeController();
  cluster_.RunFor(seconds(5));
  EXPECT_EQ(right.got.at(0).joined().partition_count(), 4u);
  EXPECT_EQ(wrong.Reason(), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(LeadGrowthTest, ALaggingNodeServesAnAddedPartitionOnceItHasCaughtUp) {
  StallHome();
  Grow(4);
  std::vector<grpc::StatusCode> codes;
  const auto send = [&](auto request, auto response) {
    request.set_topic("jobs");
    request.set_partition(3);
    CallUnary<decltype(response)>(*cluster_.world().calls.Dial(home_->id()), "", request,
                                  seconds(20), [&codes](const grpc::Status& status, const auto&) {
                                    codes.push_back(status.error_code());
                                  });
  };
  v1::ReadRequest read;
  read.set_earliest(true);
  v1::InitProducerRequest init;
  init.set_name("writer");
  for (const bool wakes : {false, true}) {
    send(read, v1::ReadResponse());
    send(init, v1::InitProducerResponse());
    cluster_.RunFor(seconds(1));
    if (wakes) home_->WakeController();
    cluster_.RunFor(seconds(20));
    EXPECT_EQ(codes, std::vector(2, wakes ? grpc::StatusCode::OK : grpc::StatusCode::UNAVAILABLE));
    codes.clear();
  }
}

TEST_F(LeadServiceTest, ADeletedTopicEndsAllStreams) {
  const Member& member = Join(*away_);
  const Watcher& watcher = Watch(*away_);
  Controller().ServeClient(controller::TopicRemoval{"jobs", std::nullopt},
                           [](const controller::ControllerResult&) {});
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(member.Reason(), "UNKNOWN_TOPIC_OR_PARTITION");
  EXPECT_EQ(watcher.Reason(), "UNKNOWN_TOPIC_OR_PARTITION");
}

TEST_F(LeadServiceTest, AStreamWithoutAJoinEndsAfterTenSeconds) {
  const Member& member = Open<v1::LeadRequest>(*away_, &members_);
  cluster_.RunFor(seconds(9));
  EXPECT_FALSE(member.end.has_value());
  cluster_.RunFor(seconds(2));
  EXPECT_EQ(member.Reason(), "REQUEST_TIMED_OUT");
}

TEST_F(LeadServiceTest, AMemberThatDoesNotReadLosesItsStreamButNotItsPartitions) {
  Member& member = Join(*away_);
  const Watcher& watcher = Watch(*home_);
  member.reads = false;
  for (int beat = 0; beat < 30; ++beat) {
    Beat(member);
    cluster_.RunFor(seconds(1));
  }
  ASSERT_EQ(watcher.got.back().owners().members_size(), 1);
  EXPECT_TRUE(watcher.got.back().owners().members(0).disconnected());
  EXPECT_EQ(watcher.got.back().owners().unowned_size(), 0);
  member.reads = true;
  member.call->Read();
  cluster_.RunFor(seconds(1));
  EXPECT_EQ(member.Reason(), "THROTTLED");
}

}  // namespace
}  // namespace quorum::sim
