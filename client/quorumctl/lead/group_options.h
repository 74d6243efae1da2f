// The options of the verbs that name a group: processes that divide a topic's partitions among them
// as exclusive writers.
//
// Thread: the main thread.

#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {

// Declares a string option whose value must be UTF-8 of at most `bytes_max` bytes.
inline void ShortText(Options& options, const std::string& names, std::string* field,
                      size_t bytes_max, const std::string& help) {
  const auto fits = [bytes_max](const std::string& value) {
    return value.size() <= bytes_max && text::IsUtf8(value) ? std::optional(value) : std::nullopt;
  };
  options.Value(names, field, fits, absl::StrCat("UTF-8 of at most ", bytes_max, " bytes"), help);
}

inline void DeclareMember(Options& options, std::string* field) {
  ShortText(options, "--member", field, 255,
            "The member id, which fences an older member with that id; default: random");
}

struct GroupCommand : Command {
  std::string topic;
  // The group's name. Empty: the default.
  std::string name;

  void Declare(Options& options) override {
    options.Topic(&topic, "The topic whose partitions the group shares").Required();
    ShortText(options, "--name", &name, 255, "The group's name; default lead");
  }
};

}  // namespace quorum::client::quorumctl
