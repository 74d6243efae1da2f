// A shard completes calls on its own thread. A long completion would delay all partitions of the
// shard. So a completion must be short even if its request or answer is large, and must leave the
// rest to other threads. These tests measure the work of a completion by the memory that it
// allocates, because that does not depend on how busy the machine is.

#include <grpcpp/create_channel.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/log/record_batch.h"
#include "base/log/record_codec.h"
#include "base/mutex.h"
#include "base/overloaded.h"
#include "quorum/v1/log.grpc.pb.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "quorum/v1/voter.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/peer_messages.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/voter_service.h"
#include "tests/service/frontend/client_node.h"
#include "tests/service/transport/common/fakes.h"

namespace {

thread_local size_t allocated = 0;

}  // namespace

void* operator new(size_t size) {
  allocated += size;
  void* const memory = std::malloc(size);
  if (memory == nullptr) std::abort();
  return memory;
}
// AddressSanitizer brings its own version of this form, whose memory must not go to free().
void* operator new(size_t size, const std::nothrow_t&) noexcept { return operator new(size); }
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace quorum::transport {
namespace {

using frontend::ClientNode;
using frontend::Committed;
using frontend::GrpcClock;
using frontend::NotLeaderResult;
using frontend::Orders;

constexpr size_t kAllocatedMax = 64 << 10;

// Finds the largest number of bytes that one completion has allocated.
class Meter {
 public:
  template <typename Completion>
  void Run(const Completion& completion) {
    // The completion answers the test, which must not look at the meter before this has ended.
    MutexLock lock(&mutex_);
    const size_t before = allocated;
    completion();
    most_ = std::max(most_, allocated - before);
    ++runs_;
  }
  size_t most() const {
    MutexLock lock(&mutex_);
    return most_;
  }
  int runs() const {
    MutexLock lock(&mutex_);
    return runs_;
  }

 private:
  mutable Mutex mutex_;
  size_t most_ ABSL_GUARDED_BY(mutex_) = 0;
  int runs_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Returns a batch with about 4 MiB of small records.
RecordBatch LargeBatch() {
  RecordsBuilder builder;
  RecordFields record;
  record.value = std::string(100, 'v');
  while (builder.size_bytes() < (size_t{4} << 20) - 200) builder.Add(record);
  return RecordBatch::Seal(Orders(0), Offset(0), Epoch(3), builder.Finish(1));
}

TEST(CompletionsTest, ATailThatTakesOneRecordOfALargeBatch) {
  ClientNode node(1);
  Meter meter;
  const RecordBatch batch = LargeBatch();
  const auto describe = [&](const shard::DescribeCall& call) {
    shard::PartitionDescription description;
    description.partition = call.partition;
    description.hint = {KeyOf(1), Epoch(3)};
    description.high_watermark = batch.next_offset();
    call.done(description);
  };
  const auto read = [&](const shard::ReadCall& call) {
    shard::ReadResult result;
    result.hint = {KeyOf(1), Epoch(3)};
    result.exposed = batch.next_offset();
    result.high_watermark = batch.next_offset();
    result.batches = {batch};
    meter.Run([&] { call.done(std::move(result)); });
  };
  node.shards.on_call = [&](shard::ShardCall call) {
    std::visit(Overloaded{describe, read, [](const auto&) { ADD_FAILURE() << "no reader's call"; }},
               call);
  };
  v1::TailRequest request;
  request.set_topic("orders");
  request.set_partition(0);
  request.set_offset(1);
  request.set_max_records(1);
  grpc::ClientContext context;
  const auto stream = node.log().Tail(&context, request);
  int records = 0;
  for (v1::TailResponse response; stream->Read(&response);) {
    for (const auto& part : response.records().batches()) records += part.records_size();
  }
  EXPECT_TRUE(stream->Finish().ok());
  EXPECT_EQ(records, 1);
  EXPECT_GT(meter.runs(), 0);
  EXPECT_LT(meter.most(), kAllocatedMax);
}

TEST(CompletionsTest, ALargeAppendThatGoesOnToAnotherNode) {
  ClientNode one(1);
  ClientNode two(2);
  one.Knows(two);
  // Protobuf builds the descriptors of the errors at their first use, once in each process. That
  // takes more than 60 KiB for a request of any size, so it must happen before the measurement.
  (void)CallError(v1::ERROR_REASON_NOT_LEADER, "").ToRpc();
  Meter meter;
  one.shards.on_call = [&](shard::ShardCall call) {
    const auto append = std::get<shard::AppendCall>(std::move(call));
    meter.Run([&] { append.done(NotLeaderResult(2)); });
  };
  two.shards.on_call = [](shard::ShardCall call) {
    std::get<shard::AppendCall>(call).done(Committed(7, 2));
  };
  v1::AppendRequest request;
  request.set_topic("orders");
  request.set_partition(0);
  for (int i = 0; i < 3; ++i) request.add_records()->set_value(std::string(1'000'000, 'v'));
  grpc::ClientContext context;
  v1::AppendResponse response;
  const grpc::Status status = one.log().Append(&context, request, &response);
  EXPECT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(response.base_offset(), 7);
  EXPECT_GT(meter.runs(), 0);
  EXPECT_LT(meter.most(), kAllocatedMax);
}

// Runs one service for other nodes. Its fake shard answers each request with `answer_`.
class PeerCompletionsTest : public testing::Test {
 protected:
  template <typename Service>
  void Serve(Service* service) {
    auto server = GrpcServer::Start({"127.0.0.1:0"}, {service});
    ASSERT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    channel_ = grpc::CreateChannel("127.0.0.1:" + std::to_string(server_->port()),
                                   grpc::InsecureChannelCredentials());
    shards_.on_request = [this](const shard::LaneRequest&, const shard::PeerReply& reply) {
      shard::LaneResponse answer{{KeyOf(2), Incarnation(5)}, answer_};
      meter_.Run([&] { reply(std::move(answer)); });
    };
  }

  static Receiver Self() { return Receiver{"c-1", KeyOf(2), 16}; }

  static void Address(v1::Envelope* envelope) {
    const shard::PeerIdentity sender{KeyOf(1), Incarnation(1)};
    EncodeEnvelope({"c-1", sender, {KeyOf(2), std::nullopt}, Lane(0)}, envelope);
  }

  FakeShards shards_;
  FakeCatalog catalog_;
  FakeController controller_;
  LeaderHints hints_;
  GrpcClock clock_;
  AddressBook addresses_;
  Meter meter_;
  shard::LaneResponseBody answer_;
  std::unique_ptr<GrpcServer> server_;
  std::shared_ptr<grpc::Channel> channel_;
};

TEST_F(PeerCompletionsTest, AnAnswerToAVoteOverThousandsOfPartitions) {
  VoterService service(Self(), shards_, addresses_);
  shard::HeaderAnswer headers;
  for (uint32_t index = 0; index < 5'000; ++index) {
    shard::HeaderEntry entry;
    entry.partition = Orders(index);
    headers.entries.push_back(entry);
  }
  answer_ = headers;
  Serve(&service);
  v1::VoteRequest request;
  Address(request.mutable_envelope());
  v1::VoteResponse response;
  grpc::ClientContext context;
  const grpc::Status status =
      v1::VoterService::NewStub(channel_)->Vote(&context, request, &response);
  EXPECT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(meter_.runs(), 1);
  EXPECT_LT(meter_.most(), kAllocatedMax);
  server_->Shutdown(Duration::zero());
}

TEST_F(PeerCompletionsTest, AnAnswerToAFetchOfThousandsOfSmallBatches) {
  ObserverService service(Self(), Incarnation(5),
                          {shards_, catalog_, controller_, hints_, clock_, addresses_});
  shard::FetchAnswerEntry entry;
  entry.partition = Orders(0);
  for (int64_t offset = 0; offset < 10'000; ++offset) {
    RecordsBuilder builder;
    builder.Add(RecordFields());
    entry.batches.push_back(
        RecordBatch::Seal(Orders(0), Offset(offset), Epoch(3), builder.Finish(1)));
  }
  answer_ = shard::FetchAnswer{std::nullopt, {entry}};
  Serve(&service);
  v1::FetchRequest request;
  Address(request.mutable_envelope());
  v1::FetchResponse response;
  grpc::ClientContext context;
  const grpc::Status status =
      v1::ObserverService::NewStub(channel_)->Fetch(&context, request, &response);
  EXPECT_TRUE(status.ok()) << status.error_message();
  EXPECT_EQ(meter_.runs(), 1);
  EXPECT_LT(meter_.most(), kAllocatedMax);
  server_->Shutdown(Duration::zero());
}

}  // namespace
}  // namespace quorum::transport
