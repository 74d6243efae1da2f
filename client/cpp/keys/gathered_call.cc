#include "client/cpp/keys/gathered_call.h"

#include <algorithm>
#include <type_traits>

#include "base/text/shown.h"

namespace quorum::client {

bool MayShareBatch(const v1::GetKeyRequest& request) {
  return text::IsUtf8(request.topic()) && text::IsUtf8(request.key());
}

// KV puts its keys and values into the fields for bytes.
bool MayShareBatch(const v1::TxnRequest& request) {
  const auto has_ttl = [](const v1::TxnRequest::Put& put) { return put.has_ttl(); };
  const auto is_text = [](const v1::TxnRequest::Condition& condition) {
    return text::IsUtf8(condition.if_version());
  };
  return text::IsUtf8(request.topic()) &&
         std::none_of(request.puts().begin(), request.puts().end(), has_ttl) &&
         std::all_of(request.conditions().begin(), request.conditions().end(), is_text);
}

bool MayShareBatch(const v1::CommitRequest& request) { return MayShareBatch(request.txn()); }

void EncodeOperation(const v1::GetKeyRequest& request, v1::BatchRequest::Operation* operation) {
  *operation->mutable_get() = request;
}

void EncodeOperation(const v1::TxnRequest& request, v1::BatchRequest::Operation* operation) {
  *operation->mutable_txn() = request;
}

void EncodeOperation(const v1::CommitRequest& request, v1::BatchRequest::Operation* operation) {
  v1::BatchRequest::Commit& commit = *operation->mutable_commit();
  *commit.mutable_txn() = request.txn();
  commit.mutable_producer()->set_producer_id(request.producer().producer_id());
  commit.mutable_producer()->set_producer_epoch(request.producer().producer_epoch());
  commit.mutable_producer()->set_base_sequence(request.producer().base_sequence());
  commit.set_retry(request.retry());
  commit.set_committed_offset(request.committed_offset());
  commit.set_committed_epoch(request.committed_epoch());
}

template <typename Response>
Result<Response> DecodeOperationResult(v1::BatchResponse::Result& result) {
  if (result.error().code() != google::rpc::OK) {
    google::rpc::Status status;
    status.set_code(result.error().code());
    status.set_message(result.error().message());
    *status.mutable_details() = result.error().details();
    return ErrorFromStatus(status);
  }
  if constexpr (std::is_same_v<Response, v1::GetKeyResponse>) {
    if (result.has_get()) return std::move(*result.mutable_get());
  } else if constexpr (std::is_same_v<Response, v1::TxnResponse>) {
    if (result.has_txn()) return std::move(*result.mutable_txn());
  } else if (result.has_commit()) {
    v1::CommitResponse response;
    *response.mutable_txn() = std::move(*result.mutable_commit()->mutable_txn());
    response.set_duplicate(result.commit().duplicate());
    return response;
  }
  return ClientError(google::rpc::INTERNAL, "malformed response: a result of another kind");
}

template Result<v1::GetKeyResponse> DecodeOperationResult(v1::BatchResponse::Result&);
template Result<v1::TxnResponse> DecodeOperationResult(v1::BatchResponse::Result&);
template Result<v1::CommitResponse> DecodeOperationResult(v1::BatchResponse::Result&);

}  // namespace quorum::client
