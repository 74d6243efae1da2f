// The "did you mean" after an unknown verb.
//
// Thread: the main thread.

#pragma once

#include <string>

#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {

// The verb that the user most likely meant by `word` after `group`. Null if none is similar.
const VerbNode* NearestVerb(const VerbNode& group, const std::string& word);

}  // namespace quorum::client::quorumctl
