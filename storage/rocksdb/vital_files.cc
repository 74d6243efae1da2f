#include "storage/rocksdb/vital_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>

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

bool IsLost(const WrittenFiles::File& file) {
  return file.IsDisplaced() || (file.has_record && BeginsWithNoRecord(file.path));
}

}  // namespace

// RocksDB may have retired a file after it was listed. The second look no longer lists it.
std::vector<std::string> VitalFiles::FindLost() const {
  const std::set<std::string> first = Look();
  if (first.empty()) return {};
  std::vector<std::string> lost;
  for (const std::string& path : Look()) {
    if (first.count(path) > 0) lost.push_back(path);
  }
  return lost;
}

std::set<std::string> VitalFiles::Look() const {
  const std::string folder = DatabasePath(directory_);
  std::set<std::string> lost;
  const std::string floor = FloorPath(directory_);
  if (IsGoneOrReplaced(floor, floor_) || IsGoneOrShorter(floor, AckedFloor::kFileSize)) {
    lost.insert(floor);
  }

  // An older WAL is needed only until the flush that is under way has ended.
  const WrittenFiles& written = database_.written_files();
  const WrittenFiles::File manifest = written.manifest();
  for (const WrittenFiles::File& file : {written.wal(), manifest}) {
    if (IsLost(file)) lost.insert(file.path);
  }

  const std::string current = folder + "/CURRENT";
  std::string name;
  std::ifstream(current) >> name;
  const std::string named = absl::StrCat(folder, "/", name);
  const bool misleads =
      !name.empty() && named != manifest.path && named != written.next_manifest().path;
  if (misleads || IsGoneOrShorter(current, 1)) lost.insert(current);

  std::vector<rocksdb::LiveFileMetaData> tables;
  database_.db()->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = absl::StrCat(folder, "/", table.relative_filename);
    if (IsGoneOrShorter(path, table.size)) lost.insert(path);
  }
  return lost;
}

}  // namespace quorum::storage
