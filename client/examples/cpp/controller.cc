// A controller that decides on which node each shard lives, and stores each decision once.
//
//   controller 127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103 orders 1000
//
// The exit code is 0 if all shards have a decision, 1 if a successor is in charge or no node
// answers, and 2 for wrong arguments.

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "client/bootstrap.h"
#include "client/consumer.h"
#include "client/credentials.h"
#include "client/producer.h"
#include "client/quorum_client.h"

using quorum::Offset;
using quorum::client::AppendOutcome;
using quorum::client::ClientOptions;
using quorum::client::Committed;
using quorum::client::Consumer;
using quorum::client::CredentialOptions;
using quorum::client::Credentials;
using quorum::client::ParseBootstrap;
using quorum::client::PartitionName;
using quorum::client::Producer;
using quorum::client::ProducerOptions;
using quorum::client::QuorumClient;
using quorum::client::RecordOf;
using quorum::client::Refused;
using quorum::client::TailFailure;
using quorum::client::TailRecords;
using quorum::client::TailReset;
using quorum::client::TailSpec;
using quorum::client::Unknown;

namespace {

[[noreturn]] void Stop(const quorum::client::Error& error) {
  std::cerr << error.ToString() << "\n";
  std::exit(1);
}

std::string Variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

class Controller {
 public:
  // From the first decision on, the log refuses every append of a predecessor, even if it was sent
  // before.
  Controller(const QuorumClient& client, PartitionName partition)
      : client_(client),
        partition_(std::move(partition)),
        producer_(client, ProducerOptions{"controller"}) {}

  // Returns the offset of the decision. The producer repeats the append until its outcome is known,
  // and the log has the record only once.
  Offset Decide(const std::string& key, const std::string& value) {
    const AppendOutcome outcome = producer_.AppendAndWait({partition_, {RecordOf(key, value)}});
    if (const auto* refused = std::get_if<Refused>(&outcome)) Stop(refused->error);
    if (const auto* unknown = std::get_if<Unknown>(&outcome)) Stop(unknown->error);
    return std::get<Committed>(outcome).base_offset;
  }

  // Returns all decisions of predecessors. They are in the log before the first record of this
  // controller, because predecessors are shut out from that record on.
  std::map<std::string, std::string> TakeOver() {
    const Offset start = Decide("controller", "cpp");
    std::map<std::string, std::string> state;
    Consumer consumer(client_);
    consumer.Add(TailSpec{partition_});
    while (true) {
      const auto next = consumer.Next(std::chrono::minutes(1));
      if (!next.has_value()) continue;
      if (const auto* failure = std::get_if<TailFailure>(&next->event)) Stop(failure->error);
      if (std::holds_alternative<TailReset>(next->event)) {
        // This program needs the whole log. For a compacted one, use KeyedTable.
        Stop(quorum::client::ClientError(google::rpc::OUT_OF_RANGE,
                                         "the log no longer has offset 0"));
      }
      const auto* delivered = std::get_if<TailRecords>(&next->event);
      if (delivered == nullptr) continue;
      for (const auto& [offset, epoch, time, record] : delivered->records) {
        state[record.key()] = record.value();
      }
      if (delivered->next_offset > start) return state;
    }
  }

 private:
  const QuorumClient& client_;
  const PartitionName partition_;
  Producer producer_;
};

}  // namespace

int main(int argc, char** argv) {
  const auto nodes = ParseBootstrap(argc == 4 ? argv[1] : "");
  if (!nodes.ok()) {
    std::cerr << "usage: controller HOST:PORT,... TOPIC SHARDS\n";
    return 2;
  }
  CredentialOptions files;
  files.tls_dir = Variable("QUORUM_TLS_DIR");
  files.tls_server_name = Variable("QUORUM_TLS_SERVER_NAME");
  files.token_file = Variable("QUORUM_TOKEN_FILE");
  const auto credentials = Credentials::Load(files);
  if (!credentials.ok()) {
    std::cerr << credentials.status().message() << "\n";
    return 2;
  }
  ClientOptions options;
  options.bootstrap = *nodes;
  options.credentials = *credentials;
  const QuorumClient client(options);
  Controller controller(client, {argv[2], 0});
  const auto state = controller.TakeOver();
  std::cout << "in charge, knows " << state.size() - 1 << " decisions" << std::endl;
  int decided = 0;
  for (int shard = 0; shard < std::atoi(argv[3]); ++shard) {
    const std::string key = "shard-" + std::to_string(shard);
    if (state.count(key) != 0) continue;
    controller.Decide(key, "node-" + std::to_string(shard % 3));
    ++decided;
  }
  std::cout << "decided " << decided << "\n";
  return 0;
}
