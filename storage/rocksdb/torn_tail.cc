// Recognises an unfinished last write. A log file consists of records with checksums. All whole
// records from the start of the file are kept; the question is whether the broken rest was ever
// acknowledged.
//
// Zeros follow the last record of a WAL (prepared_wal.h), so only the first broken fragment tells.
// An unfinished write has left one of two signs in it:
//
// 1. The write breaks off: the file ends inside the fragment, or has only zeros from there on.
// 2. A sector of the fragment is still zero. Disks write whole sectors, but in any order.
//
// A record may hold zeros of its own, so damage can show these signs too. Two findings overrule
// them. If one changed bit makes the record whole, that bit has flipped. And in a WAL each record
// is synced before the next one is written, so a whole record behind a missing sector is damage.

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

// The CRC-32C that the header at the start of `fragment` names. RocksDB stores it rotated and with
// a constant added.
uint32_t NamedCrc(absl::string_view fragment) {
  const uint32_t rotated =
      static_cast<uint32_t>(ReadLittleEndian(fragment.substr(0, 4))) - 0xa282ead8;
  return (rotated >> 17) | (rotated << 15);
}

// The end of the fragment at `at` according to its header, which may be damaged or incomplete.
size_t NamedEnd(absl::string_view bytes, size_t at) {
  if (at + kHeaderSize > bytes.size()) return at + kHeaderSize;
  return at + kHeaderSize + ReadLittleEndian(bytes.substr(at + 4, 2));
}

// Also true if `from` lies behind the end.
bool IsBlank(absl::string_view bytes, size_t from) {
  return bytes.find_first_not_of('\0', from) == absl::string_view::npos;
}

// The size of the whole fragment that starts at `at`; 0 if there is none.
size_t FragmentSize(absl::string_view bytes, size_t at) {
  const size_t block_end = std::min(bytes.size(), at - at % kBlockSize + kBlockSize);
  const absl::string_view rest = bytes.substr(at, block_end - at);
  if (rest.size() < kHeaderSize || rest[6] < kFull || rest[6] > kLast) return 0;
  const size_t size = kHeaderSize + ReadLittleEndian(rest.substr(4, 2));
  if (size > rest.size()) return 0;
  return NamedCrc(rest) == Crc32c(rest.substr(6, size - 6)) ? size : 0;
}

// How far a log file is whole.
struct WholePart {
  // The end of the last record before the first broken one.
  size_t records_end = 0;
  // The beginning of the first broken fragment; at least the size of the file if there is none.
  size_t broken_at = 0;
  // Whether earlier fragments have begun the broken record.
  bool inside = false;
};

