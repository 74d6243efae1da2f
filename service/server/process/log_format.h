// The JSON form of the log (docs/operations/monitoring.md, "The log"): one object a line, which is
// valid for any bytes in its message.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::server {

struct LogEvent {
  int64_t unix_ms = 0;
  // INFO, WARNING, ERROR or FATAL.
  absl::string_view level;
  // "file.cc:17". Empty for the last line of the process.
  absl::string_view source;
  absl::string_view message;
  // The token of `FATAL reason=TOKEN`, or empty.
  absl::string_view reason;
};

// Ends with a line break. If the message is "AUDIT " and a JSON object, that object becomes the
// member "audit". A message that is not UTF-8 is escaped as text::Escaped does.
std::string JsonLine(const LogEvent& event);

// The same for one line of a stack trace, without a time. It allocates nothing, so a signal handler
// may call it. The result lies in `buffer`. A long text is cut, and bytes outside of printable
// ASCII become "?".
inline constexpr size_t kTraceLineBytesMax = 1024;
absl::string_view JsonTraceLine(absl::string_view text, char (&buffer)[kTraceLineBytesMax]);

// The format of the whole process. UseJsonLog (log_output.h) sets it.
void SetLogIsJson(bool json);
// A signal handler may call it.
bool LogIsJson();

}  // namespace quorum::server
