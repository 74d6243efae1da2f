// The calls and streams that handlers open to other nodes, on real connections.

#include "service/rpc/peer_calls.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <string>

#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/messages.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;
using transport::Latch;

class PeerCallsTest : public testing::Test {
 protected:
  PeerCallsTest() {
    one_.Knows(two_);
    two_.shards.on_call = [this](const shard::ShardCall& call) {
      ++asked_two_;
      if (const auto* append = std::get_if<shard::AppendCall>(&call)) append->done(Committed(7, 2));
      if (const auto* upload = std::get_if<shard::UploadCall>(&call)) {
        shard::StartResult result;
        result.adopted = true;
        upload->done(result);
      }
    };
  }

  std::shared_ptr<PeerStream> NewStream() {
    return one_.peers.Find(NodeId(2), ChannelUse::kForward)
        ->NewStream("/quorum.v1.LogService/AppendStream", "");
  }

  // Reads on after each message, and counts the hooks.
  PeerStream::Hooks HooksOf(const std::shared_ptr<PeerStream>& stream) {
    return {[this, stream](const grpc::ByteBuffer& /*message*/) {
              ++messages_;
              stream->Read();
            },
            [this](const grpc::Status& status) {
              code_ = status.error_code();
              ended_.Set();
            },
            [this] { ++written_; }};
  }

  static grpc::ByteBuffer Batch() {
    v1::AppendBatchRequest request;
    v1::AppendBatchRequest::Topic* topic = request.add_topics();
    topic->set_topic("orders");
    topic->add_partitions()->set_partition(0);
    topic->mutable_partitions(0)->add_records()->set_value("v");
    return Serialized(request);
  }

  // Node 1 has no usable replica, so it forwards the upload to node 2.
  grpc::Status Upload(int seconds) {
    one_.catalog.Replan("orders", 0, {2}, {}, 1);
    v1::UploadSnapshotRequest request;
    v1::UploadSnapshotRequest::Header* header = request.mutable_header();
    header->set_topic("orders");
    header->set_partition(0);
    header->set_end_offset(5);
    header->mutable_producer()->set_producer_id(1);
    header->mutable_producer()->set_producer_epoch(0);
    header->mutable_timeout()->set_seconds(seconds);
    grpc::ClientContext context;
    v1::UploadSnapshotResponse response;
    const auto writer = one_.log().UploadSnapshot(&context, &response);
    writer->WriteLast(request, {});
    return writer->Finish();
  }

  std::atomic<int> asked_two_{0};
  std::atomic<int> messages_{0};
  std::atomic<int> written_{0};
  std::atomic<grpc::StatusCode> code_{grpc::StatusCode::UNKNOWN};
  Latch ended_;
  ClientNode two_{2};
  ClientNode one_{1};
};

TEST_F(PeerCallsTest, QueuedWritesAreSentBeforeTheStreamCloses) {
  const std::shared_ptr<PeerStream> stream = NewStream();
  ASSERT_TRUE(stream->Start(HooksOf(stream)));
  for (int i = 0; i < 3; ++i) stream->Write(Batch());
  stream->CloseWrites();
  stream->Read();
  ASSERT_TRUE(ended_.Wait());
  EXPECT_EQ(code_, grpc::StatusCode::OK);
  EXPECT_EQ(written_, 3);
  EXPECT_EQ(messages_, 3);
}

TEST_F(PeerCallsTest, AStreamThatIsCancelledBeforeItsStartEndsWithoutARead) {
  const std::shared_ptr<PeerStream> stream = NewStream();
  stream->Cancel();
  ASSERT_TRUE(stream->Start(HooksOf(stream)));
  stream->Write(Batch());
  ASSERT_TRUE(ended_.Wait());
  EXPECT_EQ(code_, grpc::StatusCode::CANCELLED);
  EXPECT_EQ(asked_two_, 0);
}

TEST_F(PeerCallsTest, AShutdownEndsAStreamThatNobodyReads) {
  const std::shared_ptr<PeerStream> stream = NewStream();
  ASSERT_TRUE(stream->Start(HooksOf(stream)));
  one_.peers.Shutdown();
  EXPECT_NE(code_, grpc::StatusCode::UNKNOWN);
  const std::shared_ptr<PeerStream> late = NewStream();
  EXPECT_FALSE(late->Start(HooksOf(late)));
  EXPECT_EQ(one_.peers.Hold(), nullptr);
}

TEST_F(PeerCallsTest, AnUploadIsNotStoredByAnotherClusterWithTheSameId) {
  ASSERT_TRUE(Upload(/*seconds=*/20).ok());
  ASSERT_EQ(asked_two_, 1);
  one_.founding.Learn(VoterSet({{KeyOf(1), "h:1"}}));
  two_.founding.Learn(VoterSet({{KeyOf(2), "h:1"}}));
  EXPECT_FALSE(Upload(/*seconds=*/1).ok());
  EXPECT_EQ(asked_two_, 1);
}

}  // namespace
}  // namespace quorum::frontend
