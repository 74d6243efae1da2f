// Finds out why no connection comes about. gRPC says only that it failed, and in words that change
// with its version. So this makes a handshake of its own, and sends nothing after it.
//
// Thread: the main thread.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/credentials.h"

namespace quorum::client::quorumctl {

struct HandshakeFault {
  std::string cause;
  std::string advice;
};

// Tries the first few addresses. Empty if they are closed, silent or in order. `credentials` is
// null for plaintext.
std::optional<HandshakeFault> FindHandshakeFault(const std::vector<std::string>& addresses,
                                                 Credentials* credentials);

}  // namespace quorum::client::quorumctl
