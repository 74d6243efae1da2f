// `quorumctl bench` owns its topic. The name is random, the creation fails if the name is taken,
// and the appends and the deletion name the topic's id. So no topic of a user is ever touched.

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/check.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "base/system_clock.h"
#include "base/text/byte_source.h"
#include "base/text/quantities.h"
#include "base/topics/topic_name.h"
#include "client/producer.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/quorumctl/diagnosis/latencies.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBenchHelp[] = R"(Measure the throughput and latency of appends.

Examples:
  quorumctl bench
  quorumctl bench --writers=1 --duration=5s
  quorumctl bench --rate=2000 --size=1KiB -o json | jq .latencyMs.p99

The topic:
  - The command creates a topic with a random name, appends random bytes, and deletes the topic,
    even after Ctrl-C. Only SIGKILL or a failed deletion leaves the topic behind.
  - The topic retains 10 minutes or about 1 GiB.
  - The command needs the manage role on 'quorumctl-bench-*', or on the names of --prefix.

The load:
  - Use --rate on a cluster in production. The command touches no other topic, but slows other
    clients.
  - With --rate, latency counts from the scheduled send time.
  - The limits are 1 MB per record, 4 MB per append, and 1 GiB in flight.)";

// The defaults of a node's --record-bytes-max and --batch-bytes-max, less the framing.
constexpr int64_t kBenchValueBytesMax = 1'000'000;
constexpr uint64_t kBenchAppendBytesMax = 4'000'000;
constexpr uint64_t kBenchFramingBytes = 16;
constexpr uint64_t kBenchMemoryMax = uint64_t{1} << 30;

std::optional<size_t> ParseValueSize(const std::string& text) {
  const int64_t size = text::ParseSize(text).value_or(-1);
  if (size < 0 || size > kBenchValueBytesMax) return std::nullopt;
  return static_cast<size_t>(size);
}

std::optional<std::string> ParseTopicPrefix(const std::string& text) {
  const std::string name = text + std::string(16, '0');
  const bool good = topics::FindTopicNameFault(name).empty() && !topics::IsInternalTopicName(name);
  return good ? ParseNonEmpty(text) : std::nullopt;
}

struct Bench : Command {
  Duration duration = Duration(0);
  uint32_t writers = 0;
  std::optional<uint32_t> rate;
  size_t size = 0;
  uint32_t batch = 0;
  uint32_t partitions = 0;
  std::optional<uint32_t> replicas;
  std::string prefix;

