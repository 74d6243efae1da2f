#include "service/base/text/line_reader.h"

#include <algorithm>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace quorum::text {
namespace {

constexpr absl::string_view kUtf8Mark = "\xEF\xBB\xBF";
constexpr uint32_t kMarkUnit = 0xFEFF;
constexpr uint32_t kCodePointMax = 0x10FFFF;
// How much of the beginning of an input decides about its encoding.
constexpr size_t kSampleBytes = 4096;

uint32_t UnitOf(absl::string_view bytes, bool big_endian) {
  uint32_t unit = 0;
  for (size_t i = 0; i < bytes.size(); ++i) {
    unit = unit << 8 | static_cast<unsigned char>(bytes[big_endian ? i : bytes.size() - 1 - i]);
  }
  return unit;
}

// True if the sample is text in units of `width` bytes. A mark alone is no proof, because binary
// lines may begin with the same bytes. The line feeds tell them apart: in wide text, each has zero
// bytes beside it.
bool IsWideText(absl::string_view sample, size_t width, bool big_endian) {
  const bool marked =
      sample.size() >= width && UnitOf(sample.substr(0, width), big_endian) == kMarkUnit;
  size_t units = 0;
  size_t ascii = 0;
  size_t line_feeds = 0;
  for (size_t at = marked ? width : 0; at + width <= sample.size(); at += width) {
    const uint32_t unit = UnitOf(sample.substr(at, width), big_endian);
    const bool control = unit < ' ' && unit != '\t' && unit != '\r' && unit != '\n';
    if (unit > kCodePointMax || (control && !marked)) return false;
    ++units;
    ascii += !control && unit < 0x7F ? 1 : 0;
    line_feeds += unit == '\n' ? 1 : 0;
  }
  const auto line_feed_bytes = static_cast<size_t>(std::count(sample.begin(), sample.end(), '\n'));
  const bool mostly_ascii = ascii >= 2 && 2 * ascii > units;
  if (marked) {
    return line_feeds > 0 || mostly_ascii || (line_feed_bytes == 0 && sample.size() % width == 0);
  }
  if (line_feed_bytes == 0) return mostly_ascii;
  return ascii >= 2 && 2 * line_feeds > line_feed_bytes;
}

absl::Status CheckEncoding(absl::string_view beginning) {
  // UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
  for (const size_t width : {size_t{4}, size_t{2}}) {
    for (const bool big_endian : {false, true}) {
      if (!IsWideText(beginning.substr(0, kSampleBytes), width, big_endian)) continue;
      const std::string name = absl::StrCat("UTF-", 8 * width);
      return absl::FailedPreconditionError(
          absl::StrCat("the text is ", name, ", not UTF-8; convert it with iconv -f ", name,
                       big_endian ? "BE" : "LE", " -t UTF-8"));
    }
  }
  return absl::OkStatus();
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
