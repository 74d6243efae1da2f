#include "base/tls/peer_names.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/shown.h"

namespace quorum::tls {
namespace {

constexpr absl::string_view kIdMark = "{id}";

std::string UriOfCluster(absl::string_view cluster_id) {
  std::string uri = "urn:quorum:";
  for (const char c : cluster_id) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '.' || c == '_' || c == '~') {
      uri += c;
    } else {
      absl::StrAppendFormat(&uri, "%%%02X", byte);
    }
  }
  return uri;
}

bool IsPlainName(absl::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return c > ' ' && c <= '~' && c != '{' && c != '}'; });
}

std::optional<NodeId> IdBetween(absl::string_view name, absl::string_view before,
                                absl::string_view after) {
  int32_t id = 0;
  if (!absl::ConsumePrefix(&name, before) || !absl::ConsumeSuffix(&name, after) ||
      !absl::SimpleAtoi(name, &id) || id < 1 || absl::StrCat(id) != name) {
    return std::nullopt;
  }
  return NodeId(id);
}

}  // namespace

std::string NodeUri(absl::string_view cluster_id, NodeId node) {
  return absl::StrCat(UriOfCluster(cluster_id), ":node:", node.value());
}

std::string SharedNodeUri(absl::string_view cluster_id) {
  return absl::StrCat(UriOfCluster(cluster_id), ":nodes");
}

PeerNames PeerNames::DefaultOf(absl::string_view cluster_id) {
  PeerNames names;
  names.entries_ = {{absl::StrCat(UriOfCluster(cluster_id), ":node:"), ""},
                    {SharedNodeUri(cluster_id), std::nullopt}};
  return names;
}

absl::StatusOr<PeerNames> PeerNames::Parse(absl::string_view list) {
  PeerNames names;
  for (const absl::string_view name : absl::StrSplit(list, ',')) {
    const size_t mark = name.find(kIdMark);
    Entry entry{std::string(name.substr(0, mark)), std::nullopt};
    if (mark != absl::string_view::npos) entry.after_id.emplace(name.substr(mark + kIdMark.size()));
    if (name.empty() || !IsPlainName(entry.before_id) ||
        !IsPlainName(entry.after_id.value_or(""))) {
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text::Shown(name),
                       "\" is no URI or DNS name of printable ASCII with at most one {id}"));
    }
    names.entries_.push_back(std::move(entry));
  }
  return names;
}

std::optional<AllowedNodeIds> PeerNames::Match(const Names& names) const {
  AllowedNodeIds right;
  for (const std::vector<std::string>* kind : {&names.uris, &names.dns_names}) {
    for (const std::string& name : *kind) {
      for (const Entry& entry : entries_) {
        if (!entry.after_id.has_value()) {
          right.every_node = right.every_node || name == entry.before_id;
        } else if (const auto node = IdBetween(name, entry.before_id, *entry.after_id)) {
          right.nodes.push_back(*node);
        }
      }
    }
  }
  if (!right.every_node && right.nodes.empty()) return std::nullopt;
  return right;
}

std::string PeerNames::NamesOf(NodeId node) const {
  std::vector<std::string> names;
  for (const Entry& entry : entries_) {
    if (!entry.after_id.has_value()) {
      names.push_back(entry.before_id);
    } else if (node != NodeId(0)) {
      names.push_back(absl::StrCat(entry.before_id, node.value(), *entry.after_id));
    }
  }
  return names.empty() ? "a name without {id}" : absl::StrJoin(names, " or ");
}

}  // namespace quorum::tls
