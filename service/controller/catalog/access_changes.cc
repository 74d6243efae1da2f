// Decides about grants, static tokens and quotas (judgement.h).
//
// The node that has taken a call has checked the caller by its own copy of the catalog, which may
// be behind. An administrator could use such a node to undo its own revocation. So the controller
// checks the caller again, by the state that the change would be applied to.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/key_prefix.h"
#include "base/access/principal.h"
#include "base/access/role.h"
#include "base/format_level.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/judgement.h"

namespace quorum::controller {
namespace {

std::optional<Judgement> RefuseCaller(const Facts& facts, const std::string& principal) {
  if (principal == access::kNode) return std::nullopt;
  const access::Entries& entries = facts.catalog.access();
  absl::string_view name = principal;
  if (absl::ConsumePrefix(&name, access::kTokenKind)) {
    const auto token = entries.tokens.find(std::string(name));
    if (token == entries.tokens.end() || token->second.IsExpired(facts.wall_time_ms)) {
      return Refuse(ControllerError::kUnauthenticated,
                    absl::StrCat("the static token ", name, " was deleted or has expired"));
    }
  }
  const auto makes_admin = [&principal](const access::AclEntry& grant) {
    return grant.role == access::Role::kAdmin &&
           access::MatchesPrincipal(grant.principal, principal);
  };
  if (std::any_of(entries.grants.begin(), entries.grants.end(), makes_admin)) return std::nullopt;
  Judgement judgement =
      Refuse(ControllerError::kAccessDenied,
             absl::StrCat(principal, " lacks the role admin, which access changes need"));
  judgement.result.principal = principal;
  return judgement;
}

// A name keeps its digest, so that nobody takes over a principal by mistake. A digest has one name,
// because it decides the principal.
std::optional<Judgement> RefuseTokens(const access::Entries& entries,
                                      const access::Change& change) {
  if (change.put_tokens.empty()) return std::nullopt;
  const std::set<std::string> deleted(change.delete_tokens.begin(), change.delete_tokens.end());
  std::map<Digest, absl::string_view> names;
  for (const auto& [name, token] : entries.tokens) {
    if (deleted.count(name) == 0) names.emplace(token.digest, name);
  }
  for (size_t i = 0; i < change.put_tokens.size(); ++i) {
    const access::Token& token = change.put_tokens[i];
    const std::string field = absl::StrCat("put_tokens[", i, "]");
    const auto known = entries.tokens.find(token.name);
    if (known != entries.tokens.end() && known->second.digest != token.digest) {
      return RefuseField(field, absl::StrCat("the token ", token.name,
                                             " exists with another secret: make a second token "
                                             "under another name, and grant to a pattern"));
    }
    const absl::string_view holder = names.emplace(token.digest, token.name).first->second;
    if (holder != token.name) {
      return RefuseField(field, absl::StrCat("the token ", holder,
                                             " has the same secret: make a new secret for each"));
    }
  }
  return std::nullopt;
}

// An older program stops at an entry for a prefix, because it takes it for corrupt.
std::optional<Judgement> RefuseEarlyPrefix(const Facts& facts, const access::Change& change) {
  const auto has_prefix = [](const access::AclEntry& grant) {
    return access::SplitPrefixPattern(grant.topic).has_value();
  };
  if (facts.catalog.format_level() >= kFormatLevelTenants ||
      std::none_of(change.put_grants.begin(), change.put_grants.end(), has_prefix)) {
    return std::nullopt;
  }
  return Refuse(ControllerError::kLevelTooLow,
                absl::StrCat("an ACL entry for a prefix needs format level ", kFormatLevelTenants,
                             ": update all nodes, and run: quorumctl cluster upgrade"));
}

// The records that a change needs. An entry that is repeated or changes nothing gets none.
class AccessBatch {
 public:
  // Returns the number of grants afterwards.
  size_t AddGrants(const std::set<access::AclEntry>& present, const access::Change& change) {
    size_t count = present.size();
    for (const access::AclEntry& grant : change.delete_grants) {
      if (present.count(grant) > 0 && Add({grant, true})) --count;
    }
    for (const access::AclEntry& grant : change.put_grants) {
      if (present.count(grant) == 0 && Add({grant})) ++count;
    }
    return count;
  }

  // Returns the number of entries of this kind afterwards.
  template <typename Entry>
  size_t AddNamed(const std::map<std::string, Entry>& present, std::string Entry::* name,
                  const std::vector<Entry>& puts, const std::vector<std::string>& deletes) {
    size_t count = present.size();
    for (const std::string& deleted : deletes) {
      const auto known = present.find(deleted);
      if (known != present.end() && Add({known->second, true})) --count;
    }
    for (const Entry& entry : puts) {
      const auto known = present.find(entry.*name);
      if (known != present.end() && known->second == entry) continue;
      if (Add({entry}) && known == present.end()) ++count;
    }
    return count;
  }

