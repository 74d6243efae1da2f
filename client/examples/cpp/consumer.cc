// Builds a state from a partition's log, reports when the state is up to date, and then follows the
// log. A controller does this when it starts.
//
//   consumer 127.0.0.1:7101,127.0.0.1:7102 orders:0 RECORDS [OFFSET [TOPIC_ID]]
//
// In this example the state is only the number of records. The program ends when the state is up to
// date and has at least RECORDS records. It prints the next offset and the topic id. Give both at
// the next start, and the program continues there. The exit code is 1 if the log cannot be read,
// and 2 for wrong arguments.

#include "client/consumer.h"

#include <cstdlib>
#include <iostream>
#include <string>

#include "base/overloaded.h"
#include "client/bootstrap.h"
#include "client/quorum_client.h"

using quorum::Offset;
using quorum::Overloaded;
using quorum::client::ClientOptions;
using quorum::client::Consumer;
using quorum::client::ConsumerEvent;
using quorum::client::ParseBootstrap;
using quorum::client::PartitionName;
using quorum::client::QuorumClient;
using quorum::client::TailEnd;
using quorum::client::TailFailure;
using quorum::client::TailProgress;
using quorum::client::TailRecords;
using quorum::client::TailReplayed;
using quorum::client::TailReset;
using quorum::client::TailSnapshotEnd;
using quorum::client::TailSnapshotPiece;
using quorum::client::TailSpec;

namespace {

// The state that the program builds. A real state machine would look at the content of the records.
struct State {
  int64_t records = 0;
  Offset next_offset;
  uint64_t topic_id = 0;
  bool up_to_date = false;
  bool failed = false;

  void Apply(const ConsumerEvent& next) {
    std::visit(
        Overloaded{
            [this](const TailRecords& delivered) {
              records += static_cast<int64_t>(delivered.records.size());
              next_offset = delivered.next_offset;
            },
            [this](const TailReplayed&) {
              up_to_date = true;
              Print("up to date");
            },
            // After a reset with a snapshot, the next records are the last values of all
            // keys, so the state starts again from zero.
            [this](const TailReset& reset) {
              std::cerr << "the log now begins at offset " << reset.offset.value() << "\n";
              if (reset.snapshot) records = 0;
            },
            [](const TailSnapshotPiece&) {},
            [this](const TailSnapshotEnd& end) { next_offset = end.next_offset; },
            [this](const TailProgress& progress) { topic_id = progress.topic_id.value_or(0); },
            [](const TailEnd&) {},
            [this](const TailFailure& failure) {
              std::cerr << failure.error.ToString() << "\n";
              failed = true;
            },
        },
        next.event);
  }

  void Print(const char* what) const {
    std::cout << what << ": " << records << " records, next offset " << next_offset.value()
              << ", topic id " << topic_id << std::endl;
  }
};

}  // namespace

int main(int argc, char** argv) {
  const auto bootstrap = ParseBootstrap(argc >= 4 ? argv[1] : "");
  const auto partition = PartitionName::Parse(argc >= 4 ? argv[2] : "");
  if (!bootstrap.ok() || !partition.has_value()) {
    std::cerr << "usage: consumer HOST:PORT,... TOPIC:PARTITION RECORDS [OFFSET [TOPIC_ID]]\n";
    return 2;
  }
  ClientOptions options;
  options.bootstrap = *bootstrap;
  QuorumClient client(options);
  Consumer consumer(client);
  TailSpec spec{*partition};
  State state;
  if (argc > 4) spec.start = state.next_offset = Offset(std::atoll(argv[4]));
  if (argc > 5) spec.topic_id = std::strtoull(argv[5], nullptr, 10);
  consumer.Add(spec);
  const int64_t wanted = std::atoll(argv[3]);
  while (!state.failed && (!state.up_to_date || state.records < wanted)) {
    // Next returns after a second even if there is no event, so that a program can do other work in
    // between.
    const auto next = consumer.Next(std::chrono::seconds(1));
    if (next.has_value()) state.Apply(*next);
  }
  state.Print("at the end");
  return state.failed ? 1 : 0;
}
