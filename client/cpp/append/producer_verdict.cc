#include "client/cpp/append/producer_verdict.h"

#include "absl/strings/numbers.h"

namespace quorum::client {
namespace {

// True if the error's metadata have a number above `limit` under `key`.
bool DetailExceeds(const Error& error, const char* key, int64_t limit) {
  int64_t number = 0;
  return absl::SimpleAtoi(error.Detail(key), &number) && number > limit;
}

// True if no attempt of the batch is in the log, and none will get there. The refusal of one
// attempt is not enough, because an earlier one may have been executed.
bool ProvesRefused(const Error& error, const FailedBatch& batch) {
  if (!ProvesRefusal(error)) return false;
  // The log expects a later number. So it holds records with these numbers, by a batch that it
  // no longer remembers.
  if (error.reason == v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE &&
      DetailExceeds(error, "expected_sequence", batch.base_sequence)) {
    return false;
  }
  // A committed record stands above the expected offset, and will refuse every attempt that may
  // still arrive. It is not a record of this batch, because the log looks for duplicates first.
  // If the log is only too short, however, an earlier attempt may succeed later.
  const bool overtaken = error.reason == v1::ERROR_REASON_OFFSET_MISMATCH &&
                         batch.expected_offset.has_value() &&
                         DetailExceeds(error, "log_end", batch.expected_offset->value());
  // A later leader has committed a log without the batch, which is for an earlier epoch.
  const bool epoch_is_over =
      error.reason == v1::ERROR_REASON_FENCED_LEADER_EPOCH && DetailExceeds(error, "log_end", -1);
  return overtaken || epoch_is_over || !error.earlier_unproven;
}

}  // namespace

ProducerVerdict JudgeFailure(const Error& error, const FailedBatch& batch) {
  if (error.reason == v1::ERROR_REASON_TOPIC_REPLACED && batch.has_producers_topic_id) {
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
  // All earlier batches have their outcomes, so this one did not come too early: the log and
  // this producer disagree about the next number.
  if (error.reason == v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE && !batch.named) {
    return {BatchFate::kResend, Resync::kRaise};
  }
  const bool invalid = error.reason == v1::ERROR_REASON_RECORD_TOO_LARGE ||
                       error.reason == v1::ERROR_REASON_INVALID_REQUEST;
  if (invalid && batch.appends > 1) return {BatchFate::kResend, Resync::kReuse, /*apart=*/true};
  return {BatchFate::kRefused, Resync::kReuse};
}

}  // namespace quorum::client
