// The web console's static files (page/), embedded in the binary. BUILD.bazel generates the source.
//
// Thread: any.

#pragma once

#include <string>

namespace quorum::client::quorumctl::console {

// Null if the folder has no file of this name.
const char* PageFile(const std::string& name);

}  // namespace quorum::client::quorumctl::console
