#include "storage/images/stored_image.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/status_macros.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/log/field_sequence.h"
#include "base/plant.h"
#include "base/wire.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {

namespace {

constexpr size_t kCrcBytes = 4;
constexpr uint64_t kBlockBytesMax = uint64_t{1} << 24;

uint32_t BlockCrc(const std::string& file, uint64_t block, absl::string_view bytes) {
  std::string place = file;
  AddLittleEndian(block, sizeof(block), &place);
  return Crc32cExtend(Crc32c(place), bytes);
}

bool Fits(const Manifest& manifest, const ImageId& image) {
  if (manifest.held && manifest.size != image.size) return false;
  if (manifest.file.empty()) return manifest.held && manifest.content.size() == image.size;
  if (manifest.block_bytes == 0 || manifest.file.find('/') != std::string::npos) return false;
  return manifest.held || manifest.size % manifest.block_bytes == 0;
}

}  // namespace

std::string EncodeManifest(const Manifest& manifest) {
  std::string out;
  if (manifest.held) wire::AddVarint(1, 1, &out);
  wire::AddUnlessZero(2, manifest.size, &out);
  if (!manifest.file.empty()) wire::AddBytes(3, manifest.file, &out);
  wire::AddUnlessZero(4, manifest.block_bytes, &out);
  if (!manifest.content.empty()) wire::AddBytes(5, manifest.content, &out);
  return out;
}

absl::StatusOr<Manifest> ReadManifest(const Image& database, PartitionId partition,
                                      const ImageId& image) {
  const std::string key = ManifestKey(partition, image);
  const ValuePlace place{ColumnFamily::kSnapshots, key};
  ABSL_ASSIGN_OR_RETURN(const std::string payload, ReadValue(database, place, OpenValue));
  wire::FieldSequence fields(payload);
  Manifest manifest;
  manifest.held = fields.Number<bool>(1);
  manifest.size = fields.Number(2, image.size);
  manifest.file = std::string(fields.Bytes(3).value_or(""));
  manifest.block_bytes = fields.Number(4, kBlockBytesMax);
  manifest.content = std::string(fields.Bytes(5).value_or(""));
  if (!fields.Finished() || !Fits(manifest, image)) return Malformed(place);
  return manifest;
}

uint64_t FileBytes(uint64_t size, uint64_t block_bytes) {
  return size + (size + block_bytes - 1) / block_bytes * kCrcBytes;
}

absl::StatusOr<std::string> ReadStored(const ImageFiles& files, const Manifest& manifest,
                                       uint64_t position, size_t max_bytes) {
  if (position >= manifest.size) return std::string();
  const uint64_t wanted = std::min<uint64_t>(max_bytes, manifest.size - position);
  if (manifest.file.empty()) return manifest.content.substr(position, wanted);
  const uint64_t step = manifest.block_bytes;
  const uint64_t begin = position / step * step;
  const uint64_t end = std::min(manifest.size, (position + wanted + step - 1) / step * step);
  ABSL_ASSIGN_OR_RETURN(const std::string raw, files.Read(manifest.file, FileBytes(begin, step),
                                                          FileBytes(end - begin, step)));
  std::string bytes;
  bytes.reserve(wanted);
  absl::string_view rest = raw;
  for (uint64_t at = begin; at < end; at += step) {
    const absl::string_view block = rest.substr(0, std::min(step, end - at));
    const uint64_t crc = ReadLittleEndian(rest.substr(block.size(), kCrcBytes));
    if (crc != BlockCrc(manifest.file, at / step, block)) {
      return absl::DataLossError(
          absl::StrCat("Block ", at / step, " of the file ", manifest.file, " is corrupt."));
    }
    absl::StrAppend(&bytes, block.substr(std::max(at, position) - at, wanted - bytes.size()));
    rest.remove_prefix(block.size() + kCrcBytes);
  }
  return bytes;
}

absl::StatusOr<std::string> ReadHeld(const Image& database, const ImageFiles& files,
                                     PartitionId partition, const ImageId& image, uint64_t position,
                                     size_t max_bytes) {
  const absl::StatusOr<Manifest> manifest = ReadManifest(database, partition, image);
  if (manifest.ok() ? !manifest->held : absl::IsNotFound(manifest.status())) {
    return absl::NotFoundError("This node does not hold the image.");
  }
  absl::StatusOr<std::string> bytes =
      manifest.ok() ? ReadStored(files, *manifest, position, max_bytes) : manifest.status();
  if (absl::IsDataLoss(bytes.status())) return absl::NotFoundError(bytes.status().message());
  return bytes;
}

bool ImageWriter::FitsManifest(uint64_t more) const {
  return written_ == 0 && pending_.size() + more <= options_.inline_bytes_max;
}

absl::Status ImageWriter::CheckRoom(uint64_t bytes) const {
  const uint64_t rest = pending_.size() + bytes;
  const uint64_t needed = FitsManifest(bytes) ? rest : FileBytes(rest, synced_.block_bytes);
  const uint64_t room = files_.Room();
  if (needed <= room) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("The image needs ", needed,
                                                   " more bytes, but the free space is ", room,
                                                   ". Free some space."));
}

absl::Status ImageWriter::Append(absl::string_view bytes) {
  absl::StrAppend(&pending_, bytes);
  if (FitsManifest(0)) return absl::OkStatus();
  absl::Status status = Flush(pending_.size() - pending_.size() % synced_.block_bytes);
  if (!status.ok() || written_ - synced_.size < options_.sync_bytes) return status;
  // A fold syncs on its way too. One large sync at its end would delay the syncs of the log.
  synced_.size = written_;
  return files_.Sync(synced_.file);
}

absl::StatusOr<Manifest> ImageWriter::Finish() {
  if (FitsManifest(0)) return Manifest{true, size(), "", 0, pending_};
  ABSL_RETURN_IF_ERROR(Flush(pending_.size()));
  if (!Planted(Plant::kImageIsHeldBeforeSync)) ABSL_RETURN_IF_ERROR(files_.Sync(synced_.file));
  synced_.held = true;
  synced_.size = written_;
  return synced_;
}

absl::Status ImageWriter::Flush(size_t bytes) {
  if (bytes == 0) return absl::OkStatus();
  const uint64_t step = synced_.block_bytes;
  std::string raw;
  raw.reserve(FileBytes(bytes, step));
  for (size_t at = 0; at < bytes; at += step) {
    const absl::string_view block = absl::string_view(pending_).substr(at, step);
    absl::StrAppend(&raw, block);
    AddLittleEndian(BlockCrc(synced_.file, (written_ + at) / step, block), kCrcBytes, &raw);
  }
  const uint64_t position = FileBytes(written_, step);
  written_ += bytes;
  pending_.erase(0, bytes);
  // A download may pause for a long time, and must not keep the memory of its last piece.
  pending_.shrink_to_fit();
  return files_.Write(synced_.file, position, raw);
}

}  // namespace quorum::storage
