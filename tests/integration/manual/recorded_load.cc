// Runs a Workload (workload.h) for a test that owns the nodes itself, such as one in Python.
//
//   recorded_load TOPIC PARTITIONS ADDRESS...
//
// After each line of its input, the program waits for new acknowledgements in every partition. Then
// it prints the longest gap between two acknowledgements since the line before, in milliseconds. At
// the end of the input it reads the logs of all voters, which must run, and checks the history. The
// exit code is 0 if the topic has kept its promises.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "tests/integration/harness/workload.h"

namespace quorum::integration {
namespace {

constexpr Duration kAttempt = std::chrono::seconds(5);

struct Voters {
  PartitionQuorum quorum;
  std::map<int32_t, std::string> addresses;
};

// Returns what is missing; empty if the node has named the voters and their addresses.
std::string AskVoters(const Stubs& stubs, const std::string& topic, uint32_t partition,
                      Voters* voters) {
  v1::DescribeClusterResponse cluster;
  grpc::Status status = Call(*stubs.admin, &v1::AdminService::Stub::DescribeCluster,
                             v1::DescribeClusterRequest(), &cluster, kAttempt);
  if (!status.ok()) return status.error_message();
  for (const auto& node : cluster.nodes()) {
    if (!node.endpoints().empty()) voters->addresses[node.node_id()] = node.endpoints(0).address();
  }
  v1::DescribeQuorumRequest request;
  request.add_topics()->set_topic(topic);
  request.mutable_topics(0)->add_partitions(partition);
  v1::DescribeQuorumResponse response;
  status =
      Call(*stubs.admin, &v1::AdminService::Stub::DescribeQuorum, request, &response, kAttempt);
  if (!status.ok()) return status.error_message();
  if (response.topics().empty() || response.topics(0).partitions().empty()) return "no partition";
  voters->quorum = response.topics(0).partitions(0);
  const bool settled = voters->quorum.epoch_committed() && !voters->quorum.moving();
  return settled ? "" : voters->quorum.ShortDebugString();
}

testing::AssertionResult ReadVoters(const std::vector<std::string>& addresses,
                                    const std::string& topic, uint32_t partition,
                                    PartitionHistory* history) {
  Voters voters;
  size_t attempt = 0;
  const auto known = Await("the voters", [&] {
    return AskVoters(Stubs(addresses[attempt++ % addresses.size()]), topic, partition, &voters);
  });
  if (!known) return known;
  const PartitionQuorum& quorum = voters.quorum;
  history->leaders.push_back({quorum.leader_epoch(), quorum.leader_id(), "DescribeQuorum"});
  for (const auto& voter : quorum.current_voters()) {
    const auto read = ReadReplica(Stubs(voters.addresses[voter.node_id()]), voter.node_id(), topic,
                                  partition, quorum.high_watermark(), history);
    if (!read) return read;
  }
  return testing::AssertionSuccess();
}

void Run(const WorkloadOptions& options, const std::vector<std::string>& addresses) {
  Workload workload(addresses, options);
  MonoTime since = Now();
  for (std::string line; std::getline(std::cin, line);) {
    ASSERT_TRUE(workload.AwaitAcks(5));
    const MonoTime now = Now();
    std::cout << workload.LongestGap(since) / std::chrono::milliseconds(1) << std::endl;
    since = now;
  }
  workload.StopAndCheck([&](uint32_t partition, PartitionHistory* history) {
    return ReadVoters(addresses, options.topic, partition, history);
  });
  const OutcomeCounts counts = workload.counts();
  std::cout << counts.committed << " committed, " << counts.refused << " refused, "
            << counts.unknown << " unknown" << std::endl;
}

}  // namespace
}  // namespace quorum::integration

int main(int argc, char** argv) {
  quorum::integration::WorkloadOptions options;
  if (argc < 4 || !absl::SimpleAtoi(argv[2], &options.partitions)) return 2;
  options.topic = argv[1];
  options.readers = static_cast<int>(options.partitions);
  quorum::integration::Run(options, {argv + 3, argv + argc});
  return testing::Test::HasFailure() ? 1 : 0;
}
