// SocketIntake hands sockets that we have accepted to a server of gRPC's C API, with or without
// TLS.
//
// The C API has no function for this that takes TLS. The C++ API has ExternalConnectionAcceptor,
// but only for its own servers. So this class does what that one does inside: it adds a port whose
// name begins with "external:", and gRPC stores a handler through the channel argument of that
// name.
//
//   intake.Announce(&arguments);   grpc_server_create
//   intake.AddTo(server);          grpc_server_start
//   intake.Take(listener, socket); ... grpc_server_shutdown_and_notify
//
// Thread: Take from one thread only, because it calls ServerTls::files and remembers the result.

#pragma once

#include <grpc/grpc.h>
#include <grpcpp/support/channel_arguments.h>

#include <functional>
#include <memory>
#include <utility>

#include "base/tls/tls_files.h"

namespace grpc_core {
class TcpServerFdHandler;
}  // namespace grpc_core

namespace quorum::grpc_version {

struct ServerTls {
  // Called for each connection; returns the validated certificate, key and CAs. A changed pointer
  // creates a new TLS context, which resumes no earlier session.
  std::function<std::shared_ptr<const tls::TlsFiles>()> files;
  // If false, a client certificate is optional. One that is presented is always verified.
  bool requires_certificate = false;
};

// A server may have one intake of each kind. It must outlive the server.
class SocketIntake {
 public:
  // For plaintext.
  SocketIntake() = default;
  explicit SocketIntake(ServerTls tls) : tls_(std::move(tls)) {}
  SocketIntake(const SocketIntake&) = delete;
  SocketIntake& operator=(const SocketIntake&) = delete;

  // Sets the channel argument through which gRPC stores the handler.
  void Announce(grpc::ChannelArguments* arguments);
  // Adds the port. Returns false if gRPC rejects the TLS files.
  bool AddTo(grpc_server* server);
  // gRPC takes ownership of `socket`, which must be non-blocking.
  void Take(int listener, int socket);

 private:
  const char* name() const;
  grpc_server_credentials* MakeCredentials();

  const ServerTls tls_{};
  // The TLS files that gRPC has loaded last.
  std::shared_ptr<const tls::TlsFiles> given_;
  // Owned by the server.
  grpc_core::TcpServerFdHandler* handler_ = nullptr;
};

}  // namespace quorum::grpc_version
