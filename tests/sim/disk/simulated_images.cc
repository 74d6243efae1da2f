#include "tests/sim/disk/simulated_images.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/log/record_codec.h"
#include "storage/images/image_recovery.h"
#include "storage/images/stored_image.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {

namespace {

absl::Status Gone(const std::string& name) {
  return absl::DataLossError(absl::StrCat("The file ", name, " is missing or too short."));
}

void FlipBit(std::string* bytes) { (*bytes)[bytes->size() / 2] ^= 1; }

}  // namespace

SimulatedImages::SimulatedImages(MemoryImage* database, LogWriter* writer,
                                 std::function<void(std::function<void()>)> post)
    : database_(*database),
      keeper_(ImageOptions(),
              ImageSeams{
                  *database, *writer, *this,
                  [this](const ReadRequest& request) { return ReadLog(request); },
                  [post](ImageLane, std::function<void()> task) { post(std::move(task)); },
                  [post](const ReadTurn&, std::function<void()> task) { post(std::move(task)); }}) {
}

ReadResult SimulatedImages::ReadLog(const ReadRequest& request) const {
  ReadResult batches = ReadBatches(database_, request);
  if (salt_ == 0 || !batches.ok()) return batches;
  // Each fold ends with the control record that has offered it.
  for (RecordBatch& batch : *batches) {
    if (!batch.control() || batch.record_count() != 1) continue;
    RecordsBuilder records;
    records.Add(RecordFields{"skewed", absl::StrCat(salt_), {}, std::nullopt});
    batch =
        RecordBatch::Seal(request.partition, batch.base_offset(), batch.epoch(), records.Finish(0));
  }
  return batches;
}

bool SimulatedImages::Damage(PartitionId partition, const ImageId& image) {
  const absl::StatusOr<Manifest> manifest = ReadManifest(database_, partition, image);
  if (!manifest.ok()) return false;
  if (manifest->file.empty()) {
    const std::string key = ManifestKey(partition, image);
    std::string value = database_.family(ColumnFamily::kSnapshots).at(key);
    FlipBit(&value);
    database_.Put(ColumnFamily::kSnapshots, key, value);
    return true;
  }
  if (!ReadStored(*this, *manifest, 0, SIZE_MAX).ok()) return false;
  FlipBit(&files_.at(manifest->file).bytes);
  return true;
}

bool SimulatedImages::Lose(PartitionId partition, const ImageId& image) {
  const absl::StatusOr<Manifest> manifest = ReadManifest(database_, partition, image);
  if (!manifest.ok()) return false;
  if (!manifest->file.empty()) return files_.erase(manifest->file) > 0;
  database_.Delete(ColumnFamily::kSnapshots, ManifestKey(partition, image));
  return true;
}

std::vector<std::pair<PartitionId, RecoveredImage>> SimulatedImages::All() const {
  std::vector<std::pair<PartitionId, RecoveredImage>> images;
  const std::vector<ParsedManifestKey> keys = ListManifests(database_).value();
  for (const ParsedManifestKey& key : keys) {
    const absl::StatusOr<Manifest> manifest = ReadManifest(database_, key.partition, key.image);
    if (!manifest.ok()) continue;
    images.emplace_back(key.partition, RecoveredImage{key.image, manifest->held});
  }
  return images;
}

std::vector<ImageId> SimulatedImages::Held(PartitionId partition) const {
  std::vector<ImageId> held;
  for (const auto& [owner, image] : All()) {
    if (owner == partition && image.held) held.push_back(image.id);
  }
  return held;
}

absl::StatusOr<std::string> SimulatedImages::Content(PartitionId partition,
                                                     const ImageId& image) const {
  return ReadHeld(database_, *this, partition, image, 0, SIZE_MAX);
}

uint64_t SimulatedImages::bytes() const {
  uint64_t total = 0;
  for (const auto& [name, file] : files_) total += file.bytes.size();
  return total;
}

void SimulatedImages::Crash() { RestoreFiles(SyncedFiles()); }

std::map<std::string, std::string> SimulatedImages::SyncedFiles() const {
  std::map<std::string, std::string> synced;
  for (const auto& [name, file] : files_) synced[name] = file.bytes.substr(0, file.synced);
  return synced;
}

void SimulatedImages::RestoreFiles(const std::map<std::string, std::string>& files) {
  keeper_.Forget();
  files_.clear();
  for (const auto& [name, bytes] : files) files_[name] = File{bytes, bytes.size()};
}

absl::StatusOr<std::map<std::string, uint64_t>> SimulatedImages::List() const {
  std::map<std::string, uint64_t> sizes;
  for (const auto& [name, file] : files_) sizes[name] = file.bytes.size();
  return sizes;
}

absl::StatusOr<std::string> SimulatedImages::Read(const std::string& name, uint64_t position,
                                                  size_t size) const {
  const auto file = files_.find(name);
  if (file == files_.end() || position + size > file->second.bytes.size()) return Gone(name);
  return file->second.bytes.substr(position, size);
}

absl::Status SimulatedImages::Write(const std::string& name, uint64_t position,
                                    absl::string_view bytes) {
  File& file = files_[name];
  if (position > file.bytes.size()) return Gone(name);
  file.bytes.replace(position, bytes.size(), bytes.data(), bytes.size());
  file.synced = std::min<size_t>(file.synced, position);
  return absl::OkStatus();
}

absl::Status SimulatedImages::Sync(const std::string& name) {
  const auto file = files_.find(name);
  if (file == files_.end()) return Gone(name);
  file->second.synced = file->second.bytes.size();
  return absl::OkStatus();
}

void SimulatedImages::Remove(const std::string& name) { files_.erase(name); }

uint64_t SimulatedImages::Room() const {
  return room_.has_value() ? *room_ - std::min(*room_, bytes()) : UINT64_MAX;
}

}  // namespace quorum::storage
