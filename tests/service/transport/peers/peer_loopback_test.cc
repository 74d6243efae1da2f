// The peer transport and the peer services over a real connection. The shard of the other node must
// get the request that was sent, and its answer must come back.

#include <grpc/support/time.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/prng.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "quorum/v1/voter.grpc.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/call_error.h"
#include "service/rpc/leader_hints.h"
#include "service/transport/listener/error_counts.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/grpc_controller_link.h"
#include "service/transport/peers/grpc_peer_transport.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/request_codec.h"
#include "service/transport/peers/voter_service.h"
#include "service/transport/runtime/peer_channels.h"
#include "tests/service/transport/common/fakes.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::transport {
namespace {

constexpr Duration kTimeout = std::chrono::seconds(20);

// Node 2 serves, and node 1 sends requests to it.
class PeerLoopbackTest : public testing::Test {
 protected:
  void SetUp() override {
    voter_ = std::make_unique<VoterService>(TestReceiver(), shards_, addresses_);
    observer_ = std::make_unique<ObserverService>(
        TestReceiver(), Incarnation(5),
        ObserverService::Parts{shards_, catalog_, controller_, hints_, clock_, addresses_});
    GrpcServerOptions options;
    options.address = "127.0.0.1:0";
    options.errors = &errors_;
    auto server = GrpcServer::Start(options, {voter_.get(), observer_.get()});
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    addresses_.Learn(At(2, Address()));
  }

  std::string Address() const { return absl::StrCat("127.0.0.1:", server_->port()); }

  std::shared_ptr<grpc::Channel> Channel() const {
    return grpc::CreateChannel(Address(), grpc::InsecureChannelCredentials());
  }

  // Sends the request, and waits for the answer or the failure.
  std::optional<shard::LaneResponse> Send(shard::LaneRequest request, Duration timeout = kTimeout) {
    Latch answered;
    std::optional<shard::LaneResponse> answer;
    transport_.Send(std::move(request), timeout, [&](shard::PeerResult result) {
      answer = std::move(result.response);
      failure_ = result.failure;
      answered.Set();
    });
    EXPECT_TRUE(answered.Wait());
    return answer;
  }

  shard::LaneRequest RequestToNode2(Prng* prng) {
    shard::LaneRequest request = RandomRequest(prng);
    request.envelope.to.key = TestReceiver().self;
    return request;
  }

  FakeShards shards_;
  FakeCatalog catalog_;
  FakeController controller_;
  LeaderHints hints_;
  FixedClock clock_;
  uint64_t ErrorsOf(const std::string& reason) const {
    for (const auto& [name, count] : errors_.Counts()) {
      if (name == reason) return count;
    }
    ADD_FAILURE() << reason << " is not counted";
    return 0;
  }

