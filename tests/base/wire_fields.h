// Protobuf messages with one field, for the records that a test makes by hand.

#pragma once

#include <cstdint>
#include <string>

#include "base/wire.h"

namespace quorum {

inline std::string Field(uint32_t number, const std::string& content) {
  std::string out;
  wire::AddBytes(number, content, &out);
  return out;
}

inline std::string Varint(uint32_t number, uint64_t value) {
  std::string out;
  wire::AddVarint(number, value, &out);
  return out;
}

}  // namespace quorum
