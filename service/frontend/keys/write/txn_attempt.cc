#include "service/frontend/keys/write/txn_attempt.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/plant.h"
#include "service/frontend/keys/table/table_read.h"
#include "service/frontend/keys/write/tenant_limit.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/append_result.h"

namespace quorum::frontend {
namespace {

// The attempt is always in one of four states, and waits there for one completion:
//
//   Refresh      The table catches up, and OnRefreshed judges the conditions. If they hold, Append
//                follows. If not, CatchUp does, unless the table has reached `read_index_`.
//   CatchUp      The attempt gets a ReadIndex, waits until the replica shows it, and refreshes.
//                Only the first ReadIndex counts, so other writers cannot delay a refusal.
//   Append       A commit or an error ends the attempt. If a checked key or the epoch has changed,
//                nothing was appended, and the attempt catches up.
//   LookUpStamp  The refusal waits in `verdict_`. If the log has the stamp, an earlier attempt has
//                committed, and its result is the answer. Otherwise a false `if_owner` is.
//
// A write that needs no table begins with Append.
class LocalTxn : private TxnAttempt, public std::enable_shared_from_this<LocalTxn> {
 public:
  LocalTxn(KeyTables& tables, Turns& turns, TxnAttempt attempt)
      : TxnAttempt(std::move(attempt)), tables_(tables), turns_(turns), parts_(tables.parts()) {}

  void Start() {
    if (partition.partitioner == KeyPartitioner::kPrefix) {
      const auto view = parts_.catalog.FindTopic(partition.id.topic);
      if (view != nullptr) tenant_bytes_ = view->policy.tenant_bytes;
    }
    const bool has_size_limit = partition.leases_keys || tenant_bytes_.has_value();
    const bool puts_under_limit = has_size_limit && !txn.request().puts().empty();
    if (!txn.HasKeyConditions() && !puts_under_limit) return Append(nullptr);
    if (stamp.has_value() && Planted(Plant::kStampIsLookedUpEarly)) return LookUpStamp();
    if (parts_.hints.Find(partition.id).leader == parts_.self.self) return Refresh();
    // A follower must not load a table for nothing.
    Post(shard::DescribeCall{partition.id, Then(&LocalTxn::OnDescribed)});
  }

 private:
  const std::string& topic() const { return txn.request().topic(); }
  v1::Turn turn() const { return txn.request().turn(); }
  bool IsLate() const { return parts_.clock.Now() >= options.deadline; }

  template <typename... Args>
  std::function<void(Args...)> Then(void (LocalTxn::*method)(Args...)) {
    return [self = shared_from_this(), method](Args... args) { ((*self).*method)(args...); };
  }

  void Post(shard::ShardCall call) {
    if (PostToShard(parts_, partition.id, std::move(call))) return;
    Refuse(ShardQueueFull().ToGrpc());
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    if (own.leads_since.has_value()) {
      Refresh();
    } else {
      Refuse(NotLeader(parts_, own.hint).ToGrpc());
    }
  }

  void Refresh() {
    tables_.Read(topic(), partition,
                 {options.deadline, options.cancelled, Then(&LocalTxn::OnRefreshed),
                  /*heavy=*/txn.request().ByteSizeLong() > kLightBytesMax});
  }