  ErrorCounts errors_;
  std::unique_ptr<VoterService> voter_;
  std::unique_ptr<ObserverService> observer_;
  std::unique_ptr<GrpcServer> server_;
  AddressBook addresses_;
  PeerChannels channels_{addresses_};
  // The failure of the last request.
  raft::PeerFailure failure_ = raft::PeerFailure::kUnknown;
  GrpcPeerTransport transport_{channels_};
};

TEST_F(PeerLoopbackTest, EachKindReachesTheShardAndItsAnswerComesBack) {
  Prng prng(31);
  std::string received;
  shard::LaneResponse answer{{TestReceiver().self, Incarnation(5)}, shard::HeaderAnswer{}};
  shards_.on_request = [&](const shard::LaneRequest& request, const shard::PeerReply& reply) {
    received = Print(request);
    reply(answer);
  };
  for (int round = 0; round < 40; ++round) {
    const shard::LaneRequest request = RequestToNode2(&prng);
    if (std::holds_alternative<shard::FetchBatch>(request.body)) {
      shard::FetchAnswer last = RandomFetchAnswer(&prng);
      if (last.session.has_value()) last.session->more = false;
      answer.body = last;
    } else {
      answer.body =
          RandomHeaderAnswer(&prng, std::holds_alternative<shard::VoteBatch>(request.body));
    }
    const std::optional<shard::LaneResponse> response = Send(request);
    ASSERT_TRUE(response.has_value());
    EXPECT_EQ(received, Print(request));
    EXPECT_EQ(Print(*response), Print(answer));
  }
}

// The sender gets an answer here, and not only a failure, because it must learn that its data
// directory was refused.
TEST_F(PeerLoopbackTest, AFencedSenderGetsAnAnswer) {
  Prng prng(33);
  shards_.on_request = [&](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply({{TestReceiver().self, Incarnation(5)},
           shard::RefusedRequest{shard::EnvelopeError::kFencedStart}});
  };
  const std::vector<shard::LaneRequestBody> kinds = {shard::VoteBatch{}, shard::BeginBatch{},
                                                     shard::EndBatch{}, shard::FetchBatch{},
                                                     shard::SnapshotBatch{}};
  for (const shard::LaneRequestBody& kind : kinds) {
    shard::LaneRequest request{RandomEnvelope(&prng), kind};
    request.envelope.to.key = TestReceiver().self;
    const std::optional<shard::LaneResponse> answer = Send(std::move(request));
    ASSERT_TRUE(answer.has_value()) << kind.index();
    const auto* refused = std::get_if<shard::RefusedRequest>(&answer->body);
    ASSERT_NE(refused, nullptr) << kind.index();
    EXPECT_EQ(refused->error, shard::EnvelopeError::kFencedStart);
  }
  EXPECT_EQ(ErrorsOf("FENCED_INCARNATION"), 5u);
}

TEST_F(PeerLoopbackTest, CallsThatFailAreCountedByReason) {
  Prng prng(34);
  for (const auto& [reason, count] : errors_.Counts()) EXPECT_EQ(count, 0u) << reason;
  shards_.on_request = [&](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply({{TestReceiver().self, Incarnation(5)},
           shard::RefusedRequest{shard::EnvelopeError::kThrottled}});
  };
  EXPECT_FALSE(Send(RequestToNode2(&prng)).has_value());
  EXPECT_FALSE(Send(RequestToNode2(&prng)).has_value());
  EXPECT_EQ(ErrorsOf("THROTTLED"), 2u);
  errors_.Note(grpc::Status(grpc::StatusCode::UNAVAILABLE, "without a reason"));
  EXPECT_EQ(ErrorsOf("GRPC_UNAVAILABLE"), 1u);
  errors_.Note(grpc::Status::OK);
  EXPECT_EQ(ErrorsOf("THROTTLED"), 2u);
}

TEST_F(PeerLoopbackTest, MegabytesOfRecordsArriveUnchanged) {
  Prng prng(32);
  const PartitionId partition{TopicId(2), 0};
  shard::FetchAnswer answer;
  answer.entries.emplace_back().partition = partition;
  for (int64_t i = 0; i < 8; ++i) {
    answer.entries[0].batches.push_back(MakeBatch(partition, Offset(2 * i), 1 << 20));
  }
  const shard::LaneResponse sent{{TestReceiver().self, Incarnation(5)}, answer};
  shards_.on_request = [&](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply(sent);
  };
  shard::LaneRequest request{RandomEnvelope(&prng), shard::FetchBatch{}};
  request.envelope.to.key = TestReceiver().self;
  const std::optional<shard::LaneResponse> response = Send(request);
  ASSERT_TRUE(response.has_value());
  EXPECT_EQ(Print(*response), Print(sent));
}

TEST_F(PeerLoopbackTest, NoAnswerIsAFailure) {
  Prng prng(33);
  std::vector<shard::PeerReply> held;
  shards_.on_request = [&](const shard::LaneRequest&, shard::PeerReply reply) {
    held.push_back(std::move(reply));
  };
  EXPECT_FALSE(Send(RequestToNode2(&prng), std::chrono::seconds(2)).has_value());
  for (const shard::PeerReply& reply : held) {
    reply({{TestReceiver().self, Incarnation(5)},
           shard::RefusedRequest{shard::EnvelopeError::kThrottled}});
  }
}

TEST_F(PeerLoopbackTest, AFullMailboxIsAFailure) {
  Prng prng(34);
  EXPECT_FALSE(Send(RequestToNode2(&prng)).has_value());
}

TEST_F(PeerLoopbackTest, ANodeWithoutAddressIsAFailureAtOnce) {
  Prng prng(35);
  shard::LaneRequest request = RandomRequest(&prng);
  request.envelope.to.key = KeyOf(9);
  EXPECT_FALSE(Send(request).has_value());
}

// A node that answers every vote with the same status.
class OddVoter : public v1::VoterService::Service {
 public:
  grpc::Status Vote(grpc::ServerContext*, const v1::VoteRequest*, v1::VoteResponse*) override {
    return status;
  }

