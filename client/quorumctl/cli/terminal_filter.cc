#include "client/quorumctl/cli/terminal_filter.h"

#include <cstddef>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

bool BeginsWithOwnSequence(absl::string_view bytes) {
  for (const char* own : {"\033[31m", "\033[33m", "\033[0m", "\033[H", "\033[2J"}) {
    if (absl::StartsWith(bytes, own)) return true;
  }
  return false;
}

// Appends the first character of `bytes` or its escape, and returns its size.
size_t AppendForTerminal(absl::string_view bytes, TerminalFilter::Content content,
                         std::string* out) {
  const auto [code, size] = text::FirstCharacter(bytes);
  if (size == 0) {
    out->append(text::Escaped(bytes.substr(0, 1)));
    return 1;
  }
  const absl::string_view character = bytes.substr(0, size);
  const bool control = text::IsControl(code) && code != '\n' && code != '\t';
  if (text::ChangesLayout(code) || (control && content == TerminalFilter::Content::kJson)) {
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
