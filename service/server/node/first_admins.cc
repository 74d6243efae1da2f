#include "service/server/node/first_admins.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "service/access/principal.h"
#include "service/access/role.h"
#include "service/base/check.h"
#include "service/base/digest.h"

namespace quorum::server {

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
  SecurityFile file;
  const std::optional<FatalError> error = LoadSecurityFile(data_dir, &file);
  access::Change change = FirstAdminsOf(file);
  const std::optional<access::ChangeFault> fault = access::FindFault(change);
  if (!error.has_value() && !fault.has_value()) return change;
  LOG(WARNING) << "the first administrators in the file `" << kSecurityFileName
               << "` are ignored: " << (error.has_value() ? error->message : fault->why);
  return {};
}

}  // namespace quorum::server
