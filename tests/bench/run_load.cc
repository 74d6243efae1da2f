#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "tests/bench/channels.h"
#include "tests/bench/echo.h"
#include "tests/bench/fsync_floor.h"
#include "tests/bench/open_loop.h"
#include "tests/bench/poll.h"
#include "tests/bench/producer_callers.h"
#include "tests/bench/quorum_callers.h"
#include "tests/bench/quorum_cluster.h"
#include "tests/bench/runs.h"
#include "tests/bench/unary_caller.h"

namespace quorum::bench {
namespace {

using Callers = std::vector<std::unique_ptr<Caller>>;

double MillisecondsOf(uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e6; }

Callers EchoCallers(const std::string& address, const LoadSpec& spec) {
  const Channels channels = MakeChannels(address, std::min(spec.channels, spec.outstanding));
  Callers callers;
  for (size_t i = 0; i < spec.outstanding; ++i) {
    callers.push_back(MakeEchoCaller(channels[i % channels.size()], spec.shape));
  }
  return callers;
}

// Each caller calls the leader directly, as the clients of the peers do. Otherwise a node would
// have to forward its calls.
Callers QuorumCallers(const Clock& clock, const System& system, const LoadSpec& spec) {
  QuorumCluster cluster(clock, system.addresses);
  cluster.CreateTopic(spec.topic, spec.partitions);
  const std::vector<int> leaders = cluster.WaitForLeaders(spec.topic, spec.partitions);
  if (spec.way == Way::kProducer) {
    return MakeProducerCallers(system.addresses, spec.topic, spec.partitions, spec.shape,
                               spec.outstanding);
  }
  const bool is_batch = spec.way == Way::kAppendBatch;
  std::map<int, std::vector<uint32_t>> led;
  for (uint32_t i = 0; i < leaders.size(); ++i) led[leaders[i]].push_back(i);
  std::map<int, Channels> channels;
  std::vector<int> nodes;
  for (const auto& [node, partitions] : led) {
    nodes.push_back(node);
    channels[node] = MakeChannels(system.addresses[static_cast<size_t>(node)],
                                  std::min(spec.channels, spec.outstanding));
  }
  Callers callers;
  for (uint32_t i = 0; i < spec.outstanding; ++i) {
    const uint32_t partition = i % spec.partitions;
    const int node = is_batch ? nodes[i % nodes.size()] : leaders[partition];
    const auto& channel = channels[node][i % channels[node].size()];
    if (is_batch) {
      callers.push_back(
          MakeAppendBatchCaller(channel, spec.topic, led[node], spec.shape, kCallTimeMax));
      continue;
    }
    std::optional<int64_t> producer_id;
    if (spec.way == Way::kIdempotent) producer_id = InitProducer(channel, kCallTimeMax);
    callers.push_back(
        MakeAppendCaller(channel, spec.topic, partition, spec.shape, producer_id, kCallTimeMax));
  }
  return callers;
}

Callers MakeCallers(const Clock& clock, const System& system, const LoadSpec& spec) {
  if (system.name == "quorum") return QuorumCallers(clock, system, spec);
  CHECK_EQ(system.name, "echo") << "a load is for quorum or echo";
  return EchoCallers(system.addresses[0], spec);
}

LoopResult RunLoop(const Clock& clock, Callers callers, const LoadSpec& spec) {
  const auto at_begin = [] { Announce("begin"); };
  const auto at_end = [] { Announce("end"); };
  if (spec.rate == 0) return ClosedLoop(clock, std::move(callers), spec.loop).Run(at_begin, at_end);
  return OpenLoop(clock, Pause, std::move(callers), spec.rate, spec.loop).Run(at_begin, at_end);
}

}  // namespace

nlohmann::json RunLoad(const Clock& clock, const System& system, const LoadSpec& spec) {
  const LoopResult result = RunLoop(clock, MakeCallers(clock, system, spec), spec);
  CHECK_LT(result.errors, spec.loop.errors_max) << "too many failed calls: " << result.first_error;
  CHECK_GT(result.calls, 0u) << "no call ended in time: " << result.first_error;
  return {{"seconds", SecondsOf(result.elapsed)},
          {"calls", result.calls},
          {"records", result.records},
          {"errors", result.errors},
          {"first_error", result.first_error},
          {"p50_ms", MillisecondsOf(result.latency.Percentile(0.5))},
          {"p99_ms", MillisecondsOf(result.latency.Percentile(0.99))},
          {"max_ms", MillisecondsOf(result.latency.max())}};
}

nlohmann::json RunSyncFloor(const Clock& clock, const SyncSpec& spec) {
  const SyncFloor floor = MeasureSyncs(clock, spec.folder, spec.bytes, spec.time_max);
  return {
      {"run", "fsync"},
      {"bytes", spec.bytes},
      {"syncs_per_second", static_cast<double>(floor.latency.count()) / SecondsOf(floor.elapsed)},
      {"p50_ms", MillisecondsOf(floor.latency.Percentile(0.5))},
      {"p99_ms", MillisecondsOf(floor.latency.Percentile(0.99))},
      {"max_ms", MillisecondsOf(floor.latency.max())}};
}

}  // namespace quorum::bench
