#include "service/server/process/log_format.h"

#include <algorithm>
#include <atomic>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "base/text/shown.h"

namespace quorum::server {
namespace {

std::atomic<bool> g_json{false};

// RFC 3339, in UTC.
std::string TimeOfLine(int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms),
                          absl::UTCTimeZone());
}

}  // namespace

std::string JsonLine(const LogEvent& event) {
  using Json = nlohmann::ordered_json;
  Json line;
  line["time"] = TimeOfLine(event.unix_ms);
  line["level"] = std::string(event.level);
  if (!event.source.empty()) line["source"] = text::AsUtf8(event.source);
  if (!event.reason.empty()) line["reason"] = text::AsUtf8(event.reason);
  line["message"] = text::AsUtf8(event.message);
  absl::string_view rest = event.message;
  if (absl::ConsumePrefix(&rest, "AUDIT ")) {
    Json audit = Json::parse(rest.begin(), rest.end(), nullptr, /*allow_exceptions=*/false);
    if (audit.is_object()) {
      line["message"] = "AUDIT";
      line["audit"] = std::move(audit);
    }
  }
  // In ASCII, because some readers also end a line at U+0085 or U+2028.
  return line.dump(-1, ' ', /*ensure_ascii=*/true, Json::error_handler_t::replace) + "\n";
}

absl::string_view JsonTraceLine(absl::string_view text, char (&buffer)[kTraceLineBytesMax]) {
  constexpr absl::string_view kHead = R"({"level":"FATAL","message":")";
  constexpr absl::string_view kTail = "\"}\n";
  absl::ConsumeSuffix(&text, "\n");
  char* end = std::copy(kHead.begin(), kHead.end(), buffer);
  // A byte of the text may take two.
  const char* const full = buffer + kTraceLineBytesMax - kTail.size() - 2;
  for (const char byte : text) {
    if (end > full) break;
    if (byte == '"' || byte == '\\') *end++ = '\\';
    *end++ = byte >= ' ' && byte <= '~' ? byte : '?';
  }
  end = std::copy(kTail.begin(), kTail.end(), end);
  return {buffer, static_cast<size_t>(end - buffer)};
}

void SetLogIsJson(bool json) { g_json = json; }

bool LogIsJson() { return g_json; }

}  // namespace quorum::server
