// DescribeAccess: lists the table of this node, page by page. A page token names the first entry of
// its page, so a change between two pages neither repeats nor hides an entry that stays.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/access/current_table.h"
#include "base/access/entries.h"
#include "base/access/role.h"
#include "base/access/table.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

constexpr int32_t kAccessPageDefault = 100;
constexpr int32_t kAccessPageMax = 1000;

// The lists of a response, in their order. The values stand in page tokens.
enum class AccessList : char { kGrants = '1', kTokens, kQuotas, kTopicQuotas };

// The first entry of a page. For other lists than the grants, `key.principal` holds the name.
struct AccessCursor {
  AccessList list = AccessList::kGrants;
  access::AclEntry key;
};

// No pattern holds a line break.
std::string EncodeCursor(const AccessCursor& cursor) {
  const access::AclEntry& key = cursor.key;
  return absl::WebSafeBase64Escape(absl::StrCat(std::string(1, static_cast<char>(cursor.list)),
                                                "\n", key.principal, "\n", access::NameOf(key.role),
                                                "\n", key.topic));
}

std::optional<AccessCursor> DecodeCursor(const std::string& token) {
  if (token.empty()) return AccessCursor();
  std::string text;
  if (!absl::WebSafeBase64Unescape(token, &text)) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(text, absl::MaxSplits('\n', 3));
  if (parts.size() != 4 || parts[0].size() != 1) return std::nullopt;
  const auto list = static_cast<AccessList>(parts[0][0]);
  const std::optional<access::Role> role = access::RoleNamed(parts[2]);
  if (list < AccessList::kGrants || list > AccessList::kTopicQuotas || !role.has_value()) {
    return std::nullopt;
  }
  return AccessCursor{list, {parts[1], *role, parts[3]}};
}

void EncodeAccessEntry(const access::AclEntry& grant, v1::AccessGrant* message) {
  message->set_principal(grant.principal);
  message->set_role(static_cast<v1::AccessRole>(grant.role));
  message->set_topic(grant.topic);
}

// Leaves the digest out.
void EncodeAccessEntry(const access::Token& token, v1::StaticToken* message) {
  message->set_name(token.name);
  if (!token.expires_ms.has_value()) return;
  message->mutable_expire_time()->set_seconds(*token.expires_ms / 1000);
  message->mutable_expire_time()->set_nanos(
      static_cast<int32_t>(*token.expires_ms % 1000 * 1'000'000));
}

void EncodeAccessEntry(const access::Quota& quota, v1::PrincipalQuota* message) {
  message->set_principal(quota.principal);
  if (quota.write_bytes_per_second.has_value()) {
    message->set_write_bytes_per_second(*quota.write_bytes_per_second);
  }
  if (quota.read_bytes_per_second.has_value()) {
    message->set_read_bytes_per_second(*quota.read_bytes_per_second);
  }
  if (quota.calls_max.has_value()) message->set_calls_max(*quota.calls_max);
}

void EncodeAccessEntry(const access::TopicQuota& quota, v1::TopicQuota* message) {
  message->set_topic(quota.topic);
  message->set_partitions_max(quota.partitions_max);
}

// Fills one page. The first entry that does not fit becomes the page token.
void ListAccess(const access::Entries& entries, const AccessCursor& from, int32_t size,
                v1::DescribeAccessResponse* response) {
  int32_t room = size == 0 ? kAccessPageDefault : std::min(size, kAccessPageMax);
  if (from.list == AccessList::kGrants) {
    for (auto next = entries.grants.lower_bound(from.key); next != entries.grants.end(); ++next) {
      if (--room < 0) return response->set_next_page_token(EncodeCursor({from.list, *next}));
      EncodeAccessEntry(*next, response->add_grants());
    }
  }
  const auto add = [&](AccessList list, const auto& named, auto* messages) {
    if (room < 0 || from.list > list) return;
    auto next = from.list == list ? named.lower_bound(from.key.principal) : named.begin();
    for (; next != named.end(); ++next) {
      if (--room < 0) return response->set_next_page_token(EncodeCursor({list, {next->first}}));
      EncodeAccessEntry(next->second, messages->Add());
    }
  };
  add(AccessList::kTokens, entries.tokens, response->mutable_tokens());
  add(AccessList::kQuotas, entries.quotas, response->mutable_quotas());
  add(AccessList::kTopicQuotas, entries.topic_quotas, response->mutable_topic_quotas());
}

}  // namespace

void ServeDescribeAccess(
    const ClientCall<v1::DescribeAccessRequest, v1::DescribeAccessResponse>& call) {
  if (call.request.page_size() < 0) {
    return call.Fail(InvalidField("page_size", "must not be negative"));
  }
  const std::optional<AccessCursor> from = DecodeCursor(call.request.page_token());
  if (!from.has_value()) {
    return call.Fail(InvalidField("page_token", "must be the next_page_token of an earlier page"));
  }
  AwaitCatalog(
      call.parts, call.options, [] { return false; },
      [call, from] {
        const std::shared_ptr<const access::Table> table = call.parts.catalog.Access().Get();
        if (table == nullptr) return call.Fail(CatalogNotRead());
        ListAccess(table->entries(), *from, call.request.page_size(), call.response);
        call.Finish(grpc::Status::OK);
      });
}

}  // namespace quorum::frontend
