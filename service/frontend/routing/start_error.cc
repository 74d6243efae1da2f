#include "service/frontend/routing/start_error.h"

#include <chrono>
#include <cstdint>
#include <optional>

#include "absl/strings/str_cat.h"

namespace quorum::frontend {

CallError Restoring() {
  return CallError(v1::ERROR_REASON_RESTORING,
                   "the partition is being restored, and its records have not arrived yet: wait "
                   "for the restore, or run it again if it was interrupted");
}

std::optional<CallError> StartRefusalError(const shard::StartResult& result) {
  const int64_t start = result.image.end.value();
  const int64_t end = result.high_watermark.value();
  switch (result.refusal) {
    case shard::StartRefusal::kNone:
      break;
    case shard::StartRefusal::kWrongPolicy:
      return CallError(
          v1::ERROR_REASON_WRONG_CLEANUP_POLICY,
          "the topic does not allow this call: a trim needs cleanup.policy=delete, an upload needs "
          "cleanup.policy=snapshot, and a restore needs a partition that was created for it");
    case shard::StartRefusal::kAboveWatermark:
      return CallError(v1::ERROR_REASON_OFFSET_OUT_OF_RANGE,
                       absl::StrCat("the offset is not committed: name one up to ", end))
          .With("log_start", start)
          .With("log_end", end);
    case shard::StartRefusal::kNotNewer:
      return CallError(v1::ERROR_REASON_SNAPSHOT_SUPERSEDED,
                       absl::StrCat("the partition has a snapshot up to offset ", start,
                                    " already: upload one that ends above it"))
          .With("log_start", start);
    case shard::StartRefusal::kInsideBatch:
      return InvalidField("header.end_offset",
                          "lies inside a batch: name the offset after the last record of a batch");
    case shard::StartRefusal::kProducerFenced:
      return CallError(v1::ERROR_REASON_PRODUCER_FENCED,
                       "the producer has a newer epoch, so only its new instance may upload");
    case shard::StartRefusal::kUnknownProducer:
      return CallError(v1::ERROR_REASON_UNKNOWN_PRODUCER,
                       "the partition does not know this producer id with this epoch: get new ones "
                       "with InitProducer and a name");
    case shard::StartRefusal::kWrongDigest:
      return InvalidField("header.sha256",
                          "is not the digest of the uploaded bytes: upload again from position 0");
    case shard::StartRefusal::kSuperseded:
      return CallError(
                 v1::ERROR_REASON_SNAPSHOT_SUPERSEDED,
                 "another upload to the partition is in progress: let it finish, or retry later")
          .With("log_start", start);
    case shard::StartRefusal::kStorageFull:
      return CallError(
                 v1::ERROR_REASON_STORAGE_FULL,
                 "the leader has too little disk space for the snapshot: free some, and retry")
          .WithRetryAfter(std::chrono::seconds(1));
    case shard::StartRefusal::kRestoring:
      return Restoring();
    case shard::StartRefusal::kRecordsLost:
      return CallError(v1::ERROR_REASON_RECORDS_LOST,
                       "the snapshot includes records that a recovery from a lost majority has "
                       "discarded: rebuild the state from the log");
  }
  return std::nullopt;
}

}  // namespace quorum::frontend
