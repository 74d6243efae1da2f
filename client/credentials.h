// Credentials: how a client authenticates (mTLS or a bearer token) and verifies the nodes.
//
//   CredentialOptions files;
//   files.tls_dir = "pki/shop";
//   absl::StatusOr<std::shared_ptr<Credentials>> credentials = Credentials::Load(files);
//   if (!credentials.ok()) return credentials.status();
//   options.credentials = *credentials;
//
// The files may be replaced while the program runs. The TLS files are read for each new connection.
// The token is read each minute, and when a node has refused it. If a reload fails, for example in
// the middle of a copy, the last good content stays in use.
//
// Thread: any. Several clients may share one object.

#pragma once

#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "base/mutex.h"
#include "base/tls/tls_files.h"

namespace grpc {
class Channel;
class ChannelArguments;
}  // namespace grpc

namespace quorum::client {

class TokenFile;

// These options and ClientOptions::direct match quorumctl's flags. A failed handshake appears as
// "no node could be reached"; quorumctl with the same files shows the cause.
struct CredentialOptions {
  // Use TLS even without `tls_dir`, with the CAs of the system.
  bool tls = false;
  // A folder with `ca.crt`, with `tls.crt` and `tls.key`, or with all three. It turns TLS on.
  // Without `ca.crt` the system's CAs are trusted.
  std::string tls_dir = {};
  // The DNS name or the URI that each node's certificate must have. Empty: the host of the address.
  std::string tls_server_name = {};
  // A file with a static token or a JWT in its only line. It needs TLS.
  std::string token_file = {};

  bool uses_tls() const { return tls || !tls_dir.empty(); }
  // True if `tls_server_name` is a URI.
  bool names_uri() const;
};

class Credentials {
 public:
  // Reads all files. An error names the file and the problem, and never shows its content. The
  // result is null, which stands for plaintext, if the options are all empty.
  static absl::StatusOr<std::shared_ptr<Credentials>> Load(const CredentialOptions& options);

  const CredentialOptions& options() const { return options_; }

  // The same credentials for the IP addresses that `host` resolves to. Server certificates are
  // verified against `host`, unless `tls_server_name` is set.
  std::shared_ptr<Credentials> ForHost(const std::string& host);

  // Reads the token file now. Returns false if there is no such option.
  bool RenewToken();

  // Reads the TLS files now, and returns the last good ones.
  tls::TlsFiles Files();

  // Makes a channel with the current TLS files. Each of its calls carries the current token.
  std::shared_ptr<grpc::Channel> Dial(const std::string& address, grpc::ChannelArguments arguments);

 private:
  Credentials(CredentialOptions options, tls::TlsFiles files, std::shared_ptr<TokenFile> token);

  const CredentialOptions options_;
  // Shared with the channels. Null without a token file.
  const std::shared_ptr<TokenFile> token_;
  Mutex mutex_;
  tls::TlsFiles files_ ABSL_GUARDED_BY(mutex_);
};

// Credentials::Dial, or a plaintext channel if `credentials` is null.
std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address, Credentials* credentials,
                                           const grpc::ChannelArguments& arguments);

}  // namespace quorum::client
