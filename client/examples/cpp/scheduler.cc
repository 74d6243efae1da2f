// The scheduler of docs/tutorial.md: it gives each job to one worker, and any number of copies
// share the work. The key NAME is a job, and the key NAME/worker is its decision.
//
//   scheduler 127.0.0.1:7101,127.0.0.1:7102 pod-a

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>

#include "client/bootstrap.h"
#include "client/lead.h"
#include "client/quorum_client.h"

namespace {

using quorum::client::AppendOutcome;
using quorum::client::Error;
using quorum::client::Refused;
using quorum::client::Shard;
using quorum::client::Unknown;

constexpr std::string_view kSuffix = "/worker";

volatile std::sig_atomic_t stopping = 0;

bool IsDecision(std::string_view key) {
  return key.size() >= kSuffix.size() && key.substr(key.size() - kSuffix.size()) == kSuffix;
}

// Runs while this copy owns the shard.
void Schedule(Shard& shard) {
  std::map<std::string, int> load = {{"ant", 0}, {"bee", 0}, {"cat", 0}};
  std::set<std::string> keys;
  for (const auto& [key, row] : shard.table().rows) {
    if (!IsDecision(key)) keys.insert(key);
    if (IsDecision(key) && load.count(row.value) > 0) ++load[row.value];
  }
  for (; shard.state() == Shard::State::kOwned; keys = shard.AwaitChanges()) {
    for (const std::string& job : keys) {
      const std::string decision = job + std::string(kSuffix);
      if (IsDecision(job) || shard.Find(job) == nullptr || shard.Find(decision) != nullptr)
        continue;
      auto& [worker, jobs] =
          *std::min_element(load.begin(), load.end(),
                            [](const auto& a, const auto& b) { return a.second < b.second; });
      const AppendOutcome outcome = shard.Put(decision, worker);
      if (const auto* refused = std::get_if<Refused>(&outcome)) return shard.Fail(refused->error);
      if (const auto* unknown = std::get_if<Unknown>(&outcome)) return shard.Fail(unknown->error);
      ++jobs;
      std::fprintf(stderr, "shard %u: %s goes to %s\n", shard.grant().partition.index, job.c_str(),
                   worker.c_str());
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  const auto bootstrap = quorum::client::ParseBootstrap(argc == 3 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::fputs("usage: scheduler HOST:PORT,... MEMBER\n", stderr);
    return 2;
  }
  for (const int signal : {SIGINT, SIGTERM}) std::signal(signal, [](int) { stopping = 1; });
  quorum::client::ClientOptions options;
  options.bootstrap = *bootstrap;
  const quorum::client::QuorumClient client(options);

  quorum::client::LeadOptions lead;
  lead.member = argv[2];
  lead.follow = true;
  lead.restart_on_error = true;
  lead.leave_on_hang = true;
  lead.on_error = [](uint32_t partition, const Error& error) {
    std::fprintf(stderr, "shard %u: %s\n", partition, error.ToString().c_str());
  };
  quorum::client::Member member(client, "jobs", lead, Schedule);
  while (!member.AwaitEnd(std::chrono::milliseconds(100))) {
    if (stopping != 0) member.Leave();
  }
  const std::optional<Error> error = member.Wait();
  if (error.has_value()) std::fprintf(stderr, "%s\n", error->ToString().c_str());
  return error.has_value() ? 1 : 0;
}
