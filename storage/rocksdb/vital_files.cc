#include "storage/rocksdb/vital_files.h"

#include <fcntl.h>
#include <rocksdb/transaction_log.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/directory/acked_floor.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {
namespace {

// The next write to a file that was truncated leaves a hole at its beginning.
bool BeginsWithNoRecord(const std::string& path) {
  const OpenFile file(path, O_RDONLY);
  uint64_t header = 0;
  return file.descriptor >= 0 && pread(file.descriptor, &header, sizeof(header), 0) >= 0 &&
         header == 0;
}

bool IsGoneOrShorter(const std::string& path, uint64_t size) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0) return errno == ENOENT;
  return static_cast<uint64_t>(info.st_size) < size;
}

// RocksDB names a WAL that it cannot find only in its error.
std::string CurrentWalPath(rocksdb::DB* db, const std::string& folder) {
  std::unique_ptr<rocksdb::WalFile> wal;
  const rocksdb::Status found = db->GetCurrentWalFile(&wal);
  if (found.ok()) return folder + wal->PathName();
  const std::string error = found.ToString();
  const size_t suffix = error.rfind(".log");
  const size_t slash = error.rfind('/', suffix);
  if (suffix == std::string::npos || slash == std::string::npos) return "";
  return absl::StrCat(folder, error.substr(slash, suffix - slash), ".log");
}

}  // namespace

VitalFiles::VitalFiles(std::string directory, const RocksDatabase* database)
    : directory_(std::move(directory)), database_(*database) {
  Look();
}

// RocksDB may have retired a file after it was listed. The second look no longer lists it.
std::vector<std::string> VitalFiles::FindLost() {
  const std::set<std::string> first = Look();
  if (first.empty()) return {};
  std::vector<std::string> lost;
  for (const std::string& path : Look()) {
    if (first.count(path) > 0) lost.push_back(path);
  }
  return lost;
}

std::set<std::string> VitalFiles::Look() {
  rocksdb::DB* const db = database_.db();
  const std::string folder = DatabasePath(directory_);
  std::set<std::string> lost;
  std::map<std::string, uint64_t> known = std::exchange(inodes_, {});
  const auto check_open_file = [&](const std::string& path, bool has_records) {
    inodes_.insert(known.extract(path));
    struct stat info;
    if (stat(path.c_str(), &info) != 0) {
      if (errno == ENOENT) lost.insert(path);
    } else if (inodes_.emplace(path, info.st_ino).first->second != info.st_ino ||
               (has_records && BeginsWithNoRecord(path))) {
      lost.insert(path);
    }
  };
  check_open_file(FloorPath(directory_), /*has_records=*/false);
  if (IsGoneOrShorter(FloorPath(directory_), AckedFloor::kFileSize)) {
    lost.insert(FloorPath(directory_));
  }

  // An older WAL is needed only until the flush that is under way has ended.
  const std::string wal = CurrentWalPath(db, folder);
  if (!wal.empty()) check_open_file(wal, database_.written_wal().Is(wal));

  const std::string current = folder + "/CURRENT";
  if (IsGoneOrShorter(current, 1)) lost.insert(current);
  std::string manifest;
  std::ifstream(current) >> manifest;
  if (!manifest.empty()) check_open_file(absl::StrCat(folder, "/", manifest), /*has_records=*/true);

  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = absl::StrCat(folder, "/", table.relative_filename);
    if (IsGoneOrShorter(path, table.size)) lost.insert(path);
  }
  return lost;
}

}  // namespace quorum::storage
