#include "client/quorumctl/security/holder_names.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/messages.h"

namespace quorum::client::quorumctl {
namespace {

// The limits of RFC 1035 and RFC 5280.
constexpr size_t kDnsNameMax = 253;
constexpr size_t kDnsLabelMax = 63;
constexpr size_t kCommonNameMax = 64;

bool IsWordOf(absl::string_view word, absl::string_view marks) {
  return !word.empty() && std::all_of(word.begin(), word.end(), [marks](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains(marks, c);
  });
}

bool IsDnsName(absl::string_view host) {
  // Only digits and dots are a mistyped address.
  if (host.size() > kDnsNameMax || host.find_first_not_of("0123456789.") == host.npos) return false;
  const std::vector<absl::string_view> labels = absl::StrSplit(absl::StripPrefix(host, "*."), '.');
  return std::all_of(labels.begin(), labels.end(), [](absl::string_view label) {
    return label.size() <= kDnsLabelMax && IsWordOf(label, "-_");
  });
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseHosts(const std::vector<std::string>& lists) {
  std::vector<std::string> hosts;
  for (const std::string& list : lists) {
    const absl::StatusOr<std::vector<std::string>> items = text::SplitList(list);
    if (!items.ok()) return items.status();
    if (items->empty()) return BadInput("the host is missing");
    for (const std::string& item : *items) {
      const std::string bare(absl::StripSuffix(absl::StripPrefix(item, "["), "]"));
      const std::string host = absl::AsciiStrToLower(absl::StripSuffix(bare, "."));
      if (!IsIpAddress(host) && !IsDnsName(host)) {
        return BadInput("\"", text::Shown(item),
                        "\" is not a DNS name or an IP address, without a port");
      }
      if (std::count(hosts.begin(), hosts.end(), host) == 0) hosts.push_back(host);
    }
  }
  return hosts;
}

std::string FindClientNameFault(const std::string& name) {
  if (!IsWordOf(name, "-_.@:+") || name.size() > kCommonNameMax || name.front() == '.') {
    return absl::StrCat("\"", text::Shown(name), "\" is not 1 to ", kCommonNameMax,
                        " letters, digits and - _ . @ : +, without a dot at the start");
  }
  int32_t node = 0;
  const bool of_node = absl::StartsWith(name, "node-") && absl::SimpleAtoi(name.substr(5), &node);
  if (name != "ca" && name != "nodes" && !of_node) return "";
  return absl::StrCat("\"", name, "\" is reserved for the CA and the nodes; choose another name");
}

}  // namespace quorum::client::quorumctl
