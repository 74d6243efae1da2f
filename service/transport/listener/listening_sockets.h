// ListeningSockets listens on every address of a host, as a port of gRPC does. A wildcard address
// of either family takes both IPv4 and IPv6.
//
// Thread: the owner's. Open may block while it resolves the host.

#pragma once

#include <memory>
#include <string>
#include <vector>

namespace quorum::transport {

class ListeningSockets {
 public:
  // `address` is HOST:PORT, and port 0 chooses a free one. Returns null if it cannot listen.
  static std::unique_ptr<ListeningSockets> Open(const std::string& address);

  ~ListeningSockets();
  ListeningSockets(const ListeningSockets&) = delete;
  ListeningSockets& operator=(const ListeningSockets&) = delete;

  // Non-blocking.
  const std::vector<int>& sockets() const { return sockets_; }
  int port() const { return port_; }

 private:
  ListeningSockets() = default;

  std::vector<int> sockets_;
  int port_ = 0;
};

}  // namespace quorum::transport
