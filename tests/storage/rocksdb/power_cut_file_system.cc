#include "tests/storage/rocksdb/power_cut_file_system.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

std::string ReadAll(const std::string& path) {
  std::string bytes(fs::file_size(path), '\0');
  std::ifstream(path, std::ios::binary)
      .read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
  return bytes;
}

void WriteAll(const std::string& path, const std::string& bytes) {
  std::ofstream(path, std::ios::binary) << bytes;
}

bool EndsWith(const std::string& text, const std::string& end) {
  return text.size() >= end.size() && text.compare(text.size() - end.size(), end.size(), end) == 0;
}

// RocksDB writes some paths with two slashes.
std::string Normal(const std::string& path) { return fs::path(path).lexically_normal().string(); }

std::string FileNameOf(const std::string& path) { return fs::path(path).filename().string(); }

std::string FolderOf(const std::string& path) { return fs::path(Normal(path)).parent_path(); }

class TrackedFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  TrackedFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path,
              PowerCutFileSystem* owner)
      : FSWritableFileOwnerWrapper(std::move(file)), path_(std::move(path)), owner_(*owner) {}

  using FSWritableFileOwnerWrapper::Append;
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus status = FSWritableFileOwnerWrapper::Append(data, options, debug);
    if (status.ok()) owner_.CountWrite(path_, {data.data(), data.size()});
    return status;
  }
  rocksdb::IOStatus Truncate(uint64_t size, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    owner_.CountTruncation(path_, size);
    return FSWritableFileOwnerWrapper::Truncate(size, options, debug);
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
    if (owner_.SyncFails(path_)) return rocksdb::IOStatus::NoSpace("injected sync failure");
    owner_.BeforeSync(path_);
    owner_.CountSync(path_);
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Fsync(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    return Sync(options, debug);
  }

 private:
  const std::string path_;
  PowerCutFileSystem& owner_;
};

class TrackedDirectory : public rocksdb::FSDirectoryWrapper {
 public:
  TrackedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, std::string path,
                   PowerCutFileSystem* owner)
      : FSDirectoryWrapper(std::move(directory)), path_(std::move(path)), owner_(*owner) {}

  rocksdb::IOStatus Fsync(const rocksdb::IOOptions&, rocksdb::IODebugContext*) override {
    owner_.BeforeSync(path_);
    owner_.CountDirectorySync(path_);
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus FsyncWithDirOptions(const rocksdb::IOOptions& options,
                                        rocksdb::IODebugContext* debug,
                                        const rocksdb::DirFsyncOptions&) override {
    return Fsync(options, debug);
  }

 private:
  const std::string path_;
  PowerCutFileSystem& owner_;
};

}  // namespace

PowerCutFileSystem::PowerCutFileSystem()
    : rocksdb::FileSystemWrapper(rocksdb::FileSystem::Default()) {}

std::string PowerCutFileSystem::File::Cached() const {
  std::string bytes = written;
  bytes.resize(size);
  return bytes;
}

std::string PowerCutFileSystem::File::Torn(Prng* prng) const {
  std::string bytes = Cached();
  if (bytes == synced) return bytes;
  const size_t larger = std::max(size, synced.size());
  std::string old = synced;
  old.resize(larger);
  bytes += old.substr(size);
  const size_t sector = prng->Below(4) == 0 ? 4096 : 512;
  std::vector<size_t> dirty;
  for (size_t at = 0; at < larger; at += sector) {
    if (bytes.compare(at, sector, old, at, sector) != 0) dirty.push_back(at);
  }
  // A single lost sector is the hardest case, because most of the write still looks whole.
  if (!dirty.empty() && prng->Below(2) == 0) dirty = {dirty[prng->Below(dirty.size())]};
  const uint64_t one_in = std::min<uint64_t>(dirty.size(), prng->Below(2) == 0 ? 2 : 8);
  for (const size_t at : dirty) {
    const size_t end = std::min(larger, at + sector);
    size_t from = prng->Below(one_in) == 0 ? at : end;
    for (const size_t call : write_ends) {
      if (at < call && call < end && prng->Below(2) == 0) from = call;
    }
    bytes.replace(from, end - from, old, from, end - from);
  }
  const size_t smaller = std::min(size, synced.size());
  const size_t between = std::max(smaller, prng->Below(larger + 1) / sector * sector);
  const size_t sizes[] = {size, size, size, size, synced.size(), between};
  bytes.resize(sizes[prng->Below(std::size(sizes))]);
  return bytes;
}

