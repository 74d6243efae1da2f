#include "service/server/process/log_format.h"

#include <algorithm>
#include <atomic>
#include <ctime>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "service/base/text/shown.h"

namespace quorum::server {
namespace {

std::atomic<bool> g_json{false};

// RFC 3339, in UTC.
std::string TimeOfLine(int64_t unix_ms) {
  const std::time_t seconds = unix_ms / 1000;
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  char text[64];
  const size_t size = std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &parts);
  return absl::StrCat(absl::string_view(text, size), ".",
                      absl::Dec(unix_ms % 1000, absl::kZeroPad3), "Z");
}

std::string AsUtf8(absl::string_view bytes) {
  return text::IsUtf8(bytes) ? std::string(bytes) : text::Escaped(bytes);
}

}  // namespace

std::string JsonLine(const LogEvent& event) {
  using Json = nlohmann::ordered_json;
  Json line;
  line["time"] = TimeOfLine(event.unix_ms);
  line["level"] = std::string(event.level);
  if (!event.source.empty()) line["source"] = AsUtf8(event.source);
  if (!event.reason.empty()) line["reason"] = AsUtf8(event.reason);
  line["message"] = AsUtf8(event.message);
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
