// Txn: the conditions and writes of one call of KeyService, and what follows from them for a table.
// Put and Delete are Txns too.
//
// Thread: a plain value.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "quorum/v1/key.pb.h"
#include "service/base/log/record_batch.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_table.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {

// Why no put can have this key; null if one can.
const char* FindWrittenKeyFault(const std::string& key);

class Txn {
 public:
  explicit Txn(v1::TxnRequest request) : request_(std::move(request)), names_lists_(true) {}
  explicit Txn(const v1::PutRequest& request);
  explicit Txn(const v1::DeleteRequest& request);

  const v1::TxnRequest& request() const { return request_; }

  // Returns an error if a field is missing or out of range. The other functions need this check.
  std::optional<CallError> Check(const ClientLimits& limits) const;
  // The same for the rules of the topic.
  std::optional<CallError> Check(const FoundPartition& partition) const;

  const std::string& first_key() const;
  bool HasTtl() const;
  // The key of the first condition, if that is `if_absent` and the key is put with a TTL. Null for
  // a Txn that acquires no lock.
  const std::string* LockKey() const;
  // CONDITION_FAILED for the first condition that does not hold; OK if all hold.
  grpc::Status Judge(const KeyTable& table, PartitionId partition) const;
  // CONDITION_FAILED for TURN_YIELD, if all conditions hold.
  grpc::Status OthersWait() const;
  // Whether a put has a new key, or a larger value than the table.
  bool Grows(const KeyTable& table) const;

  struct Batch {
    BatchDraft draft;
    // The batch is right only while these keys are as in the table.
    std::vector<std::string> checked_keys;
  };
  // Marks the puts that only renew a row of `table`. Without a table, there must be no condition.
  std::variant<Batch, CallError> Encode(const KeyTable* table, const ClientLimits& limits) const;
  // For a batch that was committed at `base`.
  v1::TxnResponse Response(PartitionId partition, OffsetAndEpoch base) const;

 private:
  // The name of a field of a list's element, as the client has written it.
  std::string Field(const char* list, int index, const char* field) const;
  std::optional<CallError> CheckConditions() const;
  std::optional<CallError> CheckWrites(const ClientLimits& limits) const;

  v1::TxnRequest request_;
  bool names_lists_ = false;
};

}  // namespace quorum::transport
