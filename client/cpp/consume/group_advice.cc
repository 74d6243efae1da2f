#include "client/cpp/consume/group_advice.h"

#include <cstddef>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace quorum::client {
namespace {

constexpr size_t kTopicNameBytesMax = 249;

bool IsTopicName(const std::string& name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= kTopicNameBytesMax && name != "." && name != ".." &&
         absl::c_all_of(name, is_allowed);
}

}  // namespace

std::string AdviceToRepair(const std::string& group, const PartitionName& input) {
  if (!IsTopicName(group) || !IsTopicName(input.topic)) return "";
  return absl::StrCat("run: quorumctl seek --group=", group, " --repair -- ", input.ToString());
}

std::string AdviceToGrow(const std::string& group, uint32_t partitions) {
  if (!IsTopicName(group)) return "";
  return absl::StrCat("to grow the group, run: quorumctl topic alter --partitions=", partitions,
                      " --force -- ", group);
}

std::string WithAdvice(const std::string& text, const std::string& advice) {
  return advice.empty() ? text : absl::StrCat(text, "; ", advice);
}

}  // namespace quorum::client
