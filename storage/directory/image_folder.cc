#include "storage/directory/image_folder.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <map>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {

namespace {

// The error of the last system call. EIO is how a disk reports a lost sector.
absl::Status Failure(absl::string_view action, const std::string& path, bool reading = false) {
  const int code = errno;
  const std::string text = absl::StrCat(action, " ", path, ": ", std::strerror(code), ".");
  if (code == ENOSPC || code == EDQUOT) return absl::ResourceExhaustedError(text);
  if (reading && (code == ENOENT || code == EIO)) return absl::DataLossError(text);
  return absl::UnavailableError(text);
}

}  // namespace

ImageFolder::ImageFolder(const std::string& directory)
    : directory_(directory), folder_(directory + "/images") {}

absl::StatusOr<std::map<std::string, uint64_t>> ImageFolder::List() const {
  std::map<std::string, uint64_t> sizes;
  const std::unique_ptr<DIR, int (*)(DIR*)> listing(opendir(folder_.c_str()), closedir);
  if (listing == nullptr) {
    if (errno == ENOENT) return sizes;
    return Failure("Cannot list", folder_);
  }
  // An incomplete list must be an error, because the images of unlisted files are given up.
  for (errno = 0; const dirent* entry = readdir(listing.get()); errno = 0) {
    if (!absl::EndsWith(entry->d_name, ".image")) continue;
    const std::string path = PathOf(entry->d_name);
    struct stat info;
    if (stat(path.c_str(), &info) != 0) return Failure("Cannot examine", path);
    sizes[entry->d_name] = static_cast<uint64_t>(info.st_size);
  }
  if (errno != 0) return Failure("Cannot list", folder_);
  return sizes;
}

absl::StatusOr<std::string> ImageFolder::Read(const std::string& name, uint64_t position,
                                              size_t size) const {
  const std::string path = PathOf(name);
  const OpenFile file(path, O_RDONLY);
  if (file.descriptor < 0) return Failure("Cannot open", path, /*reading=*/true);
  std::string bytes(size, '\0');
  for (size_t done = 0; done < size;) {
    const ssize_t count =
        pread(file.descriptor, &bytes[done], size - done, static_cast<off_t>(position + done));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return Failure("Cannot read", path, /*reading=*/true);
    if (count == 0) return absl::DataLossError(absl::StrCat("The file ", path, " is too short."));
    done += static_cast<size_t>(count);
  }
  return bytes;
}

absl::Status ImageFolder::Write(const std::string& name, uint64_t position,
                                absl::string_view bytes) {
  if (position == 0) {
    if (auto error = MakeDirectory(folder_)) return absl::UnavailableError(error->message);
  }
  const std::string path = PathOf(name);
  const OpenFile file(path, position == 0 ? O_WRONLY | O_CREAT : O_WRONLY);
  if (file.descriptor < 0) return Failure("Cannot open", path);
  if (!WriteAll(file.descriptor, bytes, position)) return Failure("Cannot write", path);
  // The bytes reach the disk before the file is closed. Linux may forget an error of a later
  // write-back while nobody has the file open. Also, few bytes then wait in front of a log's sync.
  constexpr unsigned kWriteAndWait =
      SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  if (sync_file_range(file.descriptor, 0, 0, kWriteAndWait) != 0 && errno != ENOSYS) {
    return Failure("Cannot write", path);
  }
  return absl::OkStatus();
}

absl::Status ImageFolder::Sync(const std::string& name) {
  const std::string path = PathOf(name);
  const OpenFile file(path, O_WRONLY);
  if (file.descriptor < 0 || fdatasync(file.descriptor) != 0) return Failure("Cannot fsync", path);
  if (auto error = SyncDirectory(folder_)) return absl::UnavailableError(error->message);
  if (folder_synced_) return absl::OkStatus();
  // Another thread or an earlier process may have made the folder and not synced its name.
  if (auto error = SyncDirectory(directory_)) return absl::UnavailableError(error->message);
  folder_synced_ = true;
  return absl::OkStatus();
}

void ImageFolder::Remove(const std::string& name) {
  if (keeps_files_()) return;
  const std::string path = PathOf(name);
  if (unlink(path.c_str()) == 0 || errno == ENOENT) return;
  const absl::Status failure = Failure("Cannot remove", path);
  LOG(WARNING) << failure.message() << " The next start tries again.";
}

uint64_t ImageFolder::Room() const {
  const auto space = ReadDiskSpace(directory_);
  // A write then names the real fault, such as a directory that is gone.
  if (!space.has_value()) return UINT64_MAX;
  return space->free - std::min(space->free, keep_free_.load());
}

}  // namespace quorum::storage
