#include "base/access/static_token.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace quorum::access {

std::string MakeStaticToken(const std::array<char, 32>& random) {
  return absl::StrCat(kStaticTokenPrefix,
                      absl::WebSafeBase64Escape(absl::string_view(random.data(), random.size())));
}

bool IsStaticToken(absl::string_view text) {
  constexpr size_t kEncodedSize = 43;
  std::string bytes;
  return absl::ConsumePrefix(&text, kStaticTokenPrefix) && text.size() == kEncodedSize &&
         absl::WebSafeBase64Unescape(text, &bytes) && absl::WebSafeBase64Escape(bytes) == text;
}

}  // namespace quorum::access