  grpc::Status status;
};

// There are no certificates and no versions to negotiate, so every call that fails is one kind of
// failure, which the replica tries again. Only FENCED_INCARNATION tells something, as
// AFencedSenderGetsAnAnswer shows.
TEST_F(PeerLoopbackTest, C143_EveryFailedCallIsTheSameKindOfFailure) {
  Prng prng(39);
  OddVoter odd;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(&odd);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  ASSERT_NE(server, nullptr);
  addresses_.Learn(At(3, absl::StrCat("127.0.0.1:", port)));
  const auto vote = [&] {
    shard::LaneRequest request{RandomEnvelope(&prng), shard::VoteBatch{}};
    request.envelope.to.key = KeyOf(3);
    return Send(std::move(request)).has_value();
  };
  EXPECT_FALSE(vote()) << "OK, with an answer that names no responder";
  for (int code = 1; code <= grpc::StatusCode::UNAUTHENTICATED; ++code) {
    odd.status = grpc::Status(static_cast<grpc::StatusCode>(code), "odd");
    EXPECT_FALSE(vote()) << code;
  }
  for (const v1::ErrorReason reason :
       {v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID, v1::ERROR_REASON_INVALID_REQUEST,
        v1::ERROR_REASON_NOT_IMPLEMENTED, v1::ERROR_REASON_THROTTLED,
        v1::ERROR_REASON_SHUTTING_DOWN}) {
    odd.status = CallError(reason, "odd").ToGrpc();
    EXPECT_FALSE(vote()) << reason;
  }
  odd.status = CallError(v1::ERROR_REASON_FENCED_INCARNATION, "odd").ToGrpc();
  EXPECT_TRUE(vote()) << "the sender learns that it is fenced";
  server->Shutdown();
  EXPECT_FALSE(vote()) << "disconnected";
}

TEST_F(PeerLoopbackTest, ANodeThatIsDownIsAFailure) {
  Prng prng(36);
  const std::string address = Address();
  server_->Shutdown(Duration::zero());
  addresses_.Learn(At(3, address));
  shard::LaneRequest request = RandomRequest(&prng);
  request.envelope.to.key = KeyOf(3);
  EXPECT_FALSE(Send(request).has_value());
}

TEST_F(PeerLoopbackTest, ANodeThatEndsBetweenTwoFetchesIsKnownToRefuse) {
  Prng prng(41);
  shards_.on_request = [](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply({{TestReceiver().self, Incarnation(5)}, shard::FetchAnswer{}});
  };
  shard::LaneRequest request{RandomEnvelope(&prng), shard::FetchBatch{}};
  request.envelope.to.key = TestReceiver().self;
  ASSERT_TRUE(Send(request).has_value());
  const std::shared_ptr<grpc::Channel> channel =
      ChannelOf(channels_.Find(NodeId(2), ChannelUse::kFetch));
  server_->Shutdown(Duration::zero());
  ASSERT_TRUE(channel->WaitForStateChange(GRPC_CHANNEL_READY,
                                          gpr_time_from_nanos(kTimeout.count(), GPR_TIMESPAN)));
  EXPECT_FALSE(Send(request).has_value());
  EXPECT_EQ(failure_, raft::PeerFailure::kRefused);
}

// A pod's name may still resolve to an IP address that another pod has taken over.
TEST_F(PeerLoopbackTest, AnAnswerOfAnotherNodeDropsEveryChannelToItsAddress) {
  Prng prng(42);
  shards_.on_request = [](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply({{KeyOf(3), Incarnation(5)}, shard::FetchAnswer{}});
  };
  const auto fetches = channels_.Find(NodeId(2), ChannelUse::kFetch);
  const auto votes = channels_.Find(NodeId(2), ChannelUse::kControl);
  shard::LaneRequest request{RandomEnvelope(&prng), shard::FetchBatch{}};
  request.envelope.to.key = TestReceiver().self;
  ASSERT_TRUE(Send(request).has_value());
  EXPECT_NE(channels_.Find(NodeId(2), ChannelUse::kFetch), fetches);
  EXPECT_NE(channels_.Find(NodeId(2), ChannelUse::kControl), votes);
}

TEST_F(PeerLoopbackTest, AnIdleStreamDoesNotDelayTheShutdown) {
  Prng prng(41);
  shards_.on_request = [&](const shard::LaneRequest&, const shard::PeerReply& reply) {
    reply({{TestReceiver().self, Incarnation(5)}, shard::FetchAnswer{}});
  };
  shard::LaneRequest request{RandomEnvelope(&prng), shard::FetchBatch{}};
  request.envelope.to.key = TestReceiver().self;
  ASSERT_TRUE(Send(request).has_value());
  server_->Shutdown(std::chrono::hours(1));
  EXPECT_EQ(ErrorsOf("SHUTTING_DOWN"), 0u) << "no request has failed";
}

TEST_F(PeerLoopbackTest, ShutdownEndsOutstandingCalls) {
  Prng prng(37);
  Latch arrived;
  Latch answered;
  std::vector<shard::PeerReply> held;
  shards_.on_request = [&](const shard::LaneRequest&, shard::PeerReply reply) {
    held.push_back(std::move(reply));
    arrived.Set();
  };
  std::optional<shard::LaneResponse> answer;
  transport_.Send(RequestToNode2(&prng), kTimeout, [&](shard::PeerResult got) {
    answer = std::move(got.response);
    answered.Set();
  });
  ASSERT_TRUE(arrived.Wait());
  transport_.Shutdown();
  ASSERT_TRUE(answered.Wait());
  EXPECT_FALSE(answer.has_value());
  EXPECT_FALSE(Send(RequestToNode2(&prng)).has_value());
  for (const shard::PeerReply& reply : held) {
    reply({{TestReceiver().self, Incarnation(5)},
           shard::RefusedRequest{shard::EnvelopeError::kThrottled}});
  }
}

TEST_F(PeerLoopbackTest, AnotherClusterIsRefusedWithAReason) {
  Prng prng(38);
  shards_.on_request = [](const shard::LaneRequest&, const shard::PeerReply&) { FAIL(); };
  shard::Envelope envelope = RandomEnvelope(&prng);
  envelope.cluster_id = "c-2";
  const auto stub = v1::VoterService::NewStub(Channel());
  grpc::ClientContext context;
  v1::VoteResponse response;
  const grpc::Status status = stub->Vote(&context, EncodeVote(envelope, {}), &response);
  EXPECT_EQ(status.error_code(), grpc::StatusCode::FAILED_PRECONDITION);
  EXPECT_TRUE(HasReason(RpcStatusOf(status), v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID));
  EXPECT_EQ(ErrorInfoOf(RpcStatusOf(status))->metadata().at("cluster_id"), "c-1");
}

TEST_F(PeerLoopbackTest, AReaderWithoutEnvelopeIsServed) {
  const PartitionId partition{TopicId(2), 1};
  shards_.on_request = [&](const shard::LaneRequest& request, const shard::PeerReply& reply) {
    EXPECT_TRUE(std::holds_alternative<shard::AsAnybody>(
        std::get<shard::FetchBatch>(request.body).fetcher));
    shard::FetchAnswer answer;
    answer.entries.emplace_back().partition = partition;
    answer.entries[0].batches.push_back(MakeBatch(partition, Offset(0), 3));
    reply({{TestReceiver().self, Incarnation(5)}, std::move(answer)});
  };
  const auto stub = v1::ObserverService::NewStub(Channel());
  grpc::ClientContext context;
  v1::FetchRequest request;
  request.set_max_bytes(1000);
  request.add_topics()->set_topic_id(2);
  request.mutable_topics(0)->add_partitions()->set_partition(1);
  v1::FetchResponse response;
  const grpc::Status status = stub->Fetch(&context, request, &response);
  ASSERT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(response.topics(0).partitions(0).records(0).records(0).value(), "vvv");
}

TEST_F(PeerLoopbackTest, BytesThatAreNoFetchAreRefused) {
  grpc::GenericStub stub(Channel());
  grpc::ClientContext context;
  const grpc::Slice junk("\xff\xff\xff");
  const grpc::ByteBuffer request(&junk, 1);
  grpc::ByteBuffer response;
  Latch answered;
  grpc::Status status;
  stub.UnaryCall(&context, "/quorum.v1.ObserverService/Fetch", {}, &request, &response,
                 [&](const grpc::Status& got) {
                   status = got;
                   answered.Set();
                 });
  ASSERT_TRUE(answered.Wait());
  EXPECT_EQ(status.error_code(), grpc::StatusCode::INVALID_ARGUMENT);
}

TEST_F(PeerLoopbackTest, PiecesAboveFourGibTravelOnAConnectionOfTheirOwn) {
  constexpr uint64_t kFar = uint64_t{1} << 40;
  const ImageId image{ImageKind::kUpload, Offset(70), 2 * kFar, DigestOf("image")};
  shard::SnapshotBatch batch{shard::AsReplica{}, 100, {{kMetadataPartition, image, kFar}}};
  shard::SnapshotAnswer pieces{{{kMetadataPartition, {}, image.digest, image.size, kFar, "bytes"}}};
  for (int error = 1; error <= static_cast<int>(shard::SnapshotError::kThrottled); ++error) {
    batch.entries.push_back({kMetadataPartition, OffsetAndEpoch{Offset(60), Epoch(error)}, 0});
    pieces.entries.push_back({kMetadataPartition, static_cast<shard::SnapshotError>(error)});
  }
  Prng prng(40);
  shard::LaneRequest request = RequestToNode2(&prng);
  request.envelope.lane = shard::LaneOf(kMetadataPartition, kLaneCount);
  request.body = batch;
  const shard::LaneResponse answer{{TestReceiver().self, Incarnation(5)}, pieces};
  shards_.on_request = [&](const shard::LaneRequest& received, const shard::PeerReply& reply) {
    EXPECT_EQ(Print(received), Print(request));
    reply(answer);
  };

  const std::optional<shard::LaneResponse> response = Send(request);
  ASSERT_TRUE(response.has_value());
  EXPECT_EQ(Print(*response), Print(answer));
  for (const ChannelUse use : {ChannelUse::kControl, ChannelUse::kFetch, ChannelUse::kForward}) {
    EXPECT_EQ(ChannelOf(channels_.Find(NodeId(2), use))->GetState(false), GRPC_CHANNEL_IDLE);
  }
}

TEST_F(PeerLoopbackTest, MetadataComesFromTheCatalogAndTheHints) {
  catalog_.Add(2, "orders", 2, {1, 2, 3});
  hints_.Note(PartitionId{TopicId(2), 1}, {KeyOf(3), Epoch(4)});
  hints_.Note(kMetadataPartition, {KeyOf(1), Epoch(9)});
  const auto stub = v1::ObserverService::NewStub(Channel());
  grpc::ClientContext context;
  v1::MetadataRequest request;
  request.add_topics()->set_name("orders");
  request.add_topics()->set_name("nothing");
  v1::MetadataResponse response;
  ASSERT_TRUE(stub->Metadata(&context, request, &response).ok());
  EXPECT_EQ(response.controller_id(), 1);
  EXPECT_EQ(response.controller_epoch(), 9);
  ASSERT_EQ(response.topics_size(), 2);
  EXPECT_EQ(response.topics(0).partitions(0).error(), v1::ERROR_CODE_LEADER_NOT_AVAILABLE);
  EXPECT_EQ(response.topics(0).partitions(1).leader_id(), 3);
  EXPECT_EQ(response.topics(0).partitions(1).replicas_size(), 3);
  EXPECT_EQ(response.topics(1).error(), v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION);
}

TEST_F(PeerLoopbackTest, ARegistrationReachesTheControllerAndItsResultComesBack) {
  controller_.result.catalog_offset = Offset(77);
  controller_.result.hint = {KeyOf(2), Epoch(3)};
  std::string failure;
  GrpcControllerLink link(TestReceiver(),
                          {channels_, addresses_, [&](const std::string& why) { failure = why; },
                           [&](const std::string& why, bool) { failure = why; }});
  controller::BrokerRegistration registration;
  registration.key = KeyOf(1);
  registration.incarnation = Incarnation(6);
  registration.endpoints = {{"peer", "host:1"}, {"client", "host:2"}};
  registration.lane_count = 16;
  registration.software_version = "v";
  registration.format_level = 3;
  Latch answered;
  std::optional<controller::ControllerResult> result;
  link.AskController(KeyOf(2), registration, kTimeout, [&](auto got) {
    result = std::move(got);
    answered.Set();
  });
  ASSERT_TRUE(answered.Wait());
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->error, controller::ControllerError::kNone);
  EXPECT_EQ(result->catalog_offset, Offset(77));
  EXPECT_EQ(result->hint.leader, KeyOf(2));
  ASSERT_EQ(controller_.node_requests.size(), 1u);
  const auto& arrived = std::get<controller::BrokerRegistration>(controller_.node_requests[0]);
  EXPECT_EQ(arrived.key, KeyOf(1));
  EXPECT_EQ(arrived.incarnation, Incarnation(6));
  EXPECT_EQ(arrived.endpoints[1].address, "host:2");
  EXPECT_EQ(arrived.format_level, 3u);

  controller::NodeView node;
  node.key = KeyOf(1);
  node.endpoints = registration.endpoints;
  link.OnNode(node);
  EXPECT_EQ(addresses_.Find(NodeId(1)), "host:1");
}

TEST_F(PeerLoopbackTest, APortIsNotShared) {
  VoterService second(TestReceiver(), shards_, addresses_);
  const auto server = GrpcServer::Start({Address()}, {&second});
  ASSERT_FALSE(server.ok());
  EXPECT_NE(server.status().message().find(Address()), absl::string_view::npos);
}

}  // namespace
}  // namespace quorum::transport
