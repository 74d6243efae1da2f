#include "base/access/strict_json.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "absl/strings/match.h"
#include "base/json/json_check.h"

namespace quorum::access {

absl::StatusOr<nlohmann::json> ParseJsonObject(absl::string_view text) {
  constexpr size_t kLevelsMax = 32;
  const std::optional<JsonDefect> defect =
      absl::StrContains(text, '\0') ? JsonDefect() : CheckJson(text, kLevelsMax);
  if (defect.has_value()) {
    if (defect->kind == JsonDefect::Kind::kSyntax) return absl::InvalidArgumentError("is no JSON");
    const bool deep = defect->kind == JsonDefect::Kind::kTooDeep;
    return absl::InvalidArgumentError(deep ? "is nested too deeply" : "has a member twice");
  }
  nlohmann::json value =
      nlohmann::json::parse(text.begin(), text.end(), nullptr, /*allow_exceptions=*/false);
  if (!value.is_object()) return absl::InvalidArgumentError("is no JSON object");
  return absl::StatusOr<nlohmann::json>(std::in_place, std::move(value));
}

const nlohmann::json* FindMember(const nlohmann::json& object, const char* name) {
  const auto found = object.find(name);
  return found == object.end() ? nullptr : &*found;
}

std::string TextMember(const nlohmann::json& object, const char* name) {
  const nlohmann::json* member = FindMember(object, name);
  return member != nullptr && member->is_string() ? member->get<std::string>() : "";
}

bool HoldsText(const nlohmann::json& value, const std::string& text) {
  const auto is_text = [&text](const nlohmann::json& item) {
    return item.is_string() && item.get_ref<const std::string&>() == text;
  };
  return value.is_array() ? std::any_of(value.begin(), value.end(), is_text) : is_text(value);
}

}  // namespace quorum::access
