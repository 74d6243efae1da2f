#include "service/transport/peers/discovery.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cluster/known_address.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "service/rpc/address_book.h"
#include "service/server/node/peers_file.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/discover_brokers.h"
#include "tests/service/server/fake_clock.h"

namespace quorum::server {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr DirectoryId kFirst{1, 1};
constexpr DirectoryId kSecond{2, 2};
constexpr DirectoryId kThird{3, 3};

v1::DiscoverBrokersResponse::Partition* AddMetadata(v1::DiscoverBrokersResponse* response) {
  v1::DiscoverBrokersResponse::Topic* topic = response->add_topics();
  topic->set_topic_id(kMetadataPartition.topic.value());
  return topic->add_partitions();
}

void AddBroker(int32_t node, const DirectoryId& directory, uint64_t incarnation,
               const std::string& address, v1::DiscoverBrokersResponse* response) {
  v1::BrokerEntry* broker = response->add_known();
  broker->mutable_identity()->set_node_id(node);
  broker->mutable_identity()->set_directory_id(directory.ToBytes());
  broker->mutable_identity()->set_incarnation(incarnation);
  broker->add_endpoints()->set_address(address);
}

TEST(ReadDiscoveredTest, OtherNodesAreAskedOnlyIfNoLeaderIsNamed) {
  v1::DiscoverBrokersResponse response;
  v1::DiscoverBrokersResponse::Partition* partition = AddMetadata(&response);
  partition->set_leader_id(2);
  partition->set_leader_directory_id(kSecond.ToBytes());
  AddBroker(1, kFirst, 7, "h:1", &response);
  AddBroker(2, kSecond, 8, "h:2", &response);
  response.mutable_responder()->set_node_id(3);
  response.mutable_responder()->set_directory_id(kThird.ToBytes());
  EXPECT_THAT(transport::ReadDiscovered(response, "h:3").peers,
              ElementsAre(ReplicaKey{NodeId(2), kSecond}));
  EXPECT_EQ(transport::ReadDiscovered(response, "h:3").addresses.size(), 3u);
  partition->Clear();
  EXPECT_THAT(transport::ReadDiscovered(response, "h:3").peers,
              ElementsAre(ReplicaKey{NodeId(3), kThird}, ReplicaKey{NodeId(1), kFirst},
                          ReplicaKey{NodeId(2), kSecond}));
}

// The address that was asked may be the name of a Kubernetes Service with several nodes.
TEST(ReadDiscoveredTest, TheRespondersOwnAddressIsPreferredToTheOneThatWasAsked) {
  v1::DiscoverBrokersResponse response;
  response.mutable_responder()->set_node_id(1);
  response.mutable_responder()->set_directory_id(kFirst.ToBytes());
  AddBroker(1, kFirst, 7, "pod-1:7101", &response);
  AddressBook addresses;
  for (const KnownAddress& known : transport::ReadDiscovered(response, "service:7101").addresses) {
    addresses.Learn(known);
  }
  EXPECT_EQ(addresses.Find(NodeId(1)), "pod-1:7101");
  addresses.Failed(NodeId(1), "pod-1:7101", 0);
  EXPECT_EQ(addresses.Find(NodeId(1)), "service:7101");
}

TEST(ReadDiscoveredTest, MalformedEntriesAreSkipped) {
  v1::DiscoverBrokersResponse response;
  v1::DiscoverBrokersResponse::Partition* partition = AddMetadata(&response);
  partition->set_leader_id(2);
  partition->set_leader_directory_id("short");
  AddBroker(0, kFirst, 1, "h:1", &response);
  AddBroker(1, DirectoryId{}, 1, "h:1", &response);
  AddBroker(1, kFirst, uint64_t{1} << 62, "h:1", &response);
  AddBroker(1, kFirst, 1, "", &response);
  AddBroker(1, kFirst, 1, std::string(256, 'h'), &response);
  const transport::Discovered found = transport::ReadDiscovered(response, "h:1");
  EXPECT_THAT(found.peers, IsEmpty());
  EXPECT_THAT(found.addresses, IsEmpty());
}

// A node that joins is told a leader, notes it, and is restarted before it has read anything. If
// the disk of that leader is lost in the meantime, only the bootstrap list helps. The list also
// helps if the leader does not answer, for example because its address has changed.
TEST(FindsItsWayTest, ItNeedsALeaderThatAnswersAndKnownVoters) {
  shard::PartitionDescription metadata;
  metadata.hears_leader = true;
  EXPECT_FALSE(transport::FindsItsWay(metadata));
  metadata.voters = VoterSet({Voter{ReplicaKey{NodeId(2), kSecond}, ""}});
  EXPECT_TRUE(transport::FindsItsWay(metadata));
  metadata.hears_leader = false;
  EXPECT_FALSE(transport::FindsItsWay(metadata));
}

constexpr ReplicaKey kSelf{NodeId(1), kFirst};
constexpr ReplicaKey kPeer{NodeId(2), kSecond};
constexpr ReplicaKey kOther{NodeId(3), kThird};

VoterSet Only(const ReplicaKey& key) { return VoterSet({Voter{key, ""}}); }

TEST(FoundersInTest, OnlyTheFirstSetOfAWholeLogNamesThem) {
  EXPECT_EQ(transport::FoundersIn(Only(kPeer), Offset(0)), Only(kPeer));
  EXPECT_TRUE(transport::FoundersIn(Only(kPeer), Offset(9)).empty());
  EXPECT_TRUE(transport::FoundersIn(Only(kPeer).WithPlanVersion(Offset(5)), Offset(0)).empty());
}

// Node 2. It names node 3 as the founder.
class Peer : public Service {
 public:
  Peer() : Service("quorum.v1.ObserverService") {
    AddUnary("DiscoverBrokers", this, &Peer::DiscoverBrokers);
  }