  std::vector<RecordFields> Take() { return std::move(records_); }

 private:
  bool Add(const AccessRecord& record) {
    RecordFields fields = EncodeCatalogRecord(record);
    if (!keys_.insert(*fields.key).second) return false;
    records_.push_back(std::move(fields));
    return true;
  }

  std::vector<RecordFields> records_;
  std::set<std::string> keys_;
};

Judgement JudgeEntries(const access::Entries& entries, const access::Change& change) {
  if (const std::optional<access::ChangeFault> fault = access::FindFault(change)) {
    return RefuseField(fault->field, fault->why);
  }
  if (auto refusal = RefuseTokens(entries, change)) return *std::move(refusal);
  AccessBatch batch;
  const std::pair<const char*, size_t> counts[] = {
      {"grants", batch.AddGrants(entries.grants, change)},
      {"tokens", batch.AddNamed(entries.tokens, &access::Token::name, change.put_tokens,
                                change.delete_tokens)},
      {"quotas", batch.AddNamed(entries.quotas, &access::Quota::principal, change.put_quotas,
                                change.delete_quotas)},
      {"topic_quotas", batch.AddNamed(entries.topic_quotas, &access::TopicQuota::topic,
                                      change.put_topic_quotas, change.delete_topic_quotas)},
  };
  for (const auto& [kind, count] : counts) {
    if (count <= access::kEntriesMax) continue;
    return RefuseField(absl::StrCat("put_", kind),
                       absl::StrCat("the cluster would hold ", count, " of them, but at most ",
                                    access::kEntriesMax, " are allowed: delete some first"));
  }
  Judgement judgement;
  judgement.records = batch.Take();
  return judgement;
}

bool RevokesAdminOrToken(const access::Change& change) {
  return !change.delete_tokens.empty() ||
         std::any_of(
             change.delete_grants.begin(), change.delete_grants.end(),
             [](const access::AclEntry& grant) { return grant.role == access::Role::kAdmin; });
}

// The partitions of all topics of the pattern, except those of the topic `name`.
uint64_t CountOtherPartitions(const Catalog& catalog, absl::string_view pattern,
                              const std::string& name) {
  uint64_t count = 0;
  auto next = catalog.names().lower_bound(std::string(absl::StripSuffix(pattern, "*")));
  for (; next != catalog.names().end() && access::MatchesTopic(pattern, next->first); ++next) {
    if (next->first != name) count += catalog.FindTopic(next->second)->partition_count;
  }
  return count;
}

}  // namespace

Judgement Judge(const Facts& facts, const AccessAlteration& alteration) {
  if (auto refusal = RefuseCaller(facts, alteration.principal)) return *std::move(refusal);
  Judgement judgement = JudgeEntries(facts.catalog.access(), alteration.change);
  if (judgement.result.error != ControllerError::kNone) return judgement;
  if (auto refusal = RefuseEarlyPrefix(facts, alteration.change)) return *std::move(refusal);
  // An initial voter that has not led yet may hold the revoked one among its initial
  // administrators.
  if (!facts.catalog.access_founded() && !judgement.records.empty() &&
      RevokesAdminOrToken(alteration.change)) {
    judgement.Write(AccessFounded());
  }
  if (alteration.validate_only) judgement.records.clear();
  return judgement;
}

// The records that a recovery has lost may have written and revoked the initial administrators.
bool NeedsInitialAdmins(const Facts& facts) {
  return facts.config.first_admins.size() > 0 && !facts.catalog.access_founded() &&
         facts.catalog.generation() == 0;
}

// If somebody has made a conflicting token meanwhile, only the mark is written.
std::vector<RecordFields> EncodeFirstAdmins(const Facts& facts) {
  Judgement judgement = JudgeEntries(facts.catalog.access(), facts.config.first_admins);
  judgement.Write(AccessFounded());
  return std::move(judgement.records);
}

std::optional<Judgement> RefuseAboveQuota(const Facts& facts, const TopicCreation& creation) {
  for (const auto& [pattern, quota] : facts.catalog.access().topic_quotas) {
    if (!access::MatchesTopic(pattern, creation.name)) continue;
    // A topic that has the name now is replaced, so its partitions become free.
    const uint64_t size =
        CountOtherPartitions(facts.catalog, pattern, creation.name) + creation.partitions;
    if (size <= quota.partitions_max) continue;
    Judgement judgement =
        Refuse(ControllerError::kQuotaExceeded,
               absl::StrCat("with ", creation.name, ", the topics '", pattern, "' would have ",
                            size, " partitions, but their quota is ", quota.partitions_max,
                            ": delete a topic, or ask an administrator to raise the quota"));
    judgement.result.quota = ExceededQuota{pattern, quota.partitions_max, size};
    return judgement;
  }
  return std::nullopt;
}

}  // namespace quorum::controller
