// ParsedSize tells how much memory an encoded message would take, without parsing it.
//
// The problem: an empty entry of a list has two bytes on the wire and about a hundred in memory. So
// a limit on the size of a message does not limit its memory, and a check of the length of a list
// comes after the parser has built that list.
//
// The idea: walk the bytes with the message's descriptor, and add up what protobuf would allocate
// for each field, known or unknown. The walk stops at a limit. The sum is an upper bound.
//
// Handlers copy a string field, such as a topic name, into each entry of a repeated field of the
// same message. So the strings of a message count once more for each such entry.
//
// Thread: any; an object is constant after its construction.

#pragma once

#include <google/protobuf/descriptor.h>

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "absl/strings/string_view.h"

namespace quorum {

class ParsedSize {
 public:
  struct Estimate {
    size_t bytes = 0;
    // The number of the outermost field at which the walk has stopped; 0 if it has reached the end.
    int stopped_at = 0;
  };

  explicit ParsedSize(const google::protobuf::Descriptor& type);
  ParsedSize(const ParsedSize&) = delete;
  ParsedSize& operator=(const ParsedSize&) = delete;

  // Returns nothing if `wire` is malformed. An estimate above `bytes_max` may be incomplete.
  std::optional<Estimate> Of(absl::string_view wire, size_t bytes_max) const;

 private:
  struct Shape;
  struct Field {
    enum class Kind { kUnknown, kNumber, kString, kBytes, kMessage };
    Kind kind = Kind::kUnknown;
    bool repeated = false;
    // For kNumber: the value is a varint, and does not have a fixed size.
    bool varint = false;
    const Shape* message = nullptr;
  };
  // The facts of a descriptor that the walk needs, in a form that is fast to look up.
  struct Shape {
    size_t object_bytes = 0;
    // By number.
    std::vector<Field> fields;
  };

  const Shape* Learn(const google::protobuf::Descriptor& type);
  // Adds the message to `sum`. Returns false if it is malformed.
  static bool Walk(const Shape& shape, absl::string_view wire, int depth, size_t bytes_max,
                   Estimate* sum);

  std::map<const google::protobuf::Descriptor*, Shape> shapes_;
  const Shape* const root_;
};

}  // namespace quorum
