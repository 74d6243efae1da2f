// ImageShelf: knows which images the replicas of a shard hold, and who has used them. All calls to
// the image store go through it, so it can delete an image when nobody needs it.
//
// Each `done` runs in a later round of the shard. The partition may be gone by then.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "base/time.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "storage/api/image_store.h"
#include "storage/api/recovery.h"

namespace quorum::shard {

class ImageShelf {
 public:
  template <typename Result>
  using Done = std::function<void(absl::StatusOr<Result>, Steps&)>;

  ImageShelf(const ShardContext& context, Agenda* agenda) : context_(context), agenda_(*agenda) {}

  void Recover(PartitionId partition, const std::vector<storage::RecoveredImage>& images);

  // Also true for an image that has no bytes to store.
  bool Holds(PartitionId partition, const ImageId& image) const;
  // The held image for the open offer at this point, if there is one.
  std::optional<ImageId> HeldFor(const HostedReplica& hosted, const PointState* point) const;
  // The end of the fold that runs; absent if there is none.
  std::optional<Offset> Folding(PartitionId partition) const;
  // When somebody has last read an image that ends below `end`.
  MonoTime LastRead(PartitionId partition, Offset end) const;
  // The size of the adopted image of a compacted partition if over a quarter of it may be dead, and
  // otherwise 0. Only a fold can tell, because a tombstone does not name the size of its value.
  // Only the records below `end` count.
  uint64_t DoubtfulBytes(const HostedReplica& hosted, Offset end = kOffsetLimit) const;

  // See storage::ImageStore. A partition has one fold at a time. An image that turns out to be
  // missing or damaged is no longer held. `epoch` is that of the replica.
  void Fold(const storage::FoldRequest& request, Epoch epoch, Done<ImageId> done);
  void Write(PartitionId partition, const ImageId& image, uint64_t position, std::string bytes,
             Done<storage::ImageWriteProgress> done);
  void Read(PartitionId partition, const ImageId& image, uint64_t position, size_t max_bytes,
            const storage::ReadTurn& turn, Done<std::string> done);
  // Notes that a client or a peer reads the image, so that it stays.
  void NoteReader(PartitionId partition, const ImageId& image);
  // Notes whether a peer has answered that it lacks an image. Only the answers about the last such
  // image of a partition are kept.
  void NoteAnswer(PartitionId partition, const ImageId& image, const ReplicaKey& peer, bool lacks);
  bool PeerLacks(PartitionId partition, const ImageId& image, const ReplicaKey& peer) const;

  // Deletes the images that neither the log nor a reader needs. The start of the replica must be
  // synced.
  void Sweep(const HostedReplica& hosted);
  // Deletes all images of a replica that is buried.
  void Clear(PartitionId partition);

 private:
  struct Entry {
    // Distinguishes this copy from earlier ones of the same image. Late results for those are
    // ignored.
    uint64_t copy = 0;
    bool held = false;
    MonoTime written_at;
    MonoTime read_at = MonoTime::min();
    // The epoch in which this process has folded it; 0 if it was downloaded, or found on the disk.
    Epoch folded_in = {};
    // When a sweep has first found that the start has a newer image.
    MonoTime replaced_at = kNever;
    // See storage::FoldedImage. Known only if this process has folded the image.
    uint64_t quarter_records = 1;
  };
  using Entries = std::map<ImageId, Entry>;

  const Entries& EntriesOf(PartitionId partition) const;
  // 0 if there is no such image.
  uint64_t CopyOf(PartitionId partition, const ImageId& image) const;
  Entry& NoteWrite(PartitionId partition, const ImageId& image);
  void Delete(PartitionId partition, const ImageId& image, uint64_t copy);

  struct RunningFold {
    Offset end;
    bool buried = false;
  };
  struct Lack {
    ImageId image;
    std::set<ReplicaKey> peers;
  };

  const ShardContext& context_;
  Agenda& agenda_;
  std::map<PartitionId, Entries> images_;
  const Entries none_;
  std::map<PartitionId, RunningFold> folds_;
  std::map<PartitionId, Lack> lacks_;
  uint64_t copies_ = 0;
};

}  // namespace quorum::shard
