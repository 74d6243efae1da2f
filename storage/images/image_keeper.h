// ImageKeeper: the image store of a node, without threads. The server gives each of its three lanes
// a thread, and the simulator runs all tasks on one.
//
// Only the lane of changes knows which images exist. The other lanes look up manifests in the
// database, so they need no lock and do not wait for the sync of a download.
//
// Guarantees:
//   1. a manifest is submitted after the bytes and the name of its file are synced;
//   2. a caller hears "held" after the manifest is synced;
//   3. a file is removed after the deletion of its manifest is synced, and so after all writes that
//      the shard has submitted before the Delete;
//   4. no name of a file is used twice, so a late removal cannot hit an image that came again;
//   5. a Write or Fold whose image is deleted while it waits for its manifest ends with CANCELLED;
//   6. after a read has found a held image damaged, the next Write begins it again.
//
// Thread: the calls of ImageStore, BeginClose and bytes: any. The others: while no task runs.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/digest.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"
#include "storage/api/log_writer.h"
#include "storage/api/recovery.h"
#include "storage/images/image_files.h"
#include "storage/images/image_options.h"
#include "storage/images/stored_image.h"
#include "storage/layout/image.h"

namespace quorum::storage {

enum class ImageLane { kFolds, kChanges };

// All of these outlive the keeper.
struct ImageSeams {
  const Image& database;
  LogWriter& writer;
  ImageFiles& files;
  // Reads the log for a fold, and blocks.
  std::function<ReadResult(const ReadRequest&)> read_log;
  // Runs the task later. The tasks of one lane run one at a time, in their order.
  std::function<void(ImageLane, std::function<void()>)> post;
  // The same for the lane of reads, whose order follows their turns.
  std::function<void(const ReadTurn&, std::function<void()>)> post_read;
  // A fold is about to outgrow its base by so many more bytes. This may block.
  std::function<void(uint64_t)> pace_fold = [](uint64_t /*bytes*/) {};
};

class ImageKeeper : public ImageStore {
 public:
  // The most reads that may wait.
  static constexpr size_t kReadsMax = 16'384;

  ImageKeeper(const ImageOptions& options, ImageSeams seams);

  // Takes over the images of a store with its new incarnation. See RecoverImages, also for the
  // returned deletions.
  absl::StatusOr<WriteSet> Open(RecoveredStore* store);
  // From now on folds and waiting calls end early, with CANCELLED.
  void BeginClose() { closing_ = true; }
  // After the last task: cancels the calls that still wait for their manifests.
  void EndClose();
  // Forgets all images and calls without an answer, as the end of a process does.
  void Forget();
  // The sizes apply to the images that begin from now on.
  void SetOptions(const ImageOptions& options);

  void Fold(const FoldRequest& request,
            std::function<void(absl::StatusOr<FoldedImage>)> done) override;
  void Write(PartitionId partition, const ImageId& image, uint64_t position, std::string bytes,
             std::function<void(absl::StatusOr<ImageWriteProgress>)> done) override;
  void ReadImage(PartitionId partition, const ImageId& image, uint64_t position, size_t max_bytes,
                 const ReadTurn& turn,
                 std::function<void(absl::StatusOr<std::string>)> done) override;
  void Delete(PartitionId partition, const ImageId& image) override;
  // Lists the folder, and changes nothing. `done` does not run if the listing fails.
  void FindLost(std::function<void(const std::vector<LostImage>&)> done);

  // The bytes of all held and partial images.
  uint64_t bytes() const { return bytes_; }

 private:
  using Key = std::pair<PartitionId, ImageId>;
  using Waiter = std::function<void(absl::StatusOr<ImageWriteProgress>)>;
  enum class Stage { kPartial, kFinishing, kHeld, kDamaged };

  struct Entry {
    // Distinguishes the entry from earlier ones of the same image, whose late tasks are dropped.
    uint64_t life = 0;
    Stage stage = Stage::kPartial;
    std::string file;
    uint64_t bytes = 0;
    bool has_manifest = false;
    // Only until the digest is checked. After a restart, `hashed` stays behind until the end.
    std::unique_ptr<ImageWriter> writer;
    std::unique_ptr<Sha256> hash;
    uint64_t hashed = 0;
    // Only in kFinishing. Bounded, because each download or upload has one call out.
    std::vector<Waiter> waiters;
  };
  struct Piece {
    uint64_t position = 0;
    size_t max_bytes = 0;
  };
  struct Folded {
    FoldedImage image;
    Manifest manifest;
  };

  // On any lane.
  Manifest NewFile(PartitionId partition, Offset end);
  absl::StatusOr<std::string> Read(const Key& key, Piece piece) const;
  void Change(std::function<void()> task) const;
  // On the lane of folds. `last_read` names the last piece of the base that was wanted.
  absl::StatusOr<Folded> BuildFold(const FoldRequest& request, Piece* last_read);

  // On the lane of changes.
  Entry& Add(const Key& key, const Manifest& manifest);
  Entry* Find(const Key& key, uint64_t life);
  void TakeFold(const Key& key, const Manifest& manifest, Waiter done);
  void TakePiece(const Key& key, uint64_t position, const std::string& bytes, const Waiter& done);
  absl::Status Append(const Key& key, const std::string& bytes, Entry* entry);
  void CheckDigest(const Key& key, uint64_t life, const Manifest& manifest);
  void Publish(const Key& key, const Manifest& manifest, std::string replaced_file);
  absl::StatusOr<std::string> ReadAgain(const Key& key, Piece piece);
  void Drop(const Key& key, const absl::Status& why);
  void Submit(const Key& key, std::optional<std::string> manifest, std::function<void()> then);
  void RemoveFile(const std::string& name);

  const ImageSeams seams_;
  ImageOptions options_;
  Incarnation incarnation_;
  std::atomic<uint64_t> last_number_{0};
  std::atomic<uint64_t> bytes_{0};
  std::atomic<size_t> reads_{0};
  std::atomic<bool> closing_{false};
  // A few for each replica, because the shards delete the images that they no longer want.
  std::map<Key, Entry> entries_;
};

}  // namespace quorum::storage
