#include "service/frontend/keys/write/tenant_limit.h"

#include <cstddef>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/text/shown.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/tenants.h"

namespace quorum::frontend {
namespace {

// What a Txn does to the rows of one tenant.
struct TenantChange {
  size_t added_bytes = 0;
  size_t removed_bytes = 0;
  bool adds_key = false;
};

// It omits the size of the tenant, because the caller may have a right to only some of its keys.
CallError TenantIsFull(absl::string_view tenant, uint64_t limit, bool adds_key) {
  const std::string name = text::Shown(tenant);
  const std::string keys =
      tenant.empty() ? "the keys without a slash" : absl::StrCat("the keys of \"", name, "/\"");
  return CallError(v1::ERROR_REASON_QUOTA_EXCEEDED,
                   absl::StrCat(keys, " would take more than ", adds_key ? "" : "twice ",
                                "the topic's tenant.bytes=", limit,
                                ", so nothing was written: delete some, or raise that setting"))
      .With("limit", absl::StrCat(limit))
      .With("tenant", name);
}

}  // namespace

std::optional<CallError> CheckTenantLimit(const v1::TxnRequest& txn, const KeyTable& table,
                                          uint64_t limit) {
  std::map<absl::string_view, TenantChange> changes;
  const auto remove_row = [&](const std::string& key) {
    const std::optional<RecordView> row = table.Find(key);
    if (!row.has_value()) return false;
    changes[TenantOf(key)].removed_bytes += KeyTable::LeastBytesOf(key, *row->value);
    return true;
  };
  for (const auto& deletion : txn.deletes()) remove_row(KeyIn(deletion));
  for (const auto& put : txn.puts()) {
    TenantChange& change = changes[TenantOf(KeyIn(put))];
    change.added_bytes += KeyTable::LeastBytesOf(KeyIn(put), ValueIn(put));
    if (!remove_row(KeyIn(put))) change.adds_key = true;
  }
  for (const auto& [tenant, change] : changes) {
    if (change.added_bytes <= change.removed_bytes) continue;
    const size_t after =
        table.tenants().BytesOf(tenant) + (change.added_bytes - change.removed_bytes);
    if (after > (change.adds_key ? limit : 2 * limit)) {
      return TenantIsFull(tenant, limit, change.adds_key);
    }
  }
  return std::nullopt;
}

}  // namespace quorum::frontend
