#include "client/quorumctl/security/access_file.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/json_file.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/roles.h"

namespace quorum::client::quorumctl {
namespace {

// Enough for the longest lists that a cluster can have.
constexpr size_t kAccessFileBytesMax = size_t{32} << 20;

// Takes the members of one object, and remembers the first fault.
class EntryReader {
 public:
  explicit EntryReader(const FileJson& entry) : entry_(entry) {}

  std::string Text(const std::string& name, bool required = true) {
    const FileJson* const value = Take(name);
    if (value != nullptr && value->is_string()) return value->get<std::string>();
    if (value != nullptr || required) Note(absl::StrCat("\"", name, "\" must be a string"));
    return "";
  }

  std::optional<uint64_t> Limit(const std::string& name, uint64_t max) {
    const FileJson* const value = Take(name);
    if (value == nullptr) return std::nullopt;
    if (const std::optional<uint64_t> limit = PositiveNumber(*value, max)) return limit;
    Note(absl::StrCat("\"", name, "\" must be 1 to ", max, ", not ",
                      text::Shown(PlainText(*value))));
    return std::nullopt;
  }

  void Skip(const std::string& name) { Take(name); }

  void Note(const std::string& fault) {
    if (fault_.empty()) fault_ = fault;
  }

  // Empty if the entry is good. A misspelt member explains a missing one, so it comes first.
  std::string Fault() const {
    if (!entry_.is_object()) return "it must be an object";
    for (const auto& [name, value] : entry_.items()) {
      if (std::count(taken_.begin(), taken_.end(), name) > 0) continue;
      return absl::StrCat("\"", text::Shown(name), "\" is not known; there are ",
                          absl::StrJoin(taken_, ", "));
    }
    return fault_;
  }

 private:
  // A member that is null counts as missing.
  const FileJson* Take(const std::string& name) {
    taken_.push_back(name);
    const auto found = entry_.find(name);
    return found == entry_.end() || found->is_null() ? nullptr : &*found;
  }

