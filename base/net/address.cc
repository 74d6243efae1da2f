#include "base/net/address.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/quantities.h"

namespace quorum {
namespace {

constexpr size_t kHostSizeMax = 253;

bool IsHostCharacter(unsigned char c) {
  return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_';
}

bool IsAddressCharacter(unsigned char c) {
  return absl::ascii_isxdigit(c) || c == ':' || c == '.' || c == '%';
}

}  // namespace

bool Address::IsLoopback() const {
  in_addr four{};
  if (inet_aton(host.c_str(), &four) != 0) return ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET;
  in6_addr six{};
  if (inet_pton(AF_INET6, host.c_str(), &six) == 1) return IN6_IS_ADDR_LOOPBACK(&six);
  return absl::EqualsIgnoreCase(host, "localhost");
}

bool Address::IsWildcard() const {
  // An address has many spellings, such as "0" and "0.0.0.0", or "::" and "::0".
  in_addr four{};
  if (inet_aton(host.c_str(), &four) != 0) return four.s_addr == INADDR_ANY;
  in6_addr six{};
  if (inet_pton(AF_INET6, host.c_str(), &six) != 1) return false;
  std::memcpy(&four, &six.s6_addr[sizeof(six) - sizeof(four)], sizeof(four));
  return IN6_IS_ADDR_UNSPECIFIED(&six) || (IN6_IS_ADDR_V4MAPPED(&six) && four.s_addr == INADDR_ANY);
}

std::string Address::ToString() const {
  if (host.find(':') != std::string::npos) return absl::StrCat("[", host, "]:", port);
  return absl::StrCat(host, ":", port);
}

std::optional<Address> ParseAddress(const std::string& text) {
  std::optional<Address> address = ParseListenAddress(text);
  return address.has_value() && address->port != 0 ? address : std::nullopt;
}

std::optional<Address> ParsePodAddress(const std::string& text) {
  const size_t colon = text.rfind(':');
  const std::string host = text.substr(0, colon);
  in6_addr six{};
  if (colon == std::string::npos || inet_pton(AF_INET6, host.c_str(), &six) != 1) {
    return ParseAddress(text);
  }
  return ParseAddress(absl::StrCat("[", host, "]", text.substr(colon)));
}

std::optional<Address> ParseListenAddress(const std::string& text) {
  if (text.size() > kAddressSizeMax) return std::nullopt;
  const size_t colon = text.rfind(':');
  if (colon == std::string::npos || colon == 0) return std::nullopt;
  std::string host = text.substr(0, colon);
  const std::string digits = text.substr(colon + 1);
  uint32_t port = 0;
  if (digits.empty() || !std::all_of(digits.begin(), digits.end(), absl::ascii_isdigit) ||
      !absl::SimpleAtoi(digits, &port) || port > UINT16_MAX) {
    return std::nullopt;
  }
  bool (*allowed)(unsigned char) = IsHostCharacter;
  if (host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
    allowed = IsAddressCharacter;
  }
  if (host.empty() || host.size() > kHostSizeMax ||
      !std::all_of(host.begin(), host.end(), allowed)) {
    return std::nullopt;
  }
  return Address{host, static_cast<uint16_t>(port)};
}

std::optional<Address> ParseHttpsUrl(const std::string& text) {
  absl::string_view rest = text;
  if (!absl::ConsumePrefix(&rest, "https://")) return std::nullopt;
  absl::ConsumeSuffix(&rest, "/");
  const std::optional<Address> address = ParsePodAddress(std::string(rest));
  return address.has_value() ? address : ParseAddress(absl::StrCat(rest, ":443"));
}

std::optional<std::vector<std::string>> ParseAddresses(const std::string& text) {
  std::vector<std::string> addresses;
  if (text.empty()) return addresses;
  for (const absl::string_view part : absl::StrSplit(text, ',')) {
    const std::optional<Address> address =
        ParseAddress(std::string(absl::StripAsciiWhitespace(part)));
    if (!address.has_value()) return std::nullopt;
    addresses.push_back(address->ToString());
  }
  return addresses;
}

std::string AddressAdvice(const std::string& text, bool list) {
  if (absl::StrContains(text, "://")) return "write HOST:PORT, without a scheme such as http://";
  if (list && !text::SplitList(text).ok()) return "a comma is missing between two addresses";
  if (!list && absl::StrContains(text, ",")) return "write only one address";
  if (absl::StrContains(text, "::") && !absl::StrContains(text, "[")) {
    return "an IPv6 address needs brackets, as in [::1]:7101";
  }
  return "write HOST:PORT, such as 127.0.0.1:7101 or [::1]:7101";
}

}  // namespace quorum
