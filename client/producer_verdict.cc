#include "client/producer_verdict.h"

#include "absl/strings/numbers.h"

namespace quorum::client {
namespace {

// The number under `key` in the error's metadata, or `otherwise` if there is none.
int64_t MetadataNumber(const Error& error, const char* key, int64_t otherwise) {
  const auto found = error.metadata.find(key);
  int64_t number = 0;
  if (found == error.metadata.end() || !absl::SimpleAtoi(found->second, &number)) return otherwise;
  return number;
}

// True if no attempt of the batch is in the log, and none will get there. The refusal of one
// attempt is not enough, because an earlier one may have been executed.
bool ProvesRefused(const Error& error, const FailedBatch& batch) {
  if (!ProvesRefusal(error)) return false;
  switch (error.reason) {
    case v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE:
      // The log expects a later number. So it holds records with these numbers, by a batch that it
      // no longer remembers.
      if (MetadataNumber(error, "expected_sequence", 0) > batch.base_sequence) return false;
      break;
    case v1::ERROR_REASON_OFFSET_MISMATCH:
      // A committed record stands above the expected offset, and will refuse every attempt that may
      // still arrive. It is not a record of this batch, because the log looks for duplicates first.
      // If the log is only too short, however, an earlier attempt may succeed later.
      if (batch.expected_offset.has_value() &&
          MetadataNumber(error, "log_end", 0) > batch.expected_offset->value()) {
        return true;
      }
      break;
    default:
      break;
  }
  return !error.earlier_unproven;
}

}  // namespace

ProducerVerdict JudgeFailure(const Error& error, const FailedBatch& batch) {
  if (error.reason == v1::ERROR_REASON_TOPIC_REPLACED) {
    return {ProvesRefused(error, batch) ? BatchFate::kRefused : BatchFate::kUnknown, Resync::kEnd};
  }
  const bool fenced = error.reason == v1::ERROR_REASON_PRODUCER_FENCED ||
                      error.reason == v1::ERROR_REASON_UNKNOWN_PRODUCER;
  if (!ProvesRefused(error, batch)) {
    if (batch.named) return {BatchFate::kUnknown, Resync::kEnd};
    return {BatchFate::kUnknown, fenced ? Resync::kReinit : Resync::kRaise};
  }
  if (fenced) {
    if (batch.named) return {BatchFate::kRefused, Resync::kEnd};
    return {BatchFate::kResend, Resync::kReinit};
  }
  switch (error.reason) {
    case v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE:
      // All earlier batches have their outcomes, so this one did not come too early: the log and
      // this producer disagree about the next number.
      if (batch.named) return {BatchFate::kRefused, Resync::kReuse};
      return {BatchFate::kResend, Resync::kRaise};
    case v1::ERROR_REASON_RECORD_TOO_LARGE:
    case v1::ERROR_REASON_INVALID_REQUEST:
      if (batch.appends > 1) return {BatchFate::kResend, Resync::kReuse, /*apart=*/true};
      return {BatchFate::kRefused, Resync::kReuse};
    default:
      return {BatchFate::kRefused, Resync::kReuse};
  }
}

}  // namespace quorum::client
