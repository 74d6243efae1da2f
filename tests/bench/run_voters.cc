// The run `voters`; see runs.h.

#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "tests/bench/runs.h"
#include "tests/bench/scenario.h"
#include "tests/bench/workload.h"

namespace quorum::bench {
namespace {

constexpr char kVotersTopic[] = "voters";
constexpr size_t kWriters = 4;
constexpr Duration kPauseAfterError = std::chrono::milliseconds(2);

using Nodes = std::vector<int32_t>;

// Appends in a closed loop through the first node, and notes when appends are acknowledged.
class Writers {
 public:
  struct Span {
    uint64_t appends = 0;
    uint64_t errors = 0;
    Duration gap_max{0};
  };

  explicit Writers(const Scenario& scenario) : scenario_(scenario), last_(scenario.clock().Now()) {
    for (size_t i = 0; i < kWriters; ++i) {
      writers_.push_back(std::async(std::launch::async, [this] { Write(); }));
    }
  }
  ~Writers() {
    stopping_ = true;
    for (std::future<void>& writer : writers_) writer.get();
  }

  // The numbers since the last call. A gap that has not ended yet counts too.
  Span Take() {
    MutexLock lock(&mutex_);
    span_.gap_max = std::max(span_.gap_max, scenario_.clock().Now() - last_);
    return std::exchange(span_, Span());
  }

 private:
  void Write() {
    v1::LogService::Stub stub(scenario_.channel(0));
    v1::AppendRequest request;
    request.set_topic(kVotersTopic);
    request.set_partition(0);
    request.add_records()->set_value(ValueOf(256));
    while (!stopping_) {
      grpc::ClientContext context;
      SetDeadline(&context, std::chrono::seconds(30));
      v1::AppendResponse response;
      const bool committed = stub.Append(&context, request, &response).ok();
      Note(committed);
      if (!committed) Pause(kPauseAfterError);
    }
  }

  void Note(bool committed) {
    MutexLock lock(&mutex_);
    ++(committed ? span_.appends : span_.errors);
    if (!committed) return;
    const MonoTime now = scenario_.clock().Now();
    span_.gap_max = std::max(span_.gap_max, now - std::exchange(last_, now));
  }

  const Scenario& scenario_;
  std::atomic<bool> stopping_{false};
  Mutex mutex_;
  MonoTime last_ ABSL_GUARDED_BY(mutex_);
  Span span_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::future<void>> writers_;
};

// Returns when `nodes` are the committed voters.
void MoveTo(const Scenario& scenario, const Nodes& nodes) {
  v1::AlterQuorumRequest request;
  auto* topic = request.add_topics();
  topic->set_topic(kVotersTopic);
  auto* partition = topic->add_partitions();
  partition->set_partition(0);
  for (const int32_t node : nodes) partition->add_target_replicas()->set_node_id(node);
  scenario.Call(0, &v1::AdminService::Stub::AlterQuorum, request);
  const auto done = [&] {
    const auto quorum = scenario.Describe(0, kVotersTopic).partitions().at(0);
    std::set<int32_t> voters;
    for (const auto& voter : quorum.current_voters()) voters.insert(voter.node_id());
    return !quorum.moving() && voters == std::set<int32_t>(nodes.begin(), nodes.end());
  };
  scenario.Await("the new voters", done, std::chrono::milliseconds(50));
}

}  // namespace

nlohmann::json RunVoters(const Clock& clock, const System& system, Duration settle) {
  CHECK_EQ(system.addresses.size(), 5u) << "--addresses must name five nodes";
  const Scenario scenario(clock, system);
  scenario.Create(kVotersTopic, 1);
  Nodes present = {1};
  MoveTo(scenario, present);
  Writers writers(scenario);
  Pause(settle);
  nlohmann::json steps = nlohmann::json::array();
  // Both steps down remove the leader, because that is the slowest case.
  for (const Nodes& next : {Nodes{1, 2, 3}, Nodes{1, 2, 3, 4, 5}, Nodes{3, 4, 5}, Nodes{5}}) {
    (void)writers.Take();
    const MonoTime began = clock.Now();
    MoveTo(scenario, next);
    const Duration took = clock.Now() - began;
    // The pause belongs to the step, because the preferred leader may take over in it.
    Pause(settle);
    const Writers::Span span = writers.Take();
    steps.push_back({{"from", present.size()},
                     {"to", next.size()},
                     {"seconds", Seconds(took)},
                     {"appends", span.appends},
                     {"errors", span.errors},
                     {"gap_ms", 1000 * Seconds(span.gap_max)}});
    present = next;
  }
  return {{"run", "voters"}, {"system", system.name}, {"writers", kWriters}, {"steps", steps}};
}

}  // namespace quorum::bench
