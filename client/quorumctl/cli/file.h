// File: a local file or folder, for snapshots and backups. Each error names the path and the
// reason.
//
// Thread: one at a time.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "client/error.h"
#include "client/upload.h"

namespace quorum::client::quorumctl {

class File {
 public:
  enum class Mode {
    // An existing regular file.
    kRead,
    // A regular file, which is made if it is missing. Its content stays.
    kWrite,
    // As kWrite, for the data of users: only the owner gets access, with any umask.
    kWritePrivate,
    // An existing folder, for Sync and Lock.
    kFolder,
  };

  static Result<File> Open(const std::string& path, Mode mode);
  File(File&& other) noexcept;
  File& operator=(File&&) = delete;
  ~File();

  [[nodiscard]] std::optional<Error> Append(absl::string_view bytes);
  [[nodiscard]] std::optional<Error> Truncate(uint64_t size);
  [[nodiscard]] std::optional<Error> Sync() const;
  // Syncs the file, renames it to `path` in the same folder, and syncs the folder.
  [[nodiscard]] std::optional<Error> Publish(const std::string& path) const;
  // Fails if another process has the lock. The lock ends with this object.
  [[nodiscard]] std::optional<Error> Lock() const;
  // Takes a lock that excludes only Lock. Returns false if another process has that one.
  [[nodiscard]] bool LockShared() const;

  // Returns exactly `count` bytes.
  Result<std::string> Read(uint64_t position, size_t count) const;
  // Gives all bytes to `take`, in pieces.
  [[nodiscard]] std::optional<Error> Scan(const std::function<void(absl::string_view)>& take) const;
  // The file must outlive the source, and must not be moved.
  UploadSource AsSource() const;
  uint64_t size() const { return size_; }

 private:
  File(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}

  const std::string path_;
  int descriptor_;
  uint64_t size_ = 0;
};

// "cannot VERB PATH: WHY". Without `why`, errno gives the reason.
Error Cannot(const char* verb, const std::string& path, const std::string& why = "");
// Whether such an error is for lack of space or of quota.
bool IsVolumeFull(const Error& error);

// Makes the folder and its missing parents, durably and only for the owner. A folder that exists
// stays as it is.
[[nodiscard]] std::optional<Error> MakeFolder(const std::string& path);
[[nodiscard]] std::optional<Error> SyncFolder(const std::string& path);

// Makes the folder if it is missing, opens it, and locks it.
Result<File> LockFolder(const std::string& path);

// Gives the file `existing` the second name `path`. Returns false if the file system cannot do
// that, or if anybody but this user has access to the file.
[[nodiscard]] bool LinkPrivateFile(const std::string& existing, const std::string& path);

// Gives `path` this content in one step, durably.
[[nodiscard]] std::optional<Error> ReplaceFile(const std::string& path, absl::string_view content,
                                               File::Mode mode);

// Succeeds if the file is missing.
[[nodiscard]] std::optional<Error> RemoveFile(const std::string& path);

}  // namespace quorum::client::quorumctl
