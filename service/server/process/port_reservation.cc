#include "service/server/process/port_reservation.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/base/net/address.h"
#include "service/server/process/exit.h"

namespace quorum::server {

PortReservation::~PortReservation() {
  if (socket_ >= 0) close(socket_);
}

std::optional<FatalError> PortReservation::Fill(std::string* address) {
  std::optional<Address> parsed = ParseListenAddress(*address);
  if (!parsed.has_value() || parsed->port != 0) return std::nullopt;
  CHECK_LT(socket_, 0) << "a reservation holds one port";
  // Zeros mean any address and any port in both families, and the port has the same place in both.
  sockaddr_in6 any{};
  any.sin6_family = AF_INET6;
  socket_ = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int on = 1;
  const int off = 0;
  if (socket_ >= 0) {
    setsockopt(socket_, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
  } else {
    any.sin6_family = AF_INET;
    socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  }
  socklen_t size = sizeof(any);
  auto* const name = reinterpret_cast<sockaddr*>(&any);
  if (socket_ < 0 || setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 ||
      bind(socket_, name, size) != 0 || getsockname(socket_, name, &size) != 0) {
    return ConfigError(kPortInUse, absl::StrCat("No port can be found for ", *address, ": ",
                                                std::strerror(errno), "."));
  }
  parsed->port = ntohs(any.sin6_port);
  *address = parsed->ToString();
  return std::nullopt;
}

}  // namespace quorum::server
