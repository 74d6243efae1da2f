// Many PartitionTails at the end of one log. The test plays the shard, the clock and the clients,
// so that it decides who is answered and who takes a message.

#include <grpcpp/impl/codegen/proto_utils.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "quorum/v1/log.pb.h"
#include "service/base/check.h"
#include "service/base/mutex.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/read/tail_feeds.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::transport {
namespace {

// Carries values from the threads of the node to the test.
template <typename Value>
class Arrivals {
 public:
  void Put(Value value) {
    MutexLock lock(&mutex_);
    values_.push_back(std::move(value));
    changed_.NotifyAll();
  }
  Value Take() {
    MutexLock lock(&mutex_);
    while (values_.empty()) CHECK(changed_.WaitFor(&mutex_, std::chrono::seconds(30)));
    Value value = std::move(values_.front());
    values_.pop_front();
    return value;
  }
  size_t size() {
    MutexLock lock(&mutex_);
    return values_.size();
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  std::deque<Value> values_;
};

struct HeldOutlet : TailOutlet {
  void Send(std::shared_ptr<const TailMessage> message) override { sent.Put(std::move(message)); }
  void End(const grpc::Status& status) override {
    if (!ended.exchange(true)) ends.Put(status);
  }
  bool HasEnded() override { return ended; }

  Arrivals<std::shared_ptr<const TailMessage>> sent;
  Arrivals<grpc::Status> ends;
  std::atomic<bool> ended{false};
};

struct SteppedClock : Clock {
  MonoTime Now() const override { return MonoTime(std::chrono::milliseconds(ms.load())); }
  int64_t WallTimeMs() const override { return 0; }

  std::atomic<int64_t> ms{1'000'000};
};

class SharedTailsTest : public testing::Test {
 protected:
  struct Reader {
    std::shared_ptr<HeldOutlet> outlet = std::make_shared<HeldOutlet>();
    std::shared_ptr<PartitionTail> tail;
  };
  using Offsets = std::vector<int64_t>;

  SharedTailsTest() {
    node_.shards.on_call = [this](shard::ShardCall call) {
      if (auto* read = std::get_if<shard::ReadCall>(&call)) return reads_.Put(std::move(*read));
      std::get<shard::DescribeCall>(call).done(Standing<shard::PartitionDescription>());
    };
  }

  ~SharedTailsTest() override {
    for (Reader& reader : readers_) {
      reader.outlet->End(grpc::Status::CANCELLED);
      reader.tail->Close();
      while (reader.outlet->sent.size() > 0) (void)reader.outlet->sent.Take();
    }
  }

  template <typename Result>
  Result Standing() const {
    Result result;
    result.exposed = Offset(end_);
    result.high_watermark = result.exposed;
    result.hint = {KeyOf(1), Epoch(3)};
    return result;
  }

