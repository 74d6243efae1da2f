// The runs `space`, `install`, `catch-up`, `topics` and `start`; see runs.h.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/base/mutex.h"
#include "tests/bench/histogram.h"
#include "tests/bench/http_get.h"
#include "tests/bench/quorum_callers.h"
#include "tests/bench/runs.h"
#include "tests/bench/scenario.h"

namespace quorum::bench {

namespace {

constexpr uint64_t kTopicsKept = 10;

// Appends single records to the topic `live` at a fixed rate. A call does not wait for earlier
// ones, and its latency counts from the time at which it was due. So a stall shows in every call
// that it delays.
class PacedAppends {
 public:
  PacedAppends(const Scenario& scenario, size_t node, uint32_t rate)
      : scenario_(scenario), node_(node), rate_(rate) {}

  // Appends while `phase` runs, and returns the figures of these calls.
  nlohmann::json During(const std::function<void()>& phase) {
    const Clock& clock = scenario_.clock();
    const MonoTime began = clock.Now();
    const std::future<void> running = std::async(std::launch::async, phase);
    MonoTime due = began;
    do {
      Send(due);
      due += Duration(std::chrono::seconds(1)) / rate_;
    } while (running.wait_for(due - clock.Now()) != std::future_status::ready);
    const double seconds = Seconds(clock.Now() - began);
    MutexLock lock(&mutex_);
    while (idle_.size() < callers_.size()) changed_.Wait(&mutex_);
    const Histogram micros = std::exchange(micros_, Histogram());
    return {{"seconds", seconds},
            {"calls", micros.count()},
            {"errors", std::exchange(errors_, 0)},
            {"p50_ms", static_cast<double>(micros.Percentile(0.5)) / 1000},
            {"p99_ms", static_cast<double>(micros.Percentile(0.99)) / 1000}};
  }

 private:
  Caller* TakeCaller() {
    MutexLock lock(&mutex_);
    if (idle_.empty()) {
      return callers_
          .emplace_back(MakeAppendCaller(scenario_.channel(node_), "live", 0, Shape(), std::nullopt,
                                         std::chrono::seconds(10)))
          .get();
    }
    Caller* caller = idle_.back();
    idle_.pop_back();
    return caller;
  }

  void Send(MonoTime due) {
    Caller* caller = TakeCaller();
    caller->Call([this, caller, due](const grpc::Status& status) {
      const double seconds = std::max(0.0, Seconds(scenario_.clock().Now() - due));
      MutexLock lock(&mutex_);
      micros_.Record(static_cast<uint64_t>(seconds * 1e6));
      if (!status.ok()) ++errors_;
      idle_.push_back(caller);
      changed_.NotifyAll();
    });
  }

