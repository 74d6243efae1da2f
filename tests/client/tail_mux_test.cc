// TailMux against scripted nodes.

#include "client/cpp/read/tail_mux.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/read/consumer_queue.h"
#include "client/cpp/read/tail_flow.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"

namespace quorum::client {
namespace {

using ::testing::ElementsAre;

class TailMuxTest : public testing::Test {
 protected:
  // A message of a tail, or its end.
  using Entry = std::variant<v1::TailResponse, google::rpc::Status>;

  void TearDown() override {
    OnLoop([this] { mux_->Stop(); });
  }

  void Connect(Duration timeout = std::chrono::seconds(60), size_t queue_bytes = size_t{1} << 20) {
    ClientOptions options;
    options.bootstrap = {node_.address(), other_.address()};
    options.spread = false;
    client_.emplace(options);
    queue_ = std::make_shared<ConsumerQueue>(queue_bytes);
    mux_ = std::make_shared<TailMux>(*client_->core(), CallOptions{timeout, nullptr});
  }

  void OnLoop(const std::function<void()>& task) {
    Waiter<bool> done;
    client_->core()->loop.Post([&] {
      task();
      done.Give(true);
    });
    done.Take();
  }

  static void Outlast(Duration time) {
    Mutex mutex;
    MutexLock lock(&mutex);
    CondVar().WaitFor(&mutex, time);
  }

  static TailSpec SpecOf(uint32_t partition) { return {{"orders", partition}, Offset(0)}; }

  TailMux::TailPointer Add(const TailSpec& spec) {
    auto tail = std::make_shared<MuxedTail>(spec, DeliverTo(queue_, queue_->Open(spec.partition)));
    OnLoop([&] { mux_->Add(tail); });
    return tail;
  }

  // Answers each tail that a request adds.
  static auto Answer(const std::function<std::vector<Entry>(const v1::TailRequest&)>& entries_of) {
    return [entries_of](grpc::ServerContext*, const v1::TailManyRequest& request,
                        TailManyStream stream) {
      for (const v1::TailManyRequest::Add& add : request.add()) {
        for (const Entry& content : entries_of(add.tail())) {
          v1::TailManyResponse message;
          v1::TailManyResponse::Entry& entry = *message.add_entries();
          entry.set_id(add.id());
          if (const auto* end = std::get_if<google::rpc::Status>(&content)) {
            *entry.mutable_end() = *end;
          } else {
            *entry.mutable_response() = std::get<v1::TailResponse>(content);
          }
          stream->Write(message);
        }
      }
      return grpc::Status::OK;
    };
  }
  static auto Send(const std::vector<Entry>& entries) {
    return Answer([entries](const v1::TailRequest&) { return entries; });
  }
  // Sends the one record at which each tail begins.
  static auto SendNextRecord() {
    return Answer([](const v1::TailRequest& tail) -> std::vector<Entry> {
      return {RecordsMessage(tail.offset(), tail.offset(), 100)};
    });
  }

  static google::rpc::Status Busy() {
    return ToRpcStatus({google::rpc::RESOURCE_EXHAUSTED, "THROTTLED"});
  }
  static v1::TailResponse Stalled() {
    v1::TailResponse message;
    message.mutable_progress()->mutable_stalled()->set_reason("no leader");
    return message;
  }

  // The next events of a tail: the offset of each record, "replayed", "end", or the reason of a
  // failure. Progress is left out.
  std::vector<std::string> Hear(uint32_t partition, size_t count) {
    while (heard_[partition].size() < count) {
      const auto next = queue_->Pop(std::chrono::seconds(60), client_->core()->clock);
      if (!next.has_value()) break;
      std::vector<std::string>& heard = heard_[next->partition.index];
      if (const auto* batch = std::get_if<TailRecords>(&next->event)) {
        for (const TailRecord& record : batch->records) {
          heard.push_back(absl::StrCat(record.offset.value()));
        }
      }
      if (std::holds_alternative<TailReplayed>(next->event)) heard.emplace_back("replayed");
      if (std::holds_alternative<TailEnd>(next->event)) heard.emplace_back("end");
      if (const auto* failure = std::get_if<TailFailure>(&next->event)) {
        heard.push_back(failure->error.ReasonName());
      }
    }
    return std::exchange(heard_[partition], {});
  }

