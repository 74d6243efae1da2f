#include "base/ids.h"

#include <endian.h>

#include <array>
#include <cstdio>
#include <optional>
#include <ostream>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"

namespace quorum {
namespace {

constexpr size_t kDirectoryTextSize = 36;
constexpr size_t kDirectoryBytes = 16;

}  // namespace

std::string DirectoryId::ToString() const {
  char text[kDirectoryTextSize + 1];
  std::snprintf(text, sizeof(text), "%08x-%04x-%04x-%04x-%012llx",
                static_cast<unsigned>(high >> 32), static_cast<unsigned>((high >> 16) & 0xffff),
                static_cast<unsigned>(high & 0xffff), static_cast<unsigned>(low >> 48),
                static_cast<unsigned long long>(low & 0xffffffffffffULL));
  return text;
}

std::optional<DirectoryId> DirectoryId::Parse(const std::string& text) {
  if (text.size() != kDirectoryTextSize) return std::nullopt;
  const std::string digits = absl::StrReplaceAll(text, {{"-", ""}});
  DirectoryId parsed;
  if (digits.size() != 32 || !absl::SimpleHexAtoi(digits.substr(0, 16), &parsed.high) ||
      !absl::SimpleHexAtoi(digits.substr(16), &parsed.low)) {
    return std::nullopt;
  }
  // The round trip rejects misplaced hyphens, and the signs, spaces and "0x" that Abseil accepts.
  if (parsed.IsZero() || !absl::EqualsIgnoreCase(parsed.ToString(), text)) return std::nullopt;
  return parsed;
}

std::string DirectoryId::ToBytes() const {
  const std::array<uint64_t, 2> halves = {htobe64(high), htobe64(low)};
  return std::string(reinterpret_cast<const char*>(halves.data()), kDirectoryBytes);
}

std::optional<DirectoryId> DirectoryId::FromBytes(absl::string_view bytes) {
  if (bytes.size() != kDirectoryBytes) return std::nullopt;
  DirectoryId directory;
  for (size_t i = 0; i < bytes.size(); ++i) {
    uint64_t& half = i < kDirectoryBytes / 2 ? directory.high : directory.low;
    half = (half << 8) | static_cast<uint8_t>(bytes[i]);
  }
  if (directory.IsZero()) return std::nullopt;
  return directory;
}

std::ostream& operator<<(std::ostream& out, const DirectoryId& directory) {
  return out << directory.ToString();
}

std::ostream& operator<<(std::ostream& out, const ReplicaKey& key) {
  return out << key.id << '@' << key.directory.ToString().substr(0, 8);
}

std::ostream& operator<<(std::ostream& out, const PartitionId& partition) {
  return out << partition.topic << ':' << partition.index;
}

std::ostream& operator<<(std::ostream& out, const OffsetAndEpoch& point) {
  return out << point.offset << '/' << point.epoch;
}

}  // namespace quorum
