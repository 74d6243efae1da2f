// Name resolution and TCP sockets, for IPv4 and IPv6.
//
// A function that returns a socket returns minus errno if it fails. The caller closes the socket.
//
// Thread: any. ResolveHost may block.

#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/net/address.h"

namespace quorum {

// The family and the port are at the same offset in all members.
union SocketAddress {
  sockaddr_in6 six;
  sockaddr_in four;
  sockaddr any;
};

struct Resolution {
  // In the resolver's order, each once.
  std::vector<SocketAddress> addresses;
  // The result of getaddrinfo. There is an address if it is 0.
  int error = 0;
};

Resolution ResolveHost(const std::string& host, const std::string& port = "0");

// Returns nothing if the host is not an IP address. No name is looked up.
std::optional<SocketAddress> ToSocketAddress(const Address& address);
Address FromSocketAddress(const SocketAddress& address);

// Returns a bound, non-blocking socket. [::] accepts IPv4 too. Replaces port 0 with the port that
// the kernel has chosen.
int BindSocket(SocketAddress* address);
// The same for the wildcard address, even if the machine has no IPv6.
int BindAllAddresses(uint16_t* port);
// Takes a result of the two functions above, and returns it as a listening socket.
int StartListening(int bound);

}  // namespace quorum
