#include "storage/directory/acked_floor.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {
namespace {

constexpr uint32_t kMagic = 0x524f4c46;  // "FLOR"
constexpr uint32_t kVersion = 1;
constexpr size_t kChecked = 32;
// A raise writes only one sector, so that it cannot damage a fence.
constexpr size_t kRaised = 512;

// A fence: magic (4 bytes), size of the text (4), CRC-32C of the text (4), the text.
constexpr uint32_t kFenceMagic = 0x45434e46;  // "FNCE"
constexpr size_t kFencePlace = AckedFloor::kSlotSize / 2;
constexpr size_t kFenceHead = 12;
constexpr size_t kFenceTextMax = AckedFloor::kSlotSize - kFencePlace - kFenceHead;

std::string EncodeSlot(DirectoryId directory, uint64_t number) {
  std::string slot;
  slot.reserve(AckedFloor::kSlotSize);
  AddLittleEndian(kMagic, 4, &slot);
  AddLittleEndian(kVersion, 4, &slot);
  AddLittleEndian(directory.high, 8, &slot);
  AddLittleEndian(directory.low, 8, &slot);
  AddLittleEndian(number, 8, &slot);
  AddLittleEndian(Crc32c(slot), 4, &slot);
  slot.resize(AckedFloor::kSlotSize, '\0');
  return slot;
}

}  // namespace

std::optional<FatalError> AckedFloor::Create(const std::string& path, DirectoryId directory) {
  const OpenFile file(path, O_RDWR | O_CREAT | O_EXCL);
  if (file.descriptor < 0) return ErrnoError("Cannot make", path);
  const std::string slot = EncodeSlot(directory, 0);
  if (WriteAll(file.descriptor, slot + slot, 0) && fsync(file.descriptor) == 0) return std::nullopt;
  return ErrnoError("Cannot write", path);
}

std::optional<FatalError> AckedFloor::Fence(const std::string& path, const std::string& why) {
  const OpenFile file(path, O_RDWR);
  if (file.descriptor < 0) return ErrnoError("Cannot open", path);
  const absl::string_view text = absl::string_view(why).substr(0, kFenceTextMax);
  std::string fence;
  AddLittleEndian(kFenceMagic, 4, &fence);
  AddLittleEndian(text.size(), 4, &fence);
  AddLittleEndian(Crc32c(text), 4, &fence);
  fence.append(text.data(), text.size());
  if (!WriteAll(file.descriptor, fence, kFencePlace) ||
      !WriteAll(file.descriptor, fence, kSlotSize + kFencePlace) ||
      fdatasync(file.descriptor) != 0) {
    return ErrnoError("Cannot write", path);
  }
  return std::nullopt;
}

FatalOr<std::unique_ptr<AckedFloor>> AckedFloor::Open(const std::string& path) {
  int descriptor = open(path.c_str(), O_RDWR | O_CLOEXEC);
  // The tools that only read also work on a read-only mount.
  if (descriptor < 0 && errno == EROFS) descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0 && errno == ENOENT) {
    return DamageError(
        kAckedFloorMissing,
        path + " is missing, so the database may have lost acknowledged writes. " + kRejoinAdvice);
  }
  if (descriptor < 0) return ErrnoError("Cannot open", path);
  std::unique_ptr<AckedFloor> opened(new AckedFloor(path, descriptor));
  std::string bytes(kFileSize, '\0');
  const ssize_t size = pread(descriptor, &bytes[0], bytes.size(), 0);
  if (size < 0) return ErrnoError("Cannot read", path);
  bytes.resize(static_cast<size_t>(size));
  bool unknown_version = false;
  const bool first = opened->TakeSlot(0, bytes, &unknown_version);
  const bool second = opened->TakeSlot(1, bytes, &unknown_version);
  // A fence has a checksum of its own, so it counts even in a damaged slot.
  for (size_t slot = 0; slot < 2; ++slot) opened->TakeFence(slot, bytes);
  if (unknown_version) {
    return DamageError(
        kUnknownVersion,
        absl::StrCat(path, " was written by a newer version of quorumd. Start that version."));
  }
  if (!first && !second) return DamageError(kCorrupt, path + " is corrupt. " + kRejoinAdvice);
  return opened;
}

AckedFloor::~AckedFloor() { close(descriptor_); }

bool AckedFloor::TakeSlot(size_t slot, const std::string& bytes, bool* unknown_version) {
  if (bytes.size() < (slot + 1) * kSlotSize) return false;
  const absl::string_view content = absl::string_view(bytes).substr(slot * kSlotSize, kSlotSize);
  const auto number_at = [content](size_t position, size_t size) {
    return ReadLittleEndian(content.substr(position, size));
  };
  if (number_at(kChecked, 4) != Crc32c(content.substr(0, kChecked))) return false;
  if (number_at(0, 4) != kMagic) return false;
  if (number_at(4, 4) != kVersion) {
    *unknown_version = true;
    return false;
  }
  const DirectoryId directory{number_at(8, 8), number_at(16, 8)};
  const uint64_t number = number_at(24, 8);
  if (directory_.IsZero() || number > number_) {
    directory_ = directory;
    number_ = number;
    slot_ = slot;
  }
  return true;
}

void AckedFloor::TakeFence(size_t slot, const std::string& bytes) {
  if (bytes.size() < (slot + 1) * kSlotSize) return;
  const absl::string_view fence =
      absl::string_view(bytes).substr(slot * kSlotSize + kFencePlace, kSlotSize - kFencePlace);
  if (ReadLittleEndian(fence.substr(0, 4)) != kFenceMagic) return;
  const absl::string_view text = fence.substr(kFenceHead, ReadLittleEndian(fence.substr(4, 4)));
  if (ReadLittleEndian(fence.substr(8, 4)) == Crc32c(text)) fence_ = std::string(text);
}

std::optional<FatalError> AckedFloor::Raise(uint64_t number) {
  if (number <= number_) return std::nullopt;
  number_ = number;
  slot_ = 1 - slot_;
  return WriteSlot(slot_, kRaised);
}

std::optional<FatalError> AckedFloor::RewriteBoth() {
  // The slot without the number is written first, so that one valid slot exists at each moment.
  if (auto error = WriteSlot(1 - slot_, kSlotSize)) return error;
  return WriteSlot(slot_, kSlotSize);
}

std::optional<FatalError> AckedFloor::WriteSlot(size_t slot, size_t size) {
  const std::string content = EncodeSlot(directory_, number_).substr(0, size);
  const bool written =
      WriteAll(descriptor_, content, slot * kSlotSize) && fdatasync(descriptor_) == 0;
  if (!written) return ErrnoError("Cannot write", path_);
  return std::nullopt;
}

}  // namespace quorum::storage
