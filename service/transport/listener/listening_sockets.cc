#include "service/transport/listener/listening_sockets.h"

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstring>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace quorum::transport {
namespace {

// The port has the same place in both families.
union SocketAddress {
  sockaddr_in6 six;
  sockaddr_in four;
  sockaddr any;
};

std::vector<SocketAddress> ResolveHost(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &wanted, &found) != 0) return {};
  std::vector<SocketAddress> addresses;
  std::set<std::string> seen;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    if (one->ai_addrlen > sizeof(SocketAddress) ||
        !seen.emplace(reinterpret_cast<const char*>(one->ai_addr), one->ai_addrlen).second) {
      continue;
    }
    std::memcpy(&addresses.emplace_back(), one->ai_addr, one->ai_addrlen);
  }
  freeaddrinfo(found);
  return addresses;
}

bool IsAnyAddress(const SocketAddress& address) {
  return address.any.sa_family == AF_INET ? address.four.sin_addr.s_addr == INADDR_ANY
                                          : IN6_IS_ADDR_UNSPECIFIED(&address.six.sin6_addr);
}

// Returns the socket, or minus the error.
int ListenAt(const SocketAddress& address) {
  const int listener = socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (listener < 0) return -errno;
  const int on = 1;
  const int off = 0;
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
  if (bind(listener, &address.any, sizeof(address)) == 0 && listen(listener, INT_MAX) == 0) {
    return listener;
  }
  const int error = errno;
  close(listener);
  return -error;
}

int ListenEverywhere(uint16_t port) {
  SocketAddress any{};
  any.six.sin6_family = AF_INET6;
  any.six.sin6_port = htons(port);
  const int listener = ListenAt(any);
  if (listener >= 0 || listener == -EADDRINUSE) return listener;
  any.six.sin6_family = AF_INET;
  return ListenAt(any);
}

}  // namespace

std::unique_ptr<ListeningSockets> ListeningSockets::Open(const std::string& address) {
  std::unique_ptr<ListeningSockets> self(new ListeningSockets());
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos || !absl::SimpleAtoi(address.substr(colon + 1), &self->port_)) {
    return nullptr;
  }
  const absl::string_view host = absl::string_view(address).substr(0, colon);
  for (SocketAddress at :
       ResolveHost(std::string(absl::StripSuffix(absl::StripPrefix(host, "["), "]")))) {
    const auto port = static_cast<uint16_t>(self->port_);
    at.six.sin6_port = htons(port);
    const int listener = IsAnyAddress(at) ? ListenEverywhere(port) : ListenAt(at);
    // Another process would get some of the clients. An address that this machine lacks does no
    // harm, such as ::1 without IPv6.
    if (listener == -EADDRINUSE) return nullptr;
    if (listener < 0) continue;
    self->sockets_.push_back(listener);
    socklen_t size = sizeof(at);
    if (getsockname(listener, &at.any, &size) == 0) self->port_ = ntohs(at.six.sin6_port);
  }
  if (self->sockets_.empty()) return nullptr;
  return self;
}

ListeningSockets::~ListeningSockets() {
  for (const int listener : sockets_) close(listener);
}

}  // namespace quorum::transport
