#include "service/frontend/keys/write/txn.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "base/log/control_record.h"
#include "base/plant.h"
#include "base/text/shown.h"
#include "service/frontend/write/wire_records.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

using Condition = v1::TxnRequest::Condition;

constexpr size_t kWrittenKeyBytesMax = 4 << 10;
constexpr int kTxnOperationsMax = 128;
constexpr size_t kTxnBytesMax = 2 << 20;
// Every replica keeps these in memory.
constexpr size_t kLeasedRecordBytesMax = 4 << 10;
// gRPC limits the details of a status to 8 KiB.
constexpr size_t kDetailBytesMax = 1 << 10;

template <typename From, typename To>
void CopyKey(const From& from, To* to) {
  if (from.has_key() || from.has_binary_key()) to->set_binary_key(KeyIn(from));
}

// For PutRequest and DeleteRequest.
template <typename Request>
v1::TxnRequest TxnWithoutWrites(const Request& request) {
  v1::TxnRequest txn;
  txn.set_topic(request.topic());
  txn.set_binary(request.binary());
  if (request.has_partition()) txn.set_partition(request.partition());
  if (request.has_topic_id()) txn.set_topic_id(request.topic_id());
  if (request.condition_case() == Request::CONDITION_NOT_SET) return txn;
  Condition* condition = txn.add_conditions();
  CopyKey(request, condition);
  if (request.has_if_version()) condition->set_if_version(request.if_version());
  if (request.has_if_value()) condition->set_if_value(request.if_value());
  if (request.has_if_binary_value()) condition->set_if_binary_value(request.if_binary_value());
  if (request.has_if_absent()) condition->set_if_absent(request.if_absent());
  return txn;
}

std::optional<Duration> TtlOf(const v1::TxnRequest::Put& put) {
  const std::optional<Duration> ttl = put.has_ttl() ? DecodeDuration(put.ttl()) : std::nullopt;
  if (!ttl.has_value() || *ttl > kTtlMax) return std::nullopt;
  return std::chrono::ceil<std::chrono::milliseconds>(*ttl);
}

// Why a request cannot name this key; null if it can. An append may have written any key, so only a
// put has limits.
template <typename Message>
const char* FindKeyFault(const Message& message) {
  return message.has_key() || message.has_binary_key() ? nullptr : "is required";
}
const char* FindKeyFault(const v1::TxnRequest::Put& put) { return FindWrittenKeyFault(KeyIn(put)); }

bool Holds(const Condition& condition, const std::optional<RecordView>& row, TopicId topic) {
  if (!row.has_value() || condition.if_absent()) return !row.has_value() && condition.if_absent();
  if (condition.has_if_version()) return condition.if_version() == VersionOf(topic, *row);
  return *row->value ==
         (condition.has_if_value() ? condition.if_value() : condition.if_binary_value());
}

}  // namespace

const char* FindWrittenKeyFault(const std::string& key) {
  if (key.empty()) return "is required, and must not be empty";
  return key.size() > kWrittenKeyBytesMax ? "has more than 4096 bytes" : nullptr;
}

Txn::Txn(const v1::PutRequest& request) : request_(TxnWithoutWrites(request)) {
  request_.set_turn(request.turn());
  v1::TxnRequest::Put* put = request_.add_puts();
  CopyKey(request, put);
  if (request.has_value() || request.has_binary_value()) put->set_binary_value(ValueIn(request));
  if (request.has_ttl()) *put->mutable_ttl() = request.ttl();
}

Txn::Txn(const v1::DeleteRequest& request) : request_(TxnWithoutWrites(request)) {
  CopyKey(request, request_.add_deletes());
}

std::string Txn::Field(const char* list, int index, const char* field) const {
  return names_lists_ ? absl::StrCat(list, "[", index, "].", field) : field;
}

