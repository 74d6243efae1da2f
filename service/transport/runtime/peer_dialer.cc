#include "service/transport/runtime/peer_dialer.h"

#include <atomic>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/grpc_version/channel_credentials.h"

namespace quorum::transport {
namespace {

struct PeerTls {
  tls::TlsFiles files;
  tls::PeerNames names;
};

std::atomic<uint64_t> g_peer_files_version{0};

// Never destroyed: the pollers run to the end of the process.
std::atomic<std::shared_ptr<const PeerTls>>* CurrentPeerTls() {
  static auto* const current = new std::atomic<std::shared_ptr<const PeerTls>>();
  return current;
}

absl::Status CheckCallee(const tls::PeerNames& wanted, NodeId callee, const tls::Names& names) {
  const std::optional<tls::AllowedNodeIds> right = wanted.Match(names);
  if (!right.has_value()) {
    return absl::UnauthenticatedError("the server's certificate has no name of --peer-names");
  }
  if (callee == NodeId(0) || right->Fits(callee)) return absl::OkStatus();
  return absl::UnauthenticatedError(absl::StrCat("the server's certificate is that of node ",
                                                 right->nodes.front().value(), ", not of node ",
                                                 callee.value()));
}

}  // namespace

void DialPeersWithTls(tls::TlsFiles files, tls::PeerNames names) {
  CurrentPeerTls()->store(
      std::make_shared<const PeerTls>(PeerTls{std::move(files), std::move(names)}));
  ++g_peer_files_version;
}

bool DialsPeersWithTls() { return g_peer_files_version > 0; }

uint64_t PeerTlsFilesVersion() { return g_peer_files_version; }

std::shared_ptr<grpc::ChannelCredentials> PeerCredentials(NodeId callee) {
  const std::shared_ptr<const PeerTls> own = CurrentPeerTls()->load();
  if (own == nullptr) return grpc::InsecureChannelCredentials();
  return grpc_version::TlsChannelCredentials(own->files, [own, callee](const tls::Names& names) {
    return CheckCallee(own->names, callee, names);
  });
}

}  // namespace quorum::transport
