// The manifest of a backup, as a value and as text:
//
//   quorum-backup version=2 cluster=HEX
//   topic name=orders id=2 replicas=3
//   config cleanup.policy=compact
//   partition end=104 epoch=1 bytes=913 records=100 sha256=HEX
//   earlier bytes=70211 records=8000 sha256=HEX
//   partition end=977 epoch=3 bytes=512 records=60 crc=17 next=62 last_epoch=3 token=HEX
//   sha256=HEX
//
// A partition's records are in one or more files, its parts. Here the first partition has a part
// from an earlier backup. The second one is not complete yet. The last line is the digest of all
// lines before it, each with a line feed as its end. Version 1, which is only read, has no
// line `earlier`.
//
// If the backup has the file access.json, the first line has its digest as `access=HEX`. Programs
// that do not know this field ignore it, and restore the topics.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/digest.h"
#include "base/ids.h"

namespace quorum {

inline constexpr char kManifestName[] = "manifest";
// The temporary file of the next manifest, which ReplaceFile writes and then renames.
inline constexpr char kPartialManifestName[] = "manifest.partial";
// The ACL entries and quotas of the cluster, as `quorumctl access list -o json` prints them.
inline constexpr char kAccessFileName[] = "access.json";

// True if a backup writes a file of this name.
bool IsBackupFileName(const std::string& name);

// Enough for about 400,000 partitions and parts.
inline constexpr size_t kManifestBytesMax = size_t{64} << 20;
inline constexpr size_t kManifestLineBytesMax = 4096;
// Of one partition.
inline constexpr size_t kEarlierPartsMax = 1000;

// A complete file of records.
struct BackupPart {
  uint64_t bytes = 0;
  uint64_t records = 0;
  Digest digest = {};
};

// The checkpoint of a partition's copy: how much its newest file holds.
struct CopyState {
  uint64_t bytes = 0;
  uint64_t records = 0;
  // The CRC-32C of these bytes, so that a resumed backup does not build on damaged ones.
  uint32_t crc = 0;
  // Where reading resumes: at the resume token of the Read RPC, or at the offset if that is empty.
  Offset next = {};
  std::string token = {};
  // The leader epoch at that position; 0 if it is not known.
  Epoch last_epoch = {};
};

struct BackupPartition {
  // The files cover the log below this offset. No record in them has a higher leader epoch.
  Offset end;
  Epoch epoch;
  CopyState copied = {};
  // Of the newest file; empty until it is complete.
  std::optional<Digest> digest = {};
  // The files before the newest one, the oldest first.
  std::vector<BackupPart> earlier = {};
};

struct BackupTopic {
  std::string name;
  uint64_t id = 0;
  uint32_t replicas = 0;
  std::map<std::string, std::string> config = {};
  // By index; at least one.
  std::vector<BackupPartition> partitions = {};
};

struct BackupManifest {
  std::string cluster_id;
  // At least one. No name and no id occurs twice.
  std::vector<BackupTopic> topics = {};
  // True if the backup was begun for all topics of the cluster.
  bool all = false;
  // With `all`: true if topics were left out because they could not be read.
  bool lacks_topics = false;
  // True if the end offsets may come from a lagging replica, so acknowledged records may be
  // missing.
  bool stale = false;
  // The digest of kAccessFileName; empty if the backup has no such file.
  std::optional<Digest> access = {};

  bool complete() const;
};

// The name of the newest file of a partition.
std::string RecordsFileName(const BackupTopic& topic, size_t index);

// Safe on arbitrary input: time and memory are linear in its size, without recursion. Tolerates a
// byte order mark, CRLF and trailing whitespace. An error's message is meant to follow the name of
// the file.
absl::StatusOr<BackupManifest> ParseManifest(absl::string_view text);

// Fails if no manifest begins with `text`, which must hold the first line or 64 bytes. So a caller
// need not read the rest of a wrong file.
absl::Status CheckManifestPrefix(absl::string_view text);

std::string FormatManifest(const BackupManifest& manifest);

}  // namespace quorum