  void Declare(Options& options) override {
    options.Time("--duration", &duration, "How long to append").Default("10s");
    options.Number("--writers", &writers, 1, 100'000, "Appends in flight").Default("64");
    options.Number("--rate", &rate, 1, 10'000'000, "Appends per second; default: no limit");
    options
        .Value("--size", &size, ParseValueSize, "a size of at most 1MB, such as 100 or 4KiB",
               "Bytes per record")
        .Default("100");
    options.Number("--batch", &batch, 1, 10'000, "Records per append").Default("1");
    options.Number("--partitions", &partitions, 1, 1000, "Partitions of the topic").Default("3");
    options.Number("--replicas", &replicas, 1, 1000, "Replication factor; default as topic create");
    options
        .Value("--prefix", &prefix, ParseTopicPrefix, "a topic name prefix, such as shop-bench-",
               "Prefix of the topic's name")
        .Default("quorumctl-bench-");
  }
  std::string Check(const Globals&) override {
    const uint64_t append_bytes = batch * (size + kBenchFramingBytes);
    if (append_bytes > kBenchAppendBytesMax) return "--batch times --size must stay below 4MB";
    if (append_bytes * writers <= kBenchMemoryMax) return "";
    return "--writers times --batch times --size must stay below 1GiB";
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_MANAGE, prefix + "*"}; }
  ExitCode Run(Session& session) override;
};

constexpr std::array<std::pair<const char*, double>, 5> kBenchShares = {
    {{"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p999", 0.999}, {"max", 1}}};

struct BenchResult {
  // One for each committed append. With a rate it counts from the time at which the append was due,
  // so that a pause of the cluster shows in all the appends that it has delayed.
  Latencies latencies;
  // From the first append to the last commit.
  Duration time = Duration::zero();
  // The first append that was not committed. It ends the run.
  std::optional<AppendOutcome> failure;
};

// How often the loop looks for a signal, and draws its progress.
constexpr Duration kBenchTick = std::chrono::milliseconds(100);
// Values are cut from so many random bytes, so that no compression on their way helps.
constexpr size_t kBenchNoiseBytes = size_t{4} << 20;

ProducerOptions BenchProducerOptions(const Topic& topic, Duration timeout) {
  ProducerOptions options;
  // The number of writers is the limit. A wait for room would not notice a signal.
  options.buffer_bytes_max = SIZE_MAX / 2;
  options.timeout = timeout;
  options.topic_ids[topic.name()] = topic.topic_id();
  return options;
}

// Appends through a Producer, as a user's program would. The first append to each partition is not
// measured, because it waits for the leader election. Run returns soon after `stopped` becomes
// true.
class BenchLoad {
 public:
  BenchLoad(const Bench& command, const Topic& topic, const Session& session,
            const std::function<bool()>& stopped)
      : command_(command),
        topic_(topic),
        session_(session),
        stopped_(stopped),
        producer_(session.client, BenchProducerOptions(topic, session.timeout)) {
    noise_.resize(kBenchNoiseBytes);
    for (char& byte : noise_) byte = static_cast<char>(prng_.Next());
  }

  // A stopped run does not wait for its open appends.
  ~BenchLoad() { producer_.Close(Duration::zero()); }

  BenchResult Run() {
    session_.ShowProgress("waiting for the leaders of " + topic_.name(), 0, 1);
    for (uint32_t index = 0; index < command_.partitions; ++index) {
      if (Await(command_.writers - 1, MonoTime::min())) Send(index, std::nullopt);
    }
    if (Await(0, MonoTime::min())) Measure();
    MutexLock lock(&mutex_);
    result_.time = result_.latencies.count() == 0 ? Duration::zero() : last_commit_ - *began_;
    return result_;
  }

 private:
  void Measure() {
    began_ = clock_.Now();
    const MonoTime end = *began_ + command_.duration;
    for (int64_t sent = 0;; ++sent) {
      MonoTime due = *began_;
      if (command_.rate.has_value()) {
        const std::chrono::duration<double> after(static_cast<double>(sent) / *command_.rate);
        due += std::chrono::duration_cast<Duration>(after);
      }
      if (due >= end || !Await(command_.writers - 1, due)) break;
      const MonoTime now = clock_.Now();
      if (now >= end && sent > 0) break;
      Send(static_cast<uint32_t>(sent % command_.partitions),
           command_.rate.has_value() ? due : now);
    }
    Await(0, MonoTime::min());
  }

  // Waits until at most `open_max` appends are open and `due` has come. Returns false after a
  // signal or a failure.
  bool Await(size_t open_max, MonoTime due) {
    for (;;) {
      const MonoTime now = clock_.Now();
      if (now >= draw_at_) Draw(now);
      MutexLock lock(&mutex_);
      if (stopped_() || result_.failure.has_value()) return false;
      if (open_ <= open_max && now >= due) return true;
      changed_.WaitFor(&mutex_, now < due ? std::min(kBenchTick, due - now) : kBenchTick);
    }
  }

