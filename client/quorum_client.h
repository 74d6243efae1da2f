// QuorumClient: a program's connection to a cluster. Make one client, and from it the objects that
// the program needs:
//
//   ClientOptions options;
//   options.bootstrap = {"127.0.0.1:7101", "127.0.0.1:7102"};
//   QuorumClient client(options);
//   Producer producer(client);    // Appends (producer.h).
//   Consumer consumer(client);    // Reads partitions (consumer.h).
//   Consume(client, ...);         // Handles a topic in a consumer group (consume.h).
//   KV kv(client, "live");        // Reads, writes, watches and locks keys (kv.h).
//   Admin admin(client);          // Manages topics and quorums (admin.h).
//
// All of them share these properties:
//   * There is one thread, and one channel per node, for any number of calls and streams.
//   * The client finds a live node, prefers the partition's leader, and follows leader hints.
//   * The client stays in the cluster that answers first, and leaves a node that has fallen silent
//     (docs/client-contract.md, "Choosing a node").
//   * A call is repeated until its deadline if a repetition is safe (retry_policy.h). The pauses
//     are random and grow.
//   * A write is sent only over an established connection, so a dead node costs only time: "no node
//     could be reached" is a refusal, not an unknown outcome. (There is one exception. Appends can
//     share a batch. If an append's deadline passes while its batch waits for a node on behalf of
//     later appends, the outcome is unknown.)
//
// Thread: any. Callbacks run on the client's thread. They must not block, and must not make
// blocking calls. Ownership: the destructor flushes all producers together, as their own
// destructors would. It then cancels the running calls, and runs their callbacks before it returns.
// All blocking calls must have returned by then. It must not run in a callback.

#pragma once

#include <memory>

#include "client/client_options.h"

namespace quorum::client {

struct ClientCore;

class QuorumClient {
 public:
  // Connects on first use. With a bad option, each call fails with an error that names it.
  explicit QuorumClient(ClientOptions options);
  ~QuorumClient();
  QuorumClient(const QuorumClient&) = delete;
  QuorumClient& operator=(const QuorumClient&) = delete;

  // For the classes that are made from a client.
  const std::shared_ptr<ClientCore>& core() const { return core_; }

 private:
  // Shared with consumers and producers, which may outlive the client.
  const std::shared_ptr<ClientCore> core_;
};

}  // namespace quorum::client
