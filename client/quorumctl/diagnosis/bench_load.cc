#include "client/quorumctl/diagnosis/bench_load.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <variant>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_format.h"
#include "client/producer.h"
#include "service/base/mutex.h"
#include "service/base/prng.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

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
  // Last, because its destructor runs the callbacks of the open appends.
  Producer producer_;
};

}  // namespace

BenchResult RunBenchLoad(const Bench& command, const Topic& topic, const Session& session,
                         const std::function<bool()>& stopped) {
  return BenchLoad(command, topic, session, stopped).Run();
}

}  // namespace quorum::client::quorumctl