std::optional<CallError> Txn::Check(const ClientLimits& limits) const {
  const int writes = request_.puts_size() + request_.deletes_size();
  // With nothing to commit, a deposed leader could not tell that its table is stale.
  if (writes == 0) return InvalidField("puts", "a Txn needs at least one put or delete");
  if (writes + request_.conditions_size() > kTxnOperationsMax) {
    return InvalidField("puts", absl::StrCat("a Txn has at most ", kTxnOperationsMax,
                                             " conditions, puts and deletes together"));
  }
  size_t bytes = 0;
  for (const Condition& condition : request_.conditions()) bytes += condition.ByteSizeLong();
  for (const auto& put : request_.puts()) bytes += put.ByteSizeLong();
  for (const auto& deletion : request_.deletes()) bytes += deletion.ByteSizeLong();
  if (auto error = CheckWrites(limits)) return error;
  if (bytes > kTxnBytesMax) return RecordsTooLarge("the Txn", kTxnBytesMax, bytes);
  if (auto error = CheckConditions()) return error;
  if (!v1::Turn_IsValid(request_.turn())) {
    return InvalidField("turn", "must be TURN_YIELD or TURN_TAKE, or left out");
  }
  if (request_.turn() == v1::TURN_UNSPECIFIED || LockKey() != nullptr) return std::nullopt;
  return InvalidField("turn",
                      "is only for the acquire of a lock: the first condition must be if_absent, "
                      "on a key that is put with a ttl");
}

std::optional<CallError> Txn::CheckConditions() const {
  for (int i = 0; i < request_.conditions_size(); ++i) {
    const Condition& condition = request_.conditions(i);
    const auto refuse = [&](const char* field, const char* why) {
      return InvalidField(Field("conditions", i, field), why);
    };
    const char* fault = condition.has_if_owner() ? nullptr : FindKeyFault(condition);
    if (fault != nullptr) return refuse("key", fault);
    switch (condition.condition_case()) {
      case Condition::CONDITION_NOT_SET:
        return refuse("condition",
                      "one of if_version, if_value, if_absent and if_owner is required");
      case Condition::kIfVersion:
        if (IsVersion(condition.if_version())) break;
        return refuse("if_version", "must be the version of an entry; use if_absent for a new key");
      case Condition::kIfValue:
      case Condition::kIfBinaryValue:
        if (!condition.if_value().empty() || !condition.if_binary_value().empty()) break;
        if (condition.has_if_binary_value() && OwnerIndex().has_value()) break;
        return refuse("if_value", "must not be empty; use if_version for an empty value");
      case Condition::kIfAbsent:
        if (condition.if_absent()) break;
        return refuse("if_absent", "must be true, or left out");
      case Condition::kIfOwner:
        if (auto error = CheckOwner(i)) return error;
    }
  }
  return std::nullopt;
}

std::optional<CallError> Txn::CheckOwner(int index) const {
  const Condition& condition = request_.conditions(index);
  const auto refuse = [&](const char* field, const char* why) {
    return InvalidField(Field("conditions", index, field), why);
  };
  if (condition.key_kind_case() != Condition::KEY_KIND_NOT_SET) {
    return refuse("key", "must be left out with if_owner, which is about the whole partition");
  }
  if (index != OwnerIndex()) return refuse("if_owner", "a Txn has at most one");
  const v1::TxnRequest::Owner& owner = condition.if_owner();
  if (owner.producer_id() < kNamedProducerIds) {
    return refuse("if_owner.producer_id", "is required, and must be that of a grant or a name");
  }
  if (owner.has_producer_epoch() && owner.producer_epoch() >= 0) return std::nullopt;
  return refuse("if_owner.producer_epoch", "is required, and must be at least 0");
}

std::optional<CallError> Txn::CheckWrites(const ClientLimits& limits) const {
  std::set<absl::string_view> written;
  const auto check_key = [&](const char* list, int index,
                             const auto& write) -> std::optional<CallError> {
    const char* fault = FindKeyFault(write);
    if (fault == nullptr && !written.insert(KeyIn(write)).second) fault = "is written twice";
    if (fault == nullptr) return std::nullopt;
    return InvalidField(Field(list, index, "key"), fault);
  };
  for (int i = 0; i < request_.puts_size(); ++i) {
    const v1::TxnRequest::Put& put = request_.puts(i);
    if (auto error = check_key("puts", i, put)) return error;
    if (put.value_kind_case() == v1::TxnRequest::Put::VALUE_KIND_NOT_SET) {
      return InvalidField(Field("puts", i, "value"), "is required; Delete removes a key");
    }
    const size_t bytes = KeyIn(put).size() + ValueIn(put).size();
    if (bytes > limits.record_bytes_max)
      return RecordsTooLarge("a record", limits.record_bytes_max, bytes);
    if (!put.has_ttl()) continue;
    if (TtlOf(put).value_or(Duration::zero()) < limits.lease_ttl_min) {
      return InvalidField(Field("puts", i, "ttl"), "must be from 1s to 86400s");
    }
    if (bytes > kLeasedRecordBytesMax) {
      return RecordsTooLarge("a record with a ttl", kLeasedRecordBytesMax, bytes);
    }
  }
  for (int i = 0; i < request_.deletes_size(); ++i) {
    if (auto error = check_key("deletes", i, request_.deletes(i))) return error;
  }
  return std::nullopt;
}

