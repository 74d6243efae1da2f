#include "base/grpc_version/channel_credentials.h"

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <grpcpp/version_info.h>

#include <string>
#include <utility>
#include <vector>

#include "base/tls/certificate.h"

namespace quorum::grpc_version {
namespace {

namespace experimental = grpc::experimental;

class NameVerifier final : public experimental::ExternalCertificateVerifier {
 public:
  explicit NameVerifier(ServerCheck check) : check_(std::move(check)) {}

  // The names come from the PEM text, because those of the request end at a NUL byte.
  bool Verify(experimental::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)> /*later*/, grpc::Status* now) override {
    const grpc::string_ref pem = request->peer_cert();
    const auto parsed = tls::ParseCertificates({pem.data(), pem.size()});
    const absl::Status judged = parsed.ok() ? check_(parsed->front().names) : parsed.status();
    *now = judged.ok()
               ? grpc::Status::OK
               : grpc::Status(grpc::StatusCode::UNAUTHENTICATED, std::string(judged.message()));
    return true;
  }

  void Cancel(experimental::TlsCustomVerificationCheckRequest* /*request*/) override {}

 private:
  const ServerCheck check_;
};

#if GRPC_CPP_VERSION_MINOR >= 83

// The provider refuses only files that have not passed their checks. A handshake then fails.
void GiveFiles(const tls::TlsFiles& files, experimental::TlsChannelCredentialsOptions* options) {
  const auto provider = std::make_shared<experimental::InMemoryCertificateProvider>();
  if (!files.authorities.empty()) {
    provider->UpdateRoot(files.authorities).IgnoreError();
    options->set_root_certificate_provider(provider);
  }
  if (files.certificate.empty()) return;
  const std::vector<experimental::IdentityKeyOrSignerCertPair> pairs{
      {files.key, files.certificate}};
  provider->UpdateIdentityKeyCertPair(pairs).IgnoreError();
  options->set_identity_certificate_provider(provider);
}

#else

void GiveFiles(const tls::TlsFiles& files, experimental::TlsChannelCredentialsOptions* options) {
  if (files.authorities.empty() && files.certificate.empty()) return;
  std::vector<experimental::IdentityKeyCertPair> pairs;
  if (!files.certificate.empty()) pairs.push_back({files.key, files.certificate});
  options->set_certificate_provider(
      std::make_shared<experimental::StaticDataCertificateProvider>(files.authorities, pairs));
  if (!files.authorities.empty()) options->watch_root_certs();
  if (!pairs.empty()) options->watch_identity_key_cert_pairs();
}

#endif

}  // namespace

std::shared_ptr<grpc::ChannelCredentials> TlsChannelCredentials(const tls::TlsFiles& files,
                                                                ServerCheck check) {
  if (!check) return grpc::SslCredentials({files.authorities, files.key, files.certificate});
  experimental::TlsChannelCredentialsOptions options;
  GiveFiles(files, &options);
  options.set_certificate_verifier(
      experimental::ExternalCertificateVerifier::Create<NameVerifier>(std::move(check)));
  options.set_check_call_host(false);
  return experimental::TlsCredentials(options);
}

}  // namespace quorum::grpc_version
