#include "service/server/cli/temporary_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {
namespace {

constexpr char kTemporaryPrefix[] = "quorumd-dev-temporary-";

// Returns -1 if the path is no directory of this user, or if a process holds it.
int HoldDirectory(const std::string& path) {
  const int held = open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (held < 0) return -1;
  struct stat status{};
  if (fstat(held, &status) == 0 && status.st_uid == geteuid() &&
      flock(held, LOCK_EX | LOCK_NB) == 0) {
    return held;
  }
  close(held);
  return -1;
}

void RemoveIfAbandoned(const std::string& path) {
  // The maker holds a directory before it puts anything into it.
  if (!storage::FileExists(storage::LockPath(path))) return;
  const int held = HoldDirectory(path);
  if (held < 0) return;
  // Somebody may have given it to another process as --data-dir.
  std::error_code ignored;
  if (const auto lock = storage::DirectoryLock::Take(path)) {
    std::filesystem::remove_all(path, ignored);
  }
  close(held);
}

}  // namespace

std::optional<FatalError> TemporaryDirectory::Make() {
  const char* const set = std::getenv("TMPDIR");
  const std::string parent = set != nullptr && *set != '\0' ? set : "/tmp";
  std::error_code error;
  for (std::filesystem::directory_iterator entry(parent, error), end; !error && entry != end;
       entry.increment(error)) {
    if (absl::StartsWith(entry->path().filename().string(), kTemporaryPrefix)) {
      RemoveIfAbandoned(entry->path());
    }
  }
  std::string path = absl::StrCat(parent, "/", kTemporaryPrefix, "XXXXXX");
  if (mkdtemp(path.data()) == nullptr) {
    return ConfigError(kBadConfig,
                       absl::StrCat("No temporary directory can be made in ", parent, ": ",
                                    std::strerror(errno), ". Give --data-dir, or set TMPDIR."));
  }
  // Without flock, no other process can hold the directory either, so none removes it.
  held_ = HoldDirectory(path);
  path_ = std::move(path);
  return std::nullopt;
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;
  if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
  if (held_ >= 0) close(held_);
}

}  // namespace quorum::server