  static std::vector<v1::TailManyRequest::Add> AddsAt(FakeNode& node) {
    std::vector<v1::TailManyRequest::Add> adds;
    for (const v1::TailManyRequest& request : node.tail_many.requests()) {
      adds.insert(adds.end(), request.add().begin(), request.add().end());
    }
    return adds;
  }

  FakeNode node_;
  FakeNode other_;
  std::optional<QuorumClient> client_;
  std::shared_ptr<ConsumerQueue> queue_;
  std::shared_ptr<TailMux> mux_;
  std::map<uint32_t, std::vector<std::string>> heard_;
};

TEST_F(TailMuxTest, PermanentError_EndsOnlyItsTail) {
  node_.tail_many.Always(Answer([](const v1::TailRequest& tail) -> std::vector<Entry> {
    if (tail.partition() == 0) return {RecordsMessage(0, 1, 2)};
    return {ToRpcStatus({google::rpc::NOT_FOUND, "UNKNOWN_TOPIC_OR_PARTITION"})};
  }));
  Connect();
  Add(SpecOf(1));
  EXPECT_THAT(Hear(1, 1), ElementsAre("UNKNOWN_TOPIC_OR_PARTITION"));
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 2), ElementsAre("0", "1"));
}

TEST_F(TailMuxTest, TransientErrorOrEarlyEnd_ResumesAtThePositionUnderANewId) {
  node_.tail_many.Then(Send({RecordsMessage(0, 1, 9), Busy()}));
  node_.tail_many.Then(Send({RecordsMessage(1, 2, 9), google::rpc::Status()}));
  node_.tail_many.Always(SendNextRecord());
  Connect();
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 4), ElementsAre("0", "1", "2", "3"));
  const auto adds = AddsAt(node_);
  ASSERT_EQ(adds.size(), 3u);
  EXPECT_EQ(adds[1].tail().offset(), 2);
  EXPECT_LT(adds[0].id(), adds[1].id());
  EXPECT_LT(adds[1].id(), adds[2].id());
}

TEST_F(TailMuxTest, NodeThatDies_AllTailsResumeAtTheNextOne) {
  node_.tail_many.Always(SendNextRecord());
  other_.tail_many.Always(SendNextRecord());
  Connect();
  for (const uint32_t partition : {0u, 1u}) {
    Add(SpecOf(partition));
    EXPECT_THAT(Hear(partition, 1), ElementsAre("0"));
  }
  node_.Kill();
  for (const uint32_t partition : {0u, 1u}) EXPECT_THAT(Hear(partition, 1), ElementsAre("1"));
}

TEST_F(TailMuxTest, RefusedStream_FailsAllTailsAndALaterTailOpensANewOne) {
  node_.tail_many.Then(SendNextRecord());
  node_.tail_many.Then(FailWith(FakeError{google::rpc::PERMISSION_DENIED, "ACCESS_DENIED"}));
  node_.tail_many.Always(SendNextRecord());
  Connect();
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 1), ElementsAre("0"));
  Add(SpecOf(1));
  for (const uint32_t tail : {0u, 1u}) EXPECT_THAT(Hear(tail, 1), ElementsAre("ACCESS_DENIED"));
  Add(SpecOf(2));
  EXPECT_THAT(Hear(2, 1), ElementsAre("0"));
}

TEST_F(TailMuxTest, CompleteTail_TellsItsReplayEndsAndLeavesTheStream) {
  node_.tail_many.Always(Send({RecordsMessage(0, 4, 9)}));
  Connect();
  TailSpec spec = SpecOf(0);
  spec.max_records = 2;
  const auto tail =
      std::make_shared<MuxedTail>(spec, DeliverTo(queue_, queue_->Open(spec.partition)));
  OnLoop([&] {
    tail->NoteReplayEnd(Offset(1));
    mux_->Add(tail);
  });
  EXPECT_THAT(Hear(0, 4), ElementsAre("0", "1", "replayed", "end"));
  ASSERT_TRUE(node_.tail_many.Await(2));
  EXPECT_THAT(node_.tail_many.requests()[1].remove(), ElementsAre(AddsAt(node_)[0].id()));
}

