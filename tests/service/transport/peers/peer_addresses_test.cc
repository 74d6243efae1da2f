// Nodes exchange and test addresses, and refuse nodes of a cluster that was founded by other
// voters.

#include <gmock/gmock.h>
#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cluster/known_starts.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "quorum/v1/voter.grpc.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/call_error.h"
#include "service/rpc/founding.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/dial_back.h"
#include "service/transport/peers/grpc_peer_transport.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/voter_service.h"
#include "tests/service/transport/common/fakes.h"

namespace quorum::transport {
namespace {

constexpr char kCluster[] = "c-1";

VoterSet Founders(int32_t node) { return VoterSet({Voter{KeyOf(node), ""}}); }

// Node 2 serves, and node 1 sends requests to it.
class PeerAddressesTest : public testing::Test {
 protected:
  void SetUp() override {
    const Receiver self{kCluster, KeyOf(2), 1, &their_founding_};
    voter_ = std::make_unique<VoterService>(self, shards_, theirs_);
    observer_ = std::make_unique<ObserverService>(
        self, Incarnation(5),
        ObserverService::Parts{shards_, catalog_, controller_, hints_, clock_, theirs_});
    GrpcServerOptions options;
    options.address = "127.0.0.1:0";
    auto server = GrpcServer::Start(options, {voter_.get(), observer_.get()});
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    theirs_.SetSelf(At(2, Address(), 5));
    ours_.SetSelf(At(1, "one:1", 7));
    ours_.Learn(At(2, Address(), 5));
    shards_.on_request = [this](const shard::LaneRequest&, const shard::PeerReply& reply) {
      reply(answer_);
    };
  }

  std::string Address() const { return absl::StrCat("127.0.0.1:", server_->port()); }

  std::optional<shard::LaneResponse> Send(int32_t to, shard::LaneRequestBody body) {
    Latch answered;
    std::optional<shard::LaneResponse> answer;
    const shard::Envelope envelope{
        kCluster, {KeyOf(1), Incarnation(7)}, {KeyOf(to), std::nullopt}, Lane(0)};
    transport_.Send(shard::LaneRequest{envelope, std::move(body)}, std::chrono::seconds(20),
                    [&](shard::PeerResult result) {
                      answer = std::move(result.response);
                      answered.Set();
                    });
    EXPECT_TRUE(answered.Wait());
    return answer;
  }