std::optional<CallError> Txn::Check(const FoundPartition& partition) const {
  if (HasTtl() && !partition.leases_keys) {
    return InvalidField("ttl",
                        absl::StrCat("needs a topic with key.leases=true: ", kCreateLeaseTopic));
  }
  std::optional<CallError> error;
  const auto check = [&](const char* field, const auto& list) {
    for (const auto& element : list) {
      if (!error.has_value()) error = CheckKeyPlace(partition, field, KeyIn(element));
    }
  };
  for (const Condition& condition : request_.conditions()) {
    if (error.has_value() || condition.has_if_owner()) continue;
    error = CheckKeyPlace(partition, "conditions.key", KeyIn(condition));
  }
  check("puts.key", request_.puts());
  check("deletes.key", request_.deletes());
  return error;
}

const std::string& Txn::first_key() const {
  return request_.puts().empty() ? KeyIn(request_.deletes(0)) : KeyIn(request_.puts(0));
}

bool Txn::HasTtl() const {
  return std::any_of(request_.puts().begin(), request_.puts().end(),
                     [](const auto& put) { return put.has_ttl(); });
}

const std::string* Txn::LockKey() const {
  if (request_.conditions().empty() || !request_.conditions(0).if_absent()) return nullptr;
  const std::string& key = KeyIn(request_.conditions(0));
  const auto leases_key = [&key](const auto& put) { return put.has_ttl() && KeyIn(put) == key; };
  return std::any_of(request_.puts().begin(), request_.puts().end(), leases_key) ? &key : nullptr;
}

std::optional<int> Txn::OwnerIndex() const {
  for (int i = 0; i < request_.conditions_size(); ++i) {
    if (request_.conditions(i).has_if_owner()) return i;
  }
  return std::nullopt;
}

bool Txn::HasKeyConditions() const {
  return request_.conditions_size() > (OwnerIndex().has_value() ? 1 : 0);
}

std::optional<BoundProducer> Txn::Owner() const {
  const std::optional<int> index = OwnerIndex();
  if (!index.has_value()) return std::nullopt;
  const v1::TxnRequest::Owner& owner = request_.conditions(*index).if_owner();
  return BoundProducer{owner.producer_id(), owner.producer_epoch()};
}

std::vector<int> Txn::FalseConditions(const KeyTable& table, TopicId topic) const {
  std::vector<int> false_ones;
  for (int i = 0; i < request_.conditions_size(); ++i) {
    const Condition& condition = request_.conditions(i);
    if (condition.has_if_owner()) continue;
    if (!Holds(condition, table.Find(KeyIn(condition)), topic)) false_ones.push_back(i);
  }
  return false_ones;
}

CallError Txn::ConditionFailed(std::string message, int index, const std::vector<int>& false_ones,
                               Offset log_end) const {
  CallError error(v1::ERROR_REASON_CONDITION_FAILED, std::move(message));
  error.With("condition", index);
  if (request_.conditions_size() > 1)
    error.With("false_conditions", absl::StrJoin(false_ones, ","));
  if (OwnerIndex().has_value()) error.With("log_end", log_end.value());
  return error;
}

