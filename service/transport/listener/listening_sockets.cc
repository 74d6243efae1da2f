#include "service/transport/listener/listening_sockets.h"

#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>

#include "base/net/address.h"
#include "base/net/socket.h"

namespace quorum::transport {

std::unique_ptr<ListeningSockets> ListeningSockets::Open(const std::string& address) {
  const std::optional<Address> parsed = ParseListenAddress(address);
  if (!parsed.has_value()) return nullptr;
  std::unique_ptr<ListeningSockets> self(new ListeningSockets());
  // The first socket replaces port 0 for the others.
  uint16_t port = parsed->port;
  for (SocketAddress at : ResolveHost(parsed->host).addresses) {
    at.six.sin6_port = htons(port);
    const bool everywhere = FromSocketAddress(at).IsWildcard();
    const int listener = StartListening(everywhere ? BindAllAddresses(&port) : BindSocket(&at));
    // Another process would get some of the clients. An address that this machine lacks does no
    // harm, such as ::1 without IPv6.
    if (listener == -EADDRINUSE) return nullptr;
    if (listener < 0) continue;
    self->sockets_.push_back(listener);
    if (!everywhere) port = ntohs(at.six.sin6_port);
  }
  if (self->sockets_.empty()) return nullptr;
  self->port_ = port;
  return self;
}

ListeningSockets::~ListeningSockets() {
  for (const int listener : sockets_) close(listener);
}

}  // namespace quorum::transport