  void DiscoverBrokers(
      const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call) {
    ++asked;
    call.response->mutable_responder()->set_node_id(2);
    call.response->mutable_responder()->set_directory_id(kSecond.ToBytes());
    transport::EncodeFounders(Only(kOther), call.response->mutable_founders());
    call.Finish(grpc::Status::OK);
  }

  std::atomic<int> asked{0};
};

// Node 1 has no bootstrap list, and knows the address of node 2.
class DiscoveryTest : public testing::Test {
 protected:
  DiscoveryTest() {
    transport::GrpcServerOptions options;
    options.address = "127.0.0.1:0";
    server_ = *transport::GrpcServer::Start(options, {&peer_});
    addresses_.Learn({kPeer, Incarnation(1), absl::StrCat("127.0.0.1:", server_->port())});
  }

  // The replica follows `leader` in a log that no longer names the founders.
  void Follow(const std::optional<ReplicaKey>& leader) {
    shard::PartitionDescription metadata;
    metadata.hears_leader = leader.has_value();
    metadata.hint.leader = leader;
    metadata.voters = metadata.first_voters = Only(leader.value_or(kPeer));
    metadata.log_start = Offset(100);
    discovery_.Observe(metadata);
  }

  // Lets the pause end, runs a round that must ask, and waits for the answer. Returns the next
  // pause.
  Duration AskOnce() {
    clock_.Advance(transport::Discovery::kPauseMax);
    const int before = wakes_;
    discovery_.Round();
    while (wakes_ == before) std::this_thread::yield();
    return discovery_.Round() - clock_.Now();
  }

  // Runs a round that must not ask. Shutdown would wait for the end of a question.
  void ExpectNoQuestion() {
    clock_.Advance(transport::Discovery::kPauseMax);
    const int before = wakes_;
    discovery_.Round();
    discovery_.Shutdown();
    EXPECT_EQ(wakes_, before);
  }

