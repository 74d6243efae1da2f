// A Tail at a replica that cannot vouch for being current. The replicas are fakes, so that they
// stall at exact moments.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"
#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {
namespace {

using transport::KeyOf;
using transport::PollerScheduler;

// A replica with one record at each offset below `exposed`. Node 2 leads.
struct StallingReplica {
  template <typename Result>
  Result Standing() const {
    Result result;
    result.exposed = Offset(exposed.load());
    result.high_watermark = result.exposed;
    result.hint = {KeyOf(2), Epoch(3)};
    result.freshness.stall = stall.load();
    return result;
  }

  void On(shard::DescribeCall& call) {
    auto own = Standing<shard::PartitionDescription>();
    if (absent) own.error = raft::RaftError::kUnknownTopicOrPartition;
    call.done(own);
  }

  void On(shard::ReadCall& call) {
    auto read = Standing<shard::ReadResult>();
    read.next = call.from;
    if (call.from < read.exposed) {
      RecordsBuilder builder;
      RecordFields record;
      record.value = std::string("v");
      builder.Add(record);
      read.batches.push_back(RecordBatch::Seal(Orders(0), call.from, Epoch(1), builder.Finish(1)));
      read.next = call.from + 1;
      return call.done(read);
    }
    if (hangs_at_end) return;
    PollerScheduler().RunAfter(std::chrono::milliseconds(5),
                               [done = call.done, read] { done(read); });
  }

  template <typename Call>
  void On(Call& /*call*/) {
    ADD_FAILURE() << "an unexpected call";
  }

  std::atomic<int64_t> exposed{2};
  std::atomic<shard::Stall> stall{shard::Stall::kNone};
  std::atomic<bool> absent{false};
  std::atomic<bool> hangs_at_end{false};
};

class StalledTailTest : public testing::Test {
 protected:
  StalledTailTest() {
    Serve(&one_, &follower_);
    Serve(&two_, &leader_);
    one_.Knows(two_);
    leader_.exposed = 4;
    request_.set_topic("orders");
    request_.set_partition(0);
    request_.set_offset(0);
    request_.set_max_records(4);
  }

  static void Serve(ClientNode* node, StallingReplica* replica) {
    node->shards.on_call = [replica](shard::ShardCall call) {
      std::visit([replica](auto& one) { replica->On(one); }, call);
    };
  }

  // Returns the offsets and the new stalls of a Tail at node 1, and then how it has ended.
  std::string Tail(const std::function<void(const v1::TailResponse&)>& after_each = nullptr) {
    grpc::ClientContext context;
    context.set_deadline(gpr_time_from_seconds(20, GPR_TIMESPAN));
    const auto reader = one_.log().Tail(&context, request_);
    std::string story;
    std::string stalled;
    for (v1::TailResponse message; reader->Read(&message);) {
      for (const v1::RecordBatch& batch : message.records().batches()) {
        absl::StrAppend(&story, batch.base_offset(), " ");
      }
      if (message.has_progress() && stalled != CauseIn(message.progress().stalled())) {
        stalled = CauseIn(message.progress().stalled());
        absl::StrAppend(&story, "(", stalled, ") ");
      }
      if (after_each) after_each(message);
    }
    const grpc::Status status = reader->Finish();
    if (status.ok()) return story + "OK";
    EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE) << status.error_message();
    const auto info = ErrorInfoOf(RpcStatusOf(status)).value_or(google::rpc::ErrorInfo());
    return absl::StrCat(story, info.reason(), ":", CauseIn(info));
  }

  static std::string CauseIn(const google::rpc::ErrorInfo& info) {
    return info.metadata().count("stalled") > 0 ? info.metadata().at("stalled") : "";
  }

  StallingReplica follower_;
  StallingReplica leader_;
  ClientNode one_{1};
  ClientNode two_{2};
  v1::TailRequest request_;
};

TEST_F(StalledTailTest, ACutOffNodeSendsWhatItHas_SaysSo_AndEnds) {
  const auto cut = [this](const v1::TailResponse& message) {
    if (message.progress().caught_up()) follower_.stall = shard::Stall::kNoLeader;
  };
  EXPECT_EQ(Tail(cut), "0 1 (no_leader) LEADER_NOT_AVAILABLE:no_leader");
  EXPECT_EQ(Tail(), "(no_leader) 0 1 LEADER_NOT_AVAILABLE:no_leader");
}

TEST_F(StalledTailTest, AFullNodeRelaysTheRest) {
  // The search for a relay ends after a second, which a busy machine may need to connect.
  one_.clock.Stop();
  follower_.stall = shard::Stall::kDiskFull;
  EXPECT_EQ(Tail(), "(disk_full) 0 1 () 2 3 OK");
  request_.set_no_forward(true);
  EXPECT_EQ(Tail(), "(disk_full) 0 1 LEADER_NOT_AVAILABLE:disk_full");
}

TEST_F(StalledTailTest, AReplicaThatDoesNotAnswerIsLeft) {
  follower_.hangs_at_end = true;
  EXPECT_EQ(Tail(), "0 1 2 3 OK");
}

TEST_F(StalledTailTest, AStalledReplicaDoesNotTakeARelay) {
  follower_.stall = shard::Stall::kBehind;
  leader_.stall = shard::Stall::kNoLeader;
  leader_.exposed = 2;
  EXPECT_EQ(Tail(), "(behind) 0 1 LEADER_NOT_AVAILABLE:behind");
}

TEST_F(StalledTailTest, ANodeWithoutAReplicaPassesTheStallOn) {
  follower_.absent = true;
  leader_.stall = shard::Stall::kNoLeader;
  leader_.exposed = 2;
  EXPECT_EQ(Tail(), "(no_leader) 0 1 LEADER_NOT_AVAILABLE:no_leader");
  request_.set_offset(2);
  EXPECT_EQ(Tail(), "LEADER_NOT_AVAILABLE:no_leader");
}

TEST_F(StalledTailTest, AWaitForMinOffsetLeavesToo) {
  one_.clock.Stop();
  follower_.stall = shard::Stall::kBehind;
  request_.set_min_offset(3);
  EXPECT_EQ(Tail(), "(behind) () 0 1 2 3 OK");
}

TEST_F(StalledTailTest, ATailThatTheReplicaCanFinishStays) {
  follower_.stall = shard::Stall::kNoLeader;
  request_.set_until_high_watermark(true);
  EXPECT_EQ(Tail(), "(no_leader) 0 1 OK");
}

TEST_F(StalledTailTest, StaleOkStays_AndIsToldWhenTheStallEnds) {
  follower_.stall = shard::Stall::kNoLeader;
  request_.set_stale_ok(true);
  request_.mutable_progress_interval()->set_nanos(100'000'000);
  int stalled_heartbeats = 0;
  const auto mend = [&](const v1::TailResponse& message) {
    if (!message.has_progress()) return;
    if (!message.progress().has_stalled()) follower_.exposed = 4;
    if (++stalled_heartbeats == 4) follower_.stall = shard::Stall::kNone;
  };
  EXPECT_EQ(Tail(mend), "(no_leader) 0 1 () 2 3 OK");
}

}  // namespace
}  // namespace quorum::frontend
