#include "client/quorumctl/cli/terminal_filter.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

bool BeginsWithOwnSequence(absl::string_view bytes) {
  for (const char* own : {"\033[31m", "\033[33m", "\033[0m", "\033[H", "\033[2J"}) {
    if (absl::StartsWith(bytes, own)) return true;
  }
  return false;
}

// Unicode's Bidi_Control characters, and its separators of lines and paragraphs.
bool ChangesLayout(uint32_t code) {
  return code == 0x61c || code == 0x200e || code == 0x200f || (code >= 0x2028 && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069);
}

// Appends the first character of `bytes` or its escape, and returns its size.
size_t AppendForTerminal(absl::string_view bytes, TerminalFilter::Content content,
                         std::string* out) {
  uint32_t code = static_cast<unsigned char>(bytes.front());
  const size_t size = code < 0x80 ? 1 : code < 0xe0 ? 2 : code < 0xf0 ? 3 : 4;
  const absl::string_view character = bytes.substr(0, size);
  if (!text::IsUtf8(character)) {
    out->append(text::Escaped(bytes.substr(0, 1)));
    return 1;
  }
  if (size > 1) code &= 0x7fU >> size;
  for (const char next : character.substr(1))
    code = code << 6 | (static_cast<unsigned char>(next) & 0x3fU);
  const bool control =
      (code < 0x20 && code != '\n' && code != '\t') || (code >= 0x7f && code < 0xa0);
  if (ChangesLayout(code) || (control && content == TerminalFilter::Content::kJson)) {
    absl::StrAppend(out, "\\u", absl::Hex(code, absl::kZeroPad4));
  } else if (control &&
             !(content == TerminalFilter::Content::kReport && BeginsWithOwnSequence(bytes))) {
    out->append(text::Escaped(character));
  } else {
    absl::StrAppend(out, character);
  }
  return size;
}

}  // namespace

std::streamsize TerminalFilter::xsputn(const char* bytes, std::streamsize count) {
  std::string safe;
  absl::string_view rest(bytes, static_cast<size_t>(count));
  while (!rest.empty()) rest.remove_prefix(AppendForTerminal(rest, content_, &safe));
  const auto size = static_cast<std::streamsize>(safe.size());
  return terminal_->sputn(safe.data(), size) == size ? count : 0;
}

TerminalFilter::int_type TerminalFilter::overflow(int_type byte) {
  if (traits_type::eq_int_type(byte, traits_type::eof())) return traits_type::not_eof(byte);
  const char one = traits_type::to_char_type(byte);
  return xsputn(&one, 1) == 1 ? byte : traits_type::eof();
}

}  // namespace quorum::client::quorumctl