  FakeClock clock_;
  Peer peer_;
  std::unique_ptr<transport::GrpcServer> server_;
  AddressBook addresses_;
  Founding founding_;
  std::atomic<int> wakes_{0};
  std::atomic<int> introductions_{0};
  std::vector<ReplicaKey> registered_ = {kSelf};
  transport::Discovery discovery_{
      "c",
      {kSelf, Incarnation(1), "self:1"},
      {},
      1,
      {clock_, addresses_, founding_, [this](const std::vector<ReplicaKey>&) { ++introductions_; },
       [this] { ++wakes_; }, [this] { return registered_; }}};
};

TEST_F(DiscoveryTest, AsksKnownAddressesWithRisingPausesWhileNoLeaderIsHeard) {
  Follow(std::nullopt);
  EXPECT_LT(AskOnce(), 2 * transport::Discovery::kPauseMin);
  for (int i = 0; i < 6; ++i) AskOnce();
  const Duration longest = AskOnce();
  EXPECT_GE(longest, transport::Discovery::kPauseMax / 2);
  EXPECT_LT(longest, transport::Discovery::kPauseMax);
  EXPECT_EQ(peer_.asked, 8);
  EXPECT_EQ(introductions_, 8);
  EXPECT_EQ(founding_.id(), 0u) << "only its leader may name the founders";

  founding_.Learn(Only(kPeer));
  Follow(kPeer);
  Follow(std::nullopt);
  EXPECT_LT(AskOnce(), 2 * transport::Discovery::kPauseMin) << "a new search begins quickly";
  Follow(kPeer);
  ExpectNoQuestion();
}

TEST_F(DiscoveryTest, AsksOnceWhenAnAddressIsMissing) {
  founding_.Learn(Only(kPeer));
  Follow(kPeer);
  EXPECT_EQ(addresses_.Choose(kOther), std::nullopt);
  AskOnce();
  EXPECT_EQ(peer_.asked, 1);
  EXPECT_EQ(introductions_, 0) << "the replica needs no help";
  ExpectNoQuestion();
}

TEST_F(DiscoveryTest, LearnsTheFoundersFromItsLeaderIfTheLogLacksThem) {
  Follow(kPeer);
  EXPECT_EQ(founding_.id(), 0u);
  while (founding_.id() == 0 && peer_.asked < 3) {
    EXPECT_EQ(addresses_.Choose(kOther), std::nullopt);
    AskOnce();
  }
  EXPECT_EQ(founding_.founders(), Only(kOther));
}

TEST_F(DiscoveryTest, ALeaderLearnsTheFoundersFromARegisteredNodeOnly) {
  Follow(kSelf);
  const auto ask = [this] {
    EXPECT_EQ(addresses_.Choose(kOther), std::nullopt);
    AskOnce();
  };
  ask();
  EXPECT_EQ(founding_.id(), 0u);
  registered_.push_back(kPeer);
  ask();
  EXPECT_EQ(founding_.founders(), Only(kOther));
}

class PeersFileTest : public testing::Test {
 protected:
  PeersFileTest() {
    Founding founding;
    founding.Learn(Only(kOther));
    saved_.SetSelf({kSelf, Incarnation(1), "self:1"});
    saved_.Learn({kPeer, Incarnation(3), "older:1"});
    saved_.Learn({kPeer, Incarnation(4), "newer:1", 2});
    saved_.Learn({ReplicaKey{NodeId(2), kThird}, Incarnation(1), "successor:1"});
    PeersFile(folder_, kFirst, founding, saved_).Save();
  }

  const std::string folder_ = testing::TempDir();
  AddressBook saved_;
  Founding founding_;
  AddressBook addresses_;
};

TEST_F(PeersFileTest, KeepsTheFoundersAndTheOrderOfAddresses) {
  PeersFile(folder_, kFirst, founding_, addresses_).Load();
  EXPECT_EQ(founding_.founders(), Only(kOther));
  EXPECT_EQ(addresses_.ListOthers(), saved_.ListOthers());
  EXPECT_EQ(addresses_.Find(NodeId(2)), "successor:1");
}

TEST_F(PeersFileTest, AFileOfAnotherDirectoryOrWithDamageIsIgnored) {
  PeersFile(folder_, kSecond, founding_, addresses_).Load();
  std::fstream(folder_ + "/peers", std::ios::in | std::ios::out).seekp(-8, std::ios::end).put('x');
  PeersFile(folder_, kFirst, founding_, addresses_).Load();
  EXPECT_EQ(founding_.id(), 0u);
  EXPECT_THAT(addresses_.List(), IsEmpty());
}

}  // namespace
}  // namespace quorum::server