  void Draw(MonoTime now) {
    draw_at_ = now + kBenchTick;
    if (!began_.has_value() || now == *began_ || !session_.streams.err_is_terminal) return;
    const Duration spent = now - *began_;
    std::string text;
    {
      MutexLock lock(&mutex_);
      const Latencies& latencies = result_.latencies;
      const auto records = static_cast<double>(latencies.count() * command_.batch);
      text = absl::StrFormat("%.0f records/s, p50 %.2f ms, p99 %.2f ms",
                             records / std::chrono::duration<double>(spent).count(),
                             latencies.Milliseconds(0.5), latencies.Milliseconds(0.99));
    }
    session_.ShowProgress(text, static_cast<uint64_t>(spent.count()),
                          static_cast<uint64_t>(command_.duration.count()));
  }

  // Measures the append from `since`, if that is given.
  void Send(uint32_t partition, std::optional<MonoTime> since) {
    AppendSpec spec{{topic_.name(), partition}, {}};
    for (uint32_t i = 0; i < command_.batch; ++i) {
      const size_t from = prng_.Below(noise_.size() - command_.size);
      spec.records.push_back(RecordOf(noise_.substr(from, command_.size)));
    }
    {
      MutexLock lock(&mutex_);
      ++open_;
    }
    producer_.Append(std::move(spec), [this, since](AppendOutcome outcome) {
      const MonoTime now = clock_.Now();
      MutexLock lock(&mutex_);
      --open_;
      if (!std::holds_alternative<Committed>(outcome)) {
        if (!result_.failure.has_value()) result_.failure = std::move(outcome);
      } else if (since.has_value()) {
        result_.latencies.Add(now - *since);
        last_commit_ = now;
      }
      changed_.NotifyOne();
    });
  }

  const Bench& command_;
  const Topic& topic_;
  const Session& session_;
  const std::function<bool()>& stopped_;
  const SystemClock clock_{};
  Prng prng_{1};
  std::string noise_;
  std::optional<MonoTime> began_;
  MonoTime draw_at_ = MonoTime::min();

  Mutex mutex_;
  CondVar changed_;
  size_t open_ ABSL_GUARDED_BY(mutex_) = 0;
  MonoTime last_commit_ ABSL_GUARDED_BY(mutex_);
  BenchResult result_ ABSL_GUARDED_BY(mutex_);
  Producer producer_;
};

TopicSpec BenchTopic(const Bench& command) {
  uint64_t number = 0;
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof(number)), 1);
  TopicSpec spec{absl::StrCat(command.prefix, absl::Hex(number, absl::kZeroPad16)),
                 command.partitions, command.replicas};
  // A long run must not fill the disks, and a killed one must not leave its records for long.
  constexpr uint64_t kMebibyte = 1 << 20;
  const std::string bytes =
      absl::StrCat(std::min<uint64_t>(512 * kMebibyte / command.partitions, 64 * kMebibyte));
  spec.config = {{"cleanup.policy", "delete"},
                 {"retention.bytes", bytes},
                 {"retention.ms", "600000"},
                 {"segment.bytes", bytes}};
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
                  WhyLine(deleted.error()), "delete it later: " + Suggest("topic delete", {name}));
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

ExitCode Bench::Run(Session& session) {
  const TopicSpec spec = BenchTopic(*this);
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
      BenchLoad(*this, topic.value(), session, [&signals] { return signals.came(); }).Run();
  const bool whole = !signals.came() && !result.failure.has_value();
  // Before the output, because a closed pipe ends the process.
  const bool removed = RemoveBenchTopic(spec.name, topic.value().topic_id(), session);
  if (result.latencies.count() > 0) TellBenchResult(*this, topic.value(), result, whole, session);
  if (!result.failure.has_value()) return removed ? ExitCode::kDone : ExitCode::kFailed;
  const Refused* const refused = std::get_if<Refused>(&*result.failure);
  session.Explain("bench: an append failed",
                  refused != nullptr ? refused->error : std::get<Unknown>(*result.failure).error,
                  "find the cause: quorumctl doctor");
  return ExitCodeOf(*result.failure);
}

const Verb<Bench> kBenchVerb("bench", kBenchHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