  void OnRefreshed(const Refreshed& refreshed) {
    if (!refreshed.status.ok()) return RefuseUnlessStored(refreshed.status);
    if (!refreshed.replica.leads_since.has_value()) {
      return Refuse(NotLeader(parts_, refreshed.replica.hint).ToGrpc());
    }
    // An append cannot name the position of an empty log.
    if (refreshed.end.epoch == Epoch(0)) return CatchUp();
    const KeyTable& table = *refreshed.table;
    if (const grpc::Status verdict = Judge(table, refreshed.end.offset); !verdict.ok()) {
      const bool proven = refreshed.end.offset >= read_index_.value_or(kOffsetLimit) ||
                          Planted(Plant::kConditionFailsWithoutReadIndex);
      if (!proven) return CatchUp();
      const std::string* key = txn.LockKey();
      if (key != nullptr && turn() == v1::TURN_UNSPECIFIED && table.Find(*key).has_value()) {
        turns_.AddSharedPlace({topic(), partition.id, *key});
      }
      return RefuseUnlessStored(verdict);
    }
    if (table.leases_keys() && txn.Grows(table)) {
      // About what a row and its lease take beyond their record.
      constexpr size_t kPutOverheadBytes = 300;
      const size_t bytes = txn.request().ByteSizeLong() +
                           kPutOverheadBytes * static_cast<size_t>(txn.request().puts_size());
      const auto error = tables_.CheckLeaseQuota(partition.id, bytes, options.caller.get());
      if (error.has_value()) return RefuseUnlessStored(error->ToGrpc());
    }
    Append(&refreshed);
  }

  grpc::Status Judge(const KeyTable& table, Offset end) {
    false_ones_ = txn.FalseConditions(table, partition.id.topic);
    if (!false_ones_.empty()) return txn.KeyDiffers(false_ones_, table, partition.id, end);
    const bool yields = turn() == v1::TURN_YIELD && turns_.IsPromised(partition.id, *txn.LockKey());
    if (yields) return txn.OthersWait(end);
    if (!tenant_bytes_.has_value()) return grpc::Status::OK;
    const auto error = CheckTenantLimit(txn.request(), table, *tenant_bytes_);
    return error.has_value() ? error->ToGrpc() : grpc::Status::OK;
  }

  shard::AppendCall CallWith(BatchDraft draft) const {
    shard::AppendCall call;
    call.partition = partition.id;
    call.draft = std::move(draft);
    call.draft.producer = stamp;
    call.owner = txn.Owner();
    call.retry = retry;
    call.committed_before = committed_before;
    call.deadline = options.deadline;
    call.useful_if_late = txn.HasTtl() && txn.LockKey() == nullptr;
    return call;
  }

  // Without a refresh, the append has no condition and marks no renewal.
  void Append(const Refreshed* refreshed) {
    auto encoded =
        txn.Encode(refreshed == nullptr ? nullptr : refreshed->table.get(), parts_.limits);
    if (!encoded) return Refuse(encoded.error().ToGrpc());
    Txn::Batch& batch = *encoded;
    shard::AppendCall call = CallWith(std::move(batch.draft));
    call.done = Then(&LocalTxn::OnAppended);
    if (refreshed != nullptr && !batch.checked_keys.empty()) {
      call.leader_epoch = refreshed->end.epoch;
      call.expected_offset = refreshed->end.offset;
      call.same_keys = true;
      call.checked_keys = std::move(batch.checked_keys);
    }
    Post(std::move(call));
  }

  void OnAppended(const shard::AppendResult& result) {
    if (result.outcome == shard::AppendResult::Outcome::kCommitted) {
      // The next waiter's turn begins before the answer, or a holder could take its lock right
      // back.
      if (partition.leases_keys) turns_.NoteCommitted(partition.id, txn, result.base_offset);
      v1::CommitResponse response;
      *response.mutable_txn() = txn.Response(partition.id, {result.base_offset, result.epoch});
      response.set_duplicate(result.duplicate);
      return done(grpc::Status::OK, std::move(response));
    }
    if (result.refusal == shard::AppendRefusal::kNotOwner) {
      // The contention no longer matters, and its error would advise a retry.
      is_contended_ = false;
      return Refuse(txn.NotOwner(false_ones_, result.committed_end));
    }
    const bool mismatch = result.refusal == shard::AppendRefusal::kOffsetMismatch;
    if (!mismatch && result.error != raft::RaftError::kFencedLeaderEpoch &&
        result.error != raft::RaftError::kUnknownLeaderEpoch) {
      const grpc::Status status = StatusOf(ErrorOf(parts_, result, IsLate()));
      const bool unknown = result.outcome == shard::AppendResult::Outcome::kUnknown;
      return unknown ? done(status, {}) : Refuse(status);
    }
    // Only the mark of a renewal was checked. N writers of one key would need N²/2 attempts for it.
    if (!txn.HasKeyConditions()) return Append(nullptr);
    is_contended_ |= mismatch;
    // A mismatch comes with the proof of a ReadIndex.
    if (mismatch) {
      OnReadIndex(grpc::Status::OK, result.committed_end);
    } else {
      CatchUp();
    }
  }

