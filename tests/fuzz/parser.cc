#include "tests/fuzz/parser.h"

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/text/shown.h"

namespace quorum::fuzz {

Rewritten Refused(const absl::Status& status) {
  CHECK(!status.ok() && text::IsPrintableUtf8(status.message())) << text::Shown(status.message());
  CHECK_LT(status.message().size(), 4 * text::kShownBytesMax);
  return std::nullopt;
}

bool Accepts(const Parser& parser, absl::string_view input) {
  const Rewritten once = parser.rewrite(input);
  if (!once.has_value()) return false;
  if (*once == input) return true;
  const Rewritten twice = parser.rewrite(*once);
  CHECK(twice.has_value()) << parser.name << " refuses its own output: " << absl::CEscape(*once);
  CHECK(*twice == *once) << parser.name << " reads " << absl::CEscape(*once) << " as "
                         << absl::CEscape(*twice);
  return true;
}

}  // namespace quorum::fuzz
