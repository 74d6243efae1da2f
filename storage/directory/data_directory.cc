#include "storage/directory/data_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorum::storage {
namespace {

std::string ParentOf(const std::string& path) {
  const size_t end = path.find_last_not_of('/');
  const size_t slash = end == std::string::npos ? std::string::npos : path.rfind('/', end);
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

std::string LockPath(const std::string& directory) { return directory + "/lock"; }
std::string FloorPath(const std::string& directory) { return directory + "/acked_floor"; }
std::string UnfinishedFloorPath(const std::string& directory) {
  return FloorPath(directory) + ".new";
}
std::string DatabasePath(const std::string& directory) { return directory + "/db"; }
std::string ReservePath(const std::string& directory) { return directory + "/reserve"; }

FatalError ErrnoError(const std::string& action, const std::string& path) {
  const int code = errno;
  return DamageError(kIoError, absl::StrCat(action, " ", path, ": ", std::strerror(code), "."));
}

OpenFile::OpenFile(const std::string& path, int flags)
    : descriptor(open(path.c_str(), flags | O_CLOEXEC, 0600)) {}

OpenFile::~OpenFile() {
  if (descriptor >= 0) close(descriptor);
}

FileIdentity IdentityOfPath(const std::string& path) {
  struct stat info;
  return stat(path.c_str(), &info) == 0 ? FileIdentity{info.st_dev, info.st_ino} : FileIdentity();
}

FileIdentity IdentityOfDescriptor(int descriptor) {
  struct stat info;
  return fstat(descriptor, &info) == 0 ? FileIdentity{info.st_dev, info.st_ino} : FileIdentity();
}

bool IsGoneOrReplaced(const std::string& path, FileIdentity identity) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0) return errno == ENOENT;
  return info.st_dev != identity.device || info.st_ino != identity.inode;
}

bool WriteAll(int descriptor, absl::string_view bytes, size_t position) {
  while (!bytes.empty()) {
    const ssize_t written =
        pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(position));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return false;
    bytes.remove_prefix(static_cast<size_t>(written));
    position += static_cast<size_t>(written);
  }
  return true;
}

bool FileExists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

bool FileIsAbsent(const std::string& path) { return !FileExists(path) && errno == ENOENT; }

std::optional<FatalError> CheckReadable(const std::string& path) {
  // Unlike access, this counts the process's capabilities.
  const OpenFile file(path, O_RDONLY | O_NONBLOCK);
  if (file.descriptor >= 0 || errno == ENOENT) return std::nullopt;
  return ErrnoError("Cannot read", path);
}

std::optional<FatalError> ReplaceFile(const std::string& directory, const std::string& name,
                                      const std::string& content) {
  const std::string path = absl::StrCat(directory, "/", name);
  const std::string unfinished = path + ".new";
  const OpenFile file(unfinished, O_WRONLY | O_CREAT | O_TRUNC);
  if (file.descriptor < 0) return ErrnoError("Cannot open", unfinished);
  if (!WriteAll(file.descriptor, content, 0) || fsync(file.descriptor) != 0) {
    return ErrnoError("Cannot write", unfinished);
  }
  if (rename(unfinished.c_str(), path.c_str()) != 0) return ErrnoError("Cannot rename", unfinished);
  return SyncDirectory(directory);
}

FatalOr<DiskSpace> ReadDiskSpace(const std::string& path) {
  struct statvfs info;
  if (statvfs(path.c_str(), &info) != 0) return ErrnoError("Cannot measure the space of", path);
  return DiskSpace{.size = uint64_t{info.f_blocks} * info.f_frsize,
                   .free = uint64_t{info.f_bavail} * info.f_frsize};
}

uint64_t SizeOfFiles(const std::string& folder, const std::string& suffix) {
  uint64_t bytes = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator file(folder, error), end;
       !error && file != end; file.increment(error)) {
    if (!absl::EndsWith(file->path().native(), suffix)) continue;
    std::error_code gone;
    const uint64_t size = file->file_size(gone);
    if (!gone) bytes += size;
  }
  return bytes;
}

FatalOr<DirectoryState> InspectDirectory(const std::string& directory) {
  DIR* listing = opendir(directory.c_str());
  if (listing == nullptr && errno == ENOENT) return DirectoryState::kMissing;
  if (listing == nullptr) return ErrnoError("Cannot list", directory);
  DirectoryState state = DirectoryState::kEmpty;
  while (const dirent* entry = readdir(listing)) {
    const std::string name = entry->d_name;
    if (name == "." || name == ".." || name == "lost+found") continue;
    if (state == DirectoryState::kEmpty) state = DirectoryState::kForeign;
    for (const char* ours : {"lock", "acked_floor", "acked_floor.new", "db"}) {
      if (name == ours) state = DirectoryState::kOurs;
    }
  }
  closedir(listing);
  return state;
}

std::optional<FatalError> MakeDirectory(const std::string& directory) {
  std::error_code ignored;
  if (std::filesystem::is_directory(directory, ignored)) return std::nullopt;
  const std::string parent = ParentOf(directory);
  if (auto error = MakeDirectory(parent)) return error;
  if (mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) {
    return ErrnoError("Cannot make", directory);
  }
  return SyncDirectory(parent);
}

std::optional<FatalError> SyncDirectory(const std::string& directory) {
  const OpenFile file(directory, O_RDONLY | O_DIRECTORY);
  if (file.descriptor < 0) return ErrnoError("Cannot open", directory);
  if (fsync(file.descriptor) != 0) return ErrnoError("Cannot fsync", directory);
  return std::nullopt;
}

std::optional<FatalError> SyncParentOf(const std::string& directory) {
  const std::string parent = ParentOf(directory);
  if (access(parent.c_str(), R_OK) != 0 && errno == EACCES) return std::nullopt;
  return SyncDirectory(parent);
}

FatalOr<std::unique_ptr<DirectoryLock>> DirectoryLock::Take(const std::string& directory) {
  const std::string path = LockPath(directory);
  int descriptor = open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  // Linux remounts a failing disk read-only, and `dump` must still save its records.
  if (descriptor < 0 && errno == EROFS) descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return ErrnoError("Cannot open", path);
  // The lock of flock belongs to this open file. So it also keeps out a second user in this
  // process, which the locks of fcntl do not.
  if (flock(descriptor, LOCK_EX | LOCK_NB) == 0) {
    return std::unique_ptr<DirectoryLock>(new DirectoryLock(descriptor));
  }
  FatalError error =
      errno == EWOULDBLOCK
          ? ConfigError(kLocked, absl::StrCat("Another process uses ", directory, "."))
          : ErrnoError("Cannot lock", path);
  close(descriptor);
  return error;
}

DirectoryLock::~DirectoryLock() { close(descriptor_); }

}  // namespace quorum::storage
