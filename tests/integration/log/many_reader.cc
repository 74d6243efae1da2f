// Reads the partitions of a topic with one stream and almost no buffer, for tail_many_test.py. It
// prints "PARTITION EVENT" for each record, replay, end and failure, until all partitions are over.
//
//   many_reader NODES TLS_DIR TOPIC PARTITIONS RECORDS

#include <chrono>
#include <cstdint>
#include <iostream>
#include <optional>
#include <string>
#include <variant>

#include "absl/strings/numbers.h"
#include "base/check.h"
#include "client/bootstrap.h"
#include "client/consumer.h"
#include "client/credentials.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// Returns true after the last event of a partition.
bool Print(const ConsumerEvent& next) {
  const auto print = [&next](const std::string& event) {
    std::cout << next.partition.index << " " << event << "\n" << std::flush;
  };
  if (const auto* delivered = std::get_if<TailRecords>(&next.event)) {
    for (const TailRecord& one : delivered->records) print(one.record.key());
  }
  const auto* failure = std::get_if<TailFailure>(&next.event);
  const bool ended = std::holds_alternative<TailEnd>(next.event);
  if (std::holds_alternative<TailReplayed>(next.event)) print("replayed");
  if (failure != nullptr) print(failure->error.reason_name);
  if (ended) print("end");
  return ended || failure != nullptr;
}

void ReadAll(char** words) {
  CredentialOptions files;
  files.tls_dir = words[2];
  ClientOptions options;
  options.bootstrap = *ParseBootstrap(words[1]);
  options.credentials = *Credentials::Load(files);
  options.spread = false;
  const QuorumClient client(options);
  ConsumerOptions reading;
  reading.one_stream = true;
  reading.buffer_bytes_max = 1;
  Consumer consumer(client, reading);
  uint32_t open = 0;
  int64_t records = 0;
  CHECK(absl::SimpleAtoi(words[4], &open) && absl::SimpleAtoi(words[5], &records));
  for (uint32_t index = 0; index < open; ++index) {
    const TailSpec spec{{words[3], index}, TailFromEarliest{}, records};
    // The second call replaces the first tail.
    consumer.Add(spec);
    consumer.Add(spec);
  }
  while (open > 0) {
    const std::optional<ConsumerEvent> next = consumer.Next(std::chrono::seconds(1));
    if (next.has_value() && Print(*next)) --open;
  }
}

}  // namespace
}  // namespace quorum::client

int main(int argc, char** argv) {
  CHECK_EQ(argc, 6);
  quorum::client::ReadAll(argv);
}
