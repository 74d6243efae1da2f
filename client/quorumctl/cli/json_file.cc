#include "client/quorumctl/cli/json_file.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "service/base/text/line_reader.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

template <typename... Parts>
absl::Status JsonFault(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Finds the faults that FileJson::parse hides: the place of a syntax error, and a repeated member.
class SyntaxCheck : public nlohmann::json_sax<FileJson> {
 public:
  explicit SyntaxCheck(const std::string& text) : text_(text) {}

  const absl::Status& status() const { return status_; }

  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_object(size_t) override { return Open(); }
  bool start_array(size_t) override { return Open(); }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }

  bool key(string_t& name) override {
    if (!open_.back().insert(name).second) {
      status_ = JsonFault("an object has the member \"", text::Shown(name), "\" twice");
    }
    return status_.ok();
  }

  bool parse_error(size_t position, const std::string&, const FileJson::exception&) override {
    // The position counts from 1, and lies behind the text if that ends too early.
    const absl::string_view text = text_;
    const absl::string_view before = text.substr(0, std::min(position, text.size()) - 1);
    const size_t begin = before.rfind('\n') + 1;
    status_ =
        JsonFault("it is not JSON at line ", std::count(before.begin(), before.end(), '\n') + 1,
                  ", column ", before.size() - begin + 1, ": ",
                  text::Shown(text.substr(begin, text.find('\n', begin) - begin)));
    return false;
  }

 private:
  static constexpr size_t kDepthMax = 16;

  bool Open() {
    open_.emplace_back();
    if (open_.size() > kDepthMax)
      status_ = JsonFault("it nests deeper than ", kDepthMax, " levels");
    return status_.ok();
  }
  bool Close() {
    open_.pop_back();
    return true;
  }

  const std::string& text_;
  // The members of each object that has not ended.
  std::vector<std::set<std::string>> open_;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<FileJson> ReadJsonFile(text::ByteSource& source, size_t bytes_max) {
  text::LineReader reader(source, {bytes_max});
  std::string text;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    // The parser would take a zero byte for the end of the text.
    if (line->text.find('\0') != absl::string_view::npos) {
      return JsonFault("line ", line->number, " has a zero byte");
    }
    absl::StrAppend(&text, line->text, "\n");
    if (text.size() > bytes_max) return JsonFault("it is larger than ", bytes_max >> 20, " MiB");
  }
  if (!reader.status().ok()) return reader.status();
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return JsonFault("it is empty");
  SyntaxCheck check(text);
  if (!FileJson::sax_parse(text, &check)) return check.status();
  return FileJson::parse(text, nullptr, /*allow_exceptions=*/false);
}

}  // namespace quorum::client::quorumctl
