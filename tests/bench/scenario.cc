#include "tests/bench/scenario.h"

#include <grpcpp/grpcpp.h>
#include <sys/stat.h>

#include <atomic>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "tests/bench/resources.h"
#include "tests/bench/workload.h"

namespace quorum::bench {

void InParallel(uint64_t count, const std::function<void(uint64_t)>& work) {
  std::atomic<uint64_t> next{0};
  std::vector<std::future<void>> workers(16);
  for (std::future<void>& worker : workers) {
    worker = std::async(std::launch::async, [&] {
      for (uint64_t i = next++; i < count; i = next++) work(i);
    });
  }
  for (std::future<void>& worker : workers) worker.get();
}

Scenario::Scenario(const Clock& clock, const System& system) : clock_(clock), system_(system) {
  CHECK_GE(system.addresses.size(), 4u) << "--addresses must name three nodes and a spare one";
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  // By default gRPC would notice a returning node seconds later.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  for (const std::string& address : system.addresses) {
    channels_.push_back(
        grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments));
  }
}

void Scenario::Await(const std::string& what, const std::function<bool()>& is_true,
                     Duration interval) const {
  CHECK(Poll(clock_, interval, kStepTimeMax, is_true)) << "timed out waiting for " << what;
}

void Scenario::Create(const std::string& topic, uint32_t partitions, const std::string& policy,
                      uint64_t segment_bytes) const {
  v1::CreateTopicRequest request;
  request.set_name(topic);
  request.set_partitions(partitions);
  request.set_replicas(3);
  auto& config = *request.mutable_config();
  if (!policy.empty()) config["cleanup.policy"] = policy;
  if (segment_bytes > 0) config["segment.bytes"] = std::to_string(segment_bytes);
  Call(0, &v1::AdminService::Stub::CreateTopic, request, grpc::StatusCode::ALREADY_EXISTS);
}

v1::DescribeQuorumResponse::Topic Scenario::Describe(size_t node, const std::string& topic) const {
  v1::DescribeQuorumRequest request;
  request.add_topics()->set_topic(topic);
  v1::DescribeQuorumResponse::Topic answer;
  Await("the leaders of " + topic, [&] {
    answer = Call(node, &v1::AdminService::Stub::DescribeQuorum, request).topics().at(0);
    for (const auto& partition : answer.partitions()) {
      if (partition.has_error() || !partition.epoch_committed()) return false;
    }
    return !answer.has_error();
  });
  return answer;
}

size_t Scenario::LeaderOf(const std::string& topic) const {
  return static_cast<size_t>(Describe(0, topic).partitions().at(0).leader_id() - 1);
}

void Scenario::AppendHundred(size_t node, const std::string& topic, uint32_t partition) const {
  v1::AppendRequest request;
  request.set_topic(topic);
  request.set_partition(partition);
  const std::string value = ValueOf(256);
  for (uint64_t key = 0; key < 100; ++key) {
    v1::Record* record = request.add_records();
    record->set_key(KeyOf(key));
    record->set_value(value);
  }
  Call(node, &v1::LogService::Stub::Append, request);
}

void Scenario::Kill(size_t node) const {
  PCHECK(kill(system_.subjects.pids.at(node), SIGKILL) == 0);
}

void Scenario::Start(size_t node) const { Announce("start " + std::to_string(node + 1)); }

uint64_t Scenario::DirectoryBytes(size_t node) const {
  const std::string folder = system_.subjects.data_dir + "/quorum" + std::to_string(node + 1);
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator file(folder, error), end;
       !error && file != end; file.increment(error)) {
    struct stat info;
    if (stat(file->path().c_str(), &info) == 0)
      bytes += static_cast<uint64_t>(info.st_blocks) * 512;
  }
  return bytes;
}

uint64_t Scenario::WrittenBytes(size_t node) const {
  const std::optional<ProcessUsage> usage = ReadProcess(system_.subjects.pids.at(node));
  CHECK(usage.has_value()) << "node " << node + 1 << " has ended";
  return usage->written_bytes;
}

}  // namespace quorum::bench
