// Reads whether a server call came over TLS, and the names in its verified client certificate.
//
// Thread: any, while the call lives.

#pragma once

#include <grpc/grpc.h>

#include <optional>

#include "base/tls/names.h"

namespace quorum::grpc_version {

struct ConnectionTlsInfo {
  bool tls = false;
  std::optional<tls::Names> certificate;
};

ConnectionTlsInfo GetConnectionTlsInfo(grpc_call* call);

}  // namespace quorum::grpc_version
