// A member of the consumer group `billing`, which prints each record of the topic `orders`. It
// resumes where the group has stopped, and SIGTERM ends it without a repeated record.
//
//   quorumctl topic create billing --config=cleanup.policy=compact
//   consume 127.0.0.1:7101,127.0.0.1:7102

#include "client/consume.h"

#include <atomic>
#include <csignal>
#include <cstdio>
#include <optional>

#include "client/bootstrap.h"
#include "client/quorum_client.h"

namespace {

using quorum::client::Batch;
using quorum::client::ClientError;
using quorum::client::Consume;
using quorum::client::ConsumeOptions;
using quorum::client::Error;
using quorum::client::TailRecord;

std::atomic<bool> stopping{false};

// The batches of different partitions arrive on different threads.
std::optional<Error> Charge(const Batch& batch) {
  for (const TailRecord& order : batch.records()) {
    std::printf("charged %s\n", order.record.value().c_str());
  }
  // A success stores the position, so the effects must be complete by then.
  if (std::fflush(stdout) != 0) return ClientError(google::rpc::INTERNAL, "cannot write");
  return std::nullopt;
}

}  // namespace

int main(int argc, char** argv) {
  const auto bootstrap = quorum::client::ParseBootstrap(argc == 2 ? argv[1] : "");
  if (!bootstrap.ok()) {
    std::fputs("usage: consume HOST:PORT,...\n", stderr);
    return 2;
  }
  quorum::client::ClientOptions connection;
  connection.bootstrap = *bootstrap;
  const quorum::client::QuorumClient client(connection);
  std::signal(SIGTERM, [](int) { stopping = true; });

  ConsumeOptions options;
  options.cancelled = [] { return stopping.load(); };
  const std::optional<Error> error = Consume(client, "orders", "billing", options, Charge);
  if (!error.has_value()) return 0;
  std::fprintf(stderr, "%s\n", error->ToString().c_str());
  return 1;
}