  // Answers the next read. The log has batches of two records.
  void Answer() {
    const shard::ReadCall call = reads_.Take();
    auto result = Standing<shard::ReadResult>();
    result.next = call.from;
    for (int64_t base = call.from.value() / 2 * 2; base < end_; base += 2) {
      result.batches.push_back(MakeBatch(Orders(0), Offset(base), 1'000));
      result.next = Offset(base + 2);
    }
    call.done(std::move(result));
  }

  // Opens a tail, which has sent its first progress and asked for records.
  Reader& Open(v1::TailRequest request = {}) {
    request.set_topic("orders");
    request.set_partition(0);
    if (!request.has_offset()) request.set_offset(end_);
    Reader& reader = readers_.emplace_back();
    std::deque<shard::ReadCall> others;
    while (reads_.size() > 0) others.push_back(reads_.Take());
    CallOptions options;
    options.deadline = kNever;
    reader.tail = std::make_shared<PartitionTail>(parts_, *feeds_, request, options, reader.outlet);
    reader.tail->Open();
    Answer();
    EXPECT_TRUE(Parse(*reader.outlet->sent.Take()).has_progress());
    for (shard::ReadCall& call : others) reads_.Put(std::move(call));
    reader.tail->OnSent();
    return reader;
  }

  void OpenMany(int count) {
    for (int i = 0; i < count; ++i) Open();
  }

  static v1::TailResponse Parse(const TailMessage& message) {
    grpc::ByteBuffer bytes = message.bytes;
    v1::TailResponse parsed;
    EXPECT_TRUE(grpc::SerializationTraits<v1::TailResponse>::Deserialize(&bytes, &parsed).ok());
    return parsed;
  }

  static Offsets OffsetsIn(const TailMessage& message) {
    const v1::TailResponse parsed = Parse(message);
    Offsets offsets;
    for (const v1::RecordBatch& batch : parsed.records().batches()) {
      for (const v1::Record& record : batch.records()) {
        offsets.push_back(batch.base_offset() + record.offset_delta());
      }
    }
    for (const v1::TextRecord& record : parsed.text_records().records()) {
      offsets.push_back(record.offset());
    }
    return offsets;
  }

  // The readers from `first` on take their next message, which must be one and the same.
  Offsets AllTake(size_t first = 0) {
    std::shared_ptr<const TailMessage> shared;
    for (size_t i = first; i < readers_.size(); ++i) {
      const auto message = readers_[i].outlet->sent.Take();
      if (shared == nullptr) shared = message;
      EXPECT_EQ(message, shared) << "reader " << i;
      readers_[i].tail->OnSent();
    }
    return OffsetsIn(*shared);
  }

  ClientNode node_{1};
  SteppedClock clock_;
  ClientParts parts_{node_.parts.self, node_.shards, node_.catalog, node_.controller, node_.hints,
                     node_.channels,   node_.calls,  clock_,        ClientLimits()};
  // A message costs 10 ms, so a burst has 20.
  const std::shared_ptr<TailFeeds> feeds_ = std::make_shared<TailFeeds>(parts_, 100);
  Arrivals<shard::ReadCall> reads_;
  std::deque<Reader> readers_;
  int64_t end_ = 10;
};

TEST_F(SharedTailsTest, OneReadAndOneMessageServeAll_AndCountOnce) {
  OpenMany(50);
  ASSERT_EQ(reads_.size(), 1u);
  end_ = 14;
  Answer();
  std::vector<std::shared_ptr<const TailMessage>> messages;
  for (Reader& reader : readers_) messages.push_back(reader.outlet->sent.Take());
  for (const auto& message : messages) EXPECT_EQ(message, messages[0]);
  EXPECT_EQ(OffsetsIn(*messages[0]), (Offsets{10, 11, 12, 13}));
  EXPECT_EQ(parts_.memory.Held(MemoryUse::kRecords), messages[0]->bytes.Length());
}

TEST_F(SharedTailsTest, EachTailGetsWhatItsOptionsAskFor) {
  std::vector<v1::TailRequest> requests(7);
  requests[0].set_max_records(3);
  requests[2].set_end_offset(11);
  requests[3].set_as_text(true);
  requests[4].set_as_text(true);
  requests[5].set_max_records(5);
  requests[6].set_max_records(4);
  for (const v1::TailRequest& request : requests) Open(request);
  ASSERT_EQ(reads_.size(), 1u);
  end_ = 14;
  Answer();
  std::vector<std::shared_ptr<const TailMessage>> got;
  for (Reader& reader : readers_) got.push_back(reader.outlet->sent.Take());
  EXPECT_EQ(OffsetsIn(*got[0]), (Offsets{10, 11, 12}));
  EXPECT_EQ(OffsetsIn(*got[2]), Offsets{10});
  for (const size_t i : {1u, 3u, 6u}) EXPECT_EQ(OffsetsIn(*got[i]), (Offsets{10, 11, 12, 13}));
  EXPECT_TRUE(Parse(*got[1]).has_records());
  EXPECT_TRUE(Parse(*got[3]).has_text_records());
  EXPECT_EQ(got[4], got[3]);
  EXPECT_EQ(got[5], got[1]);

  // The shared records count against the limit of a tail.
  readers_[5].tail->OnSent();
  end_ = 16;
  Answer();
  EXPECT_EQ(OffsetsIn(*readers_[5].outlet->sent.Take()), Offsets{14});
  readers_[5].tail->OnSent();
  EXPECT_TRUE(readers_[5].outlet->ends.Take().ok());
}

TEST_F(SharedTailsTest, AFewTailsReadAgainAtOnce) {
  OpenMany(TailPacer::kFewTails);
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(reads_.size(), 1u);
    end_ += 2;
    Answer();
    EXPECT_EQ(AllTake(), (Offsets{end_ - 2, end_ - 1}));
  }
}

TEST_F(SharedTailsTest, ACrowdPauses_ButNotATailThatCatchesUp_WhichThenFallsInStep) {
  OpenMany(25);
  end_ = 12;
  Answer();
  EXPECT_EQ(AllTake(), (Offsets{10, 11}));
  EXPECT_EQ(reads_.size(), 0u);

  end_ = 14;
  v1::TailRequest behind;
  behind.set_offset(11);
  Reader& late = Open(behind);
  ASSERT_EQ(reads_.size(), 1u);
  Answer();
  EXPECT_EQ(OffsetsIn(*late.outlet->sent.Take()), (Offsets{11, 12, 13}));
  late.tail->OnSent();
  EXPECT_TRUE(Parse(*late.outlet->sent.Take()).progress().caught_up());
  late.tail->OnSent();
  EXPECT_EQ(reads_.size(), 0u);

  end_ = 16;
  clock_.ms += 50;
  Answer();
  Answer();
  for (Reader& reader : readers_) {
    const Offsets wanted = &reader == &late ? Offsets{14, 15} : Offsets{12, 13, 14, 15};
    EXPECT_EQ(OffsetsIn(*reader.outlet->sent.Take()), wanted);
    reader.tail->OnSent();
  }
  end_ = 18;
  clock_.ms += 260;
  Answer();
  EXPECT_EQ(AllTake(), (Offsets{16, 17}));
}

TEST_F(SharedTailsTest, AStalledReaderHoldsUpNobody_AndMissesNothing) {
  OpenMany(3);
  for (int i = 0; i < 3; ++i) {
    end_ += 2;
    Answer();
    EXPECT_EQ(AllTake(1), (Offsets{end_ - 2, end_ - 1}));
  }
  Reader& stalled = readers_[0];
  ASSERT_EQ(stalled.outlet->sent.size(), 1u);
  EXPECT_EQ(OffsetsIn(*stalled.outlet->sent.Take()), (Offsets{10, 11}));
  const shard::ReadCall of_the_others = reads_.Take();
  EXPECT_EQ(of_the_others.from, Offset(16));
  stalled.tail->OnSent();
  Answer();
  EXPECT_EQ(OffsetsIn(*stalled.outlet->sent.Take()), (Offsets{12, 13, 14, 15}));
}

TEST_F(SharedTailsTest, TheOthersGoOnWhenTheTailThatAskedFirstHasGone) {
  OpenMany(3);
  const Reader first = std::move(readers_.front());
  readers_.pop_front();
  first.outlet->End(grpc::Status::CANCELLED);
  first.tail->Close();
  end_ = 12;
  Answer();
  EXPECT_EQ(AllTake(), (Offsets{10, 11}));
  EXPECT_EQ(first.outlet->sent.size(), 0u);
}

TEST_F(SharedTailsTest, AllLearnOfANewEpochBeforeItsRecords) {
  OpenMany(3);
  end_ = 12;
  auto result = Standing<shard::ReadResult>();
  result.hint.epoch = Epoch(4);
  result.batches.push_back(MakeBatch(Orders(0), Offset(10), 10));
  reads_.Take().done(result);
  for (Reader& reader : readers_) {
    const v1::TailResponse message = Parse(*reader.outlet->sent.Take());
    EXPECT_EQ(message.progress().leader_epoch(), 4);
    EXPECT_EQ(message.progress().next_offset(), 10);
  }
}

TEST_F(SharedTailsTest, AMalformedRecordEndsAll) {
  OpenMany(3);
  end_ = 12;
  auto result = Standing<shard::ReadResult>();
  result.batches.push_back(MakeUnreadableBatch(Orders(0), Offset(10)));
  reads_.Take().done(result);
  for (Reader& reader : readers_) {
    EXPECT_EQ(reader.outlet->ends.Take().error_code(), grpc::StatusCode::DATA_LOSS);
  }
}

TEST_F(SharedTailsTest, ADeletedTopicEndsAll) {
  OpenMany(20);
  node_.catalog.Remove("orders");
  shard::ReadResult result;
  result.error = raft::RaftError::kUnknownTopicOrPartition;
  reads_.Take().done(result);
  for (Reader& reader : readers_) {
    EXPECT_EQ(reader.outlet->ends.Take().error_code(), grpc::StatusCode::NOT_FOUND);
  }
}

TEST_F(SharedTailsTest, AFullMailboxEndsAllThatWaited) {
  OpenMany(25);
  end_ = 12;
  Answer();
  (void)AllTake();
  node_.shards.on_call = nullptr;
  clock_.ms += 50;
  for (Reader& reader : readers_) {
    EXPECT_TRUE(HasReason(RpcStatusOf(reader.outlet->ends.Take()), v1::ERROR_REASON_THROTTLED));
  }
}

}  // namespace
}  // namespace quorum::transport
