#include "base/grpc_version/socket_intake.h"

#include <grpc/credentials.h>
#include <grpc/grpc_security.h>

#include <utility>

namespace grpc_core {

// gRPC does not install the header of this interface, src/core/lib/iomgr/tcp_server.h. Each test
// with TLS fails if a version changes it.
class TcpServerFdHandler {
 public:
  virtual ~TcpServerFdHandler() = default;
  virtual void Handle(int listener_fd, int fd, grpc_byte_buffer* pending_read) = 0;
};

}  // namespace grpc_core

namespace quorum::grpc_version {

const char* SocketIntake::name() const { return tls_.files ? "external:tls" : "external:plain"; }

void SocketIntake::Announce(grpc::ChannelArguments* arguments) {
  arguments->SetPointer(name(), static_cast<void*>(&handler_));
}

// FileWatcherCertificateProvider would reload too, but it takes files that are half written.
grpc_server_credentials* SocketIntake::MakeCredentials() {
  if (!tls_.files) return grpc_insecure_server_credentials_create();
  const auto fetch = [](void* intake, grpc_ssl_server_certificate_config** config) {
    SocketIntake& self = *static_cast<SocketIntake*>(intake);
    std::shared_ptr<const tls::TlsFiles> files = self.tls_.files();
    if (files == self.given_) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair{files->key.c_str(), files->certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(files->authorities.c_str(), &pair, 1);
    self.given_ = std::move(files);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  };
  const auto request = tls_.requires_certificate
                           ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                           : GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY;
  return grpc_ssl_server_credentials_create_with_options(
      grpc_ssl_server_credentials_create_options_using_config_fetcher(request, fetch, this));
}

bool SocketIntake::AddTo(grpc_server* server) {
  grpc_server_credentials* const credentials = MakeCredentials();
  // The result is no port number here, and differs between versions.
  grpc_server_add_http2_port(server, name(), credentials);
  grpc_server_credentials_release(credentials);
  return handler_ != nullptr;
}

void SocketIntake::Take(int listener, int socket) { handler_->Handle(listener, socket, nullptr); }

}  // namespace quorum::grpc_version
