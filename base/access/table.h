// Table: a snapshot of the ACL entries (grants), static tokens and quotas, indexed for authorizing
// calls.
//
// Guarantees:
//   1. a table never changes, so a check takes no lock;
//   2. a check allocates nothing, and its time does not grow with the number of grants;
//   3. the principal `node` has every right and no quota, also in an empty table.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/access/entries.h"
#include "base/access/pattern_map.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/digest.h"

namespace quorum::access {

class Table {
 public:
  explicit Table(Entries entries = {});
  Table(const Table&) = delete;
  Table& operator=(const Table&) = delete;

  // Whether some grant matches the principal.
  bool HasAnyGrant(absl::string_view principal) const;
  // Whether the principal has this cluster-wide role, or this topic role on at least one topic or
  // prefix.
  bool HasAnywhere(absl::string_view principal, Role role) const;
  // Whether the principal has the role on this whole topic. A cluster-wide role ignores the topic.
  // Only `admin` gives a role on a topic whose name begins with `__`.
  bool Allows(absl::string_view principal, Role role, absl::string_view topic) const;
  // Whether it has the role on the whole topic, or on a prefix with which `key` begins. The same
  // then holds for all keys that begin with `key`.
  bool AllowsKey(absl::string_view principal, Role role, absl::string_view topic,
                 absl::string_view key) const;
  // Whether the principal has an entry for a prefix in this topic.
  bool HasPrefixIn(absl::string_view principal, absl::string_view topic) const;
  // Whether the principal may describe the topic: it has `observe`, or any role on the topic or on
  // a prefix in it.
  bool MayDescribe(absl::string_view principal, absl::string_view topic) const;
  // The grants that match the principal, sorted.
  std::vector<AclEntry> GrantsOf(absl::string_view principal) const;

  // The quota of the exact principal, else of the longest pattern, else of `anyone`, else null. It
  // lives as long as the table.
  const Quota* QuotaOf(absl::string_view principal) const;

  // The holder of the static token with this digest. UNAUTHENTICATED if it is unknown or expired.
  absl::StatusOr<Identity> IdentifyToken(const Digest& digest, int64_t now_ms) const;
  // Checks a principal that another node has forwarded: UNAUTHENTICATED for a `token:NAME` whose
  // token is deleted or expired. Every other principal passes, without an expiry.
  absl::StatusOr<Identity> IdentifyForwarded(absl::string_view principal, int64_t now_ms) const;

  const Entries& entries() const { return entries_; }

 private:
  // One bit for each role. A grant sets the bits of all roles that its own includes.
  using Roles = uint8_t;
  // The grants of one principal pattern.
  struct Holder {
    Roles cluster = 0;
    Roles anywhere = 0;
    PatternMap<Roles> topics;
    // The patterns of keys, by topic.
    std::unordered_map<std::string_view, PatternMap<Roles>> prefixes;
    std::vector<const AclEntry*> grants;
  };

  // Whether the principal has one of the `wanted` roles for the cluster or on the topic.
  bool HasOneOf(absl::string_view principal, Roles wanted, absl::string_view topic) const;

  // The indexes point into the entries.
  const Entries entries_;
  PatternMap<Holder> holders_;
  PatternMap<const Quota*> quotas_;
  std::map<Digest, const Token*> tokens_;
};

}  // namespace quorum::access
