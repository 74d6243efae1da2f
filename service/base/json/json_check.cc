#include "service/base/json/json_check.h"

#include <nlohmann/json.hpp>
#include <set>
#include <utility>
#include <vector>

namespace quorum {
namespace {

// Follows the parser without building a value. A handler returns false to end the parse.
class ShapeCheck final : public nlohmann::json_sax<nlohmann::json> {
 public:
  explicit ShapeCheck(size_t depth_max) : depth_max_(depth_max) {}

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
    return names_.back().insert(name).second || Fail({Kind::kRepeatedMember, 0, name});
  }
  bool parse_error(size_t position, const std::string&, const nlohmann::json::exception&) override {
    return Fail({Kind::kSyntax, position});
  }

  const std::optional<JsonDefect>& defect() const { return defect_; }

 private:
  using Kind = JsonDefect::Kind;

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
  // The members so far, for each open level.
  std::vector<std::set<std::string>> names_;
  std::optional<JsonDefect> defect_;
};

}  // namespace

std::optional<JsonDefect> CheckJson(absl::string_view text, size_t depth_max) {
  ShapeCheck check(depth_max);
  nlohmann::json::sax_parse(text.begin(), text.end(), &check);
  return check.defect();
}

}  // namespace quorum
