// The values of the store, except record batches, which have a checksum of their own. A value is
//
//   version (1 byte), payload (a message of storage.proto), CRC-32C (4 bytes, little endian)
//
// and the checksum covers the column family, the key, the version and the payload. So it finds a
// flipped bit, and also a value under a wrong key. An unknown version is no damage: a newer program
// has written the value, and this one refuses the directory without changing it.
//
// The values of this file are encoded by hand. They hold zeros that the generated classes would
// omit, or strings that need not be UTF-8 (docs/adr/0060-generated-or-handwritten-codecs.md).
//
// Every Decode function returns DATA_LOSS for damage and UNIMPLEMENTED for an unknown version.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "storage/api/recovery.h"
#include "storage/layout/image.h"

namespace quorum::storage {

inline constexpr uint8_t kValueVersion = 1;

// The place of a value. Encoder and decoder need it for the checksum.
struct ValuePlace {
  ColumnFamily family;
  absl::string_view key;
};

// The record that a replica exists, or has existed, on this directory.
struct BirthRecord {
  // The replica was deleted, and only its quorum state is left.
  bool tombstone = false;
  // The voters that it started with, if the record that created the partition names it.
  std::optional<VoterSet> initial_voters;
};

// Wraps a payload in version and checksum, and unwraps it.
std::string SealValue(ValuePlace place, absl::string_view payload);
absl::StatusOr<std::string> OpenValue(ValuePlace place, absl::string_view value);

// The error of a value whose payload no encoder can have written.
absl::Status Malformed(ValuePlace place);

// Unwraps a value, and decodes its payload with `parse`, which returns nothing if it is malformed.
template <typename T, typename Parse>
absl::StatusOr<T> DecodeValue(ValuePlace place, absl::string_view value, Parse parse) {
  const absl::StatusOr<std::string> payload = OpenValue(place, value);
  if (!payload.ok()) return payload.status();
  std::optional<T> result = parse(*payload);
  if (!result.has_value()) return Malformed(place);
  return *std::move(result);
}

// The same for a generated message, which `convert` checks. The generated parser accepts unknown
// and repeated fields, and truncates numbers that exceed their type. So the payload must be exactly
// the encoding of its known fields.
template <typename T, typename Message>
absl::StatusOr<T> DecodeMessage(ValuePlace place, absl::string_view value,
                                std::optional<T> (*convert)(const Message&)) {
  return DecodeValue<T>(place, value, [convert](const std::string& payload) -> std::optional<T> {
    Message message;
    if (!message.ParseFromString(payload)) return std::nullopt;
    message.DiscardUnknownFields();
    if (message.SerializeAsString() != payload) return std::nullopt;
    return convert(message);
  });
}

// Reads a value with one of the Decode functions. NOT_FOUND if the store has none at `place`.
template <typename Decode>
auto ReadValue(const Image& image, ValuePlace place, Decode decode) -> decltype(decode(place, "")) {
  std::string value;
  if (absl::Status found = image.Get(place.family, place.key, &value); !found.ok()) return found;
  return decode(place, value);
}

// For offsets, epochs, the incarnation and the number of the last synced write.
std::string EncodeNumber(ValuePlace place, int64_t number);
absl::StatusOr<int64_t> DecodeNumber(ValuePlace place, absl::string_view value);

std::string EncodeElection(ValuePlace place, const ElectionState& election);
absl::StatusOr<ElectionState> DecodeElection(ValuePlace place, absl::string_view value);

std::string EncodeVoters(ValuePlace place, const VoterSet& voters);
absl::StatusOr<VoterSet> DecodeVoters(ValuePlace place, absl::string_view value);

std::string EncodeBirth(ValuePlace place, const BirthRecord& birth);
absl::StatusOr<BirthRecord> DecodeBirth(ValuePlace place, absl::string_view value);

// Everything of the identity except the incarnation, which has its own record.
std::string EncodeIdentity(ValuePlace place, const NodeIdentity& identity);
absl::StatusOr<NodeIdentity> DecodeIdentity(ValuePlace place, absl::string_view value);

// The start of a whole log without an image has the same bytes as the number 0, so that a program
// of format level 0 reads it.
std::string EncodeReplicaStart(ValuePlace place, const LogStart& start);
absl::StatusOr<LogStart> DecodeReplicaStart(ValuePlace place, absl::string_view value);

// The record `formatted` from format level 1 on. Its version is the level plus 1, and every program
// reads this record first. So a program refuses each level that it does not know.
std::string EncodeFormatLevel(ValuePlace place, uint32_t level);
// 0 if the record is still a copy of the identity.
absl::StatusOr<uint32_t> DecodeFormatLevel(ValuePlace place, absl::string_view value);

}  // namespace quorum::storage