  void CatchUp() {
    AskLeaderWatermark(parts_, options, topic(), partition.id, Then(&LocalTxn::OnReadIndex));
  }

  void OnReadIndex(const grpc::Status& status, Offset read_index) {
    if (!status.ok()) return Refuse(status);
    if (IsLate()) return Refuse(TableTimedOut().ToGrpc());
    read_index_ = std::min(read_index, read_index_.value_or(read_index));
    // A leader that was deposed meanwhile may never reach the offset.
    CallOptions impatient = options;
    impatient.may_forward = true;
    AwaitReplica(tables_.readers(), impatient, topic(), partition.id, read_index,
                 Then(&LocalTxn::OnCaughtUp));
  }

  void OnCaughtUp(const grpc::Status& status) {
    if (status.ok()) {
      Refresh();
    } else {
      Refuse(status);
    }
  }

  // The lookup follows the refresh, so it sees each attempt that the table has.
  void RefuseUnlessStored(const grpc::Status& verdict) {
    const bool needs_log = stamp.has_value() || txn.Owner().has_value();
    if (!needs_log || Planted(Plant::kStampIsNotLookedUp) ||
        Planted(Plant::kStampIsLookedUpEarly)) {
      return Refuse(verdict);
    }
    verdict_ = verdict;
    LookUpStamp();
  }

  void LookUpStamp() {
    BatchDraft draft;
    draft.record_count =
        static_cast<uint32_t>(txn.request().puts_size() + txn.request().deletes_size());
    shard::AppendCall call = CallWith(std::move(draft));
    call.only_looks_up = true;
    call.done = Then(&LocalTxn::OnLookedUp);
    Post(std::move(call));
  }

  void OnLookedUp(const shard::AppendResult& result) {
    const bool is_new = result.outcome == shard::AppendResult::Outcome::kRefused &&
                        result.error == raft::RaftError::kNone &&
                        result.refusal == shard::AppendRefusal::kNone;
    if (!is_new) return OnAppended(result);
    if (Planted(Plant::kStampIsLookedUpEarly)) {
      Refresh();
    } else {
      Refuse(verdict_);
    }
  }

  // Ends an attempt that has appended nothing.
  void Refuse(grpc::Status status) {
    // Otherwise the error would name whichever step has met the deadline.
    if (is_contended_ && IsLate()) {
      status = CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                         "other writes changed the keys of the conditions until the timeout "
                         "expired: nothing was written, so retry")
                   .ToGrpc();
    }
    done(WithMetadata(status, kOutcomeKey, kOutcomeRefused), {});
  }

  KeyTables& tables_;
  Turns& turns_;
  ClientParts& parts_;
  std::optional<uint64_t> tenant_bytes_;
  // The first ReadIndex of this attempt.
  std::optional<Offset> read_index_;
  // The conditions on keys that were false at the last refresh.
  std::vector<int> false_ones_;
  // The refusal that waits for the lookup of the stamp.
  grpc::Status verdict_;
  bool is_contended_ = false;
};

}  // namespace

void StartAttempt(KeyTables& tables, Turns& turns, TxnAttempt attempt) {
  std::make_shared<LocalTxn>(tables, turns, std::move(attempt))->Start();
}

}  // namespace quorum::frontend
