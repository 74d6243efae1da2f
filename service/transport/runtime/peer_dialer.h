// Every connection from this node to another one is made here, so that none can bypass TLS.
//
// Thread: any.

#pragma once

#include <grpcpp/security/credentials.h>

#include <cstdint>
#include <memory>

#include "base/ids.h"
#include "base/tls/peer_names.h"
#include "base/tls/tls_files.h"

namespace quorum::transport {

// From now on, new channels of this process use TLS with these validated files. Channels that exist
// keep their files.
void DialPeersWithTls(tls::TlsFiles files, tls::PeerNames names);

// True after DialPeersWithTls.
bool DialsPeersWithTls();

// Counts the calls of DialPeersWithTls.
uint64_t PeerTlsFilesVersion();

// With TLS, the server's certificate is verified against `callee` instead of the host name. Node 0
// stands for any node.
std::shared_ptr<grpc::ChannelCredentials> PeerCredentials(NodeId callee);

}  // namespace quorum::transport
