// Txn: the conditions and writes of one call of KeyService, and what follows from them for a table.
// Put and Delete are Txns too.
//
// Thread: a plain value.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <expected>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/grant.h"
#include "base/log/record_batch.h"
#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/keys/table/key_table.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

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
  bool HasKeyConditions() const;
  // The producer of `if_owner`. A table does not show bindings, so the shard judges it.
  std::optional<BoundProducer> Owner() const;
  // The indexes of the conditions on keys that do not hold.
  std::vector<int> FalseConditions(const KeyTable& table, TopicId topic) const;

  // Each returns CONDITION_FAILED. The log is committed up to `log_end`, and shows the cause below.
  // For the first of `false_ones`, which must not be empty.
  grpc::Status KeyDiffers(const std::vector<int>& false_ones, const KeyTable& table,
                          PartitionId partition, Offset log_end) const;
  // For TURN_YIELD, if all conditions hold.
  grpc::Status OthersWait(Offset log_end) const;
  // For `if_owner`. It is named before any of `false_ones`, because its caller must stop.
  grpc::Status NotOwner(std::vector<int> false_ones, Offset log_end) const;

  // Whether a put has a new key, or a larger value than the table.
  bool Grows(const KeyTable& table) const;

  struct Batch {
    BatchDraft draft;
    // The batch is right only while these keys are as in the table.
    std::vector<std::string> checked_keys;
  };
  // Marks the puts that only renew a row of `table`. Conditions on keys need a table.
  std::expected<Batch, CallError> Encode(const KeyTable* table, const ClientLimits& limits) const;
  // For a batch that was committed at `base`.
  v1::TxnResponse Response(PartitionId partition, OffsetAndEpoch base) const;

 private:
  // The name of a field of a list's element, as the client has written it.
  std::string Field(const char* list, int index, const char* field) const;
  // The index of the first `if_owner`.
  std::optional<int> OwnerIndex() const;
  CallError ConditionFailed(std::string message, int index, const std::vector<int>& false_ones,
                            Offset log_end) const;
  std::optional<CallError> CheckConditions() const;
  std::optional<CallError> CheckOwner(int index) const;
  std::optional<CallError> CheckWrites(const ClientLimits& limits) const;

  v1::TxnRequest request_;
  bool names_lists_ = false;
};

}  // namespace quorum::frontend
