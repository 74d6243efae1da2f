#include "client/bootstrap.h"

#include <algorithm>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace quorum::client {
namespace {

// The fault of `entry`, as the end of a sentence; empty if it is a usable address.
std::string Fault(const std::string& entry) {
  if (entry.find_first_of(" \t\r\n;") != std::string::npos) {
    return "is not one address; separate addresses with commas, not whitespace or semicolons";
  }
  const size_t scheme = entry.find("://");
  if (scheme != std::string::npos) {
    return absl::StrCat("has the scheme ", entry.substr(0, scheme), "://; write only HOST:PORT");
  }
  const size_t colon = entry.rfind(':');
  if (colon == std::string::npos || entry.back() == ']') return "has no port; write HOST:PORT";
  const std::string host = entry.substr(0, colon);
  const std::string port_text = entry.substr(colon + 1);
  uint32_t port = 0;
  const bool digits = std::all_of(port_text.begin(), port_text.end(), absl::ascii_isdigit);
  if (!digits || !absl::SimpleAtoi(port_text, &port) || port < 1 || port > 65535) {
    return "does not end with a port from 1 to 65535";
  }
  if (host.empty()) return "has no host";
  const bool bracketed = host.front() == '[' && host.back() == ']' && host.size() > 2;
  if (!bracketed && host.find_first_of(":[]/") != std::string::npos) {
    return "is not HOST:PORT; an IPv6 host needs brackets, as in [::1]:7101";
  }
  return "";
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseBootstrap(const std::string& text) {
  std::vector<std::string> addresses;
  for (const absl::string_view piece : absl::StrSplit(text, ',')) {
    const absl::string_view written = absl::StripAsciiWhitespace(piece);
    if (written.empty()) continue;
    // gRPC looks up a plain HOST:PORT in the same way, and tries all its addresses.
    const std::string entry(absl::StripPrefix(written, "dns:///"));
    const std::string fault = Fault(entry);
    if (!fault.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("bootstrap entry \"", written, "\" ", fault));
    }
    if (std::find(addresses.begin(), addresses.end(), entry) == addresses.end()) {
      addresses.push_back(entry);
    }
  }
  if (addresses.empty()) return absl::InvalidArgumentError("the bootstrap list is empty");
  if (addresses.size() > kBootstrapMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the bootstrap list has more than ", kBootstrapMax, " nodes"));
  }
  return addresses;
}

}  // namespace quorum::client
