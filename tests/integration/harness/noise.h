// Values that a leader cannot compress, for tests that depend on the bytes on a disk or a link.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <string>

namespace quorum::integration {

// Random bytes. They differ in each call, because a value that repeats in a batch would shrink.
std::string Noise(size_t size);

}  // namespace quorum::integration