PowerCutFileSystem::Names& PowerCutFileSystem::ChangeNames(const std::string& path) {
  std::vector<Names>& history = directories_[FolderOf(path)];
  if (history.empty()) history.emplace_back();
  history.push_back(Names(history.back()));
  return history.back();
}

PowerCutFileSystem::File& PowerCutFileSystem::FileAt(const std::string& path) {
  const Names& names = directories_.at(FolderOf(path)).back();
  const auto named = names.find(FileNameOf(path));
  return files_[named != names.end() ? named->second : unlinked_.at(path)];
}

void PowerCutFileSystem::Adopt(const std::string& directory, bool killed) {
  MutexLock lock(&mutex_);
  Names names;
  for (const auto& entry : fs::directory_iterator(directory)) {
    const std::string bytes = ReadAll(entry.path());
    const bool unsynced = killed && entry.path().extension() == ".log";
    names[FileNameOf(entry.path())] = files_.size();
    files_.push_back(File{unsynced ? "" : bytes, bytes, bytes.size(), {}});
  }
  directories_[Normal(directory)] = {names};
}

void PowerCutFileSystem::CopyDurable(const std::string& directory, const std::string& target) {
  CHECK(fs::create_directories(target));
  MutexLock lock(&mutex_);
  for (const auto& [name, index] : directories_.at(Normal(directory)).front()) {
    WriteAll(target + "/" + name, files_[index].synced);
  }
}

void PowerCutFileSystem::CopyTorn(const std::string& directory, const std::string& target,
                                  Prng* prng) {
  CHECK(fs::create_directories(target));
  MutexLock lock(&mutex_);
  const std::vector<Names>& history = directories_.at(Normal(directory));
  const size_t survivor = prng->Below(2) == 0 ? history.size() - 1 : prng->Below(history.size());
  for (const auto& [name, index] : history[survivor]) {
    WriteAll(target + "/" + name, files_[index].Torn(prng));
  }
}

void PowerCutFileSystem::CopyCached(const std::string& directory, const std::string& target,
                                    PowerCutFileSystem* heir) {
  CHECK(fs::create_directories(target));
  std::vector<Names> history;
  std::vector<File> files;
  {
    MutexLock lock(&mutex_);
    history = directories_.at(Normal(directory));
    files.resize(files_.size());
    for (const Names& names : history) {
      for (const auto& [name, index] : names) files[index] = files_[index];
    }
  }
  for (const auto& [name, index] : history.back()) {
    WriteAll(target + "/" + name, files[index].Cached());
  }
  MutexLock lock(&heir->mutex_);
  heir->files_ = std::move(files);
  heir->directories_ = {{Normal(target), std::move(history)}};
}

bool PowerCutFileSystem::SyncFails(const std::string& path) const {
  if (EndsWith(path, ".log")) return fail_wal_syncs_;
  if (EndsWith(path, ".sst") || EndsWith(path, ".blob")) return fail_table_syncs_;
  return false;
}

void PowerCutFileSystem::HoldWalSyncs(bool hold) {
  MutexLock lock(&mutex_);
  held_ = hold;
  released_.NotifyAll();
}

void PowerCutFileSystem::SetObserver(std::function<void()> observer) {
  observer_ = std::move(observer);
}

void PowerCutFileSystem::SetObserverBefore(std::function<void()> observer) {
  observer_before_ = std::move(observer);
}

void PowerCutFileSystem::SetWriteObserver(std::function<void()> observer) {
  write_observer_ = std::move(observer);
}

void PowerCutFileSystem::BeforeSync(const std::string& path) {
  if (observer_before_) observer_before_();
  if (!EndsWith(path, ".log")) return;
  MutexLock lock(&mutex_);
  while (held_) released_.Wait(&mutex_);
}