TEST_F(TailMuxTest, LostRecords_FailOnlyATailThatHasDeliveredOne) {
  const google::rpc::Status lost = ToRpcStatus({google::rpc::FAILED_PRECONDITION, "RECORDS_LOST"});
  v1::TailResponse beyond_system_records = RecordsMessage(0, 0, 9);
  beyond_system_records.mutable_records()->set_next_offset(5);
  node_.tail_many.Then(Send({beyond_system_records, lost}));
  node_.tail_many.Then(Send({RecordsMessage(1, 1, 9), lost}));
  Connect();
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 3), ElementsAre("0", "1", "RECORDS_LOST"));
  EXPECT_EQ(AddsAt(node_).at(1).tail().offset(), 1);
}

TEST_F(TailMuxTest, TailThatNoNodeServes_FailsAfterTheTimeout) {
  node_.tail_many.Always(Send({Busy()}));
  Connect(std::chrono::seconds(3));
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 1), ElementsAre("THROTTLED"));
  EXPECT_GT(AddsAt(node_).size(), 1u);
}

TEST_F(TailMuxTest, StalledNode_ServesATailThatAcceptsStaleData) {
  static constexpr Duration kTimeout = std::chrono::seconds(3);
  node_.tail_many.Then(Send({Busy()}));
  node_.tail_many.Then([](auto* context, const auto& request, TailManyStream stream) {
    (void)Send({Stalled()})(context, request, stream);
    Outlast(kTimeout);
    return Send({Busy()})(context, request, stream);
  });
  node_.tail_many.Always(SendNextRecord());
  other_.tail_many.Always(SendNextRecord());
  Connect(kTimeout);
  TailSpec spec = SpecOf(0);
  spec.stale_ok = true;
  Add(spec);
  EXPECT_THAT(Hear(0, 1), ElementsAre("0"));
}

TEST_F(TailMuxTest, StalledNode_IsLeftForAnotherOne) {
  const FakeError stall{google::rpc::UNAVAILABLE, "REPLICA_BEHIND", "", {{"stalled", "true"}}};
  node_.tail_many.Always(Send({Stalled(), ToRpcStatus(stall)}));
  other_.tail_many.Always(SendNextRecord());
  Connect();
  Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 1), ElementsAre("0"));
}

TEST_F(TailMuxTest, ReceiverWithoutRoom_PausesTheStreamUntilItHasRoom) {
  node_.tail_many.Always(Send({RecordsMessage(0, 0, 9), RecordsMessage(1, 1, 9)}));
  Connect(std::chrono::seconds(60), /*queue_bytes=*/1);
  const TailMux::TailPointer tail = Add(SpecOf(0));
  for (std::optional<Offset> next = Offset(0); next == Offset(0);) {
    OnLoop([&] { next = tail->cursor.next_offset(); });
  }
  Outlast(std::chrono::milliseconds(100));
  OnLoop([&] { EXPECT_EQ(tail->cursor.next_offset(), Offset(1)); });
  EXPECT_THAT(Hear(0, 2), ElementsAre("0", "1"));
}

TEST_F(TailMuxTest, SuspendAndAwaitOffset_ReopenTheTailAtItsPosition) {
  node_.tail_many.Always(SendNextRecord());
  Connect();
  const TailMux::TailPointer tail = Add(SpecOf(0));
  EXPECT_THAT(Hear(0, 1), ElementsAre("0"));
  OnLoop([&] { mux_->Suspend(tail); });
  ASSERT_TRUE(node_.tail_many.Await(2));
  EXPECT_EQ(node_.tail_many.requests()[1].remove_size(), 1);
  OnLoop([&] { mux_->AwaitOffset(tail, Offset(7)); });
  EXPECT_THAT(Hear(0, 1), ElementsAre("1"));
  EXPECT_EQ(AddsAt(node_).back().tail().min_offset(), 7);
}

TEST_F(TailMuxTest, ManyTails_AreAddedInRequestsOfLimitedSize) {
  node_.tail_many.Always([](auto&&...) { return grpc::Status::OK; });
  Connect();
  OnLoop([this] {
    for (uint32_t partition = 0; partition < 2500; ++partition) {
      const TailSpec spec = SpecOf(partition);
      mux_->Add(std::make_shared<MuxedTail>(spec, [](auto&&...) { return true; }));
    }
  });
  ASSERT_TRUE(node_.tail_many.Await(3));
  EXPECT_EQ(AddsAt(node_).size(), 2500u);
  for (const auto& request : node_.tail_many.requests()) EXPECT_LE(request.add_size(), 1000);
}

}  // namespace
}  // namespace quorum::client
