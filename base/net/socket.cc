#include "base/net/socket.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <set>

namespace quorum {
namespace {

int CloseWithErrno(int descriptor) {
  const int error = errno;
  close(descriptor);
  return -error;
}

}  // namespace

Resolution ResolveHost(const std::string& host, const std::string& port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  Resolution resolution;
  resolution.error = getaddrinfo(host.c_str(), port.c_str(), &hints, &found);
  if (resolution.error != 0) return resolution;
  std::set<std::string> seen;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    if (!seen.emplace(reinterpret_cast<const char*>(one->ai_addr), one->ai_addrlen).second)
      continue;
    std::memcpy(&resolution.addresses.emplace_back(), one->ai_addr,
                std::min<size_t>(one->ai_addrlen, sizeof(SocketAddress)));
  }
  freeaddrinfo(found);
  return resolution;
}

std::optional<SocketAddress> ToSocketAddress(const Address& address) {
  SocketAddress result{};
  const bool is_ipv4 = inet_pton(AF_INET, address.host.c_str(), &result.four.sin_addr) == 1;
  if (!is_ipv4 && inet_pton(AF_INET6, address.host.c_str(), &result.six.sin6_addr) != 1) {
    return std::nullopt;
  }
  result.six.sin6_family = is_ipv4 ? AF_INET : AF_INET6;
  result.six.sin6_port = htons(address.port);
  return result;
}

Address FromSocketAddress(const SocketAddress& address) {
  std::array<char, NI_MAXHOST> host{};
  getnameinfo(&address.any, sizeof(address), host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
  return {host.data(), ntohs(address.six.sin6_port)};
}

int BindSocket(SocketAddress* address) {
  const int bound = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (bound < 0) return -errno;
  const int on = 1;
  const int off = 0;
  setsockopt(bound, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  setsockopt(bound, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
  socklen_t size = sizeof(*address);
  if (bind(bound, &address->any, size) != 0 || getsockname(bound, &address->any, &size) != 0) {
    return CloseWithErrno(bound);
  }
  return bound;
}

int BindAllAddresses(uint16_t* port) {
  // Zeros mean any address in both families.
  SocketAddress any{};
  any.six.sin6_family = AF_INET6;
  any.six.sin6_port = htons(*port);
  int bound = BindSocket(&any);
  if (bound < 0 && bound != -EADDRINUSE) {
    any.six.sin6_family = AF_INET;
    bound = BindSocket(&any);
  }
  *port = ntohs(any.six.sin6_port);
  return bound;
}

int StartListening(int bound) {
  return bound < 0 || listen(bound, INT_MAX) == 0 ? bound : CloseWithErrno(bound);
}

}  // namespace quorum
