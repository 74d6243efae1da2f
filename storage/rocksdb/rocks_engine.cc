#include "storage/rocksdb/rocks_engine.h"

#include <fcntl.h>

#include <cerrno>
#include <filesystem>

#include "absl/strings/match.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/rocksdb/rocks_database.h"

namespace quorum::storage {

bool RocksEngine::Exists(const std::string& path) const { return FileExists(path + "/CURRENT"); }

std::optional<FatalError> RocksEngine::CheckAccess(const std::string& path) const {
  if (auto error = CheckReadable(path)) return error;
  if (auto error = CheckReadable(path + "/CURRENT")) return error;
  std::error_code failure;
  for (std::filesystem::directory_iterator file(path, failure), end; !failure && file != end;
       file.increment(failure)) {
    const std::string name = file->path().filename();
    if (!absl::StartsWith(name, "MANIFEST-") && !absl::EndsWith(name, ".log") &&
        !absl::EndsWith(name, ".sst") && !absl::EndsWith(name, ".blob")) {
      continue;
    }
    // EIO is a lost sector, which may concern only some replicas.
    const OpenFile opened(file->path(), O_RDONLY | O_NONBLOCK);
    if (opened.descriptor < 0 && errno != ENOENT && errno != EIO) {
      return ErrnoError("Cannot read", file->path());
    }
  }
  return std::nullopt;
}

FatalOr<std::unique_ptr<Database>> RocksEngine::Create(const std::string& path) const {
  return RocksDatabase::Create(path, tuning_, DieOf);
}

FatalOr<std::unique_ptr<Database>> RocksEngine::OpenReadOnly(const std::string& path) const {
  ASSIGN_OR_RETURN(auto opened, RocksDatabase::OpenReadOnly(path, tuning_));
  if (whole_sizes_ != nullptr) *whole_sizes_ = opened->whole_sizes();
  return opened;
}

FatalOr<std::unique_ptr<Database>> RocksEngine::Salvage(const std::string& path) const {
  return RocksDatabase::Salvage(path, tuning_);
}

}  // namespace quorum::storage
