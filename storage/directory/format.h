// Format turns an empty directory into a data directory. Only an administrator does that, with
// `quorumd format`; a server never formats.
//
// All records of the new directory go into one synced write. The last step after it raises the
// acked floor from 0 to 1. So a crash leaves either a complete directory, or an incomplete one
// whose floor is 0 or missing. A server refuses an incomplete directory as HALF_FORMATTED, and the
// next Format wipes it and starts again. That is safe, because no server has ever opened the
// directory, so it has not promised anything to anybody.
//
// Thread: any; takes the directory's lock while it runs.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "storage/api/recovery.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/engine.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

struct FormatRequest {
  // 1 to 255 characters.
  std::string cluster_id;
  // 0 only to join a cluster, which then generates the id.
  NodeId node;
  // Not zero. Drawn at random by the caller unless the administrator gave one.
  DirectoryId directory;
  // True if the administrator chose `directory`. A directory that is already formatted under
  // another id is then refused.
  bool directory_given = false;
  uint32_t lanes = 16;
  // Present to found a cluster: the first voters of `__metadata` with their endpoints. This node
  // and directory must be one of them. Absent to join a cluster.
  std::optional<VoterSet> initial_voters;
  // See ReadFoundingNodes.
  uint32_t founding_nodes = 1;
};

struct FormatResult {
  // The directory was already formatted for this cluster and node, and nothing was changed.
  bool already_formatted = false;
  // The identity of the directory. If it was formatted before, its directory id may differ from the
  // requested one.
  NodeIdentity node;
};

// The first step of Format: makes the directory if it is missing, and locks it. BAD_REQUEST,
// NOT_EMPTY or LOCKED.
FatalOr<std::unique_ptr<DirectoryLock>> LockForFormat(const std::string& directory);

// BAD_REQUEST, NOT_EMPTY (the directory holds other files), CLUSTER_MISMATCH, NODE_MISMATCH,
// DIRECTORY_MISMATCH, LOCKED, or the error of a damaged store.
FatalOr<FormatResult> Format(const std::string& directory, const FormatRequest& request,
                             const Engine& engine);

// The number of nodes that the directory's cluster was to begin with, as far as `format` knew.
// Absent unless a release from 0.10.0 on has formatted the directory. The number is in a file of
// its own.
std::optional<uint32_t> ReadFoundingNodes(const std::string& directory);

}  // namespace quorum::storage