  FakeShards shards_;
  FakeCatalog catalog_;
  FakeController controller_;
  LeaderHints hints_;
  FixedClock clock_;
  AddressBook theirs_;
  AddressBook ours_;
  Founding their_founding_;
  Founding our_founding_;
  shard::LaneResponse answer_{{KeyOf(2), Incarnation(5)}, shard::HeaderAnswer{}};
  std::unique_ptr<VoterService> voter_;
  std::unique_ptr<ObserverService> observer_;
  std::unique_ptr<GrpcServer> server_;
  PeerChannels channels_{ours_};
  KnownStarts starts_{StoredStarts()};
  GrpcPeerTransport transport_{channels_, &our_founding_, {kCluster, At(1, "one:1", 7), &starts_}};
};

TEST_F(PeerAddressesTest, ALeaderSendsItsAddress) {
  theirs_.Learn(At(1, "old:1", 6));
  ASSERT_TRUE(Send(2, shard::BeginBatch{}).has_value());
  EXPECT_EQ(theirs_.Find(NodeId(1)), "one:1");
}

TEST_F(PeerAddressesTest, AnAnswerHasTheAddressOfTheLeaderThatItNames) {
  theirs_.Learn(At(3, "three:1", 9));
  shard::HeaderEntry entry;
  entry.partition = PartitionId{TopicId(2), 0};
  entry.header = {raft::RaftError::kNone, Epoch(4), KeyOf(3)};
  answer_.body = shard::HeaderAnswer{{entry}};
  ASSERT_TRUE(Send(2, shard::VoteBatch{}).has_value());
  EXPECT_EQ(ours_.Find(NodeId(3)), "three:1");

  theirs_.Learn(At(3, "moved:1", 10));
  shard::FetchAnswerEntry fetched;
  fetched.partition = PartitionId{TopicId(2), 0};
  fetched.header = {raft::RaftError::kNotLeaderOrFollower, Epoch(4), KeyOf(3)};
  answer_.body = shard::FetchAnswer{std::nullopt, {fetched}};
  ASSERT_TRUE(Send(2, shard::FetchBatch{}).has_value());
  EXPECT_EQ(ours_.Find(NodeId(3)), "moved:1");
}

// Node 1 uses the address of node 2 for node 3. Node 2 answers, and names itself in the answer.
TEST_F(PeerAddressesTest, AnAddressOfAnotherNodeIsNotUsedAgain) {
  ours_.Learn(At(3, "three:1", 9));
  ours_.Learn(At(3, Address(), 10));
  const std::optional<shard::LaneResponse> answer = Send(3, shard::VoteBatch{});
  ASSERT_TRUE(answer.has_value()) << "the shard judges it, and counts it";
  EXPECT_EQ(answer->responder.key, KeyOf(2));
  EXPECT_EQ(ours_.Find(NodeId(3)), "three:1");
}

// C-206
TEST_F(PeerAddressesTest, AnAddressOfAnotherDirectoryIsNotUsedAgain) {
  ours_.Learn(At(2, "before:1", 4));
  answer_.responder.key.directory.low ^= 0x100;
  ASSERT_TRUE(Send(2, shard::VoteBatch{}).has_value());
  EXPECT_EQ(ours_.Find(NodeId(2)), "before:1");
}

// C-206
TEST_F(PeerAddressesTest, AnAddressOfACopyWithAHigherStartIsNotUsedAgain) {
  ours_.Learn(At(2, "original:1", 4));
  const StartId original{Incarnation(4), 44};
  starts_.Learn(KeyOf(2).directory, StartChain{{}, original}, {});
  answer_.responder.past = {PastStart{original}};
  ASSERT_TRUE(Send(2, shard::VoteBatch{}).has_value());
  EXPECT_EQ(ours_.Find(NodeId(2)), Address()) << "this start continues the original";
  answer_.responder.incarnation = Incarnation(6);
  answer_.responder.past = {PastStart{StartId{Incarnation(4), 45}}};
  ASSERT_TRUE(Send(2, shard::VoteBatch{}).has_value());
  EXPECT_EQ(ours_.Find(NodeId(2)), "original:1");
}

TEST_F(PeerAddressesTest, AfterAFailedCallTheNextAddressIsUsed) {
  ours_.Learn(At(2, "127.0.0.1:1", 6));
  EXPECT_FALSE(Send(2, shard::VoteBatch{}).has_value());
  EXPECT_TRUE(Send(2, shard::VoteBatch{}).has_value());
}

TEST_F(PeerAddressesTest, DiscoveryExchangesAddressesAndNamesTheLeader) {
  theirs_.Learn(At(3, "three:1", 9));
  theirs_.Learn(At(4, "four:1", 2));
  shards_.on_call = [](shard::ShardCall call) {
    shard::PartitionDescription found;
    found.hint = {KeyOf(3), Epoch(8)};
    std::get<shard::DescribeCall>(call).done(found);
  };
  v1::DiscoverBrokersRequest request;
  request.mutable_envelope()->set_cluster_id(kCluster);
  EncodeIdentity({KeyOf(1), Incarnation(7)}, request.mutable_envelope()->mutable_from());
  request.mutable_self()->add_endpoints()->set_address("one:1");
  EncodeIdentity({KeyOf(4), Incarnation(2)}, request.add_known()->mutable_identity());
  request.mutable_known(0)->add_endpoints()->set_address("four:1");
  request.add_topics()->set_topic_id(1);
  request.mutable_topics(0)->add_partitions(0);
  const auto stub = v1::ObserverService::NewStub(
      grpc::CreateChannel(Address(), grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  v1::DiscoverBrokersResponse response;
  const grpc::Status status = stub->DiscoverBrokers(&context, request, &response);
  ASSERT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(theirs_.Find(NodeId(1)), "one:1");
  ASSERT_EQ(response.known_size(), 2) << "itself and node 3; node 4 is known";
  EXPECT_EQ(response.known(0).endpoints(0).address(), Address());
  EXPECT_EQ(response.known(1).endpoints(0).address(), "three:1");
  EXPECT_EQ(response.topics(0).partitions(0).leader_id(), 3);
  EXPECT_EQ(response.topics(0).partitions(0).leader_epoch(), 8);
}

TEST_F(PeerAddressesTest, NodesThatWereFoundedDifferentlyRefuseEachOther) {
  their_founding_.Learn(Founders(2));
  EXPECT_TRUE(Send(2, shard::VoteBatch{}).has_value()) << "node 1 does not know its founders yet";
  our_founding_.Learn(Founders(1));
  for (const shard::LaneRequestBody& body :
       {shard::LaneRequestBody(shard::VoteBatch{}), shard::LaneRequestBody(shard::BeginBatch{}),
        shard::LaneRequestBody(shard::EndBatch{}), shard::LaneRequestBody(shard::FetchBatch{})}) {
    EXPECT_FALSE(Send(2, body).has_value());
  }
  EXPECT_THAT(our_founding_.Fault(), testing::HasSubstr("bootstrapped with the voters 1@"));
  EXPECT_THAT(our_founding_.Fault(), testing::HasSubstr("bootstrapped with the voters 2@"));
  EXPECT_EQ(their_founding_.Fault(), "") << "nobody has refused node 2";
}

// Node 2 leads epoch 8 of partition 0, with node 1 as a voter, and follows in partition 1. It leads
// partition 2 alone, and lacks all others.
class UpdateVoterTest : public PeerAddressesTest {
 protected:
  UpdateVoterTest() {
    shards_.on_call = [](shard::ShardCall call) {
      const auto& describe = std::get<shard::DescribeCall>(call);
      const uint32_t index = describe.partition.index;
      shard::PartitionDescription found;
      found.hint = {KeyOf(index == 1 ? 3 : 2), Epoch(8)};
      found.role = index == 1 ? raft::RoleKind::kFollower : raft::RoleKind::kLeader;
      found.voters = index == 2 ? Founders(2) : *Founders(2).Add(Voter{KeyOf(1), ""});
      if (index > 2) found.error = raft::RaftError::kUnknownTopicOrPartition;
      describe.done(found);
    };
    request_.mutable_envelope()->set_cluster_id(kCluster);
    EncodeIdentity({KeyOf(1), Incarnation(7)}, request_.mutable_envelope()->mutable_from());
    request_.add_endpoints()->set_address("one:1");
    request_.add_topics()->set_topic_id(2);
    Add(0, 8);
  }

  void Add(uint32_t partition, int64_t epoch) {
    v1::UpdateVoterRequest::Partition* entry = request_.mutable_topics(0)->add_partitions();
    entry->set_partition(partition);
    entry->set_current_leader_epoch(epoch);
  }

  // The errors of the entries; empty if the call is refused as invalid.
  std::vector<v1::ErrorCode> Update() {
    grpc::ClientContext context;
    v1::UpdateVoterResponse response;
    const grpc::Status status = v1::VoterService::NewStub(ConnectAgain(Address()))
                                    ->UpdateVoter(&context, request_, &response);
    std::vector<v1::ErrorCode> errors;
    if (status.error_code() == grpc::StatusCode::INVALID_ARGUMENT) return errors;
    EXPECT_TRUE(status.ok()) << status.error_message();
    for (const auto& topic : response.topics()) {
      for (const auto& entry : topic.partitions()) errors.push_back(entry.error());
    }
    return errors;
  }

  v1::UpdateVoterRequest request_;
};

// C-208. The shards get no call except DescribeCall, so nothing is written.
TEST_F(UpdateVoterTest, EachEntryOfABatchHasItsAnswer) {
  for (const int64_t epoch : {7, 9}) Add(0, epoch);
  for (const uint32_t partition : {1u, 2u, 3u}) Add(partition, 8);
  EXPECT_THAT(Update(),
              testing::ElementsAre(
                  v1::ERROR_CODE_NONE, v1::ERROR_CODE_FENCED_LEADER_EPOCH,
                  v1::ERROR_CODE_UNKNOWN_LEADER_EPOCH, v1::ERROR_CODE_NOT_LEADER_OR_FOLLOWER,
                  v1::ERROR_CODE_VOTER_NOT_FOUND, v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION));
  EXPECT_EQ(theirs_.Find(NodeId(1)), "one:1");
}

TEST_F(UpdateVoterTest, AnOlderVersionIsIgnored) {
  for (const uint64_t version : {1u, 3u, 2u}) {
    request_.set_version(version);
    request_.mutable_endpoints(0)->set_address(absl::StrCat("one:", version));
    EXPECT_THAT(Update(), testing::ElementsAre(v1::ERROR_CODE_NONE));
  }
  EXPECT_EQ(theirs_.Find(NodeId(1)), "one:3");
}

TEST_F(UpdateVoterTest, ABadRequestChangesNothing) {
  const v1::UpdateVoterRequest sound = request_;
  request_.mutable_envelope()->mutable_to()->set_node_id(3);
  EXPECT_THAT(Update(), testing::ElementsAre(v1::ERROR_CODE_INVALID_VOTER_KEY));
  request_ = sound;
  request_.clear_endpoints();
  EXPECT_THAT(Update(), testing::IsEmpty());
  request_ = sound;
  request_.mutable_topics(0)->add_partitions();
  EXPECT_THAT(Update(), testing::IsEmpty());
  request_ = sound;
  for (uint32_t partition = 1; partition <= 10'000; ++partition) Add(partition, 8);
  EXPECT_THAT(Update(), testing::IsEmpty());
  EXPECT_EQ(theirs_.Find(NodeId(1)), std::nullopt);
}

// A port that takes connections and never answers.
class SilentPort {
 public:
  SilentPort() {
    sockaddr_in address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* plain = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(bind(file_, plain, size) | listen(file_, 64) | getsockname(file_, plain, &size), 0);
    port_ = ntohs(address.sin_port);
  }
  ~SilentPort() { close(file_); }

  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  const int file_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  int port_ = 0;
};

// Node 1 serves too, as its start 7.
class DialBackTest : public PeerAddressesTest {
 protected:
  DialBackTest() {
    GrpcServerOptions options;
    options.address = "127.0.0.1:0";
    own_server_ = *GrpcServer::Start(options, {&own_service_});
  }

  std::string OwnAddress() const { return absl::StrCat("127.0.0.1:", own_server_->port()); }

  // Makes `count` calls at once as the process `self`, and returns how many say "reached".
  int DialBack(const KnownAddress& self, const ReplicaKey& voter = KeyOf(2), size_t count = 1) {
    std::deque<std::pair<Latch, bool>> results(count);
    GrpcPeerTransport transport(channels_, nullptr, {kCluster, self, nullptr});
    for (auto& result : results) {
      transport.DialBack(voter, std::chrono::seconds(20), [&result](bool reached) {
        result.second = reached;
        result.first.Set();
      });
    }
    int reached = 0;
    for (auto& result : results) reached += result.first.Wait() && result.second ? 1 : 0;
    return reached;
  }

  ObserverService own_service_{
      Receiver{kCluster, KeyOf(1), 1, nullptr}, Incarnation(7),
      ObserverService::Parts{shards_, catalog_, controller_, hints_, clock_, ours_}};
  std::unique_ptr<GrpcServer> own_server_;
};

// C-207
TEST_F(DialBackTest, SucceedsOnlyIfTheSameProcessAnswersAtTheAddress) {
  const SilentPort silent;
  EXPECT_EQ(DialBack(At(1, "127.0.0.1:1", 7)), 0);
  EXPECT_EQ(DialBack(At(1, silent.address(), 7)), 0);
  EXPECT_EQ(DialBack(At(1, Address(), 7)), 0) << "the voter itself answers there";
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 8)), 0) << "an earlier start answers there";
  KnownAddress other_directory = At(1, OwnAddress(), 7);
  other_directory.key.directory.low ^= 0x100;
  EXPECT_EQ(DialBack(other_directory), 0);
  EXPECT_EQ(theirs_.Find(NodeId(1)), std::nullopt);
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 7)), 1);
  EXPECT_EQ(theirs_.Find(NodeId(1)), OwnAddress());
}

