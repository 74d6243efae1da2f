// The calls of protobuf whose form depends on its version. Each gRPC needs its own protobuf.
//
// Thread: any.

#pragma once

#include <google/protobuf/stubs/common.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/util/json_util.h>

#include <string>
#include <utility>

namespace quorum {

// Adds a field of bytes.
inline void AddUnknownBytes(google::protobuf::UnknownFieldSet* fields, int number,
                            std::string bytes) {
#if GOOGLE_PROTOBUF_VERSION >= 5029000
  // The overload that moves is a template, and clang does not find it under the name that GCC has
  // given it in Debian's library.
  fields->AddLengthDelimited(number, absl::string_view(bytes));
#else
  *fields->AddLengthDelimited(number) = std::move(bytes);
#endif
}

// Options that print a field without presence even if it has its default value.
inline google::protobuf::util::JsonPrintOptions JsonWithDefaults() {
  google::protobuf::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  options.always_print_fields_with_no_presence = true;
#else
  options.always_print_primitive_fields = true;
#endif
  return options;
}

}  // namespace quorum