grpc::Status Txn::KeyDiffers(const std::vector<int>& false_ones, const KeyTable& table,
                             PartitionId partition, Offset log_end) const {
  const Condition& condition = request_.conditions(false_ones.front());
  const std::optional<RecordView> row = table.Find(KeyIn(condition));
  const char* why = condition.has_if_version() ? "has another version" : "has another value";
  if (condition.if_absent() || !row.has_value()) why = row.has_value() ? "exists" : "has no value";
  CallError error = ConditionFailed(absl::StrCat("the key \"", text::Shown(KeyIn(condition)), "\" ",
                                                 why, ", so nothing was written"),
                                    false_ones.front(), false_ones, log_end);
  if (!row.has_value()) return error.ToGrpc();
  v1::KeyEntry entry = EntryMaker{partition, table.leases_keys(),
                                  row->value->size() <= kDetailBytesMax, request_.binary()}
                           .Make(*row);
  if (row->key->size() > kDetailBytesMax) entry.clear_key_kind();
  google::rpc::Status status = error.With("version", entry.version()).ToRpc();
  CHECK(status.add_details()->PackFrom(entry));
  return StatusOf(status);
}

grpc::Status Txn::OthersWait(Offset log_end) const {
  return ConditionFailed(absl::StrCat("others wait for the key \"", text::Shown(*LockKey()),
                                      "\", so nothing was written: call AwaitTurn"),
                         0, {0}, log_end)
      .ToGrpc();
}

grpc::Status Txn::NotOwner(std::vector<int> false_ones, Offset log_end) const {
  const int index = *OwnerIndex();
  false_ones.insert(std::lower_bound(false_ones.begin(), false_ones.end(), index), index);
  return ConditionFailed(
             "the producer of if_owner does not own the partition, so nothing was written: stop "
             "working on the partition",
             index, false_ones, log_end)
      .ToGrpc();
}

bool Txn::Grows(const KeyTable& table) const {
  return std::any_of(request_.puts().begin(), request_.puts().end(), [&table](const auto& put) {
    const std::optional<RecordView> row = table.Find(KeyIn(put));
    return !row.has_value() || row->value->size() < ValueIn(put).size();
  });
}

std::expected<Txn::Batch, CallError> Txn::Encode(const KeyTable* table,
                                                 const ClientLimits& limits) const {
  Batch batch;
  for (const Condition& condition : request_.conditions()) {
    if (!condition.has_if_owner()) batch.checked_keys.push_back(KeyIn(condition));
  }
  RecordsBuilder builder;
  for (const v1::TxnRequest::Put& put : request_.puts()) {
    LeaseMarks marks{TtlOf(put)};
    const std::optional<RecordView> row = table == nullptr ? std::nullopt : table->Find(KeyIn(put));
    marks.renewal = marks.ttl.has_value() && row.has_value() && *row->value == ValueIn(put) &&
                    MarksOf(row->bytes).ttl == marks.ttl;
    // Watchers skip a renewal. After a tombstone they would miss the key's return.
    if (marks.renewal && !Planted(Plant::kRenewalMarkIsUnchecked))
      batch.checked_keys.push_back(KeyIn(put));
    RecordFields record{KeyIn(put), ValueIn(put), {}, std::nullopt};
    AddMarks(marks, &record);
    builder.Add(record);
  }
  for (const v1::TxnRequest::Delete& deletion : request_.deletes()) {
    builder.Add({KeyIn(deletion), std::nullopt, {}, std::nullopt});
  }
  if (builder.size_bytes() > limits.batch_bytes_max) {
    return std::unexpected(
        RecordsTooLarge("the batch", limits.batch_bytes_max, builder.size_bytes()));
  }
  batch.draft = builder.Finish(0);
  return batch;
}

v1::TxnResponse Txn::Response(PartitionId partition, OffsetAndEpoch base) const {
  v1::TxnResponse response;
  response.set_topic_id(partition.topic.value());
  const auto add = [&](const std::string& key, std::optional<absl::string_view> value,
                       const LeaseMarks& marks) {
    const RecordView record{base.offset + response.entries_size(), base.epoch, 0, key, value, {}};
    *response.add_entries() =
        EntryMaker{partition, true, /*with_values=*/false, request_.binary()}.Make(record, marks);
  };
  for (const auto& put : request_.puts()) add(KeyIn(put), ValueIn(put), {TtlOf(put)});
  for (const auto& deletion : request_.deletes()) add(KeyIn(deletion), std::nullopt, {});
  return response;
}

}  // namespace quorum::frontend
