// SimImages: stands between the shards of a node and the image store of its disk. It tells the
// oracle which images the node has synced, checks that they survive a restart and fit into the room
// (I24), and can make the folds of a partition differ from those of the other replicas.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "storage/api/image_store.h"
#include "storage/api/recovery.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class SimImages : public storage::ImageStore {
 public:
  using Name = std::pair<PartitionId, ImageId>;
  // The facts that belong to one data directory.
  struct Marks {
    // The images that the store has called held, and those that may be gone all the same.
    std::set<Name> held;
    std::set<Name> deleted;
    std::set<Name> damaged;
  };

  // `key` is the present key of the node.
  SimImages(World* world, const ReplicaKey* key, storage::MemoryDisk* disk);

  void Fold(const storage::FoldRequest& request,
            std::function<void(absl::StatusOr<storage::FoldedImage>)> done) override;
  void Write(PartitionId partition, const ImageId& image, uint64_t position, std::string bytes,
             std::function<void(absl::StatusOr<storage::ImageWriteProgress>)> done) override;
  void ReadImage(PartitionId partition, const ImageId& image, uint64_t position, size_t max_bytes,
                 const storage::ReadTurn& turn,
                 std::function<void(absl::StatusOr<std::string>)> done) override;
  void Delete(PartitionId partition, const ImageId& image) override;

  // A process has recovered `store`.
  void OnStarted(const storage::RecoveredStore& store);
  // The directory was replaced, so it owes no image.
  void OnWiped();
  // A directory is taken out, or comes back.
  const Marks& marks() const { return marks_; }
  void OnPlugged(Marks marks) { marks_ = std::move(marks); }

  // The folds of the partition lose all records, until Heal.
  void Skew(PartitionId partition) { skewed_.insert(partition); }
  // Flips a bit of a random image of the partition, or deletes its file. False if there is none.
  bool Damage(PartitionId partition, Prng& prng);
  // A fault has damaged the manifest of the image.
  void OnDamaged(PartitionId partition, const ImageId& image) {
    marks_.damaged.emplace(partition, image);
  }
  // Lets the images grow by at most `bytes`. Without a value there is plenty of room.
  void SetRoom(std::optional<uint64_t> bytes);
  void Heal();

  // Empty if the disk holds exactly the images that the state at the end of a log needs.
  std::string WhatIsWrong(PartitionId partition, const PointState& state) const;

 private:
  void NoteHeld(PartitionId partition, const ImageId& image);
  void CheckRoom(const absl::Status& status);

  World& world_;
  const ReplicaKey& key_;
  storage::MemoryDisk& disk_;
  std::set<PartitionId> skewed_;
  Marks marks_;
  std::optional<uint64_t> bytes_max_;
};

}  // namespace quorum::sim
