#include "client/quorumctl/keys/key_batches.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorum::client::quorumctl {
namespace {

// A Txn has at most 128 conditions and writes, and 2 MiB.
constexpr size_t kBatchedKeysMax = 64;
constexpr size_t kBatchedBytesMax = size_t{512} << 10;
// For the batches of all partitions.
constexpr size_t kWaitingBytesMax = size_t{32} << 20;

}  // namespace

void KeyBatches::Add(Write write) {
  if (waiting_bytes_ > kWaitingBytesMax || (in_order_ && batches_.count(write.partition) == 0)) {
    Flush();
  }
  Batch& batch = batches_[write.partition];
  const size_t bytes = write.put.ByteSizeLong();
  const auto has_its_key = [&write](const Write& earlier) {
    return earlier.put.binary_key() == write.put.binary_key();
  };
  if (batch.writes.size() == kBatchedKeysMax || batch.bytes + bytes > kBatchedBytesMax ||
      std::any_of(batch.writes.begin(), batch.writes.end(), has_its_key)) {
    Flush(&batch);
  }
  batch.writes.push_back(std::move(write));
  batch.bytes += bytes;
  waiting_bytes_ += bytes;
}

void KeyBatches::Flush() {
  for (auto& [partition, batch] : std::exchange(batches_, {})) Flush(&batch);
}

void KeyBatches::Flush(Batch* batch) {
  waiting_bytes_ -= batch->bytes;
  Send(std::exchange(*batch, {}).writes);
}

void KeyBatches::Send(std::vector<Write> writes) {
  while (failure_.has_value() && !writes.empty() && writes.back().number > failure_->number) {
    writes.pop_back();
  }
  if (writes.empty()) return;
  // Only an invalid write leaves hope for the earlier ones of other partitions.
  if (failure_.has_value() && failure_->error.code != google::rpc::INVALID_ARGUMENT) {
    failure_->number = writes.front().number;
    return;
  }
  const std::optional<Error> error = Commit(writes);
  if (!error.has_value()) {
    written_ += writes.size();
    return;
  }
  const bool is_false = error->reason == v1::ERROR_REASON_CONDITION_FAILED;
  const bool is_invalid = error->code == google::rpc::INVALID_ARGUMENT;
  if (writes.size() == 1 && (is_false || (is_invalid && on_skipped_))) {
    Skip(writes.front(), *error);
  } else if (is_false && SkipFalseConditions(*error, &writes)) {
    Send(std::move(writes));
  } else if (writes.size() > 1 && (is_false || is_invalid)) {
    for (Write& write : writes) Send({std::move(write)});
  } else {
    failure_ = Failure{writes.front().number, *error};
  }
}

void KeyBatches::Skip(const Write& write, const Error& error) {
  ++skipped_;
  if (on_skipped_) on_skipped_(write, error);
}

bool KeyBatches::SkipFalseConditions(const Error& error, std::vector<Write>* writes) {
  const auto named = error.metadata.find("false_conditions");
  if (named == error.metadata.end()) return false;
  const std::set<std::string> indexes = absl::StrSplit(named->second, ',');
  const size_t before = writes->size();
  size_t index = 0;
  for (Write& write : std::exchange(*writes, {})) {
    const bool is_false = write.has_condition() && indexes.count(absl::StrCat(index++)) > 0;
    is_false ? Skip(write, error) : writes->push_back(std::move(write));
  }
  return writes->size() < before;
}

std::optional<Error> KeyBatches::Commit(const std::vector<Write>& writes) {
  v1::TxnRequest request;
  request.set_topic_id(topic_.topic_id());
  if (writes.front().partition.has_value()) request.set_partition(*writes.front().partition);
  for (const Write& write : writes) {
    if (write.deletes) {
      request.add_deletes()->set_binary_key(write.put.binary_key());
    } else {
      *request.add_puts() = write.put;
    }
    if (!write.has_condition()) continue;
    v1::TxnRequest::Condition& condition = *request.add_conditions();
    condition.set_binary_key(write.put.binary_key());
    write.if_absent ? condition.set_if_absent(true) : condition.set_if_version(write.if_version);
  }
  const auto result = calls_.Write(std::move(request), KeyCalls::Stamper::kClient, session_.Call());
  if (result.ok()) return std::nullopt;
  return result.error();
}

}  // namespace quorum::client::quorumctl
