// The file `security` of a data directory. It is text, with one `KEY=VALUE` or `KEY` in a line:
//
//   tls                    the directory has reached its cluster with TLS
//   admin=PRINCIPAL        a first administrator (format --admin); may be repeated
//   admin-token-sha256=HEX the hash of the first administrator's token
//
// Thread: any; the functions block.

#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/access/entries.h"
#include "base/fatal_error.h"

namespace quorum::server {

inline constexpr char kSecurityFileName[] = "security";

struct SecurityFile {
  bool has_run_with_tls = false;
  // Printable ASCII.
  std::vector<std::string> admins;
  // 32 bytes, or empty.
  std::string admin_token_sha256;
};

// A file that is missing gives the defaults. A file that cannot be read or understood is
// BAD_CONFIG, so that a corrupt file never turns security off.
FatalOr<SecurityFile> LoadSecurityFile(const std::string& data_dir);

// Replaces the file atomically, and fsyncs it.
std::optional<FatalError> SaveSecurityFile(const std::string& data_dir, const SecurityFile& file);

// The ACL entries that the controller of a bootstrapping node writes
// (ControllerConfig::first_admins): a grant of `admin` for each principal. A token is named
// `admin`, and gets such a grant too.
access::Change FirstAdminsOf(const SecurityFile& file);

// LoadSecurityFile and FirstAdminsOf. If the file is bad, logs that and returns no administrators.
access::Change ReadFirstAdmins(const std::string& data_dir);

}  // namespace quorum::server
