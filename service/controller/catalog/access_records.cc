#include "service/controller/catalog/access_records.h"

#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "quorum/storage/v1/storage.pb.h"
#include "service/access/entries.h"
#include "service/access/role.h"
#include "service/base/digest.h"

namespace quorum::controller {
namespace {

using StoredRecord = storage::v1::CatalogRecord;

constexpr char kGrantPrefix[] = "grant/";
constexpr char kTokenPrefix[] = "token/";
constexpr char kQuotaPrefix[] = "quota/";
constexpr char kTopicQuotaPrefix[] = "topic-quota/";

// The principal comes last, because only it may hold a slash.
std::string StoreEntry(const access::AclEntry& grant, StoredRecord* record) {
  storage::v1::GrantRecord* message = record->mutable_grant();
  message->set_principal(grant.principal);
  message->set_role(access::NameOf(grant.role));
  message->set_topic(grant.topic);
  return absl::StrCat(kGrantPrefix, message->role(), "/", grant.topic, "/", grant.principal);
}

std::string StoreEntry(const access::Token& token, StoredRecord* record) {
  storage::v1::TokenRecord* message = record->mutable_token();
  message->set_name(token.name);
  message->set_sha256(std::string(token.digest.bytes()));
  if (token.expires_ms.has_value()) message->set_expires_ms(*token.expires_ms);
  return absl::StrCat(kTokenPrefix, token.name);
}

std::string StoreEntry(const access::Quota& quota, StoredRecord* record) {
  storage::v1::QuotaRecord* message = record->mutable_quota();
  message->set_principal(quota.principal);
  if (quota.write_bytes_per_second.has_value()) {
    message->set_write_bytes_per_second(*quota.write_bytes_per_second);
  }
  if (quota.read_bytes_per_second.has_value()) {
    message->set_read_bytes_per_second(*quota.read_bytes_per_second);
  }
  if (quota.calls_max.has_value()) message->set_calls_max(*quota.calls_max);
  return absl::StrCat(kQuotaPrefix, quota.principal);
}

std::string StoreEntry(const access::TopicQuota& quota, StoredRecord* record) {
  record->mutable_topic_quota()->set_topic(quota.topic);
  record->mutable_topic_quota()->set_partitions_max(quota.partitions_max);
  return absl::StrCat(kTopicQuotaPrefix, quota.topic);
}

template <typename Entry>
absl::StatusOr<CatalogRecord> CheckedEntry(Entry entry) {
  const std::string fault = access::FindFault(entry);
  if (!fault.empty()) return absl::DataLossError(absl::StrCat("its entry is not valid: ", fault));
  return CatalogRecord(AccessRecord{std::move(entry)});
}

absl::StatusOr<CatalogRecord> ReadEntry(const storage::v1::GrantRecord& message) {
  const std::optional<access::Role> role = access::RoleNamed(message.role());
  if (!role.has_value()) return absl::UnimplementedError("it has a role of a newer version");
  return CheckedEntry(access::AclEntry{message.principal(), *role, message.topic()});
}

absl::StatusOr<CatalogRecord> ReadEntry(const storage::v1::TokenRecord& message) {
  const std::optional<Digest> digest = Digest::FromBytes(message.sha256());
  if (!digest.has_value()) return absl::DataLossError("it has a token without a SHA-256");
  access::Token token{message.name(), *digest};
  if (message.has_expires_ms()) token.expires_ms = message.expires_ms();
  return CheckedEntry(std::move(token));
}

absl::StatusOr<CatalogRecord> ReadEntry(const storage::v1::QuotaRecord& message) {
  access::Quota quota{message.principal()};
  if (message.has_write_bytes_per_second()) {
    quota.write_bytes_per_second = message.write_bytes_per_second();
  }
  if (message.has_read_bytes_per_second()) {
    quota.read_bytes_per_second = message.read_bytes_per_second();
  }
  if (message.has_calls_max()) quota.calls_max = message.calls_max();
  return CheckedEntry(std::move(quota));
}

}  // namespace

std::string FillAccessRecord(const AccessRecord& record, StoredRecord* message) {
  StoredRecord unused;
  StoredRecord* into = record.removed ? &unused : message;
  return std::visit([into](const auto& entry) { return StoreEntry(entry, into); }, record.entry);
}

absl::StatusOr<CatalogRecord> ReadAccessRecord(const StoredRecord& message) {
  if (message.has_grant()) return ReadEntry(message.grant());
  if (message.has_token()) return ReadEntry(message.token());
  if (message.has_quota()) return ReadEntry(message.quota());
  const storage::v1::TopicQuotaRecord& quota = message.topic_quota();
  return CheckedEntry(access::TopicQuota{quota.topic(), quota.partitions_max()});
}

std::optional<AccessRecord> ReadAccessTombstone(absl::string_view key) {
  if (absl::ConsumePrefix(&key, kTokenPrefix)) {
    return AccessRecord{access::Token{std::string(key), {}}, true};
  }
  if (absl::ConsumePrefix(&key, kQuotaPrefix)) {
    return AccessRecord{access::Quota{std::string(key)}, true};
  }
  if (absl::ConsumePrefix(&key, kTopicQuotaPrefix)) {
    return AccessRecord{access::TopicQuota{std::string(key)}, true};
  }
  if (!absl::ConsumePrefix(&key, kGrantPrefix)) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(key, absl::MaxSplits('/', 2));
  const std::optional<access::Role> role = access::RoleNamed(parts[0]);
  if (parts.size() != 3 || !role.has_value()) return std::nullopt;
  return AccessRecord{access::AclEntry{parts[2], *role, parts[1]}, true};
}

}  // namespace quorum::controller
