// LineReader: splits an input into lines, as editors, shells and Windows write them.
//
//   DescriptorSource source(STDIN_FILENO);
//   LineReader reader(source, {/*line_bytes_max=*/4096});
//   while (!reader.ended()) {
//     if (std::optional<Line> line = reader.Next()) Use(line->number, line->text);
//   }
//   if (!reader.status().ok()) return reader.status();
//
// Guarantees:
//   1. A line ends with a line feed, or with the input. Any other byte may be in a line.
//   2. The reader holds at most one line and one chunk of the source. Its time is linear.
//   3. No part of a line is returned that a failure has cut short.
//   4. An input with the byte order mark of UTF-16 or UTF-32 is refused before its first line.
//
// Thread: one at a time. Another thread ends a wait with ByteSource::Wake.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "base/text/byte_source.h"

namespace quorum::text {

// The views are valid until the next call of LineReader::Next.
struct Line {
  // Counted from 1.
  int64_t number = 0;
  // The line without its byte order mark and its line end.
  absl::string_view text;
  // All bytes of the line except the line feed.
  absl::string_view raw;
  // True if the line begins with the byte order mark of UTF-8. Joined files have several marks.
  bool marked = false;
  // True if the line ends with CR LF. After such a line, a last line may end with CR alone.
  bool crlf = false;
  // False for a last line without a line feed.
  bool terminated = true;
};

class LineReader {
 public:
  struct Options {
    // The limit of Line::raw.
    size_t line_bytes_max = size_t{1} << 20;
    // True: the input may be any bytes, so no byte order mark gets it refused.
    bool binary = false;
  };

  // The source must outlive the reader.
  LineReader(ByteSource& source, Options options) : source_(source), options_(options) {}

  // Returns the next line. Empty if the input has ended or failed, if the source was woken, or if
  // no whole line is there after one wait of at most `wait_max`.
  std::optional<Line> Next(absl::Duration wait_max = absl::InfiniteDuration());

  // True if no line is left.
  bool ended() const { return !status_.ok() || (source_ended_ && begin_ == buffer_.size()); }

  // The failure that has ended the input. The messages do not name the input.
  //   OUT_OF_RANGE         "line 7 is longer than 4096 bytes"
  //   FAILED_PRECONDITION  "the text is UTF-16, not UTF-8; convert it with iconv ..."
  //   UNAVAILABLE          The source has failed: "Is a directory".
  const absl::Status& status() const { return status_; }

 private:
  // Takes the bytes up to `end` out of the buffer.
  Line Take(size_t end);

  ByteSource& source_;
  const Options options_;
  std::string buffer_;
  // The offset of the next line in the buffer. There is no line feed between it and `searched_`.
  size_t begin_ = 0;
  size_t searched_ = 0;
  int64_t lines_ = 0;
  bool last_was_crlf_ = false;
  bool source_ended_ = false;
  absl::Status status_;
};

}  // namespace quorum::text
