#include "service/frontend/consume/stored_position.h"

#include <type_traits>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/consume/consume_errors.h"

namespace quorum::frontend {
namespace {

template <typename Response>
grpc::Status OutcomeOfReply(const Reply<Response>& reply) {
  if constexpr (std::is_same_v<Response, v1::ListOffsetsResponse>) {
    for (const auto& topic : reply.response.topics()) {
      if (topic.has_error()) return StatusOf(topic.error());
      if (topic.partitions(0).has_error()) return StatusOf(topic.partitions(0).error());
    }
  }
  return reply.status;
}

}  // namespace

template <typename Response, typename Request>
Task<Reply<Response>> StoredPosition::Insist(InnerClient& client, Request request,
                                             IfCallerLeaves rule) {
  for (;;) {
    const MonoTime began = context_.Now();
    Reply<Response> reply = co_await client.Ask<Response>(request, kConsumeAttemptMax, rule);
    reply.status = OutcomeOfReply(reply);
    if (reply.status.ok() || SeverityOf(reply.status) != Severity::kPassing) {
      obstacle_ = {};
      co_return reply;
    }
    obstacle_.Note(reply.status, began);
    co_await client.Sleep(context_.RetryPause());
  }
}

template <typename Request>
Request StoredPosition::AboutGroup() const {
  Request request;
  request.set_topic(context_.first.group());
  request.set_topic_id(context_.resume.group_id);
  request.set_partition(grant_.partition);
  request.set_binary(true);
  return request;
}

Task<grpc::Status> StoredPosition::Read(InnerClient& client, IfCallerLeaves rule) {
  auto get = AboutGroup<v1::GetKeyRequest>();
  get.set_key(context_.first.topic());
  const auto [status, found] = co_await Insist<v1::GetKeyResponse>(client, get, rule);
  if (!status.ok()) co_return status;
  version_ = found.entry().version();
  value_ = found.entry().binary_value();
  position_ = ParsePosition(value_);
  co_return status;
}

Task<StoredPosition::Loaded> StoredPosition::Load(InnerClient& client) {
  const grpc::Status read = co_await Read(client, IfCallerLeaves::kCancel);
  if (!read.ok()) co_return std::unexpected(read);
  if (version_->empty()) co_return std::nullopt;
  if (!position_.has_value()) {
    co_return std::unexpected(
        BadPosition(context_.first, grant_.partition, value_, position_.error()));
  }
  const GroupPosition position = *position_;
  const grpc::Status checked = co_await CheckAgainstLog(client, position);
  if (checked.ok()) co_return position;
  co_return std::unexpected(ExplainRead(context_.first, grant_.partition, position, checked));
}

Task<grpc::Status> StoredPosition::CheckAgainstLog(InnerClient& client, GroupPosition position) {
  v1::ListOffsetsRequest request;
  request.set_linearizable(true);
  v1::ListOffsetsRequest::Topic& topic = *request.add_topics();
  topic.set_topic(context_.first.topic());
  topic.add_partitions(grant_.partition);
  if (position.topic_id > 0) topic.set_topic_id(position.topic_id);
  const auto [status, offsets] =
      co_await Insist<v1::ListOffsetsResponse>(client, request, IfCallerLeaves::kCancel);
  if (!status.ok()) co_return status;
  const auto& end = offsets.topics(0).partitions(0);
  // A Tail would wait for that offset, and skip the records that arrive until then.
  if (position.offset > end.latest_offset()) {
    co_return RecordsMissing(absl::StrCat("the log ends at offset ", end.latest_offset()));
  }
  // The position is from another history. A follower would wait for that epoch permanently.
  if (end.leader_epoch() > 0 && position.last_epoch > end.leader_epoch()) {
    co_return RecordsMissing(absl::StrCat("the log has only reached epoch ", end.leader_epoch()));
  }
  co_return status;
}

// A store goes on even if its client has died.
Task<grpc::Status> StoredPosition::Store(InnerClient& client, GroupPosition position,
                                         std::optional<int64_t> base_offset) {
  for (bool reads = !version_.has_value();; reads = true) {
    if (reads) {
      const grpc::Status read = co_await Read(client, IfCallerLeaves::kGoOn);
      if (!read.ok()) co_return read;
    }
    if (position_.has_value() && position_->Covers(position) &&
        !Planted(Plant::kAckIgnoresPosition)) {
      co_return grpc::Status::OK;
    }
    if (base_offset.has_value() && (version_->empty() || offset() < *base_offset))
      co_return grpc::Status::OK;
    const grpc::Status written = co_await Write(client, position);
    if (written.error_code() != grpc::StatusCode::ALREADY_EXISTS) co_return written;
  }
}

Task<grpc::Status> StoredPosition::StoreFirst(InnerClient& client, GroupPosition position) {
  version_ = "";
  return Write(client, position);
}

Task<grpc::Status> StoredPosition::Write(InnerClient& client, GroupPosition position) {
  auto txn = AboutGroup<v1::TxnRequest>();
  v1::TxnRequest::Condition& unchanged = *txn.add_conditions();
  unchanged.set_key(context_.first.topic());
  if (version_->empty()) {
    unchanged.set_if_absent(true);
  } else {
    unchanged.set_if_version(*version_);
  }
  if (!Planted(Plant::kAckIgnoresOwner)) {
    v1::TxnRequest::Owner& owner = *txn.add_conditions()->mutable_if_owner();
    owner.set_producer_id(grant_.producer_id);
    owner.set_producer_epoch(grant_.producer_epoch);
  }
  v1::TxnRequest::Put& put = *txn.add_puts();
  put.set_key(context_.first.topic());
  put.set_value(FormatPosition(position));
  const auto [status, written] =
      co_await Insist<v1::TxnResponse>(client, txn, IfCallerLeaves::kGoOn);
  if (status.ok()) {
    version_ = written.entries(0).version();
    position_ = position;
  } else if (MetadataNumber(RpcStatusOf(status), "condition") == 0) {
    co_return grpc::Status(grpc::StatusCode::ALREADY_EXISTS, "the position has changed");
  }
  co_return status;
}

}  // namespace quorum::frontend
