// The form of a fuzz target (docs/internals/testing.md, "Fuzzing").
//
// A target is a list of parsers, and the first byte of an input chooses one of them. Each source
// `*_target.cc` defines Parsers(). It is linked once with libFuzzer (fuzzer_main.cc), and once with
// the seeded tests (properties.cc).
//
// Thread: one.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/prng.h"

namespace quorum::fuzz {

// Absent if the parser has refused the input. Otherwise the parsed value, encoded again as an
// input. A parser without an encoder returns the input itself.
using Rewritten = std::optional<std::string>;

struct Parser {
  std::string name;
  // Parses any bytes, and CHECK-fails if the result breaks a property. An input has no checksums or
  // digests. The function adds them, because a mutation would never guess one.
  std::function<Rewritten(absl::string_view)> rewrite;
  // Valid inputs, which `rewrite` must return unchanged.
  std::vector<std::string> seeds;
};

std::vector<Parser> Parsers();

// For a parser of users' text. CHECK-fails unless the message is short and fit for a terminal.
Rewritten Refused(const absl::Status& status);

// Returns whether the parser accepts the input. CHECK-fails unless it then accepts the rewritten
// input too, and rewrites that to the same bytes.
bool Accepts(const Parser& parser, absl::string_view input);

// Makes one small change. In the wire format of protobuf it changes a field at any depth and mends
// the sizes around it. In other bytes it changes a number, a line or a few bytes.
std::string Mutate(absl::string_view input, Prng* prng);

}  // namespace quorum::fuzz
