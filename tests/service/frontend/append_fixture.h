// Two nodes with scripted shards, for the tests of Append.

#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>
#include <variant>

#include "quorum/v1/log.grpc.pb.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/client_node.h"

namespace quorum::frontend {

class AppendTest : public testing::Test {
 protected:
  AppendTest() {
    one_.Knows(two_);
    two_.Knows(one_);
  }

  static v1::AppendRequest Request(uint32_t partition = 0) {
    v1::AppendRequest request;
    request.set_topic("orders");
    request.set_partition(partition);
    v1::Record* record = request.add_records();
    record->set_key("k1");
    record->set_value("v1");
    return request;
  }

  static v1::ProducerStamp* Stamp(v1::AppendRequest* request, int64_t id, int32_t epoch,
                                  int64_t sequence) {
    v1::ProducerStamp* stamp = request->mutable_producer();
    stamp->set_producer_id(id);
    stamp->set_producer_epoch(epoch);
    stamp->set_base_sequence(sequence);
    return stamp;
  }
  static v1::AppendRequest StampedRequest() {
    v1::AppendRequest request = Request();
    Stamp(&request, 7, 1, 40);
    return request;
  }

  grpc::Status Append(const v1::AppendRequest& request) {
    grpc::ClientContext context;
    return one_.log().Append(&context, request, &response_);
  }

  // Every append at the node is answered by `answer`.
  static void OnAppend(ClientNode* node, std::function<void(shard::AppendCall)> answer) {
    node->shards.on_call = [answer = std::move(answer)](shard::ShardCall call) {
      answer(std::get<shard::AppendCall>(std::move(call)));
    };
  }

  // Makes node 2 the leader, and makes sure that node 1 knows it and is connected to it.
  void LeadAtTwo(std::function<void(shard::AppendCall)> answer) {
    OnAppend(&one_, [](const shard::AppendCall& call) { call.done(NotLeaderResult(2)); });
    OnAppend(&two_, [](const shard::AppendCall& call) { call.done(Committed(1, 2)); });
    ASSERT_TRUE(Append(Request()).ok());
    OnAppend(&two_, std::move(answer));
  }

  static void ExpectRefused(const grpc::Status& status, v1::ErrorReason reason) {
    const google::rpc::Status rpc = RpcStatusOf(status);
    EXPECT_TRUE(HasReason(rpc, reason)) << rpc.ShortDebugString();
    const auto info = ErrorInfoOf(rpc);
    ASSERT_TRUE(info.has_value());
    EXPECT_EQ(info->metadata().count("outcome"), 1u);
    if (info->metadata().count("outcome") == 1) {
      EXPECT_EQ(info->metadata().at("outcome"), "refused");
    }
  }

  static void ExpectUnknown(const grpc::Status& status) {
    EXPECT_FALSE(status.ok());
    const auto info = ErrorInfoOf(RpcStatusOf(status));
    EXPECT_TRUE(!info.has_value() || info->metadata().count("outcome") == 0)
        << status.error_message();
  }

  ClientNode one_{1};
  ClientNode two_{2};
  v1::AppendResponse response_;
};

}  // namespace quorum::frontend
