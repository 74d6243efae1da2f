#include "service/access/strict_json.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <vector>

#include "absl/strings/match.h"

namespace quorum::access {
namespace {

// Follows the parser without building a value. A handler returns false to end the parse.
class ShapeCheck final : public nlohmann::json_sax<nlohmann::json> {
 public:
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_object(size_t) override { return Enter(); }
  bool end_object() override { return Leave(); }
  bool start_array(size_t) override { return Enter(); }
  bool end_array() override { return Leave(); }
  bool key(string_t& name) override {
    return names_.back().insert(name).second || Fail("has a member twice");
  }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception&) override {
    return false;
  }

  const char* fault() const { return fault_; }

 private:
  static constexpr size_t kLevelsMax = 32;

  bool Enter() {
    names_.emplace_back();
    return names_.size() <= kLevelsMax || Fail("is nested too deeply");
  }
  bool Leave() {
    names_.pop_back();
    return true;
  }
  bool Fail(const char* fault) {
    fault_ = fault;
    return false;
  }

  // The members so far, for each open level.
  std::vector<std::set<std::string>> names_;
  const char* fault_ = "is no JSON";
};

}  // namespace

absl::StatusOr<nlohmann::json> ParseJsonObject(absl::string_view text) {
  ShapeCheck check;
  // The parser takes a NUL byte for the end of the text.
  if (absl::StrContains(text, '\0') ||
      !nlohmann::json::sax_parse(text.begin(), text.end(), &check)) {
    return absl::InvalidArgumentError(check.fault());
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
