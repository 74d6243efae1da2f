// The credentials with which a channel dials TLS.
//
// Thread: any.

#pragma once

#include <grpcpp/security/credentials.h>

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "service/base/tls/names.h"
#include "service/base/tls/tls_files.h"

namespace quorum::grpc_version {

// Judges the names of a server whose chain is verified. An error's message becomes part of the
// status of the calls. It runs on any thread, as long as a channel has the credentials.
using ServerCheck = std::function<absl::Status(const tls::Names&)>;

// `files` must have passed their checks. Without authorities the system's CAs count, and without a
// certificate the client shows none. `check` replaces the check of the host name, unless it is
// empty.
std::shared_ptr<grpc::ChannelCredentials> TlsChannelCredentials(const tls::TlsFiles& files,
                                                                ServerCheck check);

}  // namespace quorum::grpc_version
