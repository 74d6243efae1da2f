// BadCall: one call with bad input, and the answer that it must get. The bad_*_calls tests have
// tables of them, and docs/reference.md lists the limits.
//
// Thread: the test's main thread.

#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "tests/integration/harness/shared_cluster.h"

namespace quorum::integration {

// Epochs and offsets must be below this limit.
inline constexpr int64_t kLimit = int64_t{1} << 62;
inline constexpr int64_t kHighest = std::numeric_limits<int64_t>::max();
inline constexpr int64_t kLowest = std::numeric_limits<int64_t>::min();

struct BadCall {
  std::string name;
  std::function<Failure(const Stubs&)> call;
  grpc::StatusCode code;
  // The reason in ErrorInfo; empty if the answer must have none.
  std::string reason;
  // The field that BadRequest must name; empty if the test does not check that.
  std::string field;
};

inline std::ostream& operator<<(std::ostream& out, const BadCall& c) { return out << c.name; }

// Makes the call and checks its answer. SharedClusterTest::TearDown then checks that all nodes
// still work.
class BadCallTest : public SharedClusterTest, public testing::WithParamInterface<BadCall> {
 protected:
  static void Check(const BadCall& c) {
    const Failure failure = c.call(any());
    EXPECT_EQ(failure.code, c.code) << failure;
    EXPECT_EQ(failure.reason, c.reason) << failure;
    if (!c.field.empty()) {
      EXPECT_THAT(failure.fields, testing::ElementsAre(c.field)) << failure;
    }
    if (c.code != grpc::StatusCode::OK) {
      EXPECT_FALSE(failure.message.empty());
    }
  }
};

// The rows of several tables as one suite, because each suite starts a cluster in each test shard.
template <typename Row>
auto AllRows(const std::vector<std::vector<Row>>& tables) {
  std::vector<Row> rows;
  for (const auto& table : tables) rows.insert(rows.end(), table.begin(), table.end());
  return testing::ValuesIn(rows);
}

// Makes a BadCall for any unary call. `change` fills the request, which is empty at first.
template <typename Stub, typename Request, typename Response>
BadCall MakeBadCall(const std::string& name, const std::unique_ptr<Stub> Stubs::*stub,
                    grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                    const std::function<void(Request&)>& change, grpc::StatusCode code,
                    const std::string& reason, const std::string& field = "") {
  const auto call = [stub, method, change](const Stubs& stubs) {
    Request request;
    change(request);
    Response response;
    return FailureOf(Call(*(stubs.*stub), method, request, &response));
  };
  return BadCall{name, call, code, reason, field};
}

}  // namespace quorum::integration
