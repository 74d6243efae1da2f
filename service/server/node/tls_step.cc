#include "service/server/node/tls_step.h"

#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/server/node/peers_file.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

constexpr char kTlsStartedFile[] = "tls_started";

std::string TlsStartedPath(const ServeConfig& config) {
  return absl::StrCat(config.data_dir, "/", kTlsStartedFile);
}

}  // namespace

std::optional<FatalError> CheckTlsStep(const ServeConfig& config, const SecurityFile& noted) {
  if (!config.security.has_value() || !config.security->DialsTls() || noted.has_run_with_tls ||
      config.data_dir.empty() || storage::FileExists(TlsStartedPath(config)) ||
      !HasHeardFromPeers(config.data_dir)) {
    return std::nullopt;
  }
  return ConfigError(
      kBadConfig,
      absl::StrCat("--tls-mode=", Name(config.security->tls_mode),
                   " would cut this node off, because ", config.data_dir,
                   " belongs to a cluster without TLS. Nothing was changed. Leave out --tls-dir, "
                   "or begin the migration with --tls-mode=accept --access=audit. If all other "
                   "nodes use TLS already, create the empty file ",
                   TlsStartedPath(config), "."));
}

void NoteTlsStart(const ServeConfig& config) {
  const std::string path = TlsStartedPath(config);
  if (!config.security.has_value()) {
    std::remove(path.c_str());
  } else if (!storage::FileExists(path)) {
    const auto error = storage::ReplaceFile(config.data_dir, kTlsStartedFile, "");
    LOG_IF(WARNING, error.has_value()) << error->message;
  }
}

}  // namespace quorum::server
