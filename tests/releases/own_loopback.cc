// A library that gives a test a loopback address of its own. LD_PRELOAD loads it.
//
// A recorded data directory holds the addresses of its voters, such as 127.0.0.1:7101. Another
// cluster or test may use them, and a network namespace needs privileges that many containers lack.
// So bind and connect replace 127.0.0.1 by $QUORUM_TEST_LOOPBACK, another address of 127.0.0.0/8.
//
// Thread: any.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

namespace {

int CallWithOwnLoopback(int call, int socket, const sockaddr* address, socklen_t size) {
  const char* own = std::getenv("QUORUM_TEST_LOOPBACK");
  sockaddr_storage copy = {};
  if (own == nullptr || address == nullptr || size > sizeof(copy)) {
    return static_cast<int>(syscall(call, socket, address, size));
  }
  std::memcpy(&copy, address, size);
  void* host = nullptr;
  if (copy.ss_family == AF_INET) host = &reinterpret_cast<sockaddr_in*>(&copy)->sin_addr;
  // gRPC uses IPv6 sockets, whose addresses end with the one of IPv4.
  in6_addr* wide = &reinterpret_cast<sockaddr_in6*>(&copy)->sin6_addr;
  if (copy.ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(wide)) host = &wide->s6_addr[12];
  const in_addr_t usual = htonl(INADDR_LOOPBACK);
  if (host != nullptr && std::memcmp(host, &usual, sizeof(usual)) == 0) {
    inet_pton(AF_INET, own, host);
  }
  return static_cast<int>(syscall(call, socket, &copy, size));
}

}  // namespace

// The labels are the names of the C library.
int BindOwn(int socket, const sockaddr* address, socklen_t size) __asm__("bind");
int ConnectOwn(int socket, const sockaddr* address, socklen_t size) __asm__("connect");

int BindOwn(int socket, const sockaddr* address, socklen_t size) {
  return CallWithOwnLoopback(SYS_bind, socket, address, size);
}

int ConnectOwn(int socket, const sockaddr* address, socklen_t size) {
  return CallWithOwnLoopback(SYS_connect, socket, address, size);
}
