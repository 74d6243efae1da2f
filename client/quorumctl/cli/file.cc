#include "client/quorumctl/cli/file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorum::client::quorumctl {

namespace {

constexpr uint64_t kPieceBytes = uint64_t{1} << 20;
constexpr mode_t kAccessOfOthers = S_IRWXG | S_IRWXO;

std::optional<Error> SyncParent(const std::filesystem::path& path) {
  return SyncFolder(path.has_parent_path() ? path.parent_path().string() : ".");
}

}  // namespace

Error Cannot(const char* verb, const std::string& path, const std::string& why) {
  return ClientError(
      google::rpc::FAILED_PRECONDITION,
      absl::StrCat("cannot ", verb, " ", path, ": ", why.empty() ? std::strerror(errno) : why));
}

bool IsVolumeFull(const Error& error) {
  return error.origin != Error::Origin::kServer &&
         (absl::EndsWith(error.message, std::strerror(ENOSPC)) ||
          absl::EndsWith(error.message, std::strerror(EDQUOT)));
}

Result<File> File::Open(const std::string& path, Mode mode) {
  // Without O_NONBLOCK, opening a named pipe would wait for its other end.
  int flags = O_CLOEXEC | O_NONBLOCK;
  const bool hidden = mode == Mode::kWritePrivate;
  flags |= hidden || mode == Mode::kWrite ? O_RDWR | O_CREAT | O_NOFOLLOW : O_RDONLY;
  if (mode == Mode::kFolder) flags |= O_DIRECTORY;
  File file(path, open(path.c_str(), flags, hidden ? 0600 : 0666));
  struct stat facts = {};
  if (file.descriptor_ < 0 || fstat(file.descriptor_, &facts) != 0) return Cannot("open", path);
  if (mode != Mode::kFolder && !S_ISREG(facts.st_mode)) {
    return Cannot("open", path, "it is not a regular file");
  }
  // The file may have existed before. Some file systems have no modes, so a failure is
  // ignored.
  if (hidden && (facts.st_mode & kAccessOfOthers) != 0) fchmod(file.descriptor_, 0600);
  file.size_ = static_cast<uint64_t>(facts.st_size);
  return Result<File>(std::move(file));
}

File::File(File&& other) noexcept
    : path_(other.path_), descriptor_(std::exchange(other.descriptor_, -1)), size_(other.size_) {}

File::~File() {
  if (descriptor_ >= 0) close(descriptor_);
}

std::optional<Error> File::Append(absl::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written =
        pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(size_));
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return Cannot("write", path_);
    bytes.remove_prefix(static_cast<size_t>(written));
    size_ += static_cast<uint64_t>(written);
  }
  return std::nullopt;
}

std::optional<Error> File::Truncate(uint64_t size) {
  if (ftruncate(descriptor_, static_cast<off_t>(size)) != 0) return Cannot("truncate", path_);
  size_ = size;
  return std::nullopt;
}

std::optional<Error> File::Sync() const {
  if (fsync(descriptor_) != 0) return Cannot("fsync", path_);
  return std::nullopt;
}

std::optional<Error> File::Publish(const std::string& path) const {
  struct stat facts = {};
  // The rename would also replace a device or a link, such as /dev/stdout.
  if (lstat(path.c_str(), &facts) == 0 && !S_ISREG(facts.st_mode)) {
    return Cannot("replace", path, "it is not a regular file");
  }
  if (auto error = Sync()) return error;
  if (std::rename(path_.c_str(), path.c_str()) != 0) return Cannot("write", path);
  return SyncParent(path);
}

std::optional<Error> File::Lock() const {
  // Some network file systems have no locks. That must not prevent a backup.
  if (flock(descriptor_, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return std::nullopt;
  return Cannot("lock", path_, "another command is using it");
}

bool File::LockShared() const {
  return flock(descriptor_, LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK;
}

Result<std::string> File::Read(uint64_t position, size_t count) const {
  std::string bytes(count, '\0');
  for (size_t done = 0; done < count;) {
    const ssize_t got =
        pread(descriptor_, bytes.data() + done, count - done, static_cast<off_t>(position + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return Cannot("read", path_);
    if (got == 0) return Cannot("read", path_, "it was truncated while being read");
    done += static_cast<size_t>(got);
  }
  return bytes;
}

std::optional<Error> File::Scan(const std::function<void(absl::string_view)>& take) const {
  for (uint64_t position = 0; position < size_; position += kPieceBytes) {
    const Result<std::string> piece = Read(position, std::min(kPieceBytes, size_ - position));
    if (!piece.ok()) return piece.error();
    take(piece.value());
  }
  return std::nullopt;
}

UploadSource File::AsSource() const {
  return {size_, [this](uint64_t position, size_t count) { return Read(position, count); }};
}

std::optional<Error> MakeFolder(const std::string& path) {
  std::filesystem::path made;
  for (const std::filesystem::path& part : std::filesystem::path(path)) {
    made /= part;
    if (mkdir(made.c_str(), 0700) == 0) {
      if (auto error = SyncParent(made)) return error;
    } else if (errno != EEXIST) {
      return Cannot("create the directory", made.string());
    }
  }
  return std::nullopt;
}

std::optional<Error> SyncFolder(const std::string& path) {
  const Result<File> folder = File::Open(path, File::Mode::kFolder);
  return folder.ok() ? folder.value().Sync() : folder.error();
}

Result<File> LockFolder(const std::string& path) {
  if (auto error = MakeFolder(path)) return *error;
  Result<File> folder = File::Open(path, File::Mode::kFolder);
  if (auto error = folder.ok() ? folder.value().Lock() : std::nullopt) return *error;
  return folder;
}

bool LinkPrivateFile(const std::string& existing, const std::string& path) {
  struct stat facts = {};
  return stat(existing.c_str(), &facts) == 0 && facts.st_uid == geteuid() &&
         (facts.st_mode & kAccessOfOthers) == 0 &&
         linkat(AT_FDCWD, existing.c_str(), AT_FDCWD, path.c_str(), AT_SYMLINK_FOLLOW) == 0;
}

std::optional<Error> ReplaceFile(const std::string& path, absl::string_view content,
                                 File::Mode mode) {
  const std::string partial = path + ".partial";
  Result<File> file = File::Open(partial, mode);
  if (!file.ok()) return file.error();
  std::optional<Error> error = file.value().Truncate(0);
  if (!error.has_value()) error = file.value().Append(content);
  if (!error.has_value()) error = file.value().Publish(path);
  if (error.has_value()) unlink(partial.c_str());
  return error;
}

std::optional<Error> RemoveFile(const std::string& path) {
  if (unlink(path.c_str()) != 0 && errno != ENOENT) return Cannot("remove", path);
  return std::nullopt;
}

}  // namespace quorum::client::quorumctl