TEST_F(DialBackTest, OnlyTheVoterThatWasAskedCounts) {
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 7), KeyOf(3)), 0) << "its address is unknown";
  ours_.Learn(At(3, Address(), 1));
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 7), KeyOf(3)), 0);
}

TEST_F(DialBackTest, ManyReplicasShareOneTest) {
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 7), KeyOf(2), 200), 200);
}

TEST_F(DialBackTest, AVoterMakesFewTestsAtATime) {
  struct Question {
    grpc::ClientContext context;
    v1::DiscoverBrokersRequest request;
    v1::DiscoverBrokersResponse response;
    grpc::Status status;
    Latch done;
  };
  const SilentPort silent;
  const auto stub = v1::ObserverService::NewStub(ConnectAgain(Address()));
  std::deque<Question> questions(3 * DialBackServer::kTestsMax);
  int32_t node = 10;
  for (Question& question : questions) {
    question.request.mutable_envelope()->set_cluster_id(kCluster);
    EncodeIdentity({KeyOf(node++), Incarnation(1)},
                   question.request.mutable_envelope()->mutable_from());
    // The last one names no address.
    if (&question != &questions.back()) {
      question.request.mutable_self()->add_endpoints()->set_address(silent.address());
    }
    question.request.set_dial_back(true);
    stub->async()->DiscoverBrokers(&question.context, &question.request, &question.response,
                                   [&question](const grpc::Status& status) {
                                     question.status = status;
                                     question.done.Set();
                                   });
  }
  size_t tested = 0;
  size_t throttled = 0;
  for (Question& question : questions) {
    ASSERT_TRUE(question.done.Wait());
    if (question.status.ok()) ++tested;
    if (HasReason(RpcStatusOf(question.status), v1::ERROR_REASON_THROTTLED)) ++throttled;
  }
  EXPECT_EQ(questions.back().status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
  EXPECT_GE(tested, DialBackServer::kTestsMax);
  EXPECT_GT(throttled, 0u);
  EXPECT_EQ(DialBack(At(1, OwnAddress(), 7)), 1) << "the places are free again";
}

}  // namespace
}  // namespace quorum::transport
