#include "service/server/node/security_file.h"

#include <algorithm>
#include <cstddef>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/check.h"
#include "base/digest.h"
#include "base/text/shown.h"
#include "base/tls/tls_files.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

constexpr char kTlsLine[] = "tls";
constexpr char kAdminKey[] = "admin=";
constexpr char kAdminTokenKey[] = "admin-token-sha256=";
constexpr size_t kSha256Digits = 64;

bool TakeSecurityLine(absl::string_view line, SecurityFile* file) {
  if (line == kTlsLine) {
    file->has_run_with_tls = true;
    return true;
  }
  if (absl::ConsumePrefix(&line, kAdminKey)) {
    file->admins.emplace_back(line);
    return !line.empty() && std::all_of(line.begin(), line.end(), absl::ascii_isprint);
  }
  return absl::ConsumePrefix(&line, kAdminTokenKey) && line.size() == kSha256Digits &&
         absl::HexStringToBytes(line, &file->admin_token_sha256);
}

FatalError BadSecurityFile(absl::string_view fault) {
  return ConfigError(kBadConfig,
                     absl::StrCat(fault,
                                  ". The file says whether this node needs TLS. Check the flags, "
                                  "then delete the file."));
}

}  // namespace

FatalOr<SecurityFile> LoadSecurityFile(const std::string& data_dir) {
  SecurityFile file;
  const std::string path = absl::StrCat(data_dir, "/", kSecurityFileName);
  if (storage::FileIsAbsent(path)) return file;
  // Opening the store reports a data directory that cannot be entered.
  if (!storage::FileExists(data_dir + "/.")) return file;
  if (const auto error = storage::CheckReadable(path)) {
    return ConfigError(kBadConfig,
                       error->message + " Check its owner, or `chown -R` the directory.");
  }
  const absl::StatusOr<std::string> content = tls::ReadCredentialFile(path);
  if (!content.ok()) return BadSecurityFile(content.status().message());
  for (const absl::string_view line : absl::StrSplit(*content, '\n', absl::SkipEmpty())) {
    if (line.front() == '#' || TakeSecurityLine(line, &file)) continue;
    return BadSecurityFile(absl::StrCat(text::Escaped(path), " is corrupt"));
  }
  return file;
}

std::optional<FatalError> SaveSecurityFile(const std::string& data_dir, const SecurityFile& file) {
  std::string content = "# Written by quorumd. With the line \"tls\", serve needs --tls-dir.\n";
  if (file.has_run_with_tls) absl::StrAppend(&content, kTlsLine, "\n");
  for (const std::string& admin : file.admins) absl::StrAppend(&content, kAdminKey, admin, "\n");
  if (!file.admin_token_sha256.empty()) {
    absl::StrAppend(&content, kAdminTokenKey, absl::BytesToHexString(file.admin_token_sha256),
                    "\n");
  }
  return storage::ReplaceFile(data_dir, kSecurityFileName, content);
}

access::Change FirstAdminsOf(const SecurityFile& file) {
  constexpr char kTokenName[] = "admin";
  access::Change change;
  for (const std::string& admin : file.admins) {
    change.put_grants.push_back({admin, access::Role::kAdmin});
  }
  if (const std::optional<Digest> digest = Digest::FromBytes(file.admin_token_sha256)) {
    change.put_tokens.push_back({kTokenName, *digest});
    change.put_grants.push_back(
        {absl::StrCat(access::kTokenKind, kTokenName), access::Role::kAdmin});
  }
  return change;
}

access::Change ReadFirstAdmins(const std::string& data_dir) {
  const FatalOr<SecurityFile> file = LoadSecurityFile(data_dir);
  access::Change change = FirstAdminsOf(file.value_or(SecurityFile()));
  const std::optional<access::ChangeFault> fault = access::FindFault(change);
  if (file.has_value() && !fault.has_value()) return change;
  LOG(WARNING) << "the first administrators in the file `" << kSecurityFileName
               << "` are ignored: " << (file.has_value() ? fault->why : file.error().message);
  return {};
}

}  // namespace quorum::server
