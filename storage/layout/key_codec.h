// The keys of the store. A partition is 12 bytes: topic id (8) and index (4). All numbers are big
// endian, so that keys sort by partition and then by offset, and one range holds everything of a
// partition.
//
//   default            'n' name                 node records
//                      'p' partition tag        replica records, one letter each
//   quorum_state       partition
//   log, leader_epochs, voters                  partition, offset (8)
//   producers          partition                the offset up to which its producers are stored
//                      partition, id (8)        a producer
//   snapshots          partition 'i' image id   a manifest
//                      partition 'p' offset (8) the state at a point
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// Node records in `default`.
inline constexpr char kIdentityKey[] = "nidentity";
inline constexpr char kFormattedKey[] = "nformatted";
inline constexpr char kIncarnationKey[] = "nincarnation";
inline constexpr char kSyncedNumberKey[] = "nsynced_number";
inline constexpr char kCatalogPositionKey[] = "ncatalog_position";
inline constexpr char kFoundingLevelKey[] = "nfounding_level";
inline constexpr char kStartChainKey[] = "nchain";
inline constexpr char kRecoveriesKey[] = "nrecoveries";
inline constexpr char kRefusedByKey[] = "nrefused_by";
// Followed by the 16 bytes of a directory id.
inline constexpr char kDirectoryStartsPrefix[] = "nstarts";

// Replica records in `default`.
enum class ReplicaField : char {
  kBirth = 'b',
  kEndBound = 'e',
  kHighWatermarkBound = 'h',
  kLogStart = 's',
  kVoterRowSum = 'v',
};

inline constexpr char kReplicaPrefix = 'p';
inline constexpr size_t kPartitionKeySize = 12;
inline constexpr size_t kOffsetKeySize = 20;

std::string ReplicaKeyOf(PartitionId partition, ReplicaField field);

// In families that are keyed by partition and offset, this is also below every key of the
// partition.
std::string PartitionKey(PartitionId partition);
// Above every key of the partition, and not above any key of the next one.
std::string PartitionEndKey(PartitionId partition);
std::string OffsetKey(PartitionId partition, Offset offset);
// `producer_id` is at least 0.
std::string ProducerKey(PartitionId partition, int64_t producer_id);
std::string PointKey(PartitionId partition, Offset point);
std::string ManifestKey(PartitionId partition, const ImageId& image);
// All keys of a partition, in every family except `default`.
KeyRange RangeOf(PartitionId partition);
// The two parts of that range in `snapshots`.
KeyRange ManifestsOf(PartitionId partition);
KeyRange PointsOf(PartitionId partition);

struct ParsedOffsetKey {
  PartitionId partition;
  Offset offset;
};

struct ParsedProducerKey {
  PartitionId partition;
  int64_t producer_id = 0;
};

struct ParsedManifestKey {
  PartitionId partition;
  ImageId image;
};
struct ParsedReplicaKey {
  PartitionId partition;
  ReplicaField field;
};

// Each is absent if the key has another shape.
std::optional<PartitionId> ParsePartitionKey(absl::string_view key);
std::optional<ParsedOffsetKey> ParseOffsetKey(absl::string_view key);
std::optional<ParsedProducerKey> ParseProducerKey(absl::string_view key);
std::optional<ParsedManifestKey> ParseManifestKey(absl::string_view key);
std::optional<ParsedReplicaKey> ParseReplicaKey(absl::string_view key);

}  // namespace quorum::storage