// A record must start at `from`.
WholePart WholePartOf(absl::string_view bytes, size_t from = 0) {
  size_t end = from;
  size_t at = from;
  bool inside = false;
  while (at < bytes.size()) {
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
  return {end, at, inside};
}

// Whether one of the sectors that hold the bytes [from, to) is zero. Of the first sector only the
// part after `from` counts, because an earlier write has filled the rest.
bool LacksASector(absl::string_view bytes, size_t from, size_t to) {
  while (from < std::min(to, bytes.size())) {
    const size_t end = from - from % kSectorSize + kSectorSize;
    if (IsBlank(bytes.substr(0, end), from)) return true;
    from = end;
  }
  return false;
}

// The one bit whose change gives `checked` the CRC `wanted`, counted from the first byte. A CRC is
// linear: what a bit changes in it depends only on the distance of that bit from the end.
std::optional<size_t> BitThatMendsCrc(absl::string_view checked, uint32_t wanted) {
  constexpr uint32_t kPolynomial = 0x82f63b78;
  const uint32_t difference = Crc32c(checked) ^ wanted;
  uint32_t change = 1;
  for (size_t bit = checked.size() * 8; bit > 0; --bit) {
    change = (change >> 1) ^ ((change & 1) != 0 ? kPolynomial : 0);
    if (change == difference) return bit - 1;
  }
  return std::nullopt;
}

// Whether one changed bit makes the broken record whole. A bit in a sector of zeros does not count,
// because a power cut leaves exactly the same bytes if that sector holds no other bit.
bool HasFlippedBit(absl::string_view bytes, const WholePart& whole) {
  const size_t at = whole.broken_at;
  if (at + kHeaderSize > bytes.size()) return false;
  std::vector<size_t> suspects;
  for (size_t bit = 0; bit < kHeaderSize * 8; ++bit) suspects.push_back(at * 8 + bit);
  const size_t payload = at + kHeaderSize;
  const absl::string_view checked = bytes.substr(at + 6, NamedEnd(bytes, at) - (at + 6));
  if (const std::optional<size_t> bit = BitThatMendsCrc(checked, NamedCrc(bytes.substr(at)))) {
    if (*bit >= 8) suspects.push_back(payload * 8 + *bit - 8);
  }
  std::string mended(bytes);
  return std::any_of(suspects.begin(), suspects.end(), [&](size_t bit) {
    const size_t byte = bit / 8;
    if (LacksASector(bytes, std::max(at, byte - byte % kSectorSize), byte + 1)) return false;
    mended[byte] = static_cast<char>(bytes[byte] ^ (1 << (bit % 8)));
    const size_t end = FragmentSize(mended, at) > 0
                           ? WholePartOf(mended, whole.records_end).records_end
                           : whole.records_end;
    // One of so many bits may mend the checksum of a write that broke off, by chance. Such a write
    // still lacks its end mark. Files without marks end with their last record.
    const bool mends =
        end > whole.records_end && (end == mended.size() || mended[end - 1] == kEndMark.back());
    mended[byte] = bytes[byte];
    return mends;
  });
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

LogEnd JudgeEnd(LogKind kind, absl::string_view bytes, const WholePart& whole) {
  const size_t at = whole.broken_at;
  if (IsBlank(bytes, at)) return whole.inside ? LogEnd::kUnfinished : LogEnd::kWhole;
  if (HasFlippedBit(bytes, whole)) return LogEnd::kDamaged;
  const size_t end = NamedEnd(bytes, at);
  if (IsBlank(bytes, end - 1)) return LogEnd::kUnfinished;
  // RocksDB may write a header and its payload with two calls, and a sector can show the first one.
  const bool lacks = LacksASector(bytes, at, end) || LacksASector(bytes, at + kHeaderSize, end);
  if (!lacks || (kind == LogKind::kWal && RecordStartsBehind(bytes, at))) return LogEnd::kDamaged;
  return LogEnd::kUnfinished;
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

LogEnd JudgeLogEnd(LogKind kind, absl::string_view bytes) {
  return JudgeEnd(kind, bytes, WholePartOf(bytes));
}

std::optional<uint64_t> FindTornTail(LogKind kind, absl::string_view bytes) {
  const WholePart whole = WholePartOf(bytes);
  if (JudgeEnd(kind, bytes, whole) != LogEnd::kUnfinished) return std::nullopt;
  return whole.records_end;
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

std::optional<FatalError> CheckLogFiles(rocksdb::Env* env, const std::string& path) {
  std::vector<std::string> names;
  // RocksDB reports a folder or a file that cannot be read.
  if (!env->GetChildren(path, &names).ok()) return std::nullopt;
  const std::optional<std::string> manifest = CurrentManifest(env, path);
  for (const std::string& name : names) {
    if (!NumberOfWal(name).has_value() && name != manifest) continue;
    std::string bytes;
    if (!rocksdb::ReadFileToString(env, path + "/" + name, &bytes).ok()) continue;
    const WholePart whole = WholePartOf(bytes);
    const size_t at = whole.broken_at;
    if (at + kHeaderSize <= bytes.size() && static_cast<uint8_t>(bytes[at + 6]) > kLast) {
      return ErrorOfStatus(absl::DataLossError(
          absl::StrCat("the file ", name, " has a record of an unknown type at byte ", at)));
    }
    if (name != manifest && JudgeEnd(LogKind::kWal, bytes, whole) == LogEnd::kDamaged) {
      return ErrorOfStatus(absl::DataLossError(
          absl::StrCat("the file ", name, " has a damaged record at byte ", at)));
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
