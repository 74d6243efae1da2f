// The topic setting tenant.bytes. A Txn that adds a key may not take its tenant beyond the limit.
// One that only enlarges values gets twice the limit, so that the objects of a full tenant still
// take their statuses and deletion marks. One that does not enlarge its tenant always passes.
//
// Thread: a pure function.

#pragma once

#include <cstdint>
#include <optional>

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/table/key_table.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// QUOTA_EXCEEDED for the first tenant that has no room. The Txn must have passed Txn::Check.
std::optional<CallError> CheckTenantLimit(const v1::TxnRequest& txn, const KeyTable& table,
                                          uint64_t limit);

}  // namespace quorum::frontend
