// The verbs that examine a cluster: doctor, console and bench.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "service/base/text/quantities.h"
#include "service/base/topics/topic_name.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kDoctorHelp[] = R"(Check the cluster, and say what helps against each problem.

Examples:
  quorumctl doctor
  quorumctl doctor -o json | jq -r '.findings[].summary'
  quorumctl doctor --bundle=quorum-bundle.json

It checks the nodes, versions, clocks, sync times, room, links in both directions, racks, partitions
and certificates. It changes nothing, and needs the role observe. A bundle also has the flags,
metrics and last warnings of each node. It names hosts, paths and topics, but holds no record, key
or token. The exit code is 10 after a warning or worse, and else 11 if a check was not possible.
)";

constexpr char kConsoleHelp[] = R"(Show the cluster in a browser, live.

Examples:
  quorumctl console
  quorumctl console --port=7100

The command prints the address of a page, and serves it on 127.0.0.1 until Ctrl-C. The page only
reads, with your credentials. Its address holds a secret that is new at each start. Keep it to
yourself, because it lets other users of this machine read what you may read.

With grants, the console needs the role observe, and read for the records of a topic.
)";

constexpr char kBenchHelp[] = R"(Measure the rate and the latency of appends.

Examples:
  quorumctl bench
  quorumctl bench --writers=1 --duration=5s
  quorumctl bench --rate=2000 --size=1KiB -o json | jq .latencyMs.p99

It creates a topic with a random name, appends random bytes, and deletes the topic, also after
Ctrl-C. It touches no other topic, but it slows other clients: limit it with --rate on a cluster in
use. It needs the role manage on 'quorumctl-bench-*', or on the names of --prefix.
)";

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
  return good ? Given(text) : std::nullopt;
}

MadeCommand MakeBench(const Words& words, const CLI::App&) {
  Bench command;
  if (!words.duration.empty()) command.duration = *ParseTimeout(words.duration);
  if (!words.size.empty()) command.size = *ParseValueSize(words.size);
  command.writers = Given(words.writers).value_or(command.writers);
  command.batch = words.batch;
  command.rate = Given(words.calls);
  command.partitions = Given(words.partitions).value_or(command.partitions);
  command.replicas = Given(words.replicas);
  command.prefix = Given(words.name).value_or(command.prefix);
  const uint64_t append_bytes = command.batch * (command.size + kBenchFramingBytes);
  if (append_bytes > kBenchAppendBytesMax) return "--batch times --size must stay below 4MB";
  if (append_bytes * command.writers > kBenchMemoryMax) {
    return "--writers times --batch times --size must stay below 1GiB";
  }
  return command;
}

}  // namespace

void Definitions::DefineDiagnosis() {
  AddVerb(
      &app_, "doctor", kDoctorHelp,
      [](const Words& words, const CLI::App&) -> MadeCommand { return Doctor{Given(words.path)}; })
      ->add_option("--bundle", words_.path, "Also write this JSON file, for a bug report")
      ->check(Checks(Given<std::string>, "a name"));

  AddVerb(&app_, "console", kConsoleHelp,
          [](const Words& words, const CLI::App&) -> MadeCommand {
            return Console{static_cast<uint16_t>(words.port)};
          })
      ->add_option("--port", words_.port, "The port on 127.0.0.1; default: a free one")
      ->check(InRange(1, 65535));

  CLI::App* bench = AddVerb(&app_, "bench", kBenchHelp, MakeBench);
  bench->add_option("--duration", words_.duration, "How long to append; default 10s")
      ->check(Checks(ParseTimeout, "a time of 1ms to 24h, such as 30s"));
  bench->add_option("--writers", words_.writers, "Appends that may wait at one time; default 64")
      ->check(InRange(1, 100'000));
  bench->add_option("--rate", words_.calls, "Appends a second; default: as many as possible")
      ->check(InRange(1, 10'000'000));
  bench->add_option("--size", words_.size, "Bytes of each record; default 100")
      ->check(Checks(ParseValueSize, "a size of at most 1MB, such as 100 or 4KiB"));
  bench->add_option("--batch", words_.batch, "Records in each append; default 1")
      ->check(InRange(1, 10'000));
  bench->add_option("--partitions", words_.partitions, "Partitions of the topic; default 3")
      ->check(InRange(1, 1000));
  bench->add_option("--replicas", words_.replicas, "Replicas of each; default as for topic create")
      ->check(InRange(1, 1000));
  bench->add_option("--prefix", words_.name, "The topic's name begins so; default quorumctl-bench-")
      ->check(Checks(ParseTopicPrefix, "the beginning of a topic's name, such as shop-bench-"));
}

}  // namespace quorum::client::quorumctl
