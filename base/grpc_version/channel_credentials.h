// The TLS credentials of a gRPC client channel.
//
// Thread: any.

#pragma once

#include <grpcpp/security/credentials.h>

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "base/tls/names.h"
#include "base/tls/tls_files.h"

namespace quorum::grpc_version {

// Checks the names in a server's certificate, after its chain is verified. An error's message
// becomes part of the status of the calls. It runs on any thread, as long as a channel has the
// credentials.
using ServerCheck = std::function<absl::Status(const tls::Names&)>;

// `files` must be validated. If they have no CA certificates, the system's trust store is used; if
// they have no certificate, the client presents none. `check` replaces hostname verification,
// unless it is empty.
std::shared_ptr<grpc::ChannelCredentials> TlsChannelCredentials(const tls::TlsFiles& files,
                                                                ServerCheck check);

}  // namespace quorum::grpc_version
