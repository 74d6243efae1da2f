#include "client/quorumctl/cli/sockets.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace quorum::client::quorumctl {
namespace {

// Returns the socket, or the reason as a negative errno.
int ConnectedSocket(const addrinfo& at) {
  const int descriptor = socket(at.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return -errno;
  const timeval limit = {kProbeSeconds, 0};
  setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
  setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  if (connect(descriptor, at.ai_addr, at.ai_addrlen) == 0) return descriptor;
  const int error = errno;
  close(descriptor);
  return -error;
}

// Returns 0, or the reason as an errno.
int TryToConnect(const addrinfo& at) {
  const int descriptor = ConnectedSocket(at);
  if (descriptor < 0) return -descriptor;
  close(descriptor);
  return 0;
}

std::string NumericAddress(const addrinfo& at, const std::string& port) {
  std::array<char, NI_MAXHOST> host = {};
  getnameinfo(at.ai_addr, at.ai_addrlen, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
  return at.ai_family == AF_INET6 ? absl::StrCat("[", host.data(), "]:", port)
                                  : absl::StrCat(host.data(), ":", port);
}

struct Knock {
  std::vector<std::string> open;
  bool nobody_runs = true;
};

// Tries to connect to every address of one HOST:PORT.
Knock KnockAt(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int failure = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); failure != 0) {
    return {{}, failure == EAI_NONAME || failure == EAI_NODATA};
  }
  Knock knock;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    const int error = TryToConnect(*at);
    if (error == 0) knock.open.push_back(NumericAddress(*at, port));
    // The last two are for an IPv6 address, such as that of localhost, on a machine without IPv6.
    const bool nobody = error == ECONNREFUSED || error == EAFNOSUPPORT || error == EADDRNOTAVAIL;
    if (!nobody) knock.nobody_runs = false;
  }
  freeaddrinfo(found);
  return knock;
}

}  // namespace

std::pair<std::string, std::string> HostAndPort(absl::string_view address) {
  const size_t colon = address.rfind(':');
  return {std::string(absl::StripSuffix(absl::StripPrefix(address.substr(0, colon), "["), "]")),
          std::string(address.substr(colon + 1))};
}

int ConnectTo(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0) return -1;
  int descriptor = -1;
  for (const addrinfo* at = found; at != nullptr && descriptor < 0; at = at->ai_next) {
    descriptor = ConnectedSocket(*at);
  }
  freeaddrinfo(found);
  return std::max(descriptor, -1);
}

bool NobodyRunsAt(const std::vector<std::string>& addresses) {
  return std::all_of(addresses.begin(), addresses.end(),
                     [](const std::string& address) { return KnockAt(address).nobody_runs; });
}

std::vector<std::string> OpenAddresses(const std::vector<std::string>& addresses) {
  std::vector<std::string> open;
  for (const std::string& address : addresses) {
    const Knock knock = KnockAt(address);
    open.insert(open.end(), knock.open.begin(), knock.open.end());
  }
  return open;
}

}  // namespace quorum::client::quorumctl
