#include "service/server/cli/admin_flags.h"

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "service/access/entries.h"
#include "service/access/static_token.h"
#include "service/base/check.h"
#include "service/base/digest.h"
#include "service/base/text/shown.h"
#include "service/base/tls/tls_files.h"
#include "service/server/cli/formatted_cluster.h"
#include "service/server/node/security_file.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/format.h"

namespace quorum::server {
namespace {

// No message shows the content of the file, or a token in the place of its name.
std::optional<FatalError> HashAdminToken(const std::string& path, std::string* sha256) {
  if (access::IsStaticToken(path)) {
    return ConfigError(kBadFlag, "--admin-token-file takes the name of a file, not the token.");
  }
  const absl::StatusOr<std::string> content = tls::ReadCredentialFile(path);
  if (!content.ok()) {
    return ConfigError(kBadFlag,
                       absl::StrCat("--admin-token-file: ", content.status().message(), "."));
  }
  const absl::string_view token =
      absl::StripAsciiWhitespace(absl::StripPrefix(*content, "\xEF\xBB\xBF"));
  if (!access::IsStaticToken(token)) {
    return ConfigError(kBadFlag,
                       absl::StrCat("--admin-token-file: ", text::Shown(path),
                                    " must hold one token, which is qrm_ and 43 characters of "
                                    "base64url. `quorumctl token new` prints one."));
  }
  *sha256 = std::string(DigestOf(token).bytes());
  return std::nullopt;
}

bool HaveSameAdmins(const SecurityFile& a, const SecurityFile& b) {
  return a.admins == b.admins && a.admin_token_sha256 == b.admin_token_sha256;
}

}  // namespace

std::optional<FatalError> LoadAdminFlags(const Flags& flags, FormatConfig* config) {
  if (flags.admin.empty() && flags.admin_token_file.empty()) return std::nullopt;
  if (flags.join) {
    return ConfigError(kBadFlag,
                       "--admin and --admin-token-file are not for --join, because an existing "
                       "cluster has its ACLs. Use `quorumctl access grant`.");
  }
  SecurityFile& file = config->security;
  if (!flags.admin.empty()) {
    for (const absl::string_view admin : absl::StrSplit(flags.admin, ',')) {
      file.admins.emplace_back(absl::StripAsciiWhitespace(admin));
    }
  }
  if (!flags.admin_token_file.empty()) {
    auto error = HashAdminToken(flags.admin_token_file, &file.admin_token_sha256);
    // Scripts repeat `format` at each start, also after the token's file was destroyed.
    if (error.has_value() && !FindFormattedCluster(config->data_dir).formatted) return error;
  }
  const std::optional<access::ChangeFault> fault = access::FindFault(FirstAdminsOf(file));
  if (!fault.has_value()) return std::nullopt;
  return ConfigError(kBadFlag, absl::StrCat("--admin: ", fault->why, "."));
}

std::optional<FatalError> StoreFirstAdmins(const FormatConfig& config) {
  const SecurityFile wanted =
      config.request.initial_voters.has_value() ? config.security : SecurityFile();
  SecurityFile stored;
  // `serve` reports a damaged file of a formatted directory, and a blank one gets a new file.
  const bool whole = !LoadSecurityFile(config.data_dir, &stored).has_value();
  // A repeated command ends here, so that it does not open the database once more.
  if (whole && (HaveSameAdmins(stored, wanted) || HaveSameAdmins(stored, config.security))) {
    return std::nullopt;
  }
  if (FindFormattedCluster(config.data_dir).formatted) {
    LOG_IF(WARNING, !HaveSameAdmins(config.security, SecurityFile()))
        << "--admin and --admin-token-file have no effect, because the directory is formatted "
           "already. Use `quorumctl access grant`";
    return std::nullopt;
  }
  std::unique_ptr<storage::DirectoryLock> lock;
  if (auto error = storage::LockForFormat(config.data_dir, &lock)) return error;
  return SaveSecurityFile(config.data_dir, wanted);
}

}  // namespace quorum::server
