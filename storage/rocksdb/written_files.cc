#include "storage/rocksdb/written_files.h"

#include <utility>

namespace quorum::storage {

void WrittenFiles::NoteNewWal(const std::string& path) {
  File created{path, IdentityOfPath(path)};
  MutexLock lock(&mutex_);
  wal_ = std::move(created);
}

void WrittenFiles::NoteFirstRecord(const std::string& wal_path) {
  MutexLock lock(&mutex_);
  if (wal_.path == wal_path) wal_.has_record = true;
}

void WrittenFiles::NoteNewManifest(const std::string& path) {
  File created{path, IdentityOfPath(path), /*has_record=*/true};
  MutexLock lock(&mutex_);
  next_manifest_ = std::move(created);
}

void WrittenFiles::NoteInstalled() {
  MutexLock lock(&mutex_);
  manifest_ = next_manifest_;
}

WrittenFiles::File WrittenFiles::wal() const {
  MutexLock lock(&mutex_);
  return wal_;
}

WrittenFiles::File WrittenFiles::manifest() const {
  MutexLock lock(&mutex_);
  return manifest_;
}

WrittenFiles::File WrittenFiles::next_manifest() const {
  MutexLock lock(&mutex_);
  return next_manifest_;
}

}  // namespace quorum::storage
