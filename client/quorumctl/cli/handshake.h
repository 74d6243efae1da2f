// Diagnoses a failed connection. gRPC says only that it failed, in a message that varies by
// version. So this performs its own TLS handshake, and sends nothing after it.
//
// Thread: one at a time, because SIGPIPE is ignored during a call.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/credentials.h"

namespace quorum::client::quorumctl {

struct HandshakeFailure {
  std::string cause;
  std::string advice;
};

// Tries the first few addresses. Empty if each refuses the connection, times out or has no TLS
// problem. `credentials` is null for plaintext.
std::optional<HandshakeFailure> DiagnoseHandshake(const std::vector<std::string>& addresses,
                                                  Credentials* credentials);

}  // namespace quorum::client::quorumctl
