// Survivor: the data directory of a stopped node, as the source of a backup (rescue.cc).
//
// Thread: main's.

#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/backup/manifest.h"
#include "base/fatal_error.h"
#include "base/ids.h"
#include "service/server/node/server_config.h"
#include "storage/api/recovery.h"
#include "storage/directory/image_folder.h"
#include "storage/layout/image.h"

namespace quorum::server {

struct Survivor {
  const storage::Image& database;
  const storage::ImageFolder images;
  const storage::RecoveredStore store;
  // The end of the database's write-ahead log is lost.
  const bool lacks_writes;

  const storage::RecoveredReplica* Find(PartitionId partition) const;
};

struct ChosenTopic {
  // None of its partitions is complete.
  BackupTopic topic;
  // By partition; null for one that is not here.
  std::vector<const storage::RecoveredReplica*> replicas = {};
};

// The name of a topic that the metadata log does not describe.
std::string UnknownName(TopicId id);

// The topics that `config` names. If it names none, all topics, also those without a replica here.
FatalOr<std::vector<ChosenTopic>> ChooseTopics(const DumpConfig& config, const Survivor& survivor);

struct SavedReplica {
  // Has no digest if the snapshot is unreadable, because the log alone is the state at no offset.
  BackupPartition partition;
  uint64_t uncommitted = 0;
  // Why the copy may lack records that were acknowledged; empty if nothing suggests so.
  std::string lack;
};

// Gives `write` the bytes of the replica's file in a backup, until it returns false.
SavedReplica EncodeReplica(const Survivor& survivor, const storage::RecoveredReplica& replica,
                           bool committed_only,
                           const std::function<bool(absl::string_view)>& write);

}  // namespace quorum::server
