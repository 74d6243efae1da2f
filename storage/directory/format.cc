#include "storage/directory/format.h"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "storage/directory/acked_floor.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/read_only_store.h"
#include "storage/layout/recover.h"
#include "storage/layout/write_encoder.h"

namespace quorum::storage {
namespace {

constexpr size_t kClusterIdSizeMax = 255;
constexpr uint32_t kLanesMax = 1024;
constexpr char kFoundingNodesFile[] = "founding_nodes";

std::optional<FatalError> CheckRequest(const FormatRequest& request) {
  if (request.cluster_id.empty() || request.cluster_id.size() > kClusterIdSizeMax) {
    return ConfigError(kBadRequest, "The cluster id must have 1 to 255 characters.");
  }
  if (request.node.value() < (request.initial_voters.has_value() ? 1 : 0)) {
    return ConfigError(kBadRequest, "The node id must be 1 or above.");
  }
  if (request.directory.IsZero()) {
    return ConfigError(kBadRequest, "The directory id must not be zero.");
  }
  if (request.lanes < 1 || request.lanes > kLanesMax) {
    return ConfigError(kBadRequest, "The number of lanes must be 1 to 1024.");
  }
  if (!request.initial_voters.has_value()) return std::nullopt;
  if (!request.initial_voters->Contains(ReplicaKey{request.node, request.directory})) {
    return ConfigError(kBadRequest,
                       "The initial voters do not contain this node with this directory id. "
                       "Correct them, or use --join if this node is not an initial voter.");
  }
  return std::nullopt;
}

// A missing folder may be a disk that is not mounted. The node would then fill another disk, and
// its votes and records would vanish at the mount.
std::optional<FatalError> CheckParentExists(const std::string& directory) {
  std::filesystem::path path = directory;
  if (!path.has_filename()) path = path.parent_path();
  const std::string parent = path.parent_path();
  if (parent.empty() || !FileIsAbsent(parent)) return std::nullopt;
  return ConfigError(kBadRequest, absl::StrCat("The folder ", parent,
                                               " does not exist, and format makes only the "
                                               "last folder of ",
                                               directory, ". Mount its disk, or make it."));
}

// HALF_FORMATTED if the directory is blank or its formatting was interrupted.
FatalOr<FormatResult> ReadFormatted(const std::string& directory, const FormatRequest& request,
                                    const Engine& engine) {
  ASSIGN_OR_RETURN(const auto store, ReadOnlyStore::OpenUnderLock(directory, engine));
  ASSIGN_OR_RETURN(const FoundStore found, store->ReadNode());
  const NodeIdentity& node = found.store.node;
  if (auto error = CheckIdentity(node, {request.cluster_id, request.node})) return *error;
  if (request.directory_given && request.directory != node.directory) {
    return IdentityError(kDirectoryMismatch,
                         absl::StrCat("The directory is already formatted, with the directory id ",
                                      node.directory.ToString(), "."));
  }
  return FormatResult{.already_formatted = true, .node = node};
}

// Removes the files of an interrupted formatting. The floor is removed last: as long as it exists
// and is 0, the directory is known to be unfinished.
std::optional<FatalError> RemoveUnfinished(const std::string& directory) {
  for (const std::string& path :
       {DatabasePath(directory), UnfinishedFloorPath(directory), FloorPath(directory)}) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    if (error) {
      return DamageError(kIoError, absl::StrCat("Cannot remove the unfinished ", path, ": ",
                                                error.message(), "."));
    }
    if (auto failed = SyncDirectory(directory)) return failed;
  }
  return std::nullopt;
}

// Writes the floor under another name first, so that a file named acked_floor is always complete.
std::optional<FatalError> MakeFloor(const std::string& directory, DirectoryId id) {
  const std::string unfinished = UnfinishedFloorPath(directory);
  if (auto error = AckedFloor::Create(unfinished, id)) return error;
  if (rename(unfinished.c_str(), FloorPath(directory).c_str()) != 0) {
    return ErrnoError("Cannot rename", unfinished);
  }
  return SyncDirectory(directory);
}

FatalOr<FormatResult> WriteFormat(const std::string& directory, const FormatRequest& request,
                                  const Engine& engine) {
  FormatPlan plan;
  plan.identity.cluster_id = request.cluster_id;
  plan.identity.node = request.node;
  plan.identity.directory = request.directory;
  plan.identity.lanes = request.lanes;
  plan.initial_voters = request.initial_voters;
  plan.founding_level = kFormatLevelMax;

  if (auto error = MakeDirectory(DatabasePath(directory))) return *error;
  ASSIGN_OR_RETURN(const auto database, engine.Create(DatabasePath(directory)));
  const std::unique_ptr<AtomicWrite> write = database->NewWrite();
  EncodeFormat(plan, write.get());
  const absl::Status status = write->Commit();
  if (!status.ok()) return ErrorOfStatus(status);
  return FormatResult{.node = plan.identity};
}

}  // namespace

FatalOr<std::unique_ptr<DirectoryLock>> LockForFormat(const std::string& directory) {
  ASSIGN_OR_RETURN(const DirectoryState state, InspectDirectory(directory));
  if (state == DirectoryState::kForeign) {
    return ConfigError(
        kNotEmpty,
        absl::StrCat(directory,
                     " holds files that Quorum did not make. Choose an empty directory."));
  }
  if (state == DirectoryState::kMissing) {
    if (auto error = CheckParentExists(directory)) return *error;
  }
  if (auto error = MakeDirectory(directory)) return *error;
  // The administrator may have created the directory a moment ago, without syncing its name.
  if (auto error = SyncParentOf(directory)) return *error;
  return DirectoryLock::Take(directory);
}

FatalOr<FormatResult> Format(const std::string& directory, const FormatRequest& request,
                             const Engine& engine) {
  if (auto error = CheckRequest(request)) return *error;
  ASSIGN_OR_RETURN(const auto lock, LockForFormat(directory));
  FatalOr<FormatResult> existing = ReadFormatted(directory, request, engine);
  if (existing.has_value() || existing.error().reason != kHalfFormatted) return existing;
  if (auto error = RemoveUnfinished(directory)) return *error;
  if (auto error = MakeFloor(directory, request.directory)) return *error;
  const std::string nodes = absl::StrCat(request.founding_nodes, "\n");
  if (auto error = ReplaceFile(directory, kFoundingNodesFile, nodes)) return *error;
  ASSIGN_OR_RETURN(FormatResult result, WriteFormat(directory, request, engine));
  if (auto error = SyncDirectory(directory)) return *error;
  // This must be the last step. Below a floor of 0, any damage counts as an interrupted formatting.
  ASSIGN_OR_RETURN(const auto floor, AckedFloor::Open(FloorPath(directory)));
  if (auto error = floor->Raise(1)) return *error;
  return result;
}

std::optional<uint32_t> ReadFoundingNodes(const std::string& directory) {
  const std::string path = absl::StrCat(directory, "/", kFoundingNodesFile);
  if (FileIsAbsent(path)) return std::nullopt;
  uint32_t nodes = 0;
  std::ifstream(path) >> nodes;
  return nodes;
}

}  // namespace quorum::storage
