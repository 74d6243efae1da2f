// The kinds of rows in the table of flags (flags.cc), and SetFlag, which gives a value to one of
// them or to a flag of the log library.
//
// The name of a number flag tells its unit. A name that ends with _ms takes durations such as 2s.
// A name with the word bytes, memory or rate takes sizes such as 64MiB.
//
// Thread: main's, before any other is started.

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/fatal_error.h"
#include "base/time.h"
#include "service/server/cli/flag_file.h"

namespace quorum::server {

struct Flag {
  std::string name;
  // string, bool, int64 or uint64.
  std::string type;
  std::string help;
  // The field's value when the row was made: the default, unless the field was set before.
  std::string initial;
  // Stores a value in the field, and returns its normal form. Returns nothing if it is refused.
  std::function<std::optional<std::string>(const std::string&)> set;
  // The subcommands (verbs) that use it, separated by spaces. The others accept it too, and ignore
  // it.
  std::string verbs = {};
  // Each value adds to the earlier ones, and the empty value removes them.
  bool repeats = false;
};

// The normal form of each value that was set, by the name of its flag.
using GivenFlags = std::map<std::string, std::string>;

Flag BoolFlag(const char* name, bool* field, const char* help);
Flag UnsignedFlag(const char* name, uint64_t* field, const char* help);
Flag TextFlag(const char* name, std::string* field, const char* help);
Flag TextFlag(const char* name, std::string* field, bool (*accepts)(const std::string&),
              const char* help);
Flag RepeatedFlag(const char* name, std::set<std::string>* field, const char* help);
Flag RangeFlag(const char* name, int64_t initial, std::function<void(int64_t)> store, int64_t low,
               int64_t high, const char* help);

// `Field` is a Duration, an integer or a StrongInt. The help gets a sentence with the range.
template <typename Field>
Flag NumberFlag(const char* name, Field* field, int64_t low, int64_t high, const char* help) {
  if constexpr (std::is_same_v<Field, Duration>) {
    const auto store = [field](int64_t ms) { *field = std::chrono::milliseconds(ms); };
    return RangeFlag(name, *field / std::chrono::milliseconds(1), store, low, high, help);
  } else if constexpr (std::is_integral_v<Field>) {
    const auto store = [field](int64_t number) { *field = static_cast<Field>(number); };
    return RangeFlag(name, static_cast<int64_t>(*field), store, low, high, help);
  } else {
    using Number = decltype(field->value());
    const auto store = [field](int64_t number) { *field = Field(static_cast<Number>(number)); };
    return RangeFlag(name, field->value(), store, low, high, help);
  }
}

// `parse` returns an optional. The default is the empty text, which clears the field.
template <typename Field, typename Parse>
Flag ParsedFlag(const char* name, Field* field, Parse parse, const char* help) {
  const auto set = [field, parse](const std::string& text) -> std::optional<std::string> {
    const auto parsed = parse(text);
    if (!text.empty() && !parsed.has_value()) return std::nullopt;
    *field = text.empty() ? Field() : Field(*parsed);
    return text;
  };
  return {name, "string", help, "", set};
}

template <typename Field>
Flag ChoiceFlag(const char* name, Field* field, const std::map<std::string, Field>& choices,
                const char* help) {
  const auto set = [field, choices](const std::string& text) -> std::optional<std::string> {
    if (choices.count(text) == 0) return std::nullopt;
    *field = choices.at(text);
    return text;
  };
  Flag flag{name, "string", help, "", set};
  for (const auto& [text, value] : choices) {
    if (value == *field) flag.initial = text;
  }
  return flag;
}

// Returns "--node-id" for "node_id", safe for a message.
std::string DashedName(const std::string& name);

// False for an unknown flag, and for a bool, which needs no value.
bool FlagNeedsValue(const std::string& name, const std::vector<Flag>& table);

// Returns USAGE for an unknown flag or a missing value, BAD_FLAG for a value that is not accepted.
std::optional<FatalError> SetFlag(Setting setting, const std::vector<Flag>& table,
                                  GivenFlags* given);

// The lines of the flag in --help.
std::string HelpOf(const Flag& flag);

// Makes glog write to standard error, unless a flag of glog says otherwise.
void LogToStandardError();

}  // namespace quorum::server
