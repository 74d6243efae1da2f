#include "service/frontend/keys/write/txn_attempt.h"

#include <algorithm>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/plant.h"
#include "base/task.h"
#include "service/frontend/keys/table/table_read.h"
#include "service/frontend/keys/write/tenant_limit.h"
#include "service/frontend/routing/ask_shard.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/append_result.h"

namespace quorum::frontend {
namespace {

using Outcome = std::expected<v1::CommitResponse, grpc::Status>;

class LocalTxn : public TxnAttempt {
 public:
  LocalTxn(KeyTables& tables, Turns& turns, TxnAttempt attempt)
      : TxnAttempt(std::move(attempt)), tables_(tables), turns_(turns), parts_(tables.parts()) {
    if (partition.partitioner != KeyPartitioner::kPrefix) return;
    // The appends of such an owner are not limited either. `if_owner` alone proves nothing, because
    // a tenant can work out the grant.
    if (txn.Owner().has_value() && HasRight(options.caller.get(), Right::kFence, topic())) return;
    const auto view = parts_.catalog.FindTopic(partition.id.topic);
    if (view != nullptr) tenant_bytes_ = view->policy.tenant_bytes;
  }

  Task<Outcome> Run() {
    const bool has_size_limit = partition.leases_keys || tenant_bytes_.has_value();
    bool needs_table = txn.HasKeyConditions() || (has_size_limit && !txn.request().puts().empty());
    if (needs_table && stamp.has_value() && Planted(Plant::kStampIsLookedUpEarly)) {
      const auto* found = co_await AskShard<shard::AppendResult>(LookUpStamp(), Poster());
      if (found == nullptr || !IsAbsent(*found)) co_return OutcomeOf(found);
    } else if (needs_table && parts_.hints.Find(partition.id).leader != parts_.self.self) {
      // A follower must not load a table for nothing.
      const auto* own = co_await AskShard<shard::PartitionDescription>(
          shard::DescribeCall{.partition = partition.id}, Poster());
      if (own == nullptr) co_return Refused(ShardQueueFull().ToGrpc());
      if (!own->leads_since.has_value()) co_return Refused(NotLeader(parts_, own->hint).ToGrpc());
    }
    const auto refresh = [this](auto refreshed) {
      const bool heavy = txn.request().ByteSizeLong() > kLightBytesMax;
      tables_.Read(topic(), partition, {options.deadline, options.cancelled, refreshed, heavy});
    };
    while (true) {
      Step step = needs_table ? Decide(co_await Completion<Refreshed>(refresh)) : Append(nullptr);
      if (!step) co_return Refused(step.error());
      std::optional<Offset> proven;
      if (step->has_value()) {
        const bool looks_up = (*step)->only_looks_up;
        const auto* result = co_await AskShard<shard::AppendResult>(**std::move(step), Poster());
        if (result != nullptr && looks_up && IsAbsent(*result)) co_return Refused(verdict_);
        if (result == nullptr || !IsOvertaken(*result)) co_return OutcomeOf(result);
        // Without conditions, only the mark of a renewal was checked. N writers of one key would
        // need N²/2 attempts for it.
        needs_table = txn.HasKeyConditions();
        if (!needs_table) continue;
        // A mismatch comes with the proof of a ReadIndex.
        if (result->refusal == shard::AppendRefusal::kOffsetMismatch)
          proven = result->committed_end;
        is_contended_ |= proven.has_value();
      }
      const grpc::Status& status = co_await CatchUp(proven);
      if (!status.ok()) co_return Refused(status);
    }
  }

 private:
  // The next call to the shard, or none if the table must catch up first. An error is final.
  using Step = std::expected<std::optional<shard::AppendCall>, grpc::Status>;

  const std::string& topic() const { return txn.request().topic(); }
  v1::Turn turn() const { return txn.request().turn(); }
  bool IsLate() const { return parts_.clock.Now() >= options.deadline; }

  std::function<bool(shard::ShardCall)> Poster() {
    return [this](shard::ShardCall call) {
      return PostToShard(parts_, partition.id, std::move(call));
    };
  }

  Task<grpc::Status> CatchUp(std::optional<Offset> read_index) {
    if (!read_index.has_value()) {
      const auto [status, watermark] =
          co_await Completion<grpc::Status, Offset>([this](auto asked) {
            AskLeaderWatermark(parts_, options, topic(), partition.id, asked);
          });
      if (!status.ok()) co_return status;
      read_index = watermark;
    }
    if (IsLate()) co_return TableTimedOut().ToGrpc();
    // Only the first ReadIndex counts, so that other writers cannot delay a refusal.
    read_index_ = std::min(*read_index, read_index_.value_or(*read_index));
    co_return co_await Completion<grpc::Status>([&](auto reached) {
      // A leader that was deposed meanwhile may never reach the offset.
      CallOptions impatient = options;
      impatient.may_forward = true;
      AwaitReplica(tables_.readers(), impatient, topic(), partition.id, *read_index, reached);
    });
  }

