// A seed can fail in three ways: an oracle reports a violation, the product logs an error, or a
// CHECK of the product fails. The third way ends the process. glog then calls a handler, which
// prints the same report as for the other two.
//
// Some seeds run twice. Everything in a run comes from the seed, so both runs must have the same
// hash. Different hashes mean that the code depends on something else, for example on addresses in
// memory, and that a failure could not be reproduced.

#include "tests/sim/seed_run.h"

#include <glog/logging.h>

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "tests/sim/world/sim_cluster.h"
#include "tests/sim/world/sim_options.h"

namespace quorum::sim {
namespace {

// The run in progress. It is global because glog calls OnFatal without arguments.
struct Current {
  const SeedRequest* request = nullptr;
  const SimCluster* cluster = nullptr;
};
Current current;

void PrintReport(const std::string& what) {
  std::cout << std::flush;
  current.cluster->PrintTail(std::cout);
  std::cout << Describe(DrawOptions(current.request->seed)) << '\n'
            << "FAILED seed " << current.request->seed << ": " << what << '\n'
            << "again: ./dev sim --from=" << current.request->seed << " --seeds=1";
  if (!current.request->plant.empty()) std::cout << " --plant=" << current.request->plant;
  std::cout << std::endl;
}

// glog calls this after it has printed the message of the CHECK.
__attribute__((noreturn)) void OnFatal() {
  if (current.cluster != nullptr) {
    PrintReport("a CHECK of the product failed, see above");
    std::cout << "0 passed, 1 failed" << std::endl;
  }
  std::_Exit(EXIT_FAILURE);
}

// Keeps the first error that the product logs. Such an error fails the seed even if the product
// recovers from it.
class ErrorCounter : public google::LogSink {
 public:
  ErrorCounter() {
    google::InstallFailureFunction(OnFatal);
    google::AddLogSink(this);
  }
  ~ErrorCounter() override { google::RemoveLogSink(this); }

  void send(google::LogSeverity severity, const char*, const char*, int, const struct ::tm*,
            const char* message, size_t size) override {
    if (severity < google::GLOG_ERROR || !first_.empty()) return;
    first_.assign(message, size);
  }

  const std::string& first() const { return first_; }

 private:
  std::string first_;
};

// Returns the hash of the run. `error` says what was wrong, and is empty if nothing was.
uint64_t RunOnce(const SeedRequest& request, Statistics* statistics, std::string* error) {
  ErrorCounter errors;
  SimCluster cluster(DrawOptions(request.seed), statistics, request.verbose ? &std::cout : nullptr);
  current = Current{&request, &cluster};
  cluster.Run();
  *error = cluster.failure();
  if (error->empty() && !errors.first().empty()) {
    *error = absl::StrCat("the product logged an error: ", errors.first());
  }
  if (!error->empty()) PrintReport(*error);
  current = Current{};
  return cluster.hash();
}

}  // namespace

bool RunSeed(const SeedRequest& request, Statistics* statistics) {
  statistics->Add(Counter::kSeeds);
  std::string error;
  const std::clock_t before = std::clock();
  const uint64_t hash = RunOnce(request, statistics, &error);
  const double seconds = static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC;
  statistics->AddCost(std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds)));
  if (request.print_hash) std::cout << "hash " << request.seed << ' ' << hash << std::endl;
  if (!error.empty()) return false;
  if (!request.replay) return true;
  statistics->Add(Counter::kReplayedSeeds);
  // The second run must not count in the statistics.
  Statistics ignored;
  const uint64_t again = RunOnce(request, &ignored, &error);
  if (!error.empty()) return false;
  if (again == hash) return true;
  std::cout << "FAILED seed " << request.seed << ": two runs differ: " << hash << " and " << again
            << std::endl;
  return false;
}

}  // namespace quorum::sim
