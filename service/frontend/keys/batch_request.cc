#include "service/frontend/keys/batch_request.h"

#include <chrono>
#include <cstdint>
#include <iterator>
#include <string>

#include "absl/strings/str_cat.h"
#include "quorum/v1/key.pb.h"
#include "service/rpc/dispatch/request_parser.h"
#include "service/rpc/dispatch/wire_reader.h"

namespace quorum::frontend {
namespace {

using WireOperation = v1::BatchRequest::Operation;

// In the order of the fields of Operation, from 1 on.
constexpr absl::string_view kOperationPaths[] = {
    "/quorum.v1.KeyService/Get", "/quorum.v1.KeyService/Put", "/quorum.v1.KeyService/Delete",
    "/quorum.v1.KeyService/Txn", "/quorum.v1.CommitService/Commit"};
static_assert(std::size(kOperationPaths) == WireOperation::kCommitFieldNumber);

// All requests have this field at the same number. A Commit has it in its Txn.
bool HasForwardedBy(absl::string_view request, bool is_commit) {
  WireReader reader(request);
  for (WireField field; reader.Next(&field);) {
    if (is_commit ? field.IsDelimited(v1::BatchRequest::Commit::kTxnFieldNumber) &&
                        HasForwardedBy(field.content, false)
                  : field.number == v1::TxnRequest::kForwardedByFieldNumber) {
      return true;
    }
  }
  return false;
}

std::expected<BatchOperation, CallError> SplitOperation(absl::string_view wire, size_t index) {
  BatchOperation operation;
  int requests = 0;
  WireReader reader(wire);
  for (WireField field; reader.Next(&field);) {
    if (field.number <= WireOperation::kCommitFieldNumber && field.type == WireType::kDelimited) {
      ++requests;
      operation.field = field.number;
      operation.path = kOperationPaths[field.number - 1];
      operation.request = field.content;
    } else if (field.number == WireOperation::kDeadlineMsFieldNumber &&
               field.type == WireType::kVarint) {
      operation.timeout = std::chrono::milliseconds(static_cast<uint32_t>(field.varint));
    }
  }
  if (reader.malformed()) return std::unexpected(Unparsable());
  const auto invalid = [index](const char* why) {
    return std::unexpected(InvalidField(absl::StrCat("operations[", index, "]"), why));
  };
  if (requests != 1) return invalid("needs exactly one of get, put, delete, txn and commit");
  if (HasForwardedBy(operation.request, operation.field == WireOperation::kCommitFieldNumber)) {
    return invalid("must not have forwarded_by, which only nodes send");
  }
  return operation;
}

}  // namespace

std::expected<std::vector<BatchOperation>, CallError> SplitBatch(absl::string_view batch) {
  const auto too_many = [](size_t limit, const char* what) {
    return std::unexpected(
        InvalidField("operations", absl::StrCat("at most ", limit, what, ": send several batches"))
            .With("limit", static_cast<int64_t>(limit)));
  };
  if (batch.size() > kBatchBytesMax) return too_many(kBatchBytesMax, " bytes in one batch");
  std::vector<BatchOperation> operations;
  WireReader reader(batch);
  for (WireField field; reader.Next(&field);) {
    if (!field.IsDelimited(v1::BatchRequest::kOperationsFieldNumber)) continue;
    if (operations.size() == kBatchOperationsMax)
      return too_many(kBatchOperationsMax, " in one batch");
    const auto operation = SplitOperation(field.content, operations.size());
    if (!operation) return std::unexpected(operation.error());
    operations.push_back(*operation);
  }
  if (reader.malformed()) return std::unexpected(Unparsable());
  if (operations.empty())
    return std::unexpected(InvalidField("operations", "at least one is required"));
  return operations;
}

}  // namespace quorum::frontend