  Step Decide(const Refreshed& refreshed) {
    if (!refreshed.status.ok()) return RefuseUnlessStored(refreshed.status);
    if (!refreshed.replica.leads_since.has_value()) {
      return std::unexpected(NotLeader(parts_, refreshed.replica.hint).ToGrpc());
    }
    // An append cannot name the position of an empty log.
    if (refreshed.end.epoch == Epoch(0)) return std::nullopt;
    const KeyTable& table = *refreshed.table;
    if (const grpc::Status verdict = Judge(table, refreshed.end.offset); !verdict.ok()) {
      const bool proven = refreshed.end.offset >= read_index_.value_or(kOffsetLimit) ||
                          Planted(Plant::kConditionFailsWithoutReadIndex);
      if (!proven) return std::nullopt;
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
    return Append(&refreshed);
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
  Step Append(const Refreshed* refreshed) {
    auto encoded =
        txn.Encode(refreshed == nullptr ? nullptr : refreshed->table.get(), parts_.limits);
    if (!encoded) return std::unexpected(encoded.error().ToGrpc());
    Txn::Batch& batch = *encoded;
    shard::AppendCall call = CallWith(std::move(batch.draft));
    if (refreshed != nullptr && !batch.checked_keys.empty()) {
      call.leader_epoch = refreshed->end.epoch;
      call.expected_offset = refreshed->end.offset;
      call.same_keys = true;
      call.checked_keys = std::move(batch.checked_keys);
    }
    return call;
  }

  // An earlier attempt may have committed, and a false `if_owner` comes before any other error. The
  // lookup follows the refresh, so it sees each attempt that the table has.
  Step RefuseUnlessStored(const grpc::Status& verdict) {
    const bool needs_log = stamp.has_value() || txn.Owner().has_value();
    if (!needs_log || Planted(Plant::kStampIsNotLookedUp) ||
        Planted(Plant::kStampIsLookedUpEarly)) {
      return std::unexpected(verdict);
    }
    verdict_ = verdict;
    return LookUpStamp();
  }

  shard::AppendCall LookUpStamp() const {
    BatchDraft draft;
    draft.record_count =
        static_cast<uint32_t>(txn.request().puts_size() + txn.request().deletes_size());
    shard::AppendCall call = CallWith(std::move(draft));
    call.only_looks_up = true;
    return call;
  }

  static bool IsAbsent(const shard::AppendResult& lookup) {
    return lookup.outcome == shard::AppendResult::Outcome::kRefused &&
           lookup.error == raft::RaftError::kNone && lookup.refusal == shard::AppendRefusal::kNone;
  }

  // Whether nothing was appended because a checked key or the epoch has changed.
  static bool IsOvertaken(const shard::AppendResult& result) {
    return result.refusal == shard::AppendRefusal::kOffsetMismatch ||
           result.error == raft::RaftError::kFencedLeaderEpoch ||
           result.error == raft::RaftError::kUnknownLeaderEpoch;
  }

  Outcome OutcomeOf(const shard::AppendResult* result) {
    if (result == nullptr) return Refused(ShardQueueFull().ToGrpc());
    if (result->outcome == shard::AppendResult::Outcome::kCommitted) {
      // The next waiter's turn begins before the answer, or a holder could take its lock right
      // back.
      if (partition.leases_keys) turns_.NoteCommitted(partition.id, txn, result->base_offset);
      v1::CommitResponse response;
      *response.mutable_txn() = txn.Response(partition.id, {result->base_offset, result->epoch});
      response.set_duplicate(result->duplicate);
      return response;
    }
    if (result->refusal == shard::AppendRefusal::kNotOwner) {
      // The contention no longer matters, and its error would advise a retry.
      is_contended_ = false;
      return Refused(txn.NotOwner(false_ones_, result->committed_end));
    }
    const grpc::Status status = StatusOf(ErrorOf(parts_, *result, IsLate()));
    if (result->outcome == shard::AppendResult::Outcome::kUnknown) return std::unexpected(status);
    return Refused(status);
  }

  // Ends an attempt that has appended nothing.
  Outcome Refused(grpc::Status status) const {
    // Otherwise the error would name whichever step has met the deadline.
    if (is_contended_ && IsLate()) {
      status = CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                         "other writes changed the keys of the conditions until the timeout "
                         "expired: nothing was written, so retry")
                   .ToGrpc();
    }
    return std::unexpected(WithMetadata(status, kOutcomeKey, kOutcomeRefused));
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
  auto local = std::make_unique<LocalTxn>(tables, turns, std::move(attempt));
  Task<Outcome> task = local->Run();
  std::move(task).Start([local = std::move(local)](const Outcome& outcome) {
    if (!outcome) return local->done(outcome.error(), {});
    local->done(grpc::Status::OK, *outcome);
  });
}

}  // namespace quorum::frontend
