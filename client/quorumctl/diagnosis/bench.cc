// `quorumctl bench` owns its topic. The name is random, the creation fails if the name is taken,
// and the appends and the deletion name the topic's id. So no topic of a user is ever touched.

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/quorumctl/diagnosis/bench_load.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/check.h"
#include "service/base/text/byte_source.h"

namespace quorum::client::quorumctl {
namespace {

constexpr std::array<std::pair<const char*, double>, 5> kBenchShares = {
    {{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p999", 0.999}, {"max", 1}}};

TopicSpec BenchTopic(const Bench& command, const ClusterDescription& cluster) {
  uint64_t number = 0;
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof(number)), 1);
  TopicSpec spec{absl::StrCat(command.prefix, absl::Hex(number, absl::kZeroPad16)),
                 command.partitions, command.replicas};
  // A long run must not fill the disks, and a killed one must not leave its records for long.
  if (cluster.format_level() > 0) {
    constexpr uint64_t kMebibyte = 1 << 20;
    const std::string bytes =
        absl::StrCat(std::min<uint64_t>(512 * kMebibyte / command.partitions, 64 * kMebibyte));
    spec.config = {{"cleanup.policy", "delete"},
                   {"retention.bytes", bytes},
                   {"retention.ms", "600000"},
                   {"segment.bytes", bytes}};
  }
  return spec;
}

// Returns false, and tells the user, if the topic may still exist.
bool RemoveBenchTopic(const std::string& name, std::optional<uint64_t> id, const Session& session) {
  session.ShowProgress("deleting " + name, 1, 1);
  Result<uint64_t> deleted = session.admin.DeleteTopic(name, id, session.Call());
  // The client does not repeat a change whose outcome is unknown, but this one is safe.
  if (!deleted.ok() && MayHaveHappened(deleted.error())) {
    deleted = session.admin.DeleteTopic(name, id, session.Call());
  }
  session.ClearProgress();
  if (deleted.ok() || deleted.error().reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
    return true;
  }
  session.Explain(absl::StrCat("bench: its topic ", name, " may still exist"),
                  WhyLine(deleted.error()), "delete it later: quorumctl topic delete " + name);
  return false;
}

void TellBenchResult(const Bench& command, const Topic& topic, const BenchResult& result,
                     bool whole, const Session& session) {
  // The last append at a rate is due before the end.
  const bool paced = whole && command.rate.has_value();
  const double seconds =
      std::chrono::duration<double>(paced ? std::max(result.time, command.duration) : result.time)
          .count();
  const uint64_t appends = result.latencies.count();
  const uint64_t records = appends * command.batch;
  const double rate = static_cast<double>(records) / seconds;
  const double byte_rate = rate * static_cast<double>(command.size);
  Json json = {{"topic", topic.name()},
               {"partitions", command.partitions},
               {"replicas", topic.replica_count()},
               {"writers", command.writers},
               {"batch", command.batch},
               {"size", command.size},
               {"complete", whole},
               {"seconds", seconds},
               {"appends", absl::StrCat(appends)},
               {"records", absl::StrCat(records)},
               {"recordsPerSecond", rate},
               {"bytesPerSecond", byte_rate}};
  std::string latency;
  for (const auto& [name, share] : kBenchShares) {
    const double time = result.latencies.Milliseconds(share);
    json["latencyMs"][name] = time;
    absl::StrAppendFormat(&latency, "%s%s %.2f ms", latency.empty() ? "" : ", ", name, time);
  }
  session.Tell(
      json, absl::StrFormat("load:    %s, %s of %d B in an append, %s with %s\n"
                            "done:    %s in %.1f s%s\nrate:    %.0f records/s, %s/s\nlatency: %s",
                            Counted(command.writers, "writer"), Counted(command.batch, "record"),
                            command.size, Counted(command.partitions, "partition"),
                            Counted(topic.replica_count(), "replica"), Counted(records, "record"),
                            seconds, whole ? "" : ", and stopped early", rate, RoughSize(byte_rate),
                            latency));
  if (paced && static_cast<double>(appends) / seconds < 0.95 * *command.rate) {
    session.Warn("the rate was not reached, so the latency includes the wait for a free writer");
  }
}

}  // namespace

ExitCode RunVerb(const Bench& command, Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok())
    return session.Fail(CallKind::kRead, "bench", cluster.error(), "quorumctl doctor");
  const TopicSpec spec = BenchTopic(command, cluster.value());
  session.need = {v1::ACCESS_ROLE_MANAGE, command.prefix + "*"};
  // The load polls for the signal, so there is nothing to wake.
  text::StreamSource unread(session.streams.in);
  const StopSignals signals(unread);
  const Result<Topic> topic = session.admin.CreateTopic(spec, session.Call());
  if (!topic.ok()) {
    const ExitCode code = session.Fail(CallKind::kChange, "bench: create its topic " + spec.name,
                                       topic.error(), "quorumctl topic list");
    if (MayHaveHappened(topic.error())) RemoveBenchTopic(spec.name, std::nullopt, session);
    return code;
  }
  const BenchResult result =
      RunBenchLoad(command, topic.value(), session, [&signals] { return signals.came(); });
  const bool whole = !signals.came() && !result.failure.has_value();
  // Before the output, because a closed pipe ends the process.
  const bool removed = RemoveBenchTopic(spec.name, topic.value().topic_id(), session);
  if (result.latencies.count() > 0) TellBenchResult(command, topic.value(), result, whole, session);
  if (!result.failure.has_value()) return removed ? ExitCode::kDone : ExitCode::kFailed;
  const Refused* const refused = std::get_if<Refused>(&*result.failure);
  session.Explain("bench: an append has failed",
                  refused != nullptr ? refused->error : std::get<Unknown>(*result.failure).error,
                  "find the cause: quorumctl doctor");
  return ExitCodeOf(*result.failure);
}

}  // namespace quorum::client::quorumctl
