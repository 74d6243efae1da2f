#include "tests/bench/jobs.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <iostream>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <thread>
#include <utility>
#include <variant>

#include "base/check.h"
#include "client/consume.h"
#include "client/consumer.h"
#include "client/keyed_table.h"
#include "client/kv.h"
#include "client/producer.h"
#include "client/quorum_client.h"
#include "tests/bench/runs.h"
#include "tests/bench/workload.h"

namespace quorum::bench {
namespace {

constexpr Duration kJobTimeMax = std::chrono::seconds(180);
constexpr Duration kOutageRest = std::chrono::milliseconds(20);

struct Job {
  std::string verb, topic, group;
  size_t count = 0, callers = 0, keys = 0, bytes = 0;
  double interval = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Job, verb, topic, group, count, callers, keys, bytes, interval)

void ExpectCommitted(const client::AppendOutcome& outcome) {
  CHECK(std::holds_alternative<client::Committed>(outcome)) << "an append has failed";
}

// Keeps the handles of each topic, as a program does.
class Library {
 public:
  Library(const Clock& clock, client::ClientOptions options)
      : clock_(clock), client_(std::move(options)), producer_(client_) {
    for (size_t number = 0; number < 10'000; ++number) keys_.push_back(KeyOf(number));
  }

  nlohmann::json Work(Job job) {
    job_ = std::move(job);
    records_ = first_records_ = 0;
    longest_ = Duration(0);
    const MonoTime began = clock_.Now();
    Dispatch(kvs_.try_emplace(job_.topic, client_, job_.topic).first->second);
    const double seconds = SecondsOf(clock_.Now() - began);
    const bool is_backlog = first_records_ > 0 && first_records_ < records_;
    const auto timed = static_cast<double>(records_ - (is_backlog ? first_records_ : 0));
    return {{"records", records_.load()},
            {"seconds", seconds},
            {"records_per_second", timed / (is_backlog ? SecondsOf(last_ - first_) : seconds)},
            {"longest_ms", 1000 * SecondsOf(longest_)}};
  }

 private:
  // Gets its number, and returns its records.
  using Call = std::function<size_t(size_t)>;

  void Dispatch(const client::KV& kv) {
    const Call put = [&](size_t number) { return kv.Put(Key(number), Value(number)).ok(); };
    const Call get = [&](size_t number) {
      const auto entry = kv.Get(Key(number));
      return entry.ok() && entry.value().has_value();
    };
    if (job_.verb == "send") return Send();
    if (job_.verb == "tail") return Tail();
    if (job_.verb == "group") return Consume();
    const std::map<std::string, Call> calls = {
        {"wait", [&](size_t number) { return Append(number); }},
        {"table", [&](size_t) { return LoadTable(); }},
        {"list", [&](size_t) { return kv.List("k").value().size(); }},
        {"get", get},
        {"put", put},
        {"outage", [&](size_t number) { return Outlast(number % 2 ? get : put, number); }}};
    MakeCalls(calls.at(job_.verb));
  }

  const std::string& Key(size_t number) const { return keys_[number % job_.keys]; }

  // A part of shared random bytes, because a new value would cost as much as its send.
  std::string Value(size_t number) const {
    return noise_.substr(number * job_.bytes % (noise_.size() - job_.bytes), job_.bytes);
  }

  client::AppendSpec Spec(size_t number) const {
    client::AppendSpec spec{{job_.topic, 0}, {}};
    spec.records.push_back(client::RecordOf(Key(number), Value(number)));
    return spec;
  }

  void MakeCalls(const Call& call) {
    std::atomic<size_t> next = 0;
    std::vector<std::thread> callers(job_.callers);
    for (std::thread& caller : callers) {
      caller = std::thread([&] {
        for (size_t number = next++; number < job_.count; number = next++) records_ += call(number);
      });
    }
    for (std::thread& caller : callers) caller.join();
  }

  void Send() {
    for (; records_ < job_.count; ++records_) producer_.Append(Spec(records_), ExpectCommitted);
    CHECK(producer_.Flush(kJobTimeMax));
  }

  size_t Append(size_t number) {
    ExpectCommitted(producer_.AppendAndWait(Spec(number)));
    return 1;
  }

  size_t LoadTable() {
    client::KeyedTable table(client_, {job_.topic, 0});
    CHECK(table.Sync(kJobTimeMax).ok());
    return table.state().rows.size();
  }

  size_t Outlast(const Call& call, size_t number) {
    std::this_thread::sleep_for(kOutageRest);
    const MonoTime began = clock_.Now();
    while (call(number) == 0) std::this_thread::sleep_for(kOutageRest);
    const Duration wait = clock_.Now() - began;
    for (Duration longest = longest_; longest < wait;) {
      if (longest_.compare_exchange_weak(longest, wait)) break;
    }
    return 1;
  }

  // Counts a batch of a backlog.
  void Read(size_t records) {
    last_ = clock_.Now();
    if (records_ == 0) {
      first_ = last_;
      first_records_ = records;
    }
    records_ += records;
  }

  void Tail() {
    client::Consumer consumer(client_);
    client::TailSpec spec{{job_.topic, 0}};
    spec.until_high_watermark = true;
    consumer.Add(spec);
    for (;;) {
      const client::TailEvent event = consumer.Next(kJobTimeMax).value().event;
      if (const auto* batch = std::get_if<client::TailRecords>(&event)) Read(batch->records.size());
      CHECK(!std::holds_alternative<client::TailFailure>(event)) << "a tail has failed";
      if (std::holds_alternative<client::TailEnd>(event)) return;
    }
  }

  void Consume() {
    client::ConsumeOptions options;
    options.until_end = true;
    options.store_interval =
        std::chrono::duration_cast<Duration>(std::chrono::duration<double>(job_.interval));
    const auto handle = [this](const client::Batch& batch) {
      Read(batch.records().size());
      return std::nullopt;
    };
    const auto error = client::Consume(client_, job_.topic, job_.group, options, handle);
    CHECK(!error.has_value()) << error->message;
  }

  const Clock& clock_;
  client::QuorumClient client_;
  client::Producer producer_;
  std::map<std::string, client::KV> kvs_;
  std::vector<std::string> keys_;
  const std::string noise_ = RandomValue(size_t{2} << 20);

  Job job_;
  std::atomic<size_t> records_ = 0;
  std::atomic<Duration> longest_ = Duration(0);
  // The rate of a backlog runs from its first batch to its last.
  size_t first_records_ = 0;
  MonoTime first_, last_;
};

}  // namespace

void ServeJobs(const Clock& clock, const std::vector<std::string>& addresses, std::istream& orders,
               std::ostream& answers) {
  client::ClientOptions options;
  options.bootstrap = addresses;
  Library library(clock, std::move(options));
  for (std::string line; std::getline(orders, line);) {
    answers << library.Work(nlohmann::json::parse(line).get<Job>()).dump() << '\n' << std::flush;
  }
}

}  // namespace quorum::bench
