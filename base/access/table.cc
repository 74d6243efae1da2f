#include "base/access/table.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/access/key_prefix.h"

namespace quorum::access {
namespace {

constexpr uint8_t BitOf(Role role) { return static_cast<uint8_t>(1U << static_cast<int>(role)); }

uint8_t BitsIncludedIn(Role held) {
  uint8_t bits = 0;
  for (const Role role : kRoles) {
    if (Includes(held, role)) bits |= BitOf(role);
  }
  return bits;
}

// `anyone` is the shortest pattern, which matches every principal.
absl::string_view IndexedPattern(const std::string& pattern) {
  return pattern == kAnyone ? absl::string_view("*") : absl::string_view(pattern);
}

absl::StatusOr<Identity> HolderOfToken(const Token* token, int64_t now_ms) {
  if (token == nullptr) {
    return absl::UnauthenticatedError(
        "the static token is unknown: it was deleted, or it belongs to another cluster");
  }
  if (token->IsExpired(now_ms)) {
    return absl::UnauthenticatedError(
        absl::StrCat("the static token ", token->name, " has expired: ask for a new one"));
  }
  return Identity{absl::StrCat(kTokenKind, token->name), token->expires_ms};
}

}  // namespace

Table::Table(Entries entries) : entries_(std::move(entries)) {
  for (const AclEntry& grant : entries_.grants) {
    Holder& holder = holders_[IndexedPattern(grant.principal)];
    const Roles roles = BitsIncludedIn(grant.role);
    if (const std::optional<PrefixPattern> pattern = SplitPrefixPattern(grant.topic)) {
      holder.prefixes[{pattern->topic.data(), pattern->topic.size()}][pattern->keys] |= roles;
    } else {
      (IsTopicRole(grant.role) ? holder.topics[grant.topic] : holder.cluster) |= roles;
    }
    holder.anywhere |= roles;
    holder.grants.push_back(&grant);
  }
  for (const auto& [pattern, quota] : entries_.quotas) quotas_[IndexedPattern(pattern)] = &quota;
  for (const auto& [name, token] : entries_.tokens) tokens_.emplace(token.digest, &token);
}

bool Table::HasAnyGrant(absl::string_view principal) const {
  return principal == kNode ||
         holders_.FindIf(principal, [](const Holder&) { return true; }) != nullptr;
}

bool Table::HasAnywhere(absl::string_view principal, Role role) const {
  const auto has_role = [role](const Holder& holder) {
    return (holder.anywhere & BitOf(role)) != 0;
  };
  return principal == kNode || holders_.FindIf(principal, has_role) != nullptr;
}

bool Table::HasOneOf(absl::string_view principal, Roles wanted, absl::string_view topic) const {
  const bool internal = absl::StartsWith(topic, "__");
  const auto suffices = [wanted](Roles held) { return (held & wanted) != 0; };
  const auto allows = [&](const Holder& holder) {
    return suffices(holder.cluster) || (!internal && suffices(holder.anywhere) &&
                                        holder.topics.FindIf(topic, suffices) != nullptr);
  };
  return principal == kNode || holders_.FindIf(principal, allows) != nullptr;
}

bool Table::Allows(absl::string_view principal, Role role, absl::string_view topic) const {
  return HasOneOf(principal, BitOf(role), topic);
}

bool Table::AllowsKey(absl::string_view principal, Role role, absl::string_view topic,
                      absl::string_view key) const {
  const auto suffices = [role](Roles held) { return (held & BitOf(role)) != 0; };
  const auto covers_key = [&](const Holder& holder) {
    const auto keys = holder.prefixes.find({topic.data(), topic.size()});
    return keys != holder.prefixes.end() && keys->second.FindIf(key, suffices) != nullptr;
  };
  return holders_.FindIf(principal, covers_key) != nullptr || Allows(principal, role, topic);
}

bool Table::HasPrefixIn(absl::string_view principal, absl::string_view topic) const {
  const auto has_prefix = [topic](const Holder& holder) {
    return holder.prefixes.count({topic.data(), topic.size()}) > 0;
  };
  return holders_.FindIf(principal, has_prefix) != nullptr;
}

bool Table::MayDescribe(absl::string_view principal, absl::string_view topic) const {
  // Each role of topics includes `read` or `write`.
  constexpr Roles kShowing = BitOf(Role::kRead) | BitOf(Role::kWrite) | BitOf(Role::kObserve);
  return HasOneOf(principal, kShowing, topic) || HasPrefixIn(principal, topic);
}

std::vector<AclEntry> Table::GrantsOf(absl::string_view principal) const {
  std::vector<AclEntry> grants;
  if (principal == kNode) return grants;
  holders_.FindIf(principal, [&grants](const Holder& holder) {
    for (const AclEntry* grant : holder.grants) grants.push_back(*grant);
    return false;
  });
  std::sort(grants.begin(), grants.end());
  return grants;
}

const Quota* Table::QuotaOf(absl::string_view principal) const {
  if (principal == kNode) return nullptr;
  const Quota* const* found = quotas_.FindIf(principal, [](const Quota*) { return true; });
  return found == nullptr ? nullptr : *found;
}

absl::StatusOr<Identity> Table::IdentifyToken(const Digest& digest, int64_t now_ms) const {
  const auto found = tokens_.find(digest);
  return HolderOfToken(found == tokens_.end() ? nullptr : found->second, now_ms);
}

absl::StatusOr<Identity> Table::IdentifyForwarded(absl::string_view principal,
                                                  int64_t now_ms) const {
  absl::string_view name = principal;
  if (!absl::ConsumePrefix(&name, kTokenKind)) return Identity{std::string(principal), {}};
  const auto found = entries_.tokens.find(std::string(name));
  return HolderOfToken(found == entries_.tokens.end() ? nullptr : &found->second, now_ms);
}

}  // namespace quorum::access
