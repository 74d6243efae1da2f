#include "storage/images/image_recovery.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/digest.h"
#include "storage/layout/field_line.h"
#include "storage/layout/recover.h"

namespace quorum::storage {

namespace {

constexpr size_t kCheckedPieceBytes = size_t{1} << 20;

RecoveredReplica* FindLiving(PartitionId partition, RecoveredStore* store) {
  const auto found = std::lower_bound(
      store->replicas.begin(), store->replicas.end(), partition,
      [](const RecoveredReplica& replica, PartitionId id) { return replica.partition < id; });
  const bool known = found != store->replicas.end() && found->partition == partition;
  return known && !found->tombstone ? &*found : nullptr;
}

absl::Status CheckSize(const Manifest& manifest, const std::map<std::string, uint64_t>& sizes) {
  if (manifest.file.empty()) return absl::OkStatus();
  const auto file = sizes.find(manifest.file);
  if (file != sizes.end() && file->second >= FileBytes(manifest.size, manifest.block_bytes)) {
    return absl::OkStatus();
  }
  return absl::DataLossError(absl::StrCat("The file ", manifest.file, " is missing or too short."));
}

absl::Status CheckBytes(const ImageFiles& files, const Manifest& manifest, const ImageId& image) {
  Sha256 hash;
  for (uint64_t at = 0; at < manifest.size; at += kCheckedPieceBytes) {
    ABSL_ASSIGN_OR_RETURN(const std::string piece,
                          ReadStored(files, manifest, at, kCheckedPieceBytes));
    hash.Add(piece);
  }
  if (!manifest.held || hash.Finish() == image.digest) return absl::OkStatus();
  return absl::DataLossError("The bytes have another digest.");
}

}  // namespace

absl::StatusOr<std::vector<ParsedManifestKey>> ListManifests(const Image& database) {
  std::vector<ParsedManifestKey> keys;
  const std::unique_ptr<Cursor> cursor = database.NewCursor(ColumnFamily::kSnapshots);
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
    if (const auto key = ParseManifestKey(cursor->key())) keys.push_back(*key);
  }
  if (!cursor->status().ok()) return cursor->status();
  return keys;
}

absl::StatusOr<FoundImages> RecoverImages(const Image& database, ImageFiles* files,
                                          RecoveredStore* store) {
  ABSL_ASSIGN_OR_RETURN(const std::vector<ParsedManifestKey> keys, ListManifests(database));
  ABSL_ASSIGN_OR_RETURN(auto unnamed, files->List());
  FoundImages found;
  for (const ParsedManifestKey& key : keys) {
    RecoveredReplica* replica = FindLiving(key.partition, store);
    absl::StatusOr<Manifest> manifest = ReadManifest(database, key.partition, key.image);
    absl::Status status = manifest.ok() ? CheckSize(*manifest, unnamed) : manifest.status();
    if (!status.ok() && !absl::IsDataLoss(status)) return status;
    if (replica == nullptr || !status.ok()) {
      LOG_IF(WARNING, replica != nullptr) << "[p=" << key.partition << "] The image that ends at "
                                          << key.image.end << " is lost: " << status.message();
      found.deletions.writes.emplace_back(PutManifest{key.partition, key.image, std::nullopt});
      continue;
    }
    unnamed.erase(manifest->file);
    replica->images.push_back(RecoveredImage{key.image, manifest->held});
    manifest->content.clear();
    found.kept.emplace_back(key, *manifest);
  }
  for (const auto& [name, size] : unnamed) files->Remove(name);
  return found;
}

std::optional<FatalError> VerifyImages(const Image& database, const ImageFiles& files,
                                       DumpFormat format, const LineSink& sink) {
  ASSIGN_OR_RETURN(FoundStore found, RecoverImage(database, RecoveryBudget{0, 1}));
  const absl::StatusOr<std::vector<ParsedManifestKey>> keys = ListManifests(database);
  if (!keys.ok()) return ErrorOfStatus(keys.status());
  std::set<std::pair<PartitionId, ImageId>> images;
  for (const ParsedManifestKey& key : *keys) images.emplace(key.partition, key.image);
  for (const RecoveredReplica& replica : found.store.replicas) {
    if (replica.start.image.IsStored()) images.emplace(replica.partition, replica.start.image);
  }
  int damaged = 0;
  for (const auto& [partition, image] : images) {
    if (FindLiving(partition, &found.store) == nullptr) continue;
    const absl::StatusOr<Manifest> manifest = ReadManifest(database, partition, image);
    const absl::Status status =
        manifest.ok() ? CheckBytes(files, *manifest, image) : manifest.status();
    if (absl::IsUnavailable(status)) return ErrorOfStatus(status);
    FieldLine line(format);
    line.AddText("image", image.digest.ToHex());
    line.AddNumber("topic", static_cast<int64_t>(partition.topic.value()));
    line.AddNumber("partition", partition.index);
    line.AddNumber("image_end", image.end.value());
    line.AddNumber("image_bytes", static_cast<int64_t>(image.size));
    if (manifest.ok()) line.AddText("state", manifest->held ? "held" : "partial");
    if (!status.ok()) {
      ++damaged;
      line.AddText("damage", absl::IsNotFound(status) ? "The image is missing." : status.message());
    }
    sink(line.Finish());
  }
  if (damaged == 0) return std::nullopt;
  return DamageError(kCorrupt, absl::StrCat(damaged,
                                            " images are corrupt or missing. The running node "
                                            "loads them from another replica, if one holds them."));
}

}  // namespace quorum::storage
