#include "client/quorumctl/cli/messages.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {

std::string MessageLine(absl::string_view sentence) {
  const absl::string_view command = sentence.substr(FindSuggestion(sentence));
  sentence.remove_suffix(command.size());
  std::string line;
  for (;;) {
    const size_t end = sentence.find_first_of(" \\");
    line += text::Shown(sentence.substr(0, end));
    if (end == absl::string_view::npos) return absl::StrCat(line, command);
    line += sentence[end];
    sentence.remove_prefix(end + 1);
  }
}

std::string FailureText(const std::string& what, const std::string& why, const std::string& advice,
                        bool red) {
  return absl::StrCat(Coloured("quorumctl: " + MessageLine(what), Colour::kRed, red),
                      "\n  why: ", MessageLine(why), "\n  do:  ", MessageLine(advice), "\n");
}

std::string RoughSize(double bytes) {
  if (bytes < 1024) return absl::StrFormat("%.0f B", bytes);
  for (const char* unit : {"KiB", "MiB", "GiB", "TiB"}) {
    bytes /= 1024;
    if (bytes < 1024) return absl::StrFormat("%.1f %s", bytes, unit);
  }
  return absl::StrFormat("%.1f PiB", bytes / 1024);
}

}  // namespace quorum::client::quorumctl
