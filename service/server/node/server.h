// Server: a running node. This class makes the concrete parts and connects them: store, shards,
// controller, transport, pages. It decides nothing itself.
//
//   std::unique_ptr<Server> server;
//   if (auto error = Server::Start(config, &server)) return error;
//   ... until asked to stop ...
//   server.reset();
//
// Scripts can wait for two log lines: `serving node=1 ...` when the port is open, and `ready node=1
// ...` when the node has caught up with its cluster.
//
// Thread: the owner's.

#pragma once

#include <memory>
#include <optional>

#include "base/fatal_error.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

class Server {
 public:
  // Opens the data directory under a new incarnation, and begins to serve. If it fails, nothing
  // keeps running. The error is PORT_IN_USE, TRACE_FILE, or one of RocksStore::Open.
  static FatalOr<std::unique_ptr<Server>> Start(const ServeConfig& config);
  // Reports that the node is not ready, hands over leadership within the shutdown timeout, answers
  // the calls that are running, and closes the store.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // True while the node takes the calls of clients, as its health name LogService says.
  bool serves() const;

 private:
  struct Node;
  explicit Server(std::unique_ptr<Node> node);

  std::unique_ptr<Node> node_;
};

}  // namespace quorum::server
