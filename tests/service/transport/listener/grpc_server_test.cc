// The limit of gRPC's own memory.

#include "service/transport/listener/grpc_server.h"

#include <gtest/gtest.h>

namespace quorum::transport {
namespace {

constexpr size_t kMiB = size_t{1} << 20;

TEST(GrpcMemoryMaxTest, ItLiesBetweenTheBudgetAndTheLimitOfTheProcess) {
  for (const size_t process_max : {512 * kMiB, 1'024 * kMiB, 4'096 * kMiB, 65'536 * kMiB}) {
    const size_t budget = process_max / 8;
    EXPECT_GE(GrpcMemoryMax(budget, process_max), 2 * budget);
    EXPECT_LE(GrpcMemoryMax(budget, process_max), process_max / 2);
  }
}

TEST(GrpcMemoryMaxTest, ItIsNeverBelowTheBudget) {
  EXPECT_EQ(GrpcMemoryMax(800 * kMiB, 1'024 * kMiB), 800 * kMiB);
}

}  // namespace
}  // namespace quorum::transport
