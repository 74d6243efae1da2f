#include "client/quorumctl/cli/options.h"

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/text/paths.h"

namespace quorum::client::quorumctl {
namespace {

Option& AddCheck(Option& option, const Option::Take& find_fault) {
  option.take = [find_fault, inner = option.take](const std::string& value) {
    const std::string fault = find_fault(value);
    return fault.empty() ? inner(value) : fault;
  };
  return option;
}

}  // namespace

Option& Option::Utf8() { return AddCheck(*this, Utf8Fault); }

Option& Option::Path() { return AddCheck(*this, text::FindPathFault); }

Option& Option::PathOrDash() {
  return AddCheck(*this, [](const std::string& value) {
    const std::string fault = value == "-" ? "" : text::FindPathFault(value);
    return fault.empty() ? fault : fault + ", or use - and a pipe";
  });
}

Option& Option::Default(const std::string& value) {
  CHECK_EQ(take(value), "") << name;
  default_value = value;
  return *this;
}

Option& Option::Excludes(const std::string& other) {
  excludes.push_back(other);
  return *this;
}

Option& Option::Needs(const std::string& other) {
  needs.push_back(other);
  return *this;
}

Option& Options::Add(const std::string& names, const std::string& help, Option::Take take) {
  Option& option = all_.emplace_back();
  for (const absl::string_view name : absl::StrSplit(names, ',')) {
    std::string& field = absl::StartsWith(name, "--")  ? option.name
                         : absl::StartsWith(name, "-") ? option.short_name
                                                       : option.argument;
    field = std::string(name);
  }
  option.help = help;
  option.take = std::move(take);
  return option;
}

Option& Options::Flag(const std::string& names, bool* field, const std::string& help) {
  Option& option = Add(names, help, nullptr);
  option.flag = field;
  return option;
}

Option& Options::Choice(const std::string& names, std::string* field,
                        const std::vector<std::string>& choices, const std::string& help) {
  const auto parse = [choices](const std::string& value) -> std::optional<std::string> {
    const auto found = absl::c_find(choices, absl::AsciiStrToLower(value));
    if (found == choices.end()) return std::nullopt;
    return *found;
  };
  const std::string set = absl::StrCat("{", absl::StrJoin(choices, ","), "}");
  Option& option = Value(names, field, parse, "in " + set, help);
  option.choices = choices;
  option.type = set;
  return option;
}

Option& Options::Partition(PartitionName* field) {
  return Value("PARTITION", field, PartitionName::Parse, "TOPIC:PARTITION, such as orders:0",
               "The partition, such as orders:0")
      .Utf8()
      .Required();
}

Option& Options::TopicOrPartition(Target* field, const std::string& help) {
  return Value("TOPIC|PARTITION", field, ParseTarget, "TOPIC or TOPIC:PARTITION, such as orders:0",
               help)
      .Utf8();
}

Option& Options::TopicId(const std::string& names, std::optional<uint64_t>* field,
                         const std::string& help) {
  return Number(names, field, 1, std::numeric_limits<uint64_t>::max(), help);
}

}  // namespace quorum::client::quorumctl
