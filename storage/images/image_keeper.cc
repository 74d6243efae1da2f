#include "storage/images/image_keeper.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "storage/images/fold.h"
#include "storage/images/image_recovery.h"

namespace quorum::storage {

namespace {

absl::Status Closing() { return absl::CancelledError("The store is closing."); }

absl::Status ReadsWait() {
  return absl::ResourceExhaustedError("Too many reads are waiting for the disk.");
}

}  // namespace

ImageKeeper::ImageKeeper(const ImageOptions& options, ImageSeams seams) : seams_(std::move(seams)) {
  SetOptions(options);
}

void ImageKeeper::SetOptions(const ImageOptions& options) {
  CHECK_GE(options.block_bytes, 1u);
  CHECK_GE(options.sync_bytes, 1u);
  options_ = options;
}

absl::StatusOr<WriteSet> ImageKeeper::Open(RecoveredStore* store) {
  ABSL_ASSIGN_OR_RETURN(FoundImages found, RecoverImages(seams_.database, &seams_.files, store));
  Forget();
  incarnation_ = store->node.incarnation;
  for (const auto& [key, manifest] : found.kept) {
    Add({key.partition, key.image}, manifest).has_manifest = true;
  }
  return std::move(found.deletions);
}

void ImageKeeper::EndClose() {
  for (auto& [key, entry] : entries_) {
    for (const Waiter& waiter : std::exchange(entry.waiters, {})) waiter(Closing());
  }
}

void ImageKeeper::Forget() {
  entries_.clear();
  bytes_ = 0;
  reads_ = 0;
}

// --- Folds

void ImageKeeper::Fold(const FoldRequest& request,
                       std::function<void(absl::StatusOr<FoldedImage>)> done) {
  seams_.post(ImageLane::kFolds, [this, request, done = std::move(done)] {
    Piece last_read;
    absl::StatusOr<Folded> built = BuildFold(request, &last_read);
    Change([this, request, done, last_read, folded = std::move(built)] {
      if (absl::IsNotFound(folded.status()) &&
          ReadAgain({request.partition, request.base}, last_read).ok()) {
        return done(
            absl::UnavailableError("The base of the compaction could not be read at first."));
      }
      if (!folded.ok()) return done(folded.status());
      TakeFold({request.partition, folded->image}, folded->manifest,
               [done, image = folded->image](const absl::StatusOr<ImageWriteProgress>& held) {
                 done(held.ok() ? absl::StatusOr<FoldedImage>(image) : held.status());
               });
    });
  });
}

absl::StatusOr<ImageKeeper::Folded> ImageKeeper::BuildFold(const FoldRequest& request,
                                                           Piece* last_read) {
  ImageWriter writer(&seams_.files, options_, NewFile(request.partition, request.end));
  Sha256 hash;
  FoldSeams fold;
  fold.read_base = [&](uint64_t position, size_t max_bytes) {
    *last_read = Piece{position, max_bytes};
    return Read({request.partition, request.base}, *last_read);
  };
  fold.read_log = [this](const ReadRequest& read) {
    return closing_ ? Closing() : seams_.read_log(read);
  };
  // FoldRequest::bytes_max is not used. A full disk needs the fold most, and most folds are far
  // smaller than that estimate.
  fold.expect = [&](uint64_t bytes) {
    // The base is a file of its own, whose space returns with the adoption.
    const uint64_t covered = std::max(writer.size(), request.base.size);
    if (writer.size() + bytes > covered) seams_.pace_fold(writer.size() + bytes - covered);
    return writer.CheckRoom(bytes);
  };
  // For the caller, DATA_LOSS means that the log is damaged.
  const auto of_file = [](const absl::Status& status) {
    return absl::IsDataLoss(status) ? absl::UnavailableError(status.message()) : status;
  };
  fold.write = [&](absl::string_view bytes) {
    hash.Add(bytes);
    const absl::Status room = writer.CheckRoom(bytes.size());
    return room.ok() ? of_file(writer.Append(bytes)) : room;
  };
  const absl::StatusOr<uint64_t> quarter_records = RunFold(request, options_.fold_memory, fold);
  absl::Status status = quarter_records.status();
  if (status.ok()) {
    const FoldedImage image{{ImageKind::kFold, request.end, writer.size(), hash.Finish()},
                            *quarter_records};
    absl::StatusOr<Manifest> manifest = writer.Finish();
    if (manifest.ok()) return Folded{image, *std::move(manifest)};
    status = of_file(manifest.status());
  }
  seams_.files.Remove(writer.synced().file);
  return status;
}

// The new copy also replaces a held one, because that may have damage which nobody has read yet.
void ImageKeeper::TakeFold(const Key& key, const Manifest& manifest, Waiter done) {
  Entry replaced;
  if (auto node = entries_.extract(key)) replaced = std::move(node.mapped());
  bytes_ -= replaced.bytes;
  Entry& entry = Add(key, manifest);
  entry.stage = Stage::kFinishing;
  entry.waiters = std::move(replaced.waiters);
  entry.waiters.push_back(std::move(done));
  Publish(key, manifest, std::move(replaced.file));
}

// --- Downloads and uploads

void ImageKeeper::Write(PartitionId partition, const ImageId& image, uint64_t position,
                        std::string bytes,
                        std::function<void(absl::StatusOr<ImageWriteProgress>)> done) {
  Change([this, key = Key(partition, image), position, bytes = std::move(bytes),
          done = std::move(done)] {
    if (closing_) return done(Closing());
    TakePiece(key, position, bytes, done);
  });
}

void ImageKeeper::TakePiece(const Key& key, uint64_t position, const std::string& bytes,
                            const Waiter& done) {
  const ImageId& image = key.second;
  const auto found = entries_.find(key);
  if (found == entries_.end() || found->second.stage == Stage::kDamaged) {
    // A download begins with an empty piece. The damaged copy stays, and is reported, until a peer
    // has sent bytes.
    const bool only_asks = found != entries_.end() && bytes.empty() && image.size > 0;
    if (position != 0 || only_asks) return done(ImageWriteProgress{});
    Drop(key, absl::CancelledError("The image is corrupt."));
    Add(key, NewFile(key.first, image.end));
  }
  Entry& entry = entries_.at(key);
  if (entry.stage == Stage::kHeld) return done(ImageWriteProgress{image.size, true});
  if (entry.stage == Stage::kFinishing) return entry.waiters.push_back(done);

  // No room is set aside, so a stalled upload cannot block a fold. Of several images that compete,
  // the one that has written last can always be completed.
  absl::Status status = entry.writer->CheckRoom(image.size - entry.bytes);
  if (!status.ok() && entry.bytes > 0) return done(status);
  if (status.ok() && position == entry.bytes) status = Append(key, bytes, &entry);
  if (status.ok() && entry.bytes < image.size) return done(ImageWriteProgress{entry.bytes, false});

  entry.stage = Stage::kFinishing;
  entry.waiters.push_back(done);
  const absl::StatusOr<Manifest> manifest = status.ok() ? entry.writer->Finish() : status;
  if (!manifest.ok()) return Drop(key, manifest.status());
  CheckDigest(key, entry.life, *manifest);
}

absl::Status ImageKeeper::Append(const Key& key, const std::string& bytes, Entry* entry) {
  const uint64_t size = key.second.size;
  if (bytes.size() > size - entry->bytes) {
    return absl::DataLossError(
        absl::StrCat("The image has more than the ", size, " bytes that were announced."));
  }
  if (entry->hashed == entry->bytes) {
    entry->hash->Add(bytes);
    entry->hashed += bytes.size();
  }
  entry->bytes += bytes.size();
  bytes_ += bytes.size();
  const uint64_t synced = entry->writer->synced().size;
  absl::Status status = entry->writer->Append(bytes);
  if (status.ok() && entry->writer->synced().size > synced && entry->bytes < size) {
    entry->has_manifest = true;
    Submit(key, EncodeManifest(entry->writer->synced()), nullptr);
  }
  return status;
}

// An image that an earlier process has begun is read again, in steps that let other calls pass.
void ImageKeeper::CheckDigest(const Key& key, uint64_t life, const Manifest& manifest) {
  constexpr size_t kStepBytes = size_t{1} << 20;
  Entry* entry = Find(key, life);
  if (entry == nullptr || closing_) return;
  if (entry->hashed < manifest.size) {
    const absl::StatusOr<std::string> bytes =
        ReadStored(seams_.files, manifest, entry->hashed, kStepBytes);
    if (!bytes.ok()) return Drop(key, bytes.status());
    entry->hash->Add(*bytes);
    entry->hashed += bytes->size();
    return Change([this, key, life, manifest] { CheckDigest(key, life, manifest); });
  }
  const Digest digest = entry->hash->Finish();
  if (digest == key.second.digest) return Publish(key, manifest, "");
  Drop(key, absl::DataLossError(absl::StrCat("The image has the digest ", digest.ToHex(), ", but ",
                                             key.second.digest.ToHex(), " was announced.")));
}

void ImageKeeper::Publish(const Key& key, const Manifest& manifest, std::string replaced_file) {
  Entry& entry = entries_.at(key);
  entry.file = manifest.file;
  entry.has_manifest = true;
  entry.writer.reset();
  entry.hash.reset();
  Submit(key, EncodeManifest(manifest),
         [this, key, life = entry.life, replaced = std::move(replaced_file)] {
           RemoveFile(replaced);
           Entry* held = Find(key, life);
           if (held == nullptr) return;
           held->stage = Stage::kHeld;
           for (const Waiter& waiter : std::exchange(held->waiters, {})) {
             waiter(ImageWriteProgress{key.second.size, true});
           }
         });
}

// --- Reads

void ImageKeeper::ReadImage(PartitionId partition, const ImageId& image, uint64_t position,
                            size_t max_bytes, const ReadTurn& turn,
                            std::function<void(absl::StatusOr<std::string>)> done) {
  if (++reads_ > kReadsMax) {
    --reads_;
    return done(ReadsWait());
  }
  const Key key(partition, image);
  const Piece piece{position, max_bytes};
  auto answer = [this, done = std::move(done)](absl::StatusOr<std::string> bytes) {
    --reads_;
    done(std::move(bytes));
  };
  seams_.post_read(turn, [this, key, piece, turn, answer = std::move(answer)] {
    if (!turn.Renew()) return answer(ReadsWait());
    absl::StatusOr<std::string> bytes = Read(key, piece);
    if (!absl::IsNotFound(bytes.status())) return answer(std::move(bytes));
    Change([this, key, piece, answer] { answer(ReadAgain(key, piece)); });
  });
}

absl::StatusOr<std::string> ImageKeeper::Read(const Key& key, Piece piece) const {
  if (closing_) return Closing();
  return ReadHeld(seams_.database, seams_.files, key.first, key.second, piece.position,
                  piece.max_bytes);
}

// A read on another lane also fails if a fold replaces the file at that moment. Only the lane of
// changes removes files, so a failure there is real.
absl::StatusOr<std::string> ImageKeeper::ReadAgain(const Key& key, Piece piece) {
  absl::StatusOr<std::string> bytes = Read(key, piece);
  const auto found = entries_.find(key);
  const bool held = found != entries_.end() && found->second.stage == Stage::kHeld;
  if (held && absl::IsNotFound(bytes.status())) {
    found->second.stage = Stage::kDamaged;
    LOG(WARNING) << "[p=" << key.first << "] The image that ends at " << key.second.end
                 << " is lost: " << bytes.status().message();
  }
  return bytes;
}

// --- Entries, manifests and files

void ImageKeeper::Delete(PartitionId partition, const ImageId& image) {
  Change([this, key = Key(partition, image)] {
    Drop(key, absl::CancelledError("The image was deleted."));
  });
}

void ImageKeeper::FindLost(std::function<void(const std::vector<LostImage>&)> done) {
  Change([this, done = std::move(done)] {
    auto sizes = seams_.files.List();
    if (!sizes.ok()) return;
    std::vector<LostImage> lost;
    for (const auto& [key, entry] : entries_) {
      const bool is_complete = entry.stage == Stage::kHeld || entry.stage == Stage::kDamaged;
      if (is_complete && !entry.file.empty() && (*sizes)[entry.file] < key.second.size) {
        lost.push_back({key.first, key.second, entry.file});
      }
    }
    done(lost);
  });
}

void ImageKeeper::Drop(const Key& key, const absl::Status& why) {
  const auto node = entries_.extract(key);
  if (node.empty()) return;
  const Entry& entry = node.mapped();
  bytes_ -= entry.bytes;
  if (entry.has_manifest) {
    Submit(key, std::nullopt, [this, file = entry.file] { RemoveFile(file); });
  } else {
    RemoveFile(entry.file);
  }
  for (const Waiter& waiter : entry.waiters) waiter(why);
}

ImageKeeper::Entry& ImageKeeper::Add(const Key& key, const Manifest& manifest) {
  Entry& entry = entries_[key];
  entry.life = ++last_number_;
  entry.file = manifest.file;
  entry.bytes = manifest.size;
  bytes_ += manifest.size;
  if (manifest.held) {
    entry.stage = Stage::kHeld;
  } else {
    entry.writer = std::make_unique<ImageWriter>(&seams_.files, options_, manifest);
    entry.hash = std::make_unique<Sha256>();
  }
  return entry;
}

ImageKeeper::Entry* ImageKeeper::Find(const Key& key, uint64_t life) {
  const auto found = entries_.find(key);
  return found != entries_.end() && found->second.life == life ? &found->second : nullptr;
}

Manifest ImageKeeper::NewFile(PartitionId partition, Offset end) {
  Manifest manifest;
  manifest.file = absl::StrCat(partition.topic.value(), "-", partition.index, "-", end.value(), "-",
                               incarnation_.value(), "-", ++last_number_, ".image");
  manifest.block_bytes = options_.block_bytes;
  return manifest;
}

void ImageKeeper::Submit(const Key& key, std::optional<std::string> manifest,
                         std::function<void()> then) {
  WriteSet set;
  set.writes.emplace_back(PutManifest{key.first, key.second, std::move(manifest)});
  seams_.writer.Submit(std::move(set), [this, then = std::move(then)] {
    if (then) Change(then);
  });
}

void ImageKeeper::Change(std::function<void()> task) const {
  seams_.post(ImageLane::kChanges, std::move(task));
}

void ImageKeeper::RemoveFile(const std::string& name) {
  if (!name.empty()) seams_.files.Remove(name);
}

}  // namespace quorum::storage
