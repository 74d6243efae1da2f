// Layout, little endian: number (8 bytes), zeros (4), CRC-32C of number, zeros and secret (4),
// magic (8), secret (8), magic (8). Either magic shows that a write was marked. To lose both, a
// write must also lose the secret between them, and no value can make up for that in RocksDB's
// checksum.
//
// Each write of an earlier release ends with its synced number, which fills the last 24 bytes
// at least. So no value lies at the place of a magic.

#include "storage/rocksdb/write_mark.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/crc32c.h"
#include "base/little_endian.h"

namespace quorum::storage {
namespace {

constexpr absl::string_view kMagic = "Quorum\x01\xff";
static_assert(kMagic.back() == kLastByteOfWrite);
constexpr size_t kMarkSize = 40;
constexpr size_t kSignatureSize = 24;
// The sequence number and the count of operations.
constexpr size_t kBatchHeaderSize = 12;

// The last bytes of each mark with this secret.
std::string Signature(uint64_t secret) {
  std::string signature(kMagic);
  AddLittleEndian(secret, 8, &signature);
  return absl::StrCat(signature, kMagic);
}

}  // namespace

uint32_t ZerosOfWrite(absl::string_view batch) {
  // Counters of one byte let the compiler compare a whole vector in one step.
  constexpr size_t kPiece = 192;
  uint32_t zeros = 0;
  for (size_t at = kBatchHeaderSize; at < batch.size(); at += kPiece) {
    uint8_t in_piece = 0;
    for (const char byte : batch.substr(at, kPiece)) {
      in_piece = static_cast<uint8_t>(in_piece + (byte == '\0' ? 1 : 0));
    }
    zeros += in_piece;
  }
  return zeros;
}

std::string EncodeMark(const WriteMark& mark) {
  const std::string signature = Signature(mark.secret);
  std::string bytes;
  AddLittleEndian(mark.number, 8, &bytes);
  AddLittleEndian(mark.zeros, 4, &bytes);
  AddLittleEndian(Crc32cExtend(Crc32c(bytes), signature), 4, &bytes);
  return bytes + signature;
}

std::optional<WriteMark> MarkOf(absl::string_view write) {
  if (write.size() < kMarkSize) return std::nullopt;
  const absl::string_view bytes = write.substr(write.size() - kMarkSize);
  const WriteMark mark{ReadLittleEndian(bytes.substr(24, 8)), ReadLittleEndian(bytes.substr(0, 8)),
                       static_cast<uint32_t>(ReadLittleEndian(bytes.substr(8, 4)))};
  return EncodeMark(mark) == bytes ? std::optional(mark) : std::nullopt;
}

MarkCheck CheckMark(absl::string_view write) {
  if (const std::optional<WriteMark> mark = MarkOf(write)) {
    const uint32_t zeros = ZerosOfWrite(write.substr(0, write.size() - kMarkSize));
    if (zeros == mark->zeros) return MarkCheck::kIntact;
    return zeros > mark->zeros ? MarkCheck::kLacksBytes : MarkCheck::kChanged;
  }
  const absl::string_view end = write.substr(write.size() - std::min(write.size(), kSignatureSize));
  const bool marked = absl::StartsWith(end, kMagic) || absl::EndsWith(end, kMagic);
  return marked ? MarkCheck::kLacksBytes : MarkCheck::kUnmarked;
}

bool HasMarkAbove(absl::string_view bytes, uint64_t secret, uint64_t number) {
  const std::string signature = Signature(secret);
  for (size_t at = bytes.find(signature); at != absl::string_view::npos;
       at = bytes.find(signature, at + 1)) {
    const std::optional<WriteMark> mark = MarkOf(bytes.substr(0, at + kSignatureSize));
    if (mark.has_value() && mark->number > number) return true;
  }
  return false;
}

}  // namespace quorum::storage