  const Scenario& scenario_;
  const size_t node_;
  const uint32_t rate_;
  Mutex mutex_;
  CondVar changed_;
  // Bounded by the rate times the deadline of a call.
  std::vector<std::unique_ptr<Caller>> callers_ ABSL_GUARDED_BY(mutex_);
  std::vector<Caller*> idle_ ABSL_GUARDED_BY(mutex_);
  Histogram micros_ ABSL_GUARDED_BY(mutex_);
  int errors_ ABSL_GUARDED_BY(mutex_) = 0;
};

// How many replicas of the partitions in `range` at `node` have not committed up to `offset`.
uint32_t CountBehind(const Scenario& scenario, size_t node, const std::string& topic,
                     std::pair<uint32_t, uint32_t> range, int64_t offset) {
  v1::ListOffsetsRequest request;
  request.set_stale_ok(true);
  request.set_no_forward(true);
  request.add_topics()->set_topic(topic);
  for (uint32_t i = range.first; i < range.second; ++i)
    request.mutable_topics(0)->add_partitions(i);
  const auto answer = scenario.Call(node, &v1::LogService::Stub::ListOffsets, request);
  uint32_t behind = range.second - range.first;
  for (const auto& partition : answer.topics().at(0).partitions()) {
    if (partition.latest_offset() >= offset) --behind;
  }
  return behind;
}

// Gives each partition of `many` an image of 100 records, and waits until the log below it is gone.
void FillAndCompact(const Scenario& scenario, size_t node, uint32_t partitions) {
  scenario.Describe(node, "many");
  InParallel(partitions,
             [&](uint64_t i) { scenario.AppendHundred(node, "many", static_cast<uint32_t>(i)); });
  const auto trimmed = [&] {
    const auto topic = scenario.Describe(node, "many");
    return std::all_of(topic.partitions().begin(), topic.partitions().end(),
                       [](const auto& partition) { return partition.log_start_offset() >= 100; });
  };
  scenario.Await("the compaction of all partitions", trimmed, std::chrono::seconds(1));
}

void Trim(const Scenario& scenario, const std::string& topic, int64_t before) {
  v1::TrimTopicRequest request;
  request.add_topics()->set_topic(topic);
  auto* entry = request.mutable_topics(0)->add_partitions();
  entry->set_partition(0);
  entry->set_before_offset(before);
  const auto answer = scenario.Call(0, &v1::AdminService::Stub::TrimTopic, request);
  const auto& outcome = answer.topics().at(0).partitions().at(0);
  CHECK(!outcome.has_error()) << "TrimTopic: " << outcome.error().message();
}

}  // namespace

nlohmann::json RunSpace(const Clock& clock, const System& system, const SpaceSpec& spec) {
  const Scenario scenario(clock, system);
  scenario.Create("trimmed", 1, "delete", 1 << 20);
  scenario.Create("kept", 1);
  const size_t leader = scenario.LeaderOf("trimmed");
  InParallel(spec.records / 100, [&](uint64_t) {
    scenario.AppendHundred(leader, "trimmed", 0);
    if (spec.shared) scenario.AppendHundred(leader, "kept", 0);
  });
  Pause(spec.settle);

  const double before = MiB(scenario.DirectoryBytes(leader));
  const uint64_t written = scenario.WrittenBytes(leader);
  const MonoTime began = clock.Now();
  Trim(scenario, "trimmed", static_cast<int64_t>(spec.records / 2));
  std::vector<std::pair<double, double>> sizes;
  do {
    Pause(std::chrono::milliseconds(250));
    sizes.emplace_back(Seconds(clock.Now() - began), MiB(scenario.DirectoryBytes(leader)));
  } while (clock.Now() - began < spec.time_max);
  const double after = sizes.back().second;
  const double nearly = after + std::max(0.0, before - after) / 10;
  const auto freed = std::find_if(sizes.begin(), sizes.end(),
                                  [nearly](const auto& sample) { return sample.second <= nearly; });
  return {{"run", "space"},
          {"shared", spec.shared},
          {"trimmed_mib", MiB(spec.records / 2 * (8 + 256))},
          {"before_mib", before},
          {"after_mib", after},
          {"freed_seconds", freed->first},
          {"written_mib", MiB(scenario.WrittenBytes(leader) - written)}};
}

nlohmann::json RunInstall(const Clock& clock, const System& system, const InstallSpec& spec) {
  CHECK_GT(spec.rate, 0u) << "--rate is at least 1";
  const Scenario scenario(clock, system);
  scenario.Create("live", 1);
  scenario.Create("many", spec.partitions, "compact", 16 << 10);
  scenario.Describe(0, "many");
  const size_t leader = scenario.LeaderOf("live");
  const size_t away = (leader + 1) % 3;
  PacedAppends appends(scenario, leader, spec.rate);
  nlohmann::json report = {
      {"run", "install"}, {"partitions", spec.partitions}, {"rate", spec.rate}};
  // The first calls only warm up.
  appends.During([&] { Pause(spec.settle); });
  report["before"] = appends.During([&] { Pause(spec.time_max); });

  scenario.Kill(away);
  FillAndCompact(scenario, leader, spec.partitions);
  // The nodes free the space of the trimmed records in the next 15 s. That is no part of an
  // installation.
  Pause(2 * spec.settle);
  const int64_t live_end = scenario.Describe(leader, "live").partitions(0).high_watermark();
  uint32_t left = 0;
  report["start_up"] = appends.During([&] {
    scenario.Start(away);
    scenario.Await(
        "the returning node",
        [&] {
          return CountBehind(scenario, away, "live", {0, 1}, live_end + 1) == 0;
        },
        std::chrono::milliseconds(50));
    left = CountBehind(scenario, away, "many", {0, spec.partitions}, 100);
  });
  report["left_after_start_up"] = left;
  report["installing"] = appends.During([&] {
    // A question about all partitions at once would itself delay the appends.
    for (uint32_t from = 0; from < spec.partitions; from += 20) {
      const std::pair range(from, std::min(from + 20, spec.partitions));
      scenario.Await("the installations",
                     [&] { return CountBehind(scenario, away, "many", range, 100) == 0; });
    }
  });
  Pause(spec.settle);
  report["after"] = appends.During([&] { Pause(spec.time_max); });
  return report;
}

nlohmann::json RunCatchUp(const Clock& clock, const System& system, uint64_t records) {
  const Scenario scenario(clock, system);
  scenario.Create("lagging", 1);
  const size_t leader = scenario.LeaderOf("lagging");
  const size_t away = (leader + 1) % 3;
  scenario.Kill(away);
  InParallel(records / 100, [&](uint64_t) { scenario.AppendHundred(leader, "lagging", 0); });
  // The last flush of the appends is no part of the catch-up.
  Pause(std::chrono::milliseconds(500));
  const int64_t end = scenario.Describe(leader, "lagging").partitions(0).high_watermark();
  const MonoTime began = clock.Now();
  scenario.Start(away);
  scenario.Await(
      "the catch-up",
      [&] {
        return CountBehind(scenario, away, "lagging", {0, 1}, end) == 0;
      },
      std::chrono::milliseconds(20));
  const double seconds = Seconds(clock.Now() - began);
  const double mib = MiB(records / 100 * 100 * (8 + 256));
  return {
      {"run", "catchup"}, {"mib", mib}, {"seconds", seconds}, {"mib_per_second", mib / seconds}};
}

nlohmann::json RunTopics(const Clock& clock, const System& system, uint64_t topics,
                         Duration settle) {
  CHECK_GE(topics, kTopicsKept) << "--topics is too low";
  const Scenario scenario(clock, system);
  const auto name = [](uint64_t i) { return "topic-" + std::to_string(i); };
  InParallel(topics, [&](uint64_t i) { scenario.Create(name(i), 1); });
  InParallel(topics - kTopicsKept, [&](uint64_t i) {
    v1::DeleteTopicRequest request;
    request.set_name(name(kTopicsKept + i));
    scenario.Call(0, &v1::AdminService::Stub::DeleteTopic, request, grpc::StatusCode::NOT_FOUND);
  });
  Pause(settle);
  const auto catalog = scenario.Describe(0, "__metadata").partitions(0);
  return {{"run", "topics"},
          {"topics", topics},
          {"catalog_records", catalog.log_end_offset() - catalog.log_start_offset()},
          {"catalog_image_bytes", catalog.image().size()}};
}

nlohmann::json RunStart(const Clock& clock, const System& system, uint64_t topics, size_t nodes) {
  const Scenario scenario(clock, system);
  const MonoTime began = clock.Now();
  for (size_t node = 0; node < nodes; ++node) scenario.Start(node);
  for (size_t node = 0; node < nodes; ++node) {
    const std::string& page = system.subjects.metrics.at(node);
    scenario.Await(
        page + "/readyz", [&] { return HttpGet(page, "/readyz").has_value(); },
        std::chrono::milliseconds(2));
  }
  return {{"run", "start"},
          {"topics", topics},
          {"nodes", nodes},
          {"ready_ms", 1000 * Seconds(clock.Now() - began)}};
}

}  // namespace quorum::bench
