// The file `stray` of a data directory says that the node was found to be a stray
// (service/rpc/founding.h). A node that is alone elects itself at once. So without the
// file, each start would acknowledge records until the other founding calls again.
//
// Only the existence of the file counts. An operator deletes it if the other founding was the
// mistake.
//
// Thread: one at a time. Both functions block on the disk.

#pragma once

#include <string>

#include "service/rpc/founding.h"

namespace quorum::server {

// Tells `founding` if the directory has the file.
void LoadStrayFile(const std::string& data_dir, transport::Founding& founding);
// Writes the file if this node is a stray and has none. A failure is logged.
void SaveStrayFile(const std::string& data_dir, const transport::Founding& founding);

}  // namespace quorum::server
