// The run `relayed`; see runs.h.

#include <grpcpp/client_context.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <thread>
#include <vector>

#include "base/check.h"
#include "quorum/v1/log.grpc.pb.h"
#include "tests/bench/channels.h"
#include "tests/bench/poll.h"
#include "tests/bench/quorum_cluster.h"
#include "tests/bench/runs.h"

namespace quorum::bench {
namespace {

constexpr char kRelayedTopic[] = "relayed";
// The first node has a third of them, and relays the others.
constexpr uint32_t kRelayedPartitions = 30;

v1::TailManyRequest RelayedTails(const std::vector<int>& leaders, size_t count) {
  std::vector<uint32_t> elsewhere;
  for (uint32_t i = 0; i < leaders.size(); ++i) {
    if (leaders[i] != 0) elsewhere.push_back(i);
  }
  CHECK(!elsewhere.empty()) << "the first node has all replicas";
  v1::TailManyRequest request;
  for (size_t id = 0; id < count; ++id) {
    v1::TailManyRequest::Add* add = request.add_add();
    add->set_id(id);
    add->mutable_tail()->set_topic(kRelayedTopic);
    add->mutable_tail()->set_partition(elsewhere[id % elsewhere.size()]);
    add->mutable_tail()->set_earliest(true);
  }
  return request;
}

}  // namespace

nlohmann::json RunRelayed(const Clock& clock, const System& system, const LoadSpec& spec,
                          size_t count) {
  QuorumCluster cluster(clock, system.addresses);
  // Three replicas need three registered nodes, over which the next topic is then spread.
  cluster.CreateTopic(spec.topic, spec.partitions);
  cluster.CreateTopic(kRelayedTopic, kRelayedPartitions, /*replicas=*/1);
  const std::vector<int> leaders = cluster.WaitForLeaders(kRelayedTopic, kRelayedPartitions);
  nlohmann::json result = {{"run", "relayed"}, {"tails", count}};
  result["without"] = RunLoad(clock, system, spec);

  const auto stub = v1::LogService::NewStub(MakeChannels(system.addresses.front(), 1)[0]);
  grpc::ClientContext context;
  const auto stream = stub->TailMany(&context);
  CHECK(stream->Write(RelayedTails(leaders, count)));
  std::atomic<size_t> settled{0};
  std::atomic<size_t> ended{0};
  std::atomic<bool> is_open{true};
  std::thread reader([&] {
    std::set<uint64_t> ids;
    for (v1::TailManyResponse message; stream->Read(&message); settled = ids.size()) {
      for (const v1::TailManyResponse::Entry& entry : message.entries()) {
        if (entry.has_end()) ++ended;
        if (entry.has_end() || entry.response().progress().caught_up()) ids.insert(entry.id());
      }
    }
    is_open = false;
  });
  CHECK(Poll(clock, std::chrono::milliseconds(50), std::chrono::minutes(1), [&] {
    return settled == count;
  })) << "the tails did not open within a minute";
  result["with"] = RunLoad(clock, system, spec);
  result["ended"] = is_open ? ended.load() : count;
  context.TryCancel();
  reader.join();
  (void)stream->Finish();
  return result;
}

}  // namespace quorum::bench
