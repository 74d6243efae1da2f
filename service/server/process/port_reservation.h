// PortReservation: a port that the kernel has chosen, and keeps for this process.
//
// A node must know its address before it listens. A port that was bound and then closed could go to
// another process in between. So the socket stays bound. It does not listen, and so does not hinder
// a server that binds the port with SO_REUSEADDR.
//
// Thread: the owner's.

#pragma once

#include <optional>
#include <string>

#include "base/fatal_error.h"

namespace quorum::server {

class PortReservation {
 public:
  PortReservation() = default;
  ~PortReservation();
  PortReservation(const PortReservation&) = delete;
  PortReservation& operator=(const PortReservation&) = delete;

  // If `address` is HOST:0, replaces the 0 with a port that is free on all addresses of the
  // machine.
  std::optional<FatalError> Fill(std::string* address);

 private:
  int socket_ = -1;
};

}  // namespace quorum::server
