// StartCalls: serves the calls by which clients move the start of a log: trims and uploads
// (client_calls.h).
//
// An upload takes four steps. The leader stores the image, offers it in the log, waits until a
// majority has loaded it, and adopts it. The producer is checked with each piece, and again in the
// round of the adoption. So a client that was fenced meanwhile cannot replace the records of its
// successor. The same holds for the uploader's epoch, so that lost records cannot return.
//
// A partition takes one upload at a time. Only its own producer may replace an upload that makes
// progress. Otherwise two clients that retry would displace each other endlessly.
//
// Thread: the shard thread.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/snapshots/image_shelf.h"
#include "service/shard/snapshots/point_writer.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_cache.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class StartCalls {
 public:
  StartCalls(const ShardContext& context, const ReplicaTable& replicas, const LogCache& cache,
             const PointWriter& points, ImageShelf* shelf, Agenda* agenda)
      : context_(context),
        replicas_(replicas),
        cache_(cache),
        points_(points),
        shelf_(*shelf),
        agenda_(*agenda) {}

  void OnCall(TrimCall call);
  void OnCall(UploadCall call);
  // Answers the calls that are over, and asks for at most one record for the others.
  void Look(const HostedReplica& hosted, Steps& steps);
  // Call this when the replica is about to be removed.
  void Forget(PartitionId partition);

 private:
  // A call that waits for the adoption of `image`, which is empty for a trim.
  struct Waiting {
    ImageId image;
    std::optional<ProducerStamp> producer;
    MonoTime deadline;
    std::function<void(StartResult)> done;
    Epoch last_epoch = {};
  };
  struct Upload {
    ImageId image;
    std::optional<ProducerStamp> producer;
    // When the upload began, stored new bytes, or last waited for its adoption.
    MonoTime active_at;
    uint64_t position = 0;
  };

  // The answer to the call, if it has one now.
  std::optional<StartResult> Judge(PartitionId partition, const Waiting& call) const;
  void Await(PartitionId partition, Waiting call);
  // Asks the disk whether a batch ends where the image ends.
  void CheckBorder(UploadCall call);
  // Whether the call must yield to the upload of another producer.
  bool HasRival(const HostedReplica& hosted, const UploadCall& call) const;
  void NoteProgress(PartitionId partition, const ImageId& image, uint64_t position);
  void Store(UploadCall call);
  void Advance(const HostedReplica& hosted, const ImageId& image, Steps& steps) const;

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const LogCache& cache_;
  const PointWriter& points_;
  ImageShelf& shelf_;
  Agenda& agenda_;
  std::map<PartitionId, std::vector<Waiting>> waiting_;
  // The current upload to each partition that is led here.
  std::map<PartitionId, Upload> uploads_;
};

}  // namespace quorum::shard
