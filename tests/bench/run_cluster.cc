#include <signal.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "tests/bench/channels.h"
#include "tests/bench/etcd_client.h"
#include "tests/bench/http_get.h"
#include "tests/bench/poll.h"
#include "tests/bench/quorum_callers.h"
#include "tests/bench/quorum_cluster.h"
#include "tests/bench/runs.h"

namespace quorum::bench {
namespace {

constexpr Duration kRecoveryTimeMax = std::chrono::seconds(60);
constexpr Duration kProbeInterval = std::chrono::milliseconds(10);
constexpr Duration kProbeTimeMax = std::chrono::seconds(5);

double Milliseconds(Duration time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

nlohmann::json Mebibytes(const Usage& usage) {
  nlohmann::json sizes = nlohmann::json::array();
  for (const ProcessUsage& server : usage.servers) {
    sizes.push_back(static_cast<double>(server.rss_bytes) / (1 << 20));
  }
  return sizes;
}

std::vector<size_t> Survivors(const System& system, size_t victim) {
  CHECK_LT(victim, system.addresses.size());
  std::vector<size_t> survivors;
  for (size_t i = 0; i < system.addresses.size(); ++i) {
    if (i != victim) survivors.push_back(i);
  }
  return survivors;
}

void Kill(const System& system, size_t victim, int signal) {
  CHECK_LT(victim, system.subjects.pids.size());
  PCHECK(kill(system.subjects.pids[victim], signal) == 0);
}

// Makes one call, and waits for its answer.
grpc::Status CallOnce(Caller* caller) {
  Mutex mutex;
  CondVar changed;
  bool is_done = false;
  grpc::Status result;
  caller->Call([&](const grpc::Status& status) {
    MutexLock lock(&mutex);
    result = status;
    is_done = true;
    changed.NotifyAll();
  });
  MutexLock lock(&mutex);
  while (!is_done) changed.Wait(&mutex);
  return result;
}

// The probes of RunGap: appends that test whether a leader commits again. A new probe starts every
// few milliseconds, while older ones still wait for an answer.
class Probes {
 public:
  explicit Probes(const Clock& clock) : clock_(clock) {}

  ~Probes() {
    for (const auto& caller : callers_) caller->Cancel();
    MutexLock lock(&mutex_);
    while (out_ > 0) changed_.Wait(&mutex_);
  }

  void Start(std::unique_ptr<Caller> caller) {
    {
      MutexLock lock(&mutex_);
      ++out_;
    }
    callers_.push_back(std::move(caller));
    callers_.back()->Call([this](const grpc::Status& status) {
      const MonoTime now = clock_.Now();
      MutexLock lock(&mutex_);
      if (status.ok()) first_success_ = std::min(first_success_, now);
      --out_;
      changed_.NotifyAll();
    });
  }

  // Waits for a moment, and returns the time of the first success; kNever if no probe has succeeded
  // yet.
  MonoTime FirstSuccess() {
    MutexLock lock(&mutex_);
    const MonoTime end = clock_.Now() + kProbeInterval;
    while (first_success_ == kNever) {
      const Duration left = end - clock_.Now();
      if (left <= Duration::zero()) break;
      changed_.WaitFor(&mutex_, left);
    }
    return first_success_;
  }

 private:
  const Clock& clock_;
  std::vector<std::unique_ptr<Caller>> callers_;
  Mutex mutex_;
  CondVar changed_;
  size_t out_ ABSL_GUARDED_BY(mutex_) = 0;
  MonoTime first_success_ ABSL_GUARDED_BY(mutex_) = kNever;
};

// The number of elections that all nodes have won so far; absent if a page could not be read.
std::optional<double> ElectionsWon(const System& system) {
  double sum = 0;
  for (const std::string& address : system.subjects.metrics) {
    const std::optional<std::string> page = HttpGet(address, "/metrics");
    if (!page.has_value()) return std::nullopt;
    const std::optional<double> won = SumOfCounter(*page, "quorum_elections_won_total");
    if (!won.has_value()) return std::nullopt;
    sum += *won;
  }
  return sum;
}

}  // namespace

nlohmann::json RunIdle(const Clock& clock, const System& system, const IdleSpec& spec) {
  QuorumCluster cluster(clock, system.addresses);
  const Usage empty = Measure(system.subjects);
  const std::optional<double> won_before = ElectionsWon(system);
  const MonoTime began = clock.Now();
  cluster.CreateTopic(spec.topic, spec.partitions);
  cluster.WaitForLeaders(spec.topic, spec.partitions);
  const MonoTime led = clock.Now();
  Pause(spec.settle);
  const Usage before = Measure(system.subjects);
  const MonoTime measured = clock.Now();
  Announce("begin");
  Pause(spec.time_max);
  Announce("end");
  const double seconds = Milliseconds(clock.Now() - measured) / 1000;
  const Usage after = Measure(system.subjects);
  nlohmann::json report = {{"run", "idle"},
                           {"system", system.name},
                           {"partitions", spec.partitions},
                           {"created_and_led_ms", Milliseconds(led - began)},
                           {"seconds", seconds},
                           {"rss_mib_by_node", Mebibytes(after)},
                           {"rss_mib_by_node_empty", Mebibytes(empty)}};
  const std::optional<double> won = ElectionsWon(system);
  if (won_before.has_value() && won.has_value()) {
    // Each partition needs one election. More elections mean that leaders have lost their role.
    report["leaderships_lost"] = *won - *won_before - spec.partitions;
  }
  if (before.syncs.has_value() && after.syncs.has_value()) {
    report["syncs_per_second"] = (*after.syncs - *before.syncs) / seconds;
  }
  return report;
}

nlohmann::json RunGap(const Clock& clock, const System& system, const std::string& topic,
                      int signal) {
  const bool is_quorum = system.name == "quorum";
  size_t victim = 0;
  if (is_quorum) {
    QuorumCluster cluster(clock, system.addresses);
    cluster.CreateTopic(topic, 1);
    victim = static_cast<size_t>(cluster.WaitForLeaders(topic, 1)[0]);
  } else {
    victim = WaitForEtcdLeader(clock, system.addresses);
  }
  const auto make_probe = [&](const std::shared_ptr<grpc::Channel>& channel) {
    return is_quorum ? MakeAppendCaller(channel, topic, 0, Shape(), std::nullopt, kProbeTimeMax)
                     : MakeEtcdCaller(channel, kProbeTimeMax);
  };
  std::vector<std::shared_ptr<grpc::Channel>> channels;
  for (const size_t node : Survivors(system, victim)) {
    channels.push_back(MakeChannels(system.addresses[node], 1)[0]);
    const grpc::Status warm = CallOnce(make_probe(channels.back()).get());
    CHECK(warm.ok()) << "before the kill: " << warm.error_message();
  }
  Kill(system, victim, signal);
  const MonoTime killed = clock.Now();
  Probes probes(clock);
  MonoTime committed = kNever;
  for (size_t i = 0; committed == kNever; ++i) {
    CHECK(clock.Now() - killed < kRecoveryTimeMax) << "no commit within a minute of the kill";
    probes.Start(make_probe(channels[i % channels.size()]));
    committed = probes.FirstSuccess();
  }
  return {{"run", "gap"},
          {"system", system.name},
          {"victim", victim + 1},
          {"next_commit_ms", Milliseconds(committed - killed)}};
}

}  // namespace quorum::bench
