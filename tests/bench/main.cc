// quorum_bench: the load generator of ./dev bench. Each start of the program makes one run, and
// prints the result as one line of JSON. Lines before it announce events of the run.

#include <gflags/gflags.h>
#include <glog/logging.h>

#include <chrono>
#include <cmath>
#include <csignal>
#include <iostream>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/system_clock.h"
#include "tests/bench/echo.h"
#include "tests/bench/jobs.h"
#include "tests/bench/runs.h"

DEFINE_string(system, "quorum", "quorum; for load also echo, and for gap also etcd.");
DEFINE_string(addresses, "",
              "HOST:PORT of the servers, separated by commas, in order of node ids.");
DEFINE_string(pids, "", "Process ids of the servers, in the same order.");
DEFINE_string(metrics, "", "IPV4:PORT of the servers' Prometheus pages.");
DEFINE_string(sync_counters, "", "Names of the counters for syncs on these pages.");
DEFINE_string(data_dir, "", "A folder on the device that the servers write to.");
DEFINE_uint64(outstanding, 1, "load: number of calls that are open at the same time.");
DEFINE_uint64(records, 1, "load: records in a batch.");
DEFINE_uint64(value_bytes, 256, "load: size of a value. The key has 8 more bytes.");
DEFINE_uint64(channels, 4, "load: connections to a node; not more than --outstanding.");
DEFINE_double(warmup_seconds, 1, "load: time at the beginning that does not count.");
DEFINE_double(seconds, 5, "load, fsync, idle: length of the measured part.");
DEFINE_uint64(calls, 0, "load: the measured part also ends after so many calls; 0 for no limit.");
DEFINE_string(topic, "bench", "load, idle, gap: the topic, which is created if it is missing.");
DEFINE_uint32(partitions, 1, "load, idle: partitions of the topic.");
DEFINE_string(client, "append",
              "load: append, idempotent, batch or producer (tests/bench/runs.h).");
DEFINE_uint64(tails, 1000, "tails: number of tails.");
DEFINE_double(settle_seconds, 5, "idle: pause before the measured part.");
DEFINE_bool(freeze, false, "gap: the leader gets SIGSTOP instead of SIGKILL.");
DEFINE_uint64(errors_max, 100, "load: the run fails after so many failed calls.");
DEFINE_uint64(bytes, 4096, "fsync: size of an append.");
DEFINE_string(listen_address, "", "echo-server: HOST:PORT at which it serves.");
DEFINE_uint32(rate, 0, "load: calls a second. A load without a rate is a closed loop.");

namespace quorum::bench {
namespace {

constexpr char kUsage[] =
    "usage: quorum_bench (load | tails | fsync | idle | gap | jobs | echo-server) [FLAGS]; "
    "see --help";

Duration Span(double seconds) { return std::chrono::nanoseconds(std::llround(seconds * 1e9)); }

std::vector<std::string> List(const std::string& text) {
  return absl::StrSplit(text, ',', absl::SkipEmpty());
}

System SystemFromFlags() {
  System system;
  system.name = FLAGS_system;
  system.addresses = List(FLAGS_addresses);
  CHECK(!system.addresses.empty()) << "--addresses is required";
  for (const std::string& word : List(FLAGS_pids)) {
    int pid = 0;
    CHECK(absl::SimpleAtoi(word, &pid) && pid > 1) << "--pids: " << word;
    system.subjects.pids.push_back(pid);
  }
  system.subjects.metrics = List(FLAGS_metrics);
  system.subjects.sync_counters = List(FLAGS_sync_counters);
  system.subjects.data_dir = FLAGS_data_dir;
  return system;
}

LoadSpec LoadFromFlags() {
  LoadSpec spec;
  spec.outstanding = FLAGS_outstanding;
  spec.shape.records = FLAGS_records;
  spec.shape.value_bytes = FLAGS_value_bytes;
  spec.channels = FLAGS_channels;
  spec.loop.warmup = Span(FLAGS_warmup_seconds);
  spec.loop.time_max = Span(FLAGS_seconds);
  spec.loop.calls_max = FLAGS_calls;
  spec.loop.errors_max = FLAGS_errors_max;
  spec.topic = FLAGS_topic;
  spec.partitions = FLAGS_partitions;
  spec.rate = FLAGS_rate;
  const std::map<std::string, Way> ways = {{"append", Way::kAppend},
                                           {"idempotent", Way::kIdempotent},
                                           {"batch", Way::kAppendBatch},
                                           {"producer", Way::kProducer}};
  CHECK_EQ(ways.count(FLAGS_client), 1u) << "--client is append, idempotent, batch or producer";
  spec.way = ways.at(FLAGS_client);
  CHECK(spec.outstanding > 0 && spec.shape.records > 0 && spec.channels > 0 && spec.partitions > 0)
      << "--outstanding, --records, --channels and --partitions are at least 1";
  return spec;
}

nlohmann::json Run(const std::string& verb, const Clock& clock) {
  if (verb == "load") return RunLoad(clock, SystemFromFlags(), LoadFromFlags());
  if (verb == "fsync") {
    return RunSyncFloor(clock, {FLAGS_data_dir, FLAGS_bytes, Span(FLAGS_seconds)});
  }
  if (verb == "idle") {
    return RunIdle(
        clock, SystemFromFlags(),
        {FLAGS_topic, FLAGS_partitions, Span(FLAGS_settle_seconds), Span(FLAGS_seconds)});
  }
  if (verb == "gap") {
    return RunGap(clock, SystemFromFlags(), FLAGS_topic, FLAGS_freeze ? SIGSTOP : SIGKILL);
  }
  if (verb == "tails") {
    return RunTails(clock, SystemFromFlags(), FLAGS_topic, FLAGS_partitions, FLAGS_tails);
  }
  return nullptr;
}

int Main(const std::string& verb) {
  if (verb == "echo-server") {
    EchoServer(FLAGS_listen_address).Wait();
    return 0;
  }
  const SystemClock clock;
  if (verb == "jobs") {
    ServeJobs(clock, SystemFromFlags().addresses, std::cin, std::cout);
    return 0;
  }
  nlohmann::json result = Run(verb, clock);
  if (result.is_null()) {
    std::cerr << kUsage << "\n";
    return 2;
  }
  std::cout << result.dump() << std::endl;
  return 0;
}

}  // namespace
}  // namespace quorum::bench

int main(int argc, char** argv) {
  gflags::SetUsageMessage(quorum::bench::kUsage);
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  FLAGS_logtostderr = true;
  google::InitGoogleLogging(argv[0]);
  return quorum::bench::Main(argc == 2 ? argv[1] : "");
}
