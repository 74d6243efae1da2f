#include "base/text/base64_names.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"

namespace quorum::text {
namespace {

// The shortest later part of a name such as orderCreated. In random letters the parts are shorter.
constexpr size_t kHumpMin = 4;
constexpr size_t kHexMin = 4;

constexpr char kAlphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

// Returns how many characters from `at` on are of that kind.
template <typename IsKind>
size_t Run(absl::string_view text, size_t at, IsKind is_kind) {
  const auto* const begin = text.begin() + at;
  return static_cast<size_t>(std::find_if_not(begin, text.end(), is_kind) - begin);
}

bool IsHexDigit(unsigned char c) { return absl::ascii_isdigit(c) || (c >= 'a' && c <= 'f'); }

// True for "word", "Word", "WORD", "word17", "17", "orderCreated" and "0a1b2c".
bool IsName(absl::string_view text) {
  if (text.empty()) return false;
  if (Run(text, 0, absl::ascii_isupper) == text.size()) return true;
  if (text.size() >= kHexMin && Run(text, 0, IsHexDigit) == text.size()) return true;
  size_t at = Run(text, 0, absl::ascii_isupper);
  if (at > 1) return false;
  at += Run(text, at, absl::ascii_islower);
  while (at > 0 && at < text.size() && absl::ascii_isupper(static_cast<unsigned char>(text[at]))) {
    const size_t hump = 1 + Run(text, at + 1, absl::ascii_islower);
    if (hump < kHumpMin) return false;
    at += hump;
  }
  return at + Run(text, at, absl::ascii_isdigit) == text.size();
}

bool AreNames(absl::string_view text) {
  const std::vector<absl::string_view> names = absl::StrSplit(text, absl::ByAnyChar("-_"));
  return std::all_of(names.begin(), names.end(), IsName);
}

}  // namespace

bool LooksLikeBase64Words(absl::string_view bytes) {
  if (bytes.empty() || bytes.size() > kNameBytesMax) return false;
  // Binary numbers usually contain zero bytes. Lower-case letters never decode to one.
  if (absl::StrContains(bytes, '\0')) return false;
  std::string text = absl::WebSafeBase64Escape(bytes);
  // A character of base64 has 6 bits. If the text ended in the middle of a byte, some bits of its
  // last character were dropped. So each character that begins with the bits that are left is
  // tried.
  const size_t rest = bytes.size() % 3;
  const size_t spellings = rest == 0 ? 1 : (rest == 1 ? 16 : 4);
  const char* const last = std::find(std::begin(kAlphabet), std::end(kAlphabet), text.back());
  for (size_t i = 0; i < spellings; ++i) {
    text.back() = last[i];
    if (AreNames(text)) return true;
  }
  return false;
}

}  // namespace quorum::text
