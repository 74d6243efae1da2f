// Options: how a verb (subcommand) declares its options and arguments. The declarations are plain
// values, so that only command_line.cc includes CLI11, which is slow to compile, and shell
// completion can read them.
//
// `names` is "--key", "-K,--key-separator", a positional argument such as "FILE", or both kinds:
// "VALUE,--value". A field may be a T, an optional<T>, which stays empty if the option is absent,
// or a vector<T>, which makes the option repeatable.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "client/partition_name.h"
#include "client/quorumctl/cli/arguments.h"

namespace quorum::client::quorumctl {

struct Option {
  // Stores one value. Returns what is wrong with it, or "".
  using Take = std::function<std::string(const std::string& value)>;

  Option& Required() { return Set(required, true); }
  Option& Repeated() { return Set(repeated, true); }
  // Refuses a value that is not UTF-8, because protobuf cannot send it as a string.
  Option& Utf8();
  // Both refuse a URL. Path also refuses "-", which stands for standard input or output.
  Option& Path();
  Option& PathOrDash();
  // Stores this value now, and shows it in the help.
  Option& Default(const std::string& value);
  // The option may be given without a value, and then has this one.
  Option& Implicit(const std::string& value) { return Set(implicit, value); }
  Option& Env(const std::string& variable_name) { return Set(variable, variable_name); }
  // `other` is a long name or the name of an argument.
  Option& Excludes(const std::string& other);
  Option& Needs(const std::string& other);

  bool needs_value() const { return take && implicit.empty(); }

  // "FILE", "-K" and "--key-separator". Each may be empty.
  std::string argument;
  std::string short_name;
  std::string name;
  std::string help;
  // The kind of value, for the help.
  std::string type = "TEXT";
  // Null for a flag, which takes no value.
  Take take;
  // Returns a warning about a valid value, or "". May be null.
  Take warn;
  // May be null for a flag that is read from Globals::given.
  bool* flag = nullptr;
  // The possible values, if there is a fixed set. They are matched in any case.
  std::vector<std::string> choices;
  bool required = false;
  bool repeated = false;
  std::string default_value;
  std::string implicit;
  std::string variable;
  std::vector<std::string> excludes;
  std::vector<std::string> needs;

 private:
  template <typename T>
  Option& Set(T& field, const T& value) {
    field = value;
    return *this;
  }
};

class Options {
 public:
  Option& Flag(const std::string& names, bool* field, const std::string& help);

  // An option with a check and an error message of its own.
  Option& Add(const std::string& names, const std::string& help, Option::Take take);

  // `parse` returns an optional. If that is empty, the error is: "VALUE" is not `form`.
  template <typename F, typename Parse>
  Option& Value(const std::string& names, F* field, Parse parse, const std::string& form,
                const std::string& help) {
    Option& option = Add(names, help, [field, parse, form](const std::string& value) {
      const auto parsed = parse(value);
      if (!parsed.has_value()) return "\"" + value + "\" is not " + form;
      Store(field, *parsed);
      return std::string();
    });
    option.repeated = Field<F>::kRepeated;
    return option;
  }

  // Any bytes, or none.
  template <typename F>
  Option& Text(const std::string& names, F* field, const std::string& help) {
    const auto any = [](const std::string& value) { return std::optional(value); };
    return Value(names, field, any, "", help);
  }

  // Any bytes, but at least one: a path, or a name.
  template <typename F>
  Option& NonEmpty(const std::string& names, F* field, const std::string& help) {
    return Value(names, field, ParseNonEmpty, "a name", help);
  }

  // Printable UTF-8, and at least one character.
  template <typename F>
  Option& Name(const std::string& names, F* field, const std::string& help) {
    return Value(names, field, ParsePrintable, "a name of printable characters", help);
  }

  // A decimal number, stored as an integer, a NodeId, an Epoch or an Offset.
  template <typename F>
  Option& Number(const std::string& names, F* field, uint64_t min, uint64_t max,
                 const std::string& help) {
    using T = typename Field<F>::Type;
    const auto parse = [min, max](const std::string& value) -> std::optional<T> {
      const std::optional<uint64_t> number = ParseNumber(value, min, max);
      if (!number.has_value()) return std::nullopt;
      if constexpr (std::is_integral_v<T>) {
        return static_cast<T>(*number);
      } else {
        return T(static_cast<decltype(T().value())>(*number));
      }
    };
    const std::string range = "[" + std::to_string(min) + " - " + std::to_string(max) + "]";
    Option& option = Value(names, field, parse, "a whole number in " + range, help);
    option.type = "INT";
    return option;
  }

  // A node id.
  template <typename F>
  Option& Node(const std::string& names, F* field, const std::string& help) {
    return Number(names, field, 1, std::numeric_limits<int32_t>::max(), help);
  }

  // A Duration of 1ms to 24h. A command that refuses some of these says so in `expected`.
  template <typename F>
  Option& Time(const std::string& names, F* field, const std::string& help,
               const char* expected = "a time of 1ms to 24h, such as 30s") {
    Option& option = Value(names, field, ParseTimeout, expected, help);
    option.type = "DURATION";
    return option;
  }

  // One of `choices`, stored in lower case.
  Option& Choice(const std::string& names, std::string* field,
                 const std::vector<std::string>& choices, const std::string& help);

  // The arguments TOPIC, PARTITION and TOPIC|PARTITION, which completion looks up in the cluster.
  // Only PARTITION is required by itself.
  template <typename F>
  Option& Topic(F* field, const std::string& help) {
    return Text("TOPIC", field, help).Utf8();
  }
  Option& Partition(PartitionName* field);
  Option& TopicOrPartition(Target* field,
                           const std::string& help = "A partition, or a topic for all of them");

  Option& TopicId(const std::string& names, std::optional<uint64_t>* field,
                  const std::string& help = "Fail unless the topic has this topic id");

  const std::deque<Option>& all() const { return all_; }

 private:
  template <typename T>
  struct Field {
    using Type = T;
    static constexpr bool kRepeated = false;
  };
  template <typename T>
  struct Field<std::optional<T>> : Field<T> {};
  template <typename T>
  struct Field<std::vector<T>> {
    using Type = T;
    static constexpr bool kRepeated = true;
  };

  template <typename F, typename T>
  static void Store(F* field, const T& value) {
    if constexpr (!Field<F>::kRepeated) {
      *field = value;
    } else if constexpr (std::is_same_v<F, T>) {
      field->insert(field->end(), value.begin(), value.end());
    } else {
      field->push_back(value);
    }
  }

  // A deque, so that the returned references stay valid.
  std::deque<Option> all_;
};

}  // namespace quorum::client::quorumctl
