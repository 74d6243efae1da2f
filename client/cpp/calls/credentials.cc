#include "client/credentials.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/grpc_version/channel_credentials.h"
#include "base/system_clock.h"
#include "base/text/shown.h"
#include "client/cpp/calls/token_file.h"

namespace quorum::client {
namespace {

// gRPC's threads may use it until the process ends.
const Clock& LastingClock() {
  static const auto* const clock = new SystemClock();
  return *clock;
}

class BearerPlugin final : public grpc::MetadataCredentialsPlugin {
 public:
  explicit BearerPlugin(std::shared_ptr<TokenFile> file) : file_(std::move(file)) {}

  // Otherwise each call would wait for another thread. The file is read only once a minute.
  bool IsBlocking() const override { return false; }

  grpc::Status GetMetadata(grpc::string_ref /*url*/, grpc::string_ref /*method*/,
                           const grpc::AuthContext& /*context*/,
                           std::multimap<std::string, std::string>* headers) override {
    headers->emplace("authorization", "Bearer " + file_->Token());
    return grpc::Status::OK;
  }

 private:
  const std::shared_ptr<TokenFile> file_;
};

absl::StatusOr<tls::TlsFiles> ReadClientFiles(const std::string& directory) {
  if (directory.empty()) return tls::TlsFiles();
  absl::StatusOr<tls::TlsFiles> files = tls::ReadTlsDirectory(directory);
  if (!files.ok()) return files;
  const bool has_pair = !files->certificate.empty() || !files->key.empty();
  if (!has_pair && files->authorities.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(text::Shown(directory), " has none of ca.crt, tls.crt and tls.key"));
  }
  const auto checked = tls::CheckFolder(*files, tls::kForClient, LastingClock().WallTimeMs());
  if (!checked.ok()) return absl::InvalidArgumentError(checked.status().message());
  return files;
}

grpc_version::ServerCheck HasUri(const std::string& uri) {
  return [uri](const tls::Names& names) {
    if (std::count(names.uris.begin(), names.uris.end(), uri) > 0) return absl::OkStatus();
    return absl::UnauthenticatedError("the node's certificate lacks the name " + uri);
  };
}

}  // namespace

bool CredentialOptions::names_uri() const {
  // An IPv6 address has colons too.
  return absl::StrContains(tls_server_name, ':') &&
         tls_server_name.find_first_not_of("0123456789abcdefABCDEF:.") != std::string::npos;
}

absl::StatusOr<std::shared_ptr<Credentials>> Credentials::Load(const CredentialOptions& options) {
  const std::string& name = options.tls_server_name;
  if (!options.uses_tls()) {
    if (options.token_file.empty() && name.empty()) return std::shared_ptr<Credentials>();
    return absl::InvalidArgumentError("a bearer token or a server name needs TLS");
  }
  if (!std::all_of(name.begin(), name.end(), absl::ascii_isgraph)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the server name \"", text::Shown(name), "\" is not a DNS name or URI"));
  }
  absl::StatusOr<tls::TlsFiles> files = ReadClientFiles(options.tls_dir);
  if (!files.ok()) return files.status();
  absl::StatusOr<std::shared_ptr<TokenFile>> token = std::shared_ptr<TokenFile>();
  if (!options.token_file.empty()) token = TokenFile::Open(options.token_file, LastingClock());
  if (!token.ok()) return token.status();
  return std::shared_ptr<Credentials>(new Credentials(options, *std::move(files), *token));
}

Credentials::Credentials(CredentialOptions options, tls::TlsFiles files,
                         std::shared_ptr<TokenFile> token)
    : options_(std::move(options)), token_(std::move(token)), files_(std::move(files)) {}

std::shared_ptr<Credentials> Credentials::ForHost(const std::string& host) {
  CredentialOptions options = options_;
  if (options.tls_server_name.empty()) options.tls_server_name = host;
  return std::shared_ptr<Credentials>(new Credentials(std::move(options), Files(), token_));
}

bool Credentials::RenewToken() {
  if (token_ != nullptr) token_->Renew();
  return token_ != nullptr;
}

tls::TlsFiles Credentials::Files() {
  MutexLock lock(&mutex_);
  absl::StatusOr<tls::TlsFiles> fresh = ReadClientFiles(options_.tls_dir);
  // A file may be missing in the middle of a copy. That must neither make the client anonymous, nor
  // let it trust the CAs of the system.
  const bool whole = fresh.ok() && (!fresh->authorities.empty() || files_.authorities.empty()) &&
                     (!fresh->key.empty() || files_.key.empty());
  if (whole) files_ = *std::move(fresh);
  return files_;
}

std::shared_ptr<grpc::Channel> Credentials::Dial(const std::string& address,
                                                 grpc::ChannelArguments arguments) {
  const std::string& name = options_.tls_server_name;
  if (!name.empty() && !options_.names_uri()) arguments.SetSslTargetNameOverride(name);
  std::shared_ptr<grpc::ChannelCredentials> credentials =
      grpc_version::TlsChannelCredentials(Files(), options_.names_uri() ? HasUri(name) : nullptr);
  if (token_ != nullptr) {
    credentials = grpc::CompositeChannelCredentials(
        credentials, grpc::MetadataCredentialsFromPlugin(std::make_unique<BearerPlugin>(token_)));
  }
  return grpc::CreateCustomChannel(address, credentials, arguments);
}

std::shared_ptr<grpc::Channel> MakeChannel(const std::string& address, Credentials* credentials,
                                           const grpc::ChannelArguments& arguments) {
  if (credentials != nullptr) return credentials->Dial(address, arguments);
  return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
}

}  // namespace quorum::client
