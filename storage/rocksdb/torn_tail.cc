// Recognises an unfinished last write. A log file consists of records with checksums. All whole
// records from the start of the file are kept; the question is whether the broken rest was ever
// acknowledged.
//
// Disks write whole sectors. So after a power cut each sector of the unfinished write is either
// complete or still zero, and at least one is zero. Damage such as a flipped bit usually leaves no
// sector of zeros. In a WAL there is a second sign: each record is synced before the next one is
// written. So if a whole record follows the broken one, the broken one was synced, and this is
// damage.

#include "storage/rocksdb/torn_tail.h"

#include <fcntl.h>
#include <rocksdb/file_system.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "service/base/crc32c.h"
#include "service/base/little_endian.h"
#include "storage/directory/data_directory.h"

namespace quorum::storage {
namespace {

// RocksDB's log files consist of blocks. A record is stored as one or more fragments, each with a
// header of checksum (4 bytes), length (2) and type (1). A fragment never crosses the border of a
// block.
constexpr size_t kBlockSize = 32'768;
constexpr size_t kHeaderSize = 7;
constexpr char kFull = 1;
constexpr char kFirst = 2;
constexpr char kMiddle = 3;
constexpr char kLast = 4;

// The smallest sector size of disks. Larger sectors consist of several of these.
constexpr size_t kSectorSize = 512;

// RocksDB does not store the plain CRC-32C but this function of it.
uint32_t Checksum(absl::string_view checked) {
  const uint32_t crc = Crc32c(checked);
  return ((crc >> 15) | (crc << 17)) + 0xa282ead8;
}

// The size of the whole fragment that starts at `at`; 0 if there is none.
size_t FragmentSize(absl::string_view bytes, size_t at) {
  const size_t block_end = std::min(bytes.size(), at - at % kBlockSize + kBlockSize);
  const absl::string_view rest = bytes.substr(at, block_end - at);
  if (rest.size() < kHeaderSize || rest[6] < kFull || rest[6] > kLast) return 0;
  const size_t size = kHeaderSize + ReadLittleEndian(rest.substr(4, 2));
  if (size > rest.size()) return 0;
  const bool whole = ReadLittleEndian(rest.substr(0, 4)) == Checksum(rest.substr(6, size - 6));
  return whole ? size : 0;
}

// How far a log file is whole.
struct WholePart {
  // The end of the last record before the first broken one.
  size_t records_end = 0;
  // The beginning of the first broken fragment; at least the size of the file if there is none.
  size_t broken_at = 0;
};

WholePart WholePartOf(absl::string_view bytes) {
  size_t end = 0;
  size_t at = 0;
  for (bool inside = false; at < bytes.size();) {
    const size_t left_in_block = kBlockSize - at % kBlockSize;
    if (left_in_block < kHeaderSize) {
      at += left_in_block;
      continue;
    }
    const size_t size = FragmentSize(bytes, at);
    if (size == 0) break;
    const char type = bytes[at + 6];
    const bool starts = type == kFull || type == kFirst;
    if (starts == inside) break;
    at += size;
    inside = type == kFirst || type == kMiddle;
    if (!inside) end = at;
  }
  return {end, at};
}

// Whether the bytes from `from` on contain a sector of zeros. Of the first sector only the part
// after `from` counts, because an earlier write has filled the rest.
bool LacksASector(absl::string_view bytes, size_t from) {
  while (from < bytes.size()) {
    const size_t end = std::min(bytes.size(), from - from % kSectorSize + kSectorSize);
    const absl::string_view sector = bytes.substr(from, end - from);
    if (sector.find_first_not_of('\0') == absl::string_view::npos) return true;
    from = end;
  }
  return false;
}

// Whether a whole record, or the whole first fragment of one, follows after `from`. Lengths before
// it may be damaged, so each position is tried.
bool RecordStartsBehind(absl::string_view bytes, size_t from) {
  for (size_t at = from + 1; at + kHeaderSize <= bytes.size(); ++at) {
    const char type = bytes[at + 6];
    if ((type == kFull || type == kFirst) && FragmentSize(bytes, at) > 0) return true;
  }
  return false;
}

void AddTornTail(rocksdb::Env* env, LogKind kind, const std::string& path, const std::string& name,
                 TornTails* tails) {
  std::string bytes;
  if (!rocksdb::ReadFileToString(env, path + "/" + name, &bytes).ok()) return;
  const std::optional<uint64_t> size = FindTornTail(kind, bytes);
  if (size.has_value()) tails->emplace(name, *size);
}

// The number in the name of a WAL, such as 000012.log; absent for other files.
std::optional<uint64_t> NumberOfWal(absl::string_view name) {
  uint64_t number = 0;
  const bool is_wal =
      absl::EndsWith(name, ".log") && absl::SimpleAtoi(name.substr(0, name.size() - 4), &number);
  return is_wal ? std::optional(number) : std::nullopt;
}

std::optional<std::string> CurrentManifest(rocksdb::Env* env, const std::string& path) {
  std::string name;
  const bool found = rocksdb::ReadFileToString(env, path + "/CURRENT", &name).ok();
  if (!found || !absl::EndsWith(name, "\n")) return std::nullopt;
  name.pop_back();
  return name;
}

// Reads a file as if it ended after `size` bytes.
class CutFile : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  CutFile(std::unique_ptr<rocksdb::FSSequentialFile> file, uint64_t size)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(size) {}

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    const size_t wanted = std::min<uint64_t>(size, left_);
    const rocksdb::IOStatus status =
        FSSequentialFileOwnerWrapper::Read(wanted, options, result, scratch, debug);
    left_ -= std::min<uint64_t>(left_, result->size());
    return status;
  }
  rocksdb::IOStatus Skip(uint64_t size) override {
    const uint64_t skipped = std::min(size, left_);
    left_ -= skipped;
    return FSSequentialFileOwnerWrapper::Skip(skipped);
  }

