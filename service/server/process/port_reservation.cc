#include "service/server/process/port_reservation.h"

#include <unistd.h>

#include <cstring>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/net/address.h"
#include "base/net/socket.h"
#include "service/server/process/exit.h"

namespace quorum::server {

PortReservation::~PortReservation() {
  if (socket_ >= 0) close(socket_);
}

std::optional<FatalError> PortReservation::Fill(std::string* address) {
  std::optional<Address> parsed = ParseListenAddress(*address);
  if (!parsed.has_value() || parsed->port != 0) return std::nullopt;
  CHECK_LT(socket_, 0) << "a reservation holds one port";
  socket_ = BindAllAddresses(&parsed->port);
  if (socket_ < 0) {
    return ConfigError(kPortInUse, absl::StrCat("No port can be found for ", *address, ": ",
                                                std::strerror(-socket_), "."));
  }
  *address = parsed->ToString();
  return std::nullopt;
}

}  // namespace quorum::server
