#include "base/json/json_check.h"

#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <vector>

namespace quorum {
namespace {

// Follows the parser without building a value. A handler returns false to end the parse.
class ShapeCheck final : public nlohmann::json_sax<nlohmann::json> {
 public:
  ShapeCheck(size_t depth_max, size_t values_max)
      : depth_max_(depth_max), values_max_(values_max) {}

  bool null() override { return Count(); }
  bool boolean(bool) override { return Count(); }
  bool number_integer(number_integer_t) override { return Count(); }
  bool number_unsigned(number_unsigned_t) override { return Count(); }
  bool number_float(number_float_t, const string_t&) override { return Count(); }
  bool string(string_t&) override { return Count(); }
  bool binary(binary_t&) override { return Count(); }
  bool start_object(size_t) override { return Count() && Enter(); }
  bool end_object() override { return Leave(); }
  bool start_array(size_t) override { return Count() && Enter(); }
  bool end_array() override { return Leave(); }
  bool key(string_t& name) override {
    if (names_.size() == 1) top_member_ = name;
    return names_.back().insert(name).second || Fail({Kind::kRepeatedMember, 0, name});
  }
  bool parse_error(size_t position, const std::string&, const nlohmann::json::exception&) override {
    return Fail({Kind::kSyntax, position});
  }

  const std::optional<JsonDefect>& defect() const { return defect_; }

 private:
  using Kind = JsonDefect::Kind;

  bool Count() { return ++values_ <= values_max_ || Fail({Kind::kTooManyValues, 0, top_member_}); }
  bool Enter() {
    names_.emplace_back();
    return names_.size() <= depth_max_ || Fail({Kind::kTooDeep});
  }
  bool Leave() {
    names_.pop_back();
    return true;
  }
  bool Fail(JsonDefect defect) {
    defect_ = std::move(defect);
    return false;
  }

  const size_t depth_max_;
  const size_t values_max_;
  size_t values_ = 0;
  std::string top_member_;
  // The members so far, for each open level.
  std::vector<std::set<std::string>> names_;
  std::optional<JsonDefect> defect_;
};

}  // namespace

std::string NormalizeJsonWhitespace(absl::string_view text) {
  std::string plain(text);
  bool in_string = false;
  for (size_t at = 0; at < plain.size(); ++at) {
    if (plain[at] == '"') {
      in_string = !in_string;
    } else if (in_string) {
      if (plain[at] == '\\') ++at;
    } else if (plain[at] == '\t' || plain[at] == '\r' || plain[at] == '\n') {
      plain[at] = ' ';
    }
  }
  return plain;
}

std::optional<JsonDefect> CheckJson(absl::string_view text, size_t depth_max, size_t values_max) {
  ShapeCheck check(depth_max, values_max);
  nlohmann::json::sax_parse(NormalizeJsonWhitespace(text), &check);
  return check.defect();
}

}  // namespace quorum
