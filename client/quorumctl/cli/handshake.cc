#include "client/quorumctl/cli/handshake.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include <algorithm>
#include <array>
#include <csignal>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/tls/certificate.h"
#include "base/tls/openssl.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/sockets.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kHandshakesMax = 3;
constexpr std::array<unsigned char, 3> kHttp2Name = {2, 'h', '2'};

// The findings of one handshake.
struct Handshake {
  // The answer was not TLS.
  bool foreign = false;
  // The server's certificate as PEM; empty if none came.
  std::string certificate;
  long verdict = X509_V_OK;
  // The server has ended the connection instead of speaking first, as HTTP/2 lets it.
  bool turned_away = false;
};

// The handshake continues after a bad certificate, so that it can be shown.
tls::Owned<SSL_CTX, SSL_CTX_free> ContextOf(const tls::TlsFiles& files) {
  tls::Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_client_method()));
  SSL_CTX_set_alpn_protos(context.get(), kHttp2Name.data(), kHttp2Name.size());
  // As in gRPC, an anchor need not be a root.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if (const auto authorities = tls::ReadX509s(files.authorities); authorities.ok()) {
    for (const tls::OwnedX509& one : *authorities) {
      X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), one.get());
    }
  } else {
    SSL_CTX_set_default_verify_paths(context.get());
  }
  return context;
}

void ShowOwnCertificate(const tls::TlsFiles& files, SSL* ssl) {
  const auto chain = tls::ReadX509s(files.certificate);
  const auto key = tls::ReadKey(files.key);
  if (!chain.ok() || !key.ok()) return;
  SSL_use_certificate(ssl, chain->front().get());
  SSL_use_PrivateKey(ssl, key->get());
  for (size_t i = 1; i < chain->size(); ++i) SSL_add1_chain_cert(ssl, (*chain)[i].get());
}

Handshake ShakeHands(const std::string& address, std::string name, const tls::TlsFiles& files,
                     bool as_client) {
  Handshake seen;
  const int socket = ConnectTo(address);
  if (socket < 0) return seen;
  const auto context = ContextOf(files);
  const tls::Owned<SSL, SSL_free> ssl(SSL_new(context.get()));
  BIO* const wire = BIO_new_socket(socket, BIO_CLOSE);
  SSL_set_bio(ssl.get(), wire, wire);
  if (!IsIpAddress(name)) SSL_set_tlsext_host_name(ssl.get(), name.data());
  if (as_client) ShowOwnCertificate(files, ssl.get());
  ERR_clear_error();
  int result = SSL_connect(ssl.get());
  const int reason = ERR_GET_REASON(ERR_peek_error());
  seen.foreign = reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG;
  if (X509* const certificate = SSL_get0_peer_certificate(ssl.get())) {
    seen.certificate = PemOf(*certificate);
    seen.verdict = SSL_get_verify_result(ssl.get());
    // With TLS 1.3 the server verifies the client after the client's handshake is over.
    char byte = 0;
    if (result == 1 && as_client) result = SSL_read(ssl.get(), &byte, 1);
    seen.turned_away = result <= 0 && SSL_get_error(ssl.get(), result) != SSL_ERROR_WANT_READ;
  }
  ERR_clear_error();
  return seen;
}

HandshakeFailure FaultOfChain(const std::string& address, long verdict,
                              const tls::TlsFiles& files) {
  const std::string subject = absl::StrCat("the certificate of ", address);
  const std::string detail = absl::StrCat(" (", X509_verify_cert_error_string(verdict), ")");
  if (verdict == X509_V_ERR_CERT_HAS_EXPIRED || verdict == X509_V_ERR_CERT_NOT_YET_VALID) {
    return {absl::StrCat(subject, " or of its CA is expired or not yet valid", detail),
            "check for clock skew, or renew the certificate: quorumctl certs node --renew"};
  }
  if (verdict == X509_V_ERR_INVALID_PURPOSE) {
    return {absl::StrCat(subject, " is not a server certificate", detail),
            "give the node a certificate with serverAuth: quorumctl certs node"};
  }
  const std::string known =
      files.authorities.empty() ? "the system's CAs" : files.PathOf(tls::kAuthoritiesFile);
  return {absl::StrCat(subject, " is from an unknown CA: it fails against ", known, detail),
          "pass the cluster's ca.crt with --tls-dir"};
}

std::optional<HandshakeFailure> FaultAt(const std::string& address, Credentials* credentials) {
  const std::string host = HostAndPort(address).first;
  if (credentials == nullptr) {
    if (ShakeHands(address, host, {}, /*as_client=*/false).certificate.empty()) return std::nullopt;
    return HandshakeFailure{address + " speaks TLS, and this command used plaintext",
                            "add --tls-dir=DIR with the cluster's ca.crt, or --tls, or --context"};
  }
  const CredentialOptions& options = credentials->options();
  const tls::TlsFiles files = credentials->Files();
  const std::string name = options.tls_server_name.empty() ? host : options.tls_server_name;
  const Handshake seen = ShakeHands(address, options.names_uri() ? host : name, files, true);
  if (seen.foreign) {
    return HandshakeFailure{address + " speaks plaintext, and this command used TLS",
                            "check the port, or drop --tls, --tls-dir and the context"};
  }
  const auto parsed = tls::ParseCertificates(seen.certificate);
  if (!parsed.ok()) return std::nullopt;
  if (seen.verdict != X509_V_OK) return FaultOfChain(address, seen.verdict, files);
  const tls::Names& names = parsed->front().names;
  if (options.names_uri() ? std::count(names.uris.begin(), names.uris.end(), name) == 0
                          : !tls::MatchesHost(seen.certificate, name)) {
    return HandshakeFailure{
        absl::StrCat("the certificate of ", address, " lacks the name ", name, "; it has ",
                     absl::StrJoin(AlternativeNames(names), ", ")),
        "pass one of them as --tls-server-name, or add the host: quorumctl certs node --host"};
  }
  if (!seen.turned_away) return std::nullopt;
  if (files.certificate.empty()) {
    return HandshakeFailure{address + " aborted the handshake; it probably requires mTLS",
                            "pass a client certificate (tls.crt and tls.key) with --tls-dir"};
  }
  return HandshakeFailure{
      absl::StrCat(address, " refuses the client certificate ", files.PathOf(tls::kCertificateFile),
                   ", probably because it does not trust its CA"),
      "compare the certificate's CA with the node's: " + Suggest("certs check", {files.directory})};
}

}  // namespace

std::optional<HandshakeFailure> DiagnoseHandshake(const std::vector<std::string>& addresses,
                                                  Credentials* credentials) {
  if (addresses.empty()) return std::nullopt;
  // OpenSSL writes to its socket without MSG_NOSIGNAL.
  const auto before = std::signal(SIGPIPE, SIG_IGN);
  std::optional<HandshakeFailure> fault;
  for (size_t i = 0; i < std::min(addresses.size(), kHandshakesMax) && !fault.has_value(); ++i) {
    fault = FaultAt(addresses[i], credentials);
  }
  std::signal(SIGPIPE, before);
  return fault;
}

}  // namespace quorum::client::quorumctl