 private:
  uint64_t left_;
};

class CutFileSystem : public rocksdb::FileSystemWrapper {
 public:
  CutFileSystem(std::shared_ptr<rocksdb::FileSystem> files, TornTails tails)
      : FileSystemWrapper(std::move(files)), tails_(std::move(tails)) {}

  const char* Name() const override { return "CutFileSystem"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus status = target()->NewSequentialFile(path, options, file, debug);
    const auto torn = tails_.find(path.substr(path.rfind('/') + 1));
    if (status.ok() && torn != tails_.end()) {
      *file = std::make_unique<CutFile>(std::move(*file), torn->second);
    }
    return status;
  }

 private:
  const TornTails tails_;
};

}  // namespace

std::optional<uint64_t> FindTornTail(LogKind kind, absl::string_view bytes) {
  const size_t end = WholePartOf(bytes).records_end;
  if (end == bytes.size() || !LacksASector(bytes, end)) return std::nullopt;
  if (kind == LogKind::kWal && RecordStartsBehind(bytes, end)) return std::nullopt;
  return end;
}

TornTails FindTornTails(rocksdb::Env* env, const std::string& path) {
  TornTails tails;
  std::vector<std::string> names;
  if (!env->GetChildren(path, &names).ok()) return tails;
  std::optional<uint64_t> newest;
  std::string newest_name;
  for (const std::string& name : names) {
    const std::optional<uint64_t> number = NumberOfWal(name);
    if (!number.has_value() || (newest.has_value() && *number < *newest)) continue;
    newest = number;
    newest_name = name;
  }
  if (newest.has_value()) AddTornTail(env, LogKind::kWal, path, newest_name, &tails);

  if (const std::optional<std::string> manifest = CurrentManifest(env, path)) {
    AddTornTail(env, LogKind::kManifest, path, *manifest, &tails);
  }
  return tails;
}

std::optional<FatalError> CheckFragmentTypes(rocksdb::Env* env, const std::string& path) {
  std::vector<std::string> names;
  // RocksDB reports a folder or a file that cannot be read.
  if (!env->GetChildren(path, &names).ok()) return std::nullopt;
  const std::optional<std::string> manifest = CurrentManifest(env, path);
  for (const std::string& name : names) {
    if (!NumberOfWal(name).has_value() && name != manifest) continue;
    std::string bytes;
    if (!rocksdb::ReadFileToString(env, path + "/" + name, &bytes).ok()) continue;
    const size_t at = WholePartOf(bytes).broken_at;
    if (at + kHeaderSize <= bytes.size() && static_cast<uint8_t>(bytes[at + 6]) > kLast) {
      return ErrorOfStatus(absl::DataLossError(
          absl::StrCat("the file ", name, " has a record of an unknown type at byte ", at)));
    }
  }
  return std::nullopt;
}

std::unique_ptr<rocksdb::Env> WithoutTornTails(rocksdb::Env* env, TornTails tails) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<CutFileSystem>(env->GetFileSystem(), std::move(tails)));
}

std::optional<FatalError> CutTornTails(const std::string& path, const TornTails& tails) {
  for (const auto& [name, size] : tails) {
    const std::string file = path + "/" + name;
    const int descriptor = open(file.c_str(), O_WRONLY | O_CLOEXEC);
    if (descriptor < 0) return ErrnoError("Cannot open", file);
    std::optional<FatalError> error;
    if (ftruncate(descriptor, static_cast<off_t>(size)) != 0 || fsync(descriptor) != 0) {
      error = ErrnoError("Cannot cut the unfinished last write off", file);
    }
    close(descriptor);
    if (error.has_value()) return error;
  }
  return std::nullopt;
}

}  // namespace quorum::storage
