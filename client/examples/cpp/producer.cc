// Appends numbered events to a partition, each exactly once, and continues when a node fails.
//
//   producer 127.0.0.1:7101,127.0.0.1:7102 orders:0 1000
//
// You can run it twice at the same time: both programs append all their events, each once. The exit
// code is 0 if all events are committed, 1 if not, and 2 for wrong arguments.

#include "client/producer.h"

#include <atomic>
#include <cstdlib>
#include <iostream>
#include <string>

#include "base/overloaded.h"
#include "client/bootstrap.h"
#include "client/quorum_client.h"

using quorum::Overloaded;
using quorum::client::AppendOutcome;
using quorum::client::ClientOptions;
using quorum::client::Committed;
using quorum::client::ParseBootstrap;
using quorum::client::PartitionName;
using quorum::client::Producer;
using quorum::client::QuorumClient;
using quorum::client::RecordOf;
using quorum::client::Refused;
using quorum::client::Unknown;

int main(int argc, char** argv) {
  const auto bootstrap = ParseBootstrap(argc == 4 ? argv[1] : "");
  const auto partition = PartitionName::Parse(argc == 4 ? argv[2] : "");
  if (!bootstrap.ok() || !partition.has_value()) {
    std::cerr << "usage: producer HOST:PORT,... TOPIC:PARTITION EVENTS\n";
    return 2;
  }
  ClientOptions options;
  options.bootstrap = *bootstrap;
  QuorumClient client(options);

  // The counters are atomic, because callbacks run on a thread of the client.
  std::atomic<int> committed{0};
  std::atomic<int> refused{0};
  std::atomic<int> unknown{0};
  const auto count = [&](const AppendOutcome& outcome) {
    std::visit(Overloaded{
                   [&](const Committed&) { ++committed; },
                   // The event is not in the log and never will be.
                   [&](const Refused&) { ++refused; },
                   // The outcome was not known before the deadline. Read the log to find out.
                   [&](const Unknown&) { ++unknown; },
               },
               outcome);
  };
  Producer producer(client);
  // Append waits while too many events are outstanding, so the program needs only a limited amount
  // of memory.
  for (int event = 0; event < std::atoi(argv[3]); ++event) {
    producer.Append({*partition, {RecordOf("event " + std::to_string(event))}}, count);
  }
  producer.Flush(std::chrono::minutes(1));
  std::cout << committed << " committed, " << refused << " refused, " << unknown << " unknown\n";
  return refused + unknown == 0 ? 0 : 1;
}
