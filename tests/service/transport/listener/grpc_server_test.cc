// The limit of gRPC's own memory, and the methods that wait in an overload.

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

TEST(BacklogRuleTest, ReadIndexNeverWaitsAndRenewalsAreUrgent) {
  for (const char* path : {"/quorum.v1.LogService/ListOffsets", "/quorum.v1.TurnService/AwaitTurn",
                           "/quorum.v1.LeadService/Lead", "/grpc.health.v1.Health/Check"}) {
    EXPECT_EQ(BacklogLoadOf(path), std::nullopt) << path;
  }
  for (const char* path : {"/quorum.v1.KeyService/Put", "/quorum.v1.KeyService/Txn",
                           "/quorum.v1.CommitService/Commit"}) {
    EXPECT_EQ(BacklogLoadOf(path), CallLoad::kUrgent) << path;
  }
  for (const char* path : {"/quorum.v1.KeyService/Get", "/quorum.v1.LogService/Append",
                           "/quorum.v1.HistoryService/History"}) {
    EXPECT_EQ(BacklogLoadOf(path), CallLoad::kOrdinary) << path;
  }
}

TEST(BacklogRuleTest, NodesAndOperatorsNeverWaitButTheClientsOfANewServiceDo) {
  for (const char* path :
       {"/quorum.v1.VoterService/Vote", "/quorum.v1.ObserverService/Fetch",
        "/quorum.v1.NodeService/ReportPlans", "/quorum.v1.AdminService/AddVoter"}) {
    EXPECT_EQ(BacklogLoadOf(path), std::nullopt) << path;
  }
  EXPECT_EQ(BacklogLoadOf("/quorum.v1.KeyService/Batch"), CallLoad::kBatch);
  EXPECT_EQ(BacklogLoadOf("/quorum.v1.FutureService/Call"), CallLoad::kOrdinary);
}

}  // namespace
}  // namespace quorum::transport
