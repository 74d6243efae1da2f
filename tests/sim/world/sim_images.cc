#include "tests/sim/world/sim_images.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/disk/simulated_images.h"

namespace quorum::sim {

SimImages::SimImages(World* world, const ReplicaKey* key, storage::MemoryDisk* disk)
    : world_(*world), key_(*key), disk_(*disk) {
  storage::ImageOptions options;
  options.inline_bytes_max = world_.options.snapshots.inline_bytes_max;
  options.block_bytes = 256;
  options.sync_bytes = 1'000;
  // Some nodes fold in several passes, and must get the same bytes as the others.
  if (key_.directory.low % 4 == 0) options.fold_memory = 1'000;
  disk_.simulated_images().SetOptions(options);
}

void SimImages::NoteHeld(PartitionId partition, const ImageId& image) {
  marks_.held.emplace(partition, image);
  const absl::StatusOr<std::string> bytes = disk_.simulated_images().Content(partition, image);
  world_.snapshots.OnHeld(key_, partition, image, bytes.ok() ? &*bytes : nullptr);
}

void SimImages::CheckRoom(const absl::Status& status) {
  if (absl::IsResourceExhausted(status)) world_.statistics.Add(Counter::kImagesWithoutRoom);
  if (!bytes_max_.has_value() || disk_.simulated_images().bytes() <= *bytes_max_) return;
  world_.failure.Report("I24", "the images of ", ToText(key_), " take ",
                        disk_.simulated_images().bytes(), " bytes; there is room for ",
                        *bytes_max_);
}

void SimImages::Fold(const storage::FoldRequest& request,
                     std::function<void(absl::StatusOr<storage::FoldedImage>)> done) {
  storage::FoldRequest asked = request;
  if (skewed_.count(request.partition) > 0) {
    world_.statistics.Add(Counter::kFoldsSkewed);
    asked.base = ImageId();
    asked.from = std::max(request.from, request.end + -1);
  }
  disk_.images().Fold(asked, [this, partition = request.partition,
                              done = std::move(done)](absl::StatusOr<storage::FoldedImage> image) {
    CheckRoom(image.status());
    if (image.ok()) NoteHeld(partition, *image);
    done(std::move(image));
  });
}

void SimImages::Write(PartitionId partition, const ImageId& image, uint64_t position,
                      std::string bytes,
                      std::function<void(absl::StatusOr<storage::ImageWriteProgress>)> done) {
  disk_.images().Write(partition, image, position, std::move(bytes),
                       [this, partition, image, done = std::move(done)](
                           absl::StatusOr<storage::ImageWriteProgress> progress) {
                         CheckRoom(progress.status());
                         if (progress.ok() && progress->held) NoteHeld(partition, image);
                         done(std::move(progress));
                       });
}

void SimImages::ReadImage(PartitionId partition, const ImageId& image, uint64_t position,
                          size_t max_bytes, const storage::ReadTurn& turn,
                          std::function<void(absl::StatusOr<std::string>)> done) {
  disk_.images().ReadImage(partition, image, position, max_bytes, turn, std::move(done));
}

void SimImages::Delete(PartitionId partition, const ImageId& image) {
  world_.tracer.Note(key_.id,
                     absl::StrCat(ToText(partition), " deletes the image at ", image.end.value()));
  marks_.deleted.emplace(partition, image);
  disk_.images().Delete(partition, image);
}

void SimImages::OnStarted(const storage::RecoveredStore& store) {
  const std::set<Name> before = std::exchange(marks_.held, {});
  for (const storage::RecoveredReplica& replica : store.replicas) {
    if (replica.tombstone) continue;
    for (const Name& name : before) {
      if (name.first != replica.partition ||
          marks_.deleted.count(name) + marks_.damaged.count(name) > 0)
        continue;
      if (disk_.simulated_images().Content(name.first, name.second).ok()) continue;
      world_.failure.Report("I21", ToText(name.first), " ", ToText(key_), " has lost the image at ",
                            name.second.end.value(), ", which it had called synced");
    }
    for (const storage::RecoveredImage& image : replica.images) {
      if (image.held) NoteHeld(replica.partition, image.id);
    }
  }
}

void SimImages::OnWiped() {
  marks_.held.clear();
  skewed_.clear();
  SetRoom(std::nullopt);
}

bool SimImages::Damage(PartitionId partition, Prng& prng) {
  storage::SimulatedImages& images = disk_.simulated_images();
  const std::vector<ImageId> held = images.Held(partition);
  if (held.empty()) return false;
  const ImageId& image = held[prng.Below(held.size())];
  marks_.damaged.emplace(partition, image);
  return prng.Chance(700'000) ? images.Damage(partition, image) : images.Lose(partition, image);
}

void SimImages::SetRoom(std::optional<uint64_t> bytes) {
  bytes_max_ = bytes;
  if (bytes.has_value()) *bytes_max_ += disk_.simulated_images().bytes();
  disk_.simulated_images().SetRoom(bytes_max_);
}

void SimImages::Heal() {
  skewed_.clear();
  SetRoom(std::nullopt);
}

std::string SimImages::WhatIsWrong(PartitionId partition, const PointState& state) const {
  const ImageId& adopted = state.adopted.image;
  for (const auto& [owner, stored] : disk_.simulated_images().All()) {
    if (owner != partition) continue;
    const ImageId& image = stored.id;
    if (image == adopted || (state.offer.has_value() && state.offer->image == image)) continue;
    return absl::StrCat("still holds the image at ", image.end.value());
  }
  if (!adopted.IsStored() || disk_.simulated_images().Content(partition, adopted).ok()) return "";
  // Without a scrub, only a reader finds damage. An image without bytes is served without the disk,
  // so nobody reads it, and its damage does no harm.
  const bool scrubs =
      world_.options.snapshots.config.scrub_period > Duration::zero() && adopted.size > 0;
  if (!scrubs && marks_.damaged.count({partition, adopted}) > 0) return "";
  return absl::StrCat("lacks the image at ", adopted.end.value());
}

}  // namespace quorum::sim