void PowerCutFileSystem::CountWrite(const std::string& path, absl::string_view bytes) {
  if (write_observer_) write_observer_();
  MutexLock lock(&mutex_);
  File& file = FileAt(path);
  file.written.append(bytes.data(), bytes.size());
  std::error_code unlinked;
  const size_t size = fs::file_size(path, unlinked);
  file.size = unlinked ? std::max(file.size, file.written.size()) : size;
  file.write_ends.push_back(file.written.size());
}

void PowerCutFileSystem::CountTruncation(const std::string& path, uint64_t size) {
  MutexLock lock(&mutex_);
  File& file = FileAt(path);
  file.written.resize(size);
  file.size = size;
}

void PowerCutFileSystem::CountSync(const std::string& path) {
  {
    MutexLock lock(&mutex_);
    File& file = FileAt(path);
    file.synced = file.Cached();
    file.write_ends.clear();
  }
  if (observer_) observer_();
}

void PowerCutFileSystem::CountDirectorySync(const std::string& directory) {
  {
    MutexLock lock(&mutex_);
    std::vector<Names>& history = directories_[directory];
    if (!history.empty()) history.erase(history.begin(), history.end() - 1);
  }
  if (observer_) observer_();
}

rocksdb::IOStatus PowerCutFileSystem::NewWritableFile(
    const std::string& path, const rocksdb::FileOptions& options,
    std::unique_ptr<rocksdb::FSWritableFile>* file, rocksdb::IODebugContext* debug) {
  std::unique_ptr<rocksdb::FSWritableFile> inner;
  const rocksdb::IOStatus status = target()->NewWritableFile(path, options, &inner, debug);
  if (!status.ok()) return status;
  MutexLock lock(&mutex_);
  ChangeNames(path)[FileNameOf(path)] = files_.size();
  files_.emplace_back();
  *file = std::make_unique<TrackedFile>(std::move(inner), Normal(path), this);
  return status;
}

rocksdb::IOStatus PowerCutFileSystem::ReopenWritableFile(
    const std::string& path, const rocksdb::FileOptions& options,
    std::unique_ptr<rocksdb::FSWritableFile>* file, rocksdb::IODebugContext* debug) {
  const bool known = [&] {
    MutexLock lock(&mutex_);
    return directories_.count(FolderOf(path)) > 0;
  }();
  // Another file system has formatted this directory.
  if (!known) Adopt(FolderOf(path), /*killed=*/false);
  rocksdb::IOStatus status = target()->ReopenWritableFile(path, options, file, debug);
  if (status.ok()) *file = std::make_unique<TrackedFile>(std::move(*file), Normal(path), this);
  return status;
}

rocksdb::IOStatus PowerCutFileSystem::NewDirectory(const std::string& directory,
                                                   const rocksdb::IOOptions& options,
                                                   std::unique_ptr<rocksdb::FSDirectory>* result,
                                                   rocksdb::IODebugContext* debug) {
  std::unique_ptr<rocksdb::FSDirectory> inner;
  const rocksdb::IOStatus status = target()->NewDirectory(directory, options, &inner, debug);
  if (!status.ok()) return status;
  *result = std::make_unique<TrackedDirectory>(std::move(inner), Normal(directory), this);
  return status;
}

rocksdb::IOStatus PowerCutFileSystem::DeleteFile(const std::string& path,
                                                 const rocksdb::IOOptions& options,
                                                 rocksdb::IODebugContext* debug) {
  MutexLock lock(&mutex_);
  if (const auto name = ChangeNames(path).extract(FileNameOf(path))) {
    unlinked_[Normal(path)] = name.mapped();
  }
  return target()->DeleteFile(path, options, debug);
}

rocksdb::IOStatus PowerCutFileSystem::RenameFile(const std::string& source,
                                                 const std::string& target_path,
                                                 const rocksdb::IOOptions& options,
                                                 rocksdb::IODebugContext* debug) {
  MutexLock lock(&mutex_);
  const rocksdb::IOStatus status = target()->RenameFile(source, target_path, options, debug);
  if (!status.ok()) return status;
  Names& names = ChangeNames(source);
  if (auto moved = names.extract(FileNameOf(source)))
    names[FileNameOf(target_path)] = moved.mapped();
  return status;
}

}  // namespace quorum::storage
