#include "client/cpp/calls/token_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/text/byte_source.h"
#include "base/text/line_reader.h"
#include "base/text/shown.h"

namespace quorum::client {
namespace {

constexpr Duration kTokenReadPeriod = std::chrono::minutes(1);
// More than a node takes, so that the node states its own limit.
constexpr size_t kTokenBytesMax = size_t{16} << 10;
constexpr int64_t kTokenLinesMax = 100;

absl::StatusOr<std::string> TokenIn(const std::string& path) {
  const auto source = text::DescriptorSource::Open(path);
  if (!source.ok()) return source.status();
  text::LineReader reader(**source, {kTokenBytesMax});
  std::string token;
  while (!reader.ended()) {
    const std::optional<text::Line> line = reader.Next();
    if (!line.has_value()) continue;
    const absl::string_view word = absl::StripAsciiWhitespace(line->text);
    if ((!word.empty() && !token.empty()) || line->number > kTokenLinesMax) {
      return absl::InvalidArgumentError("it has more than one line");
    }
    if (!word.empty()) token = std::string(word);
  }
  if (!reader.status().ok()) return reader.status();
  if (token.empty()) return absl::InvalidArgumentError("it is empty");
  if (!std::all_of(token.begin(), token.end(), absl::ascii_isgraph)) {
    return absl::InvalidArgumentError("it must hold only the token: printable ASCII, no spaces");
  }
  return token;
}

}  // namespace

absl::StatusOr<std::shared_ptr<TokenFile>> TokenFile::Open(const std::string& path,
                                                           const Clock& clock) {
  absl::StatusOr<std::string> token = TokenIn(path);
  if (token.ok()) return std::make_shared<TokenFile>(path, *std::move(token), clock);
  // Such a "path" is a secret, which must not get into a log.
  const bool is_secret = absl::StartsWith(path, "qrm_") || absl::StartsWith(path, "eyJ");
  const std::string name = is_secret ? ", whose name looks like a token" : " " + text::Shown(path);
  return absl::InvalidArgumentError(
      absl::StrCat("the token file", name, ": ", token.status().message()));
}

TokenFile::TokenFile(std::string path, std::string token, const Clock& clock)
    : path_(std::move(path)), clock_(clock), token_(std::move(token)), read_at_(clock.Now()) {}

std::string TokenFile::Token() {
  {
    MutexLock lock(&mutex_);
    if (clock_.Now() - read_at_ < kTokenReadPeriod) return token_;
  }
  Renew();
  MutexLock lock(&mutex_);
  return token_;
}

void TokenFile::Renew() {
  MutexLock lock(&mutex_);
  read_at_ = clock_.Now();
  // A pipe gives its content once, and a second reading could wait endlessly.
  struct stat facts = {};
  if (stat(path_.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode)) return;
  absl::StatusOr<std::string> token = TokenIn(path_);
  if (token.ok()) token_ = *std::move(token);
}

}  // namespace quorum::client
