// WriteMark: a trailer, the last bytes of each write in a WAL. With it, recovery tells a torn write
// from corruption without trusting any byte that a client has chosen (torn_tail.cc).
//
// RocksDB's framing is not enough for that. A value can hold a whole WAL, with valid headers and
// checksums. And a CRC is linear, so a value can be built whose lost sector leaves the checksum
// valid, or looks like one flipped bit.
//
// The mark is a PutLogData blob of the write batch. RocksDB copies it into the WAL and ignores it
// in a replay, so earlier releases read such a WAL too.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace quorum::storage {

// The last byte of a mark, and of each write of version 0.2.0. No flipped bit makes it zero, so a
// write torn just before its end does not look like a corrupt one.
inline constexpr char kLastByteOfWrite = '\xff';

struct WriteMark {
  // A random value, chosen each time the database opens. It is stored only in the marks.
  uint64_t secret = 0;
  // Rises by one with each write under that secret.
  uint64_t number = 0;
  // ZerosOfWrite of the bytes before the mark. A power cut only turns bytes into zeros, so it
  // always raises this count, even if the checksum stays valid.
  uint32_t zeros = 0;
};

// The zero bytes of a write batch, except for its header, which RocksDB fills in later.
uint32_t ZerosOfWrite(absl::string_view batch);

std::string EncodeMark(const WriteMark& mark);

// The mark at the end of `write`. Absent if there is none, or if it is damaged.
std::optional<WriteMark> MarkOf(absl::string_view write);

// Compares a write with its mark.
enum class MarkCheck {
  // A write of an earlier release, or a record of the manifest.
  kUnmarked,
  kIntact,
  // The write has more zeros than its mark says, or only a part of the mark is left.
  kLacksBytes,
  // The write has fewer zeros, which no power cut causes.
  kChanged,
};
MarkCheck CheckMark(absl::string_view write);

// Whether `bytes` hold a mark with this secret and a number above `number`.
bool HasMarkAbove(absl::string_view bytes, uint64_t secret, uint64_t number);

}  // namespace quorum::storage