  const FileJson& entry_;
  std::vector<std::string> taken_;
  std::string fault_;
};

// Adds the entry to its list. Returns what no other entry of that list may have.
std::string ReadAccessEntry(const std::string& list, EntryReader& entry, AccessLists* lists) {
  constexpr uint64_t kBytesMax = std::numeric_limits<int64_t>::max();
  constexpr uint64_t kCountMax = std::numeric_limits<uint32_t>::max();
  if (list == "grants") {
    v1::AccessGrant& grant = *lists->add_grants();
    grant.set_principal(entry.Text("principal"));
    const std::optional<v1::AccessRole> role = ParseRole(entry.Text("role"));
    if (!role.has_value())
      entry.Note("\"role\" must be one of " + absl::StrJoin(RoleNames(), ", "));
    grant.set_role(role.value_or(v1::ACCESS_ROLE_UNSPECIFIED));
    grant.set_topic(entry.Text("topic", /*required=*/false));
    if (role.has_value()) entry.Note(FindGrantError(grant));
    return GrantArguments(grant);
  }
  if (list == "quotas") {
    v1::PrincipalQuota& quota = *lists->add_quotas();
    quota.set_principal(entry.Text("principal"));
    if (auto n = entry.Limit("writeBytesPerSecond", kBytesMax))
      quota.set_write_bytes_per_second(*n);
    if (auto n = entry.Limit("readBytesPerSecond", kBytesMax)) quota.set_read_bytes_per_second(*n);
    if (auto n = entry.Limit("callsMax", kCountMax)) quota.set_calls_max(static_cast<uint32_t>(*n));
    return quota.principal();
  }
  if (list == "topicQuotas") {
    v1::TopicQuota& quota = *lists->add_topic_quotas();
    quota.set_topic(entry.Text("topic"));
    if (auto n = entry.Limit("partitionsMax", kCountMax)) {
      quota.set_partitions_max(static_cast<uint32_t>(*n));
    }
    return quota.topic();
  }
  v1::StaticToken& token = *lists->add_tokens();
  token.set_name(entry.Text("name"));
  entry.Skip("expireTime");
  return token.name();
}

std::string KeyOf(const v1::AccessGrant& grant) { return GrantArguments(grant); }
std::string KeyOf(const v1::PrincipalQuota& quota) { return quota.principal(); }
std::string KeyOf(const v1::TopicQuota& quota) { return quota.topic(); }

// The entries of `list` whose key `other` lacks; with `or_changed`, also those that differ there.
template <typename List>
std::vector<typename List::value_type> EntriesNotIn(const List& list, const List& other,
                                                    bool or_changed) {
  std::map<std::string, std::string> known;
  for (const auto& entry : other) known[KeyOf(entry)] = entry.SerializeAsString();
  std::vector<typename List::value_type> missing;
  for (const auto& entry : list) {
    const auto found = known.find(KeyOf(entry));
    if (found == known.end() || (or_changed && found->second != entry.SerializeAsString())) {
      missing.push_back(entry);
    }
  }
  return missing;
}

std::string LimitWords(const char* flag, bool has_limit, uint64_t limit) {
  return has_limit ? absl::StrCat(" ", flag, "=", limit) : "";
}

}  // namespace

std::optional<uint64_t> ParseRate(const std::string& text) {
  const absl::StatusOr<int64_t> size = text::ParseSize(text);
  if (!size.ok() || *size <= 0) return std::nullopt;
  return static_cast<uint64_t>(*size);
}

absl::StatusOr<AccessFile> ReadAccessFile(text::ByteSource& source) {
  const absl::StatusOr<FileJson> file = ReadJsonFile(source, kAccessFileBytesMax);
  if (!file.ok()) return file.status();
  const std::string form =
      "it must be an object with the lists grants, tokens, quotas, topicQuotas";
  if (!file->is_object()) return BadInput(form);
  AccessLists lists;
  for (const auto& [name, list] : file->items()) {
    const bool known =
        name == "grants" || name == "tokens" || name == "quotas" || name == "topicQuotas";
    if (!known || !(list.is_array() || list.is_null())) {
      return BadInput(form, ", and \"", text::Shown(name), "\" is no such list");
    }
    std::set<std::string> keys;
    for (const FileJson& object : list) {
      const size_t number = keys.size() + 1;
      EntryReader entry(object);
      if (!keys.insert(ReadAccessEntry(name, entry, &lists)).second) {
        entry.Note("it repeats an earlier entry");
      }
      if (entry.Fault().empty()) continue;
      return BadInput("entry ", number, " of ", name, ": ", entry.Fault());
    }
  }
  return AccessFile{std::move(lists), file->contains("tokens") && file->at("tokens").is_array()};
}

absl::StatusOr<AccessFile> ParseAccessFile(const std::string& content) {
  std::istringstream stream(content);
  text::StreamSource source(stream);
  return ReadAccessFile(source);
}

Json AccessJson(const AccessLists& lists) {
  Json json = ToJson(lists);
  json.erase("nextPageToken");
  for (Json& token : json["tokens"]) token.erase("sha256");
  return json;
}

std::vector<v1::AlterAccessRequest> PlanAccess(const AccessLists& wanted,
                                               const AccessLists& present, bool prune) {
  std::vector<v1::AlterAccessRequest> changes;
  for (const auto& grant : EntriesNotIn(wanted.grants(), present.grants(), false)) {
    *changes.emplace_back().add_put_grants() = grant;
  }
  for (const auto& quota : EntriesNotIn(wanted.quotas(), present.quotas(), true)) {
    *changes.emplace_back().add_put_quotas() = quota;
  }
  for (const auto& quota : EntriesNotIn(wanted.topic_quotas(), present.topic_quotas(), true)) {
    *changes.emplace_back().add_put_topic_quotas() = quota;
  }
  if (!prune) return changes;
  for (const auto& quota : EntriesNotIn(present.quotas(), wanted.quotas(), false)) {
    changes.emplace_back().add_delete_quotas(quota.principal());
  }
  for (const auto& quota : EntriesNotIn(present.topic_quotas(), wanted.topic_quotas(), false)) {
    changes.emplace_back().add_delete_topic_quotas(quota.topic());
  }
  for (const auto& grant : EntriesNotIn(present.grants(), wanted.grants(), false)) {
    *changes.emplace_back().add_delete_grants() = grant;
  }
  return changes;
}

std::string AccessCommandLine(const v1::AlterAccessRequest& change) {
  if (change.put_grants_size() > 0) return "access grant " + GrantArguments(change.put_grants(0));
  if (change.delete_grants_size() > 0)
    return "access revoke " + GrantArguments(change.delete_grants(0));
  if (change.put_tokens_size() > 0) return "token create " + change.put_tokens(0).name();
  if (change.delete_tokens_size() > 0) return "token delete " + change.delete_tokens(0);
  if (change.delete_quotas_size() > 0) return "quota delete " + change.delete_quotas(0);
  if (change.delete_topic_quotas_size() > 0) {
    return "quota delete --topic=" + change.delete_topic_quotas(0);
  }
  if (change.put_topic_quotas_size() > 0) {
    const v1::TopicQuota& quota = change.put_topic_quotas(0);
    return "quota set --topic=" + quota.topic() +
           LimitWords("--partitions-max", quota.has_partitions_max(), quota.partitions_max());
  }
  const v1::PrincipalQuota& quota = change.put_quotas(0);
  return "quota set " + quota.principal() +
         LimitWords("--write-bytes-per-second", quota.has_write_bytes_per_second(),
                    quota.write_bytes_per_second()) +
         LimitWords("--read-bytes-per-second", quota.has_read_bytes_per_second(),
                    quota.read_bytes_per_second()) +
         LimitWords("--calls-max", quota.has_calls_max(), quota.calls_max());
}

}  // namespace quorum::client::quorumctl
