// The folder of a backup. Each partition has one file, TOPIC_ID-INDEX.records, which is a
// RecordImage (record.proto). A restore uploads it unchanged. The text file `manifest` describes
// them:
//
//   quorum-backup version=1 cluster=HEX
//   topic name=orders id=2 replicas=3
//   config cleanup.policy=compact
//   partition end=104 epoch=1 bytes=913 records=100 sha256=HEX
//   partition end=977 epoch=3 bytes=512 records=60 crc=17 next=62 token=HEX
//   sha256=HEX
//
// The second partition is not complete yet. The last line is the digest of all lines before it. The
// manifest is replaced in one step, and names only bytes that are synced.
//
// Thread: the main thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/error.h"
#include "client/quorumctl/session.h"
#include "service/base/digest.h"
#include "service/base/ids.h"

namespace quorum::client::quorumctl {

inline constexpr char kManifestName[] = "manifest";
// The next manifest, while it is written.
inline constexpr char kPartialManifestName[] = "manifest.partial";

// How much of a partition its file holds.
struct CopyState {
  uint64_t bytes = 0;
  uint64_t records = 0;
  // The CRC-32C of these bytes, so that a resumed backup does not build on damaged ones.
  uint32_t crc = 0;
  // Where reading continues, if there are bytes: at the token, or at the offset if that is empty.
  Offset next = {};
  std::string token = "";
  // The epoch that belongs to that position; 0 if it is not known.
  Epoch last_epoch = {};
};

struct BackupPartition {
  // The file stands for the records below this offset. None of them has a higher epoch.
  Offset end;
  Epoch epoch;
  CopyState copied = {};
  // Of the file; empty until it is complete.
  std::optional<Digest> digest = {};
};

struct BackupTopic {
  std::string name;
  uint64_t id = 0;
  uint32_t replicas = 0;
  TopicConfig config = {};
  // By index; at least one.
  std::vector<BackupPartition> partitions = {};
};

struct Manifest {
  std::string cluster_id;
  // At least one.
  std::vector<BackupTopic> topics = {};

  bool complete() const;
};

// Accepts any file. The error says whether it is missing, damaged, or of a newer version.
Result<Manifest> ReadManifest(const std::string& folder);
[[nodiscard]] std::optional<Error> WriteManifest(const std::string& folder,
                                                 const Manifest& manifest);

std::string RecordsPath(const std::string& folder, const BackupTopic& topic, size_t index);

// Reads the file of a partition, and checks its size, digest and records against the manifest.
[[nodiscard]] std::optional<Error> CheckRecords(const std::string& folder, const BackupTopic& topic,
                                                size_t index, const Session& session);

// Prints what was done with the topic, such as "verified", and its size.
void TellTopic(const std::string& outcome, const BackupTopic& topic, const Session& session);

}  // namespace quorum::client::quorumctl
