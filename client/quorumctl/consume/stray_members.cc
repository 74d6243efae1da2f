#include "client/quorumctl/consume/stray_members.h"

#include <cstdint>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/get.h"
#include "client/lead.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

Result<bool> IsInputName(const GroupCalls& calls, const Topic& group, const std::string& name,
                         const std::vector<Topic>& topics) {
  // A member that names no input has the default name, which a topic may have by chance.
  const bool may_name_topic = name != group.name() && name != LeadOptions().name;
  const auto has_name = [&name](const Topic& topic) { return topic.name() == name; };
  if (may_name_topic && absl::c_any_of(topics, has_name)) return true;
  for (uint32_t index = 0; index < group.partition_count(); ++index) {
    const Result<KeyState> key = GetKey(calls.client(), {group.name(), name, index}, calls.Call());
    if (!key.ok()) return key.error();
    if (key.value().value.has_value()) return true;
  }
  return false;
}

}  // namespace

Result<std::vector<std::string>> FindStrayNames(const GroupCalls& calls, const Topic& group,
                                                const std::string& input,
                                                const v1::Owners& owners) {
  std::vector<std::string> others(owners.groups().begin(), owners.groups().end());
  std::erase(others, input);
  if (others.empty()) return others;
  const auto topics = Admin(calls.client()).ListTopics(/*internal=*/false, calls.Call());
  if (!topics.ok()) return topics.error();
  std::vector<std::string> strays;
  for (const std::string& name : others) {
    const Result<bool> is_input = IsInputName(calls, group, name, topics.value());
    if (!is_input.ok()) return is_input.error();
    if (!is_input.value()) strays.push_back(name);
  }
  return strays;
}

StrayText DescribeStrays(const std::string& name, const Topic& group, const std::string& input) {
  return {absl::StrCat("members have joined ", group.name(), " under the name \"",
                       text::Shown(name), "\" instead of \"", input,
                       "\", so they may handle the same records and overwrite the positions"),
          "stop them, and let consumers join under their input's name; see them with: " +
              Suggest("owners", {group.name()}, {"--name=" + name})};
}

}  // namespace quorum::client::quorumctl
