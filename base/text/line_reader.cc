#include "base/text/line_reader.h"

#include <algorithm>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorum::text {
namespace {

constexpr absl::string_view kUtf8Mark = "\xEF\xBB\xBF";

// The name of the encoding whose byte order mark begins the input, or null.
const char* WideEncodingOf(absl::string_view input) {
  // UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
  if (absl::StartsWith(input, {"\xFF\xFE\0\0", 4}) ||
      absl::StartsWith(input, {"\0\0\xFE\xFF", 4})) {
    return "UTF-32";
  }
  if (absl::StartsWith(input, "\xFF\xFE") || absl::StartsWith(input, "\xFE\xFF")) return "UTF-16";
  return nullptr;
}

absl::Status CheckEncoding(absl::string_view input) {
  const char* const name = WideEncodingOf(input);
  if (name == nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the text is ", name, ", not UTF-8; convert it with iconv -f ", name, " -t UTF-8"));
}

}  // namespace

std::optional<Line> LineReader::Next(absl::Duration wait_max) {
  while (!ended()) {
    searched_ = std::min(buffer_.find('\n', searched_), buffer_.size());
    const bool too_long = searched_ - begin_ > options_.line_bytes_max;
    if (too_long || searched_ < buffer_.size() || source_ended_) {
      if (lines_ == 0 && !options_.binary) status_ = CheckEncoding(buffer_);
      if (too_long) {
        status_.Update(absl::OutOfRangeError(absl::StrCat("line ", lines_ + 1, " is longer than ",
                                                          options_.line_bytes_max, " bytes")));
      }
      if (!status_.ok()) break;
      return Take(searched_);
    }
    buffer_.erase(0, begin_);
    searched_ -= begin_;
    begin_ = 0;
    const absl::StatusOr<ByteSource::Got> got = source_.Read(wait_max, &buffer_);
    status_ = got.status();
    if (!got.ok() || *got == ByteSource::Got::kNothing) break;
    source_ended_ = *got == ByteSource::Got::kEnd;
    // Otherwise a writer of single bytes could extend the wait without a limit.
    if (wait_max != absl::InfiniteDuration()) wait_max = absl::ZeroDuration();
  }
  return std::nullopt;
}

Line LineReader::Take(size_t end) {
  Line line;
  line.number = ++lines_;
  line.raw = absl::string_view(buffer_).substr(begin_, end - begin_);
  line.terminated = end < buffer_.size();
  line.marked = line.raw.substr(0, kUtf8Mark.size()) == kUtf8Mark;
  line.crlf = !line.raw.empty() && line.raw.back() == '\r' && (line.terminated || last_was_crlf_);
  line.text = line.raw;
  if (line.marked) line.text.remove_prefix(kUtf8Mark.size());
  if (line.crlf) line.text.remove_suffix(1);
  last_was_crlf_ = line.crlf;
  begin_ = searched_ = std::min(end + 1, buffer_.size());
  return line;
}

}  // namespace quorum::text
