// ReadLog: reads a bounded range of one partition, one answer at a time. It does not wait for new
// records; a Consumer does that. The high watermark covers every append that was acknowledged
// before the call, unless the spec has `stale_ok` or `min_offset`.
//
//   ReadSpec spec{{"orders", 0}, Offset(17)};
//   for (bool more = true; more;) {
//     Result<v1::ReadResponse> page = ReadLog(client, spec);
//     if (!page.ok()) return page.error();
//     if (page.value().has_snapshot_begin()) ForgetEverything();
//     for (const v1::RecordBatch& batch : page.value().batches()) Apply(batch);
//     more = ContinueAfter(page.value(), &spec);
//   }
//
// Thread: any, but not in a callback of the client. The client must live until the call returns.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

class QuorumClient;

// The fields of ReadRequest in log.proto explain the members in detail.
struct ReadSpec {
  PartitionName partition;
  // Empty: the snapshot, or the first offset that the log still has.
  std::optional<Offset> start = {};
  // The exclusive end; empty: the high watermark. A snapshot is read whole, even if it ends above.
  std::optional<Offset> end = {};
  // The most records in one answer; at least 1. Empty: as many as fit.
  std::optional<int64_t> max_records = {};
  // True: the read is linearizable even with `stale_ok` or `min_offset`.
  bool linearizable = false;
  // The node answers only when it has all records below this offset, and asks no leader.
  std::optional<Offset> min_offset = {};
  // The id that the topic must have; empty: any.
  std::optional<uint64_t> topic_id = {};
  // The position inside a snapshot. If it is not empty, `start` is ignored.
  std::string resume_token = "";
  // The epoch that came with `start` or `resume_token`; empty: lost records are not noticed.
  std::optional<Epoch> last_epoch = {};
  // The most bytes in one answer, unless one batch has more; at least 1. Empty: about 1 MiB.
  std::optional<uint64_t> max_bytes = {};
  // True: with `topic_id`, the range may start among the records that a restore has brought back.
  bool restored_offsets = false;
  // True: any replica answers, also without a leader. The answer may lack acknowledged records.
  bool stale_ok = false;
};

// Returns the first part of the range. Errors: UNKNOWN_TOPIC_OR_PARTITION, TOPIC_REPLACED,
// RESTORING, REPLICA_BEHIND, RECORDS_LOST, and OFFSET_OUT_OF_RANGE if the records were deleted.
Result<v1::ReadResponse> ReadLog(const QuorumClient& client, const ReadSpec& spec,
                                 CallOptions options = {});

// Changes `spec` so that it reads the rest of its range, in the same topic id and at most up to the
// high watermark of the first answer. Returns false if nothing is left.
bool ContinueAfter(const v1::ReadResponse& answer, ReadSpec* spec);

}  // namespace quorum::client
