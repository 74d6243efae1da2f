// UploadSnapshot: replaces the beginning of a log with the state of an application, in a topic with
// `cleanup.policy=snapshot`. Readers get these bytes as TailSnapshotPiece.
//
//   UploadSpec spec{{"orders", 0}, applied_up_to, SourceOf(bytes)};
//   const Result<ProducerIdentity> identity = producer.Init({"orders", 0});
//   if (!identity.ok()) return identity.error();
//   spec.producer = identity.value();
//   Result<Digest> uploaded = UploadSnapshot(client, spec);
//
// The upload holds 1 MiB in memory at a time. It continues where the leader says, so it survives
// broken connections, a change of leader, and a restart of this program.
//
// Thread: any, but not in a callback of the client. The functions of the spec run on the caller's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/digest.h"
#include "base/ids.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "client/producer.h"

namespace quorum::client {

class QuorumClient;

// Bytes that can be read several times, and do not change meanwhile.
struct UploadSource {
  uint64_t size = 0;
  // Returns exactly `count` bytes. An error ends the upload.
  std::function<Result<std::string>(uint64_t position, size_t count)> read;
  // Empty: the upload reads all bytes once more, to compute it.
  std::optional<Digest> digest = {};
};

// `bytes` must outlive the source.
UploadSource SourceOf(absl::string_view bytes);

struct UploadSpec {
  PartitionName partition;
  // The snapshot stands for the records below this offset. It must be committed and lie between two
  // batches, as each `next_offset` of an endless tail does.
  Offset end;
  UploadSource source;
  // The upload is refused if this producer is fenced, or if the topic does not have its `topic_id`.
  ProducerIdentity producer = {};
  // True: the bytes are a backup, for a partition that was created with an origin at `end`. Of the
  // producer, only `topic_id` counts.
  bool restore = false;
  // Called with the number of bytes that the leader has. May be empty.
  std::function<void(uint64_t)> on_progress = nullptr;
  // The epoch that the reader got with `end`. The upload then fails with RECORDS_LOST if a recovery
  // has discarded records of the state.
  Epoch last_epoch = {};
};

// Returns the digest when the snapshot is committed. `options.timeout` holds for each MiB. The last
// one gets a second more per MiB of the snapshot, because the other voters load it then. After any
// error the same upload may be repeated. Errors: those of UploadSnapshot in log.proto.
Result<Digest> UploadSnapshot(const QuorumClient& client, const UploadSpec& spec,
                              CallOptions options = {});

}  // namespace quorum::client
