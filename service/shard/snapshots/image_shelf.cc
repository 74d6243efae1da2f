#include "service/shard/snapshots/image_shelf.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/generation.h"
#include "service/shard/snapshots/lag_budget.h"

namespace quorum::shard {

namespace {

// An image that may still be offered, such as half a download, stays for so many times
// SnapshotConfig::linger.
constexpr int kLingersOfNewImage = 10;
// A replica keeps at most so many images that its log does not need. Otherwise a client could fill
// the disk with abandoned uploads, or by reading every old image.
constexpr size_t kSpareImagesMax = 8;

bool IsOffered(const PointState& point, const ImageId& image) {
  if (!point.offer.has_value()) return false;
  const ImageId& offered = point.offer->image;
  if (offered.kind != ImageKind::kFold) return offered == image;
  return image.kind == ImageKind::kFold && image.end == offered.end;
}

// An offer counts until a later point has closed it and is committed, because the next leader may
// still commit its adoption.
bool LogNeeds(const LogPoints& points, const ImageId& image) {
  if (image == points.start().image) return true;
  const auto names = [&](const PointState& point) {
    return point.adopted.image == image || IsOffered(point, image);
  };
  const PointState* committed = points.NewestCommitted();
  if (committed != nullptr && names(*committed)) return true;
  return std::any_of(
      points.above_start().begin(), points.above_start().end(), [&](const SharedPoint& point) {
        return (committed == nullptr || point->offset() > committed->offset()) && names(*point);
      });
}

}  // namespace

void ImageShelf::Recover(PartitionId partition,
                         const std::vector<storage::RecoveredImage>& images) {
  for (const storage::RecoveredImage& image : images) {
    NoteWrite(partition, image.id).held = image.held;
  }
}

const ImageShelf::Entries& ImageShelf::EntriesOf(PartitionId partition) const {
  const auto found = images_.find(partition);
  return found == images_.end() ? none_ : found->second;
}

uint64_t ImageShelf::CopyOf(PartitionId partition, const ImageId& image) const {
  const Entries& entries = EntriesOf(partition);
  const auto found = entries.find(image);
  return found == entries.end() ? 0 : found->second.copy;
}

bool ImageShelf::Holds(PartitionId partition, const ImageId& image) const {
  if (!image.IsStored()) return true;
  const Entries& entries = EntriesOf(partition);
  const auto found = entries.find(image);
  return found != entries.end() && found->second.held;
}

// The offer of a fold names only its end. After a recovery from a lost majority, an older fold with
// the same end may stand for records that are lost. So then only a new fold counts, or the image of
// the start, which the plan of the recovery has checked.
std::optional<ImageId> ImageShelf::HeldFor(const HostedReplica& hosted,
                                           const PointState* point) const {
  if (point == nullptr) return std::nullopt;
  for (const auto& [image, entry] : EntriesOf(hosted.id)) {
    const bool doubtful = image.kind == ImageKind::kFold &&
                          image != hosted.points().start().image &&
                          IsLaterGeneration(entry.folded_in, hosted.replica.election().epoch);
    if (entry.held && !doubtful && IsOffered(*point, image)) return image;
  }
  return std::nullopt;
}

std::optional<Offset> ImageShelf::Folding(PartitionId partition) const {
  const auto found = folds_.find(partition);
  if (found == folds_.end()) return std::nullopt;
  return found->second.end;
}

MonoTime ImageShelf::LastRead(PartitionId partition, Offset end) const {
  MonoTime last = MonoTime::min();
  for (const auto& [image, entry] : EntriesOf(partition)) {
    if (image.end < end) last = std::max(last, entry.read_at);
  }
  return last;
}

uint64_t ImageShelf::DoubtfulBytes(const HostedReplica& hosted, Offset end) const {
  const PointState* newest = hosted.points().Newest();
  if (hosted.policy.kind != CleanupPolicy::Kind::kCompact || newest == nullptr) return 0;
  const ImageId& image = newest->adopted.image;
  // A restored image has every record that the log had at the time of the backup.
  if (image.kind == ImageKind::kRestored) return image.size;
  const Entries& entries = EntriesOf(hosted.id);
  const auto found = entries.find(image);
  if (image.kind != ImageKind::kFold || found == entries.end()) return 0;
  const int64_t above = std::min(end, hosted.data_end()) - image.end;
  return above >= static_cast<int64_t>(found->second.quarter_records) ? image.size : 0;
}

ImageShelf::Entry& ImageShelf::NoteWrite(PartitionId partition, const ImageId& image) {
  Entry& entry = images_[partition][image];
  if (entry.copy == 0) entry.copy = ++copies_;
  entry.written_at = context_.now;
  agenda_.LookNow(partition);
  return entry;
}

void ImageShelf::Delete(PartitionId partition, const ImageId& image, uint64_t copy) {
  if (copy == 0 || CopyOf(partition, image) != copy) return;
  context_.seams.images.Delete(partition, image);
  Entries& entries = images_.at(partition);
  entries.erase(image);
  if (entries.empty()) images_.erase(partition);
  agenda_.LookNow(partition);
}

void ImageShelf::Fold(const storage::FoldRequest& request, Epoch epoch, Done<ImageId> done) {
  const PartitionId id = request.partition;
  CHECK(folds_.emplace(id, RunningFold{request.end}).second) << id;
  const auto ended = [this, id, epoch, base = request.base, copy = CopyOf(id, request.base),
                      done = std::move(done)](absl::StatusOr<storage::FoldedImage> image,
                                              Steps& steps) {
    const bool buried = folds_.extract(id).mapped().buried;
    agenda_.LookNow(id);
    if (absl::IsNotFound(image.status()) && copy != 0 && CopyOf(id, base) == copy) {
      NoteWrite(id, base) = Entry{++copies_, false, context_.now};
    }
    if (image.ok() && !buried) {
      Entry& entry = NoteWrite(id, *image);
      entry.held = true;
      entry.folded_in = epoch;
      entry.quarter_records = std::max<uint64_t>(image->quarter_records, 1);
      context_.seams.observer.OnFolded(id, *image);
    } else if (image.ok() && CopyOf(id, *image) == 0) {
      context_.seams.images.Delete(id, *image);
    }
    done(std::move(image), steps);
  };
  context_.seams.images.Fold(request, OnShardThread(context_, ended));
}

void ImageShelf::Write(PartitionId partition, const ImageId& image, uint64_t position,
                       std::string bytes, Done<storage::ImageWriteProgress> done) {
  const auto ended = [this, partition, image, copy = NoteWrite(partition, image).copy,
                      done = std::move(done)](absl::StatusOr<storage::ImageWriteProgress> progress,
                                              Steps& steps) {
    if (CopyOf(partition, image) != copy) {
      progress = absl::AbortedError("The image was deleted meanwhile.");
    } else if (progress.ok() && progress->held) {
      NoteWrite(partition, image).held = true;
    }
    done(std::move(progress), steps);
  };
  context_.seams.images.Write(partition, image, position, std::move(bytes),
                              OnShardThread(context_, ended));
}

void ImageShelf::Read(PartitionId partition, const ImageId& image, uint64_t position,
                      size_t max_bytes, const storage::ReadTurn& turn, Done<std::string> done) {
  const auto ended = [this, partition, image, copy = CopyOf(partition, image),
                      done = std::move(done)](absl::StatusOr<std::string> bytes, Steps& steps) {
    // The damaged bytes stay until a download replaces them, because they may be the only copy.
    if (absl::IsNotFound(bytes.status()) && copy != 0 && CopyOf(partition, image) == copy) {
      NoteWrite(partition, image) = Entry{++copies_, false, context_.now};
    }
    done(std::move(bytes), steps);
  };
  context_.seams.images.ReadImage(partition, image, position, max_bytes, turn,
                                  OnShardThread(context_, ended));
}

void ImageShelf::NoteReader(PartitionId partition, const ImageId& image) {
  if (CopyOf(partition, image) != 0) images_.at(partition).at(image).read_at = context_.now;
}

void ImageShelf::NoteAnswer(PartitionId partition, const ImageId& image, const ReplicaKey& peer,
                            bool lacks) {
  if (lacks) {
    Lack& lack = lacks_[partition];
    if (std::exchange(lack.image, image) != image) lack.peers.clear();
    lack.peers.insert(peer);
  } else if (PeerLacks(partition, image, peer)) {
    lacks_.at(partition).peers.erase(peer);
  }
}

bool ImageShelf::PeerLacks(PartitionId partition, const ImageId& image,
                           const ReplicaKey& peer) const {
  const auto found = lacks_.find(partition);
  return found != lacks_.end() && found->second.image == image &&
         found->second.peers.count(peer) > 0;
}

void ImageShelf::Sweep(const HostedReplica& hosted) {
  const Duration linger = context_.config.snapshots.linger;
  const std::optional<CompactionLagBudget> shares =
      LagBudgetOf(hosted.policy, context_.config.snapshots);
  std::vector<ImageId> unused;
  // With the time of the last use.
  std::vector<std::pair<MonoTime, ImageId>> spare;
  for (const auto& [image, entry] : EntriesOf(hosted.id)) {
    if (LogNeeds(hosted.points(), image)) continue;
    MonoTime until = entry.read_at + linger;
    if (Replaces(image, hosted.points().start().image)) {
      // A replica that has given up its log does not know yet which of its images is adopted.
      if (entry.held && hosted.replica.election().promised_end.has_value()) continue;
      until = std::max(until, entry.written_at + kLingersOfNewImage * linger);
    } else if (shares.has_value()) {
      // Otherwise a reader could keep the deleted values of an old image endlessly.
      MonoTime& replaced_at = images_.at(hosted.id).at(image).replaced_at;
      replaced_at = std::min(replaced_at, context_.now);
      until = std::min(until, replaced_at + shares->grace);
    }
    if (until > context_.now) {
      agenda_.LookAt(hosted.id, until);
      spare.emplace_back(std::max(entry.read_at, entry.written_at), image);
    } else {
      unused.push_back(image);
    }
  }
  std::sort(spare.begin(), spare.end());
  for (size_t i = 0; i + kSpareImagesMax < spare.size(); ++i) unused.push_back(spare[i].second);
  for (const ImageId& image : unused) Delete(hosted.id, image, CopyOf(hosted.id, image));
}

void ImageShelf::Clear(PartitionId partition) {
  for (const auto& [image, entry] : EntriesOf(partition)) {
    context_.seams.images.Delete(partition, image);
  }
  images_.erase(partition);
  lacks_.erase(partition);
  const auto fold = folds_.find(partition);
  if (fold != folds_.end()) fold->second.buried = true;
}

}  // namespace quorum::shard
