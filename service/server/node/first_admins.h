// Turns the first administrators of a founder's file `security` into the entries that its
// controller writes (ControllerConfig::first_admins).
//
// Thread: any. ReadFirstAdmins blocks.

#pragma once

#include <string>

#include "service/access/entries.h"
#include "service/server/node/security_file.h"

namespace quorum::server {

// A grant of `admin` for each principal. A token is named `admin`, and gets such a grant too.
access::Change FirstAdminsOf(const SecurityFile& file);

// Logs a fault of the file, and then returns no administrators.
access::Change ReadFirstAdmins(const std::string& data_dir);

}  // namespace quorum::server
