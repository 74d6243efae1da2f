#include "service/frontend/keys/txn_flow.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "service/base/plant.h"
#include "service/frontend/keys/key_topic.h"
#include "service/frontend/keys/table_read.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/write/append_result.h"

namespace quorum::transport {
namespace {

// A larger Txn is not encoded on the thread of a shard.
constexpr size_t kLightTxnBytesMax = 16 << 10;

class TxnFlow final : public RoutedCall {
 public:
  TxnFlow(KeyTables& tables, Expiry& expiry, const CallOptions& options, PartitionId id,
          std::shared_ptr<const Txn> txn, UnaryDone<v1::TxnResponse> done)
      : RoutedCall(tables.parts(), options,
                   {/*may_wait=*/!options.forwarded, MayRepeat<v1::TxnRequest>()}),
        tables_(tables),
        expiry_(expiry),
        id_(id),
        txn_(std::move(txn)),
        done_(std::move(done)) {}

 private:
  const std::string& topic() const { return txn_->request().topic(); }
  bool has_conditions() const { return !txn_->request().conditions().empty(); }

  std::variant<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), topic(), id_.index, id_.topic);
  }

  void TryHere() override {
    const bool puts_beside_leases = partition().leases_keys && !txn_->request().puts().empty();
    if (!has_conditions() && !puts_beside_leases) return Append(nullptr);
    // A follower must not load a table for nothing.
    PostOrRefuse(shard::DescribeCall{id_, Then(&TxnFlow::OnDescribed)});
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    Note(own.hint);
    own.leads_since.has_value() ? Refresh() : Ended(AttemptResult::kElsewhere);
  }

  void Refresh() {
    tables_.Read(topic(), partition(),
                 {options().deadline, options().cancelled, Then(&TxnFlow::OnRefreshed),
                  txn_->request().ByteSizeLong() > kLightTxnBytesMax});
  }

  void OnRefreshed(const Refreshed& refreshed) {
    if (!refreshed.status.ok()) return EndUnsent(refreshed.status);
    if (!refreshed.replica.leads_since.has_value()) return Ended(AttemptResult::kElsewhere);
    // An append cannot name the position of an empty log.
    if (refreshed.end.epoch == Epoch(0)) return CatchUp();
    const KeyTable& table = *refreshed.table;
    if (const grpc::Status verdict = txn_->Judge(table, id_); !verdict.ok()) {
      const bool proven = refreshed.end.offset >= read_index_.value_or(kOffsetLimit) ||
                          Planted(Plant::kConditionFailsWithoutReadIndex);
      return proven ? EndUnsent(verdict) : CatchUp();
    }
    if (table.leases_keys() && txn_->Grows(table)) {
      if (auto error = tables_.FindLackOfLeaseRoom(id_, options().caller.get()))
        return Refuse(*error);
    }
    Append(&refreshed);
  }

  // Without a refresh, the append has no condition and marks no renewal.
  void Append(const Refreshed* refreshed) {
    auto encoded =
        txn_->Encode(refreshed == nullptr ? nullptr : refreshed->table.get(), parts_.limits);
    if (const auto* error = std::get_if<CallError>(&encoded)) return Refuse(*error);
    Txn::Batch& batch = std::get<Txn::Batch>(encoded);
    shard::AppendCall call;
    call.partition = id_;
    call.draft = std::move(batch.draft);
    call.deadline = options().deadline;
    call.done = Then(&TxnFlow::OnAppended);
    if (refreshed != nullptr && !batch.checked_keys.empty()) {
      call.leader_epoch = refreshed->end.epoch;
      call.expected_offset = refreshed->end.offset;
      call.same_keys = true;
      call.checked_keys = std::move(batch.checked_keys);
    }
    PostOrRefuse(std::move(call));
  }

  void OnAppended(const shard::AppendResult& result) {
    Note(result.hint);
    if (result.outcome == shard::AppendResult::Outcome::kCommitted) {
      status_ = grpc::Status::OK;
      response_ = txn_->Response(id_, {result.base_offset, result.epoch});
      if (txn_->HasTtl()) expiry_.NoteLeasedPut(topic(), partition());
      return Ended(AttemptResult::kDone);
    }
    const bool mismatch = result.refusal == shard::AppendRefusal::kOffsetMismatch;
    if (!mismatch && result.error != raft::RaftError::kFencedLeaderEpoch &&
        result.error != raft::RaftError::kUnknownLeaderEpoch) {
      status_ = StatusOf(ErrorOf(parts_, result, parts_.clock.Now() >= options().deadline));
      return Ended(transport::ResultOf(result));
    }
    // Only the mark of a renewal was checked. N writers of one key would need N²/2 attempts for it.
    if (!has_conditions()) return Append(nullptr);
    // A mismatch comes with the proof of a ReadIndex.
    mismatch ? OnReadIndex(grpc::Status::OK, result.committed_end) : CatchUp();
  }

  void CatchUp() {
    AskLeaderWatermark(parts_, options(), topic(), id_, Then(&TxnFlow::OnReadIndex));
  }

  void OnReadIndex(const grpc::Status& status, Offset read_index) {
    if (!status.ok()) return EndUnsent(status);
    if (parts_.clock.Now() >= options().deadline) {
      return Refuse(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                              "other writes changed the keys until the timeout expired: nothing "
                              "was written, so retry"));
    }
    read_index_ = std::min(read_index, read_index_.value_or(read_index));
    // A leader that was deposed meanwhile may never reach the offset.
    CallOptions impatient = options();
    impatient.may_forward = true;
    AwaitReplica(tables_.readers(), impatient, topic(), id_, read_index,
                 Then(&TxnFlow::OnCaughtUp));
  }

  void OnCaughtUp(const grpc::Status& status) { status.ok() ? Refresh() : EndUnsent(status); }

  // Ends an attempt on this node that has appended nothing.
  void EndUnsent(const grpc::Status& status) {
    status_ = WithMetadata(status, kOutcomeKey, kOutcomeRefused);
    Ended(ResultOf(RpcStatusOf(status_), /*proven=*/true));
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::TxnRequest request = txn_->request();
    request.set_partition(id_.index);
    request.set_topic_id(id_.topic.value());
    ForwardCall<v1::TxnResponse>(parts_, options().caller.get(), *channel, std::move(request),
                                 options().deadline, Then(&TxnFlow::OnForwarded));
  }

  void OnForwarded(const grpc::Status& status, v1::TxnResponse response) {
    status_ = status;
    response_ = std::move(response);
    if (status.ok()) return Ended(AttemptResult::kDone);
    const google::rpc::Status error = RpcStatusOf(status);
    Ended(ResultOf(error, IsRefused(error)));
  }

  void Answer() override { done_(status_, std::move(response_)); }
  // No attempt follows one whose outcome is unknown.
  void Refuse(const CallError& error) override { done_(CallError(error).Refused().ToGrpc(), {}); }

  KeyTables& tables_;
  Expiry& expiry_;
  const PartitionId id_;
  const std::shared_ptr<const Txn> txn_;
  const UnaryDone<v1::TxnResponse> done_;
  // The first ReadIndex of this call.
  std::optional<Offset> read_index_;
  v1::TxnResponse response_;
};

}  // namespace

void StartTxn(KeyTables& tables, Expiry& expiry, const CallOptions& options, Txn txn,
              UnaryDone<v1::TxnResponse> done) {
  const auto refuse = [done](CallError error) { done(error.Refused().ToGrpc(), {}); };
  if (const auto error = txn.Check(tables.parts().limits)) return refuse(*error);
  const std::shared_ptr<const Txn> checked = Share(std::move(txn));
  const auto start = [&tables, &expiry, checked, refuse, done](const KeyTopic& topic) {
    const auto found = topic.PlaceOf(checked->first_key());
    if (const auto* error = std::get_if<CallError>(&found)) return refuse(*error);
    const auto& partition = std::get<FoundPartition>(found);
    if (const auto error = checked->Check(partition)) return refuse(*error);
    std::make_shared<TxnFlow>(tables, expiry, topic.options, partition.id, checked, done)->Start();
  };
  FindKeyTopic(tables.parts(), options, TopicAskedBy(checked->request()), start, refuse);
}

}  // namespace quorum::transport
