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
// A value may hold zeros of its own, so damage can show these signs too. Three findings overrule
// them:
//
// * One changed bit makes the record whole. Then that bit has flipped.
// * The mark of the write (write_mark.h) shows that no byte has turned into a zero.
// * A later write follows. In a WAL each write is synced before the next one begins.
//
// No finding may rest on bytes that a client has chosen. All replicas write the same value at the
// same moment, so one power cut would make all of them refuse their disks.

#include "storage/rocksdb/torn_tail.h"

#include <rocksdb/file_system.h>

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "storage/layout/key_codec.h"
#include "storage/rocksdb/write_mark.h"

namespace quorum::storage {
namespace {

// RocksDB's log files consist of blocks. A record is stored as one or more fragments, each with a
// header of checksum (4 bytes), length (2) and type (1). A fragment never crosses the border of a
// block, and only the last fragment of a record ends before that border.
constexpr size_t kBlockSize = 32'768;
constexpr size_t kHeaderSize = 7;
// No write is shorter than a header, the head of a write batch, and the key of its own number.
constexpr size_t kWriteSizeMin = kHeaderSize + 12 + sizeof(kSyncedNumberKey);
constexpr char kFull = 1;
constexpr char kFirst = 2;
// Type 3 is a middle fragment.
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

size_t EndOfBlock(size_t at) { return at - at % kBlockSize + kBlockSize; }

// The place of the next header, which skips the end of a block if no header fits there.
size_t HeaderPlace(size_t at) { return EndOfBlock(at) - at < kHeaderSize ? EndOfBlock(at) : at; }

bool StartsRecord(char type) { return type == kFull || type == kFirst; }
bool EndsRecord(char type) { return type == kFull || type == kLast; }

// The size of the whole fragment that starts at `at`; 0 if there is none.
size_t FragmentSize(absl::string_view bytes, size_t at) {
  const absl::string_view rest = bytes.substr(at, EndOfBlock(at) - at);
  if (rest.size() < kHeaderSize || rest[6] < kFull || rest[6] > kLast) return 0;
  const size_t size = kHeaderSize + ReadLittleEndian(rest.substr(4, 2));
  if (size > rest.size() || (!EndsRecord(rest[6]) && at + size != EndOfBlock(at))) return 0;
  return NamedCrc(rest) == Crc32c(rest.substr(6, size - 6)) ? size : 0;
}

// How far a log file is whole.
struct WholePart {
  // The end of the last record before the first broken one, and the mark of that record.
  size_t records_end = 0;
  std::optional<WriteMark> mark;
  // The first broken fragment, or the whole record if only its mark shows that it is broken. They
  // lie behind the end of the file if nothing is broken.
  size_t broken_at = 0;
  size_t broken_end = 0;
};

// A record must start at `from`.
WholePart WholePartOf(absl::string_view bytes, size_t from = 0) {
  WholePart whole{from, std::nullopt, 0, 0};
  std::string record;
  size_t at = HeaderPlace(from);
  while (at < bytes.size()) {
    const size_t first = HeaderPlace(whole.records_end);
    const size_t size = FragmentSize(bytes, at);
    if (size == 0 || StartsRecord(bytes[at + 6]) != (at == first)) break;
    absl::StrAppend(&record, bytes.substr(at + kHeaderSize, size - kHeaderSize));
    if (EndsRecord(bytes[at + 6])) {
      const MarkCheck check = CheckMark(record);
      if (check != MarkCheck::kIntact && check != MarkCheck::kUnmarked) {
        return {whole.records_end, whole.mark, first, at + size};
      }
      whole.records_end = at + size;
      whole.mark = MarkOf(record);
      record.clear();
    }
    at = HeaderPlace(at + size);
  }
  return {whole.records_end, whole.mark, at, NamedEnd(bytes, at)};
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
    const WholePart fixed =
        FragmentSize(mended, at) > 0 ? WholePartOf(mended, whole.records_end) : whole;
    const size_t end = fixed.records_end;
    // One of so many bits may fix the checksum by chance. A mark rules that out, and one process
    // marks all writes of a WAL or none. Without marks, a write that broke off still lacks its last
    // byte. A manifest, and a WAL of 0.1.0, end with their last record.
    const bool mends = end > whole.records_end && (fixed.mark || !whole.mark) &&
                       (end == mended.size() || mended[end - 1] == kLastByteOfWrite);
    mended[byte] = bytes[byte];
    return mends;
  });
}

// The broken write of a WAL, as far as its headers tell.
struct BrokenWrite {
  // Empty if a header is lost.
  std::string bytes;
  // The write does not reach beyond this place.
  size_t end = absl::string_view::npos;
};

// Reads only the write's first header and the first one of each block. No value can lie there.
BrokenWrite FollowHeaders(absl::string_view bytes, size_t first) {
  BrokenWrite write;
  bool complete = true;
  for (size_t at = first; at + kHeaderSize <= bytes.size(); at = EndOfBlock(at)) {
    const char type = bytes[at + 6];
    if (type == '\0' || LacksASector(bytes, at, at + 1)) {
      complete = false;
      continue;
    }
    if (at > first && StartsRecord(type)) return {"", at};
    // If the file ends inside the write, its last bytes belong to a value, and not to a mark.
    if (NamedEnd(bytes, at) > bytes.size()) break;
    const size_t payload = at + kHeaderSize;
    absl::StrAppend(&write.bytes, bytes.substr(payload, NamedEnd(bytes, at) - payload));
    if (EndsRecord(type)) return {complete ? write.bytes : "", NamedEnd(bytes, at)};
  }
  return {};
}

// Whether the rest of a WAL shows that its broken write was once whole on the disk.
bool WasWrittenWhole(absl::string_view bytes, const WholePart& whole) {
  const BrokenWrite write = FollowHeaders(bytes, HeaderPlace(whole.records_end));
  if (!IsBlank(bytes, write.end)) return true;
  const MarkCheck check = CheckMark(write.bytes);
  if (check == MarkCheck::kIntact || check == MarkCheck::kChanged) return true;
  // If a header is lost, only its mark tells a later write in the same block from a value.
  return whole.mark.has_value() &&
         HasMarkAbove(bytes.substr(whole.records_end), whole.mark->secret, whole.mark->number + 1);
}

LogEnd JudgeEnd(LogKind kind, absl::string_view bytes, const WholePart& whole) {
  const size_t at = whole.broken_at;
  if (IsBlank(bytes, HeaderPlace(whole.records_end))) return LogEnd::kWhole;
  if (IsBlank(bytes, at)) return LogEnd::kUnfinished;
  const bool unknown_type = at + 6 < bytes.size() && static_cast<uint8_t>(bytes[at + 6]) > kLast;
  if (unknown_type || HasFlippedBit(bytes, whole)) return LogEnd::kDamaged;
  if (kind == LogKind::kWal && WasWrittenWhole(bytes, whole)) return LogEnd::kDamaged;
  // The RocksDB of an earlier release may have written a header and its payload with two calls, and
  // a sector can show the first one.
  const bool unfinished = IsBlank(bytes, whole.broken_end - 1) ||
                          LacksASector(bytes, at, whole.broken_end) ||
                          LacksASector(bytes, at + kHeaderSize, whole.broken_end);
  return unfinished ? LogEnd::kUnfinished : LogEnd::kDamaged;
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
  CutFileSystem(std::shared_ptr<rocksdb::FileSystem> files, WholeSizes sizes)
      : FileSystemWrapper(std::move(files)), sizes_(std::move(sizes)) {}

  const char* Name() const override { return "CutFileSystem"; }

  rocksdb::IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSSequentialFile>* file,
                                      rocksdb::IODebugContext* debug) override {
    const rocksdb::IOStatus status = target()->NewSequentialFile(path, options, file, debug);
    const auto size = sizes_.find(path.substr(path.rfind('/') + 1));
    if (status.ok() && size != sizes_.end()) {
      *file = std::make_unique<CutFile>(std::move(*file), size->second);
    }
    return status;
  }

 private:
  const WholeSizes sizes_;
};

}  // namespace

bool IsWal(absl::string_view name) {
  uint64_t number = 0;
  return absl::ConsumeSuffix(&name, ".log") && absl::SimpleAtoi(name, &number);
}

LogEnd JudgeLogEnd(LogKind kind, absl::string_view bytes, uint64_t* whole_size) {
  const WholePart whole = WholePartOf(bytes);
  if (whole_size != nullptr) *whole_size = whole.records_end;
  return JudgeEnd(kind, bytes, whole);
}

LogScan ScanLogFiles(rocksdb::Env* env, const std::string& path) {
  std::vector<std::string> names;
  // RocksDB reports a folder that cannot be read.
  if (!env->GetChildren(path, &names).ok()) return {};
  std::sort(names.begin(), names.end());
  const std::optional<std::string> manifest = CurrentManifest(env, path);
  std::string newest_wal;
  for (const std::string& name : names) {
    if (IsWal(name) && name.size() >= newest_wal.size()) newest_wal = name;
  }
  LogScan scan;
  auto& [sizes, error] = scan;
  for (const std::string& name : names) {
    if (!IsWal(name) && name != manifest) continue;
    std::string bytes;
    const rocksdb::Status read = rocksdb::ReadFileToString(env, path + "/" + name, &bytes);
    // A crash may leave stale bytes in a new file. So few cannot hold an acknowledged write.
    if (name == newest_wal && bytes.size() < kWriteSizeMin) bytes.clear();
    uint64_t& size = sizes[name];
    const LogEnd end = JudgeLogEnd(IsWal(name) ? LogKind::kWal : LogKind::kManifest, bytes, &size);
    if (error.has_value()) continue;
    if (!read.ok()) {
      error = DamageError(kIoError, absl::StrCat("Cannot read the database: ", read.ToString()));
    } else if (end == LogEnd::kDamaged) {
      error = DamageError(
          kCorrupt, absl::StrCat("The file ", name, " has a corrupt record at byte ", size, "."));
    }
  }
  return scan;
}

std::unique_ptr<rocksdb::Env> WithoutTornTails(rocksdb::Env* env, WholeSizes sizes) {
  return rocksdb::NewCompositeEnv(
      std::make_shared<CutFileSystem>(env->GetFileSystem(), std::move(sizes)));
}

std::optional<FatalError> SettleLogFiles(rocksdb::Env* env, const std::string& path,
                                         const WholeSizes& sizes) {
  for (const auto& [name, size] : sizes) {
    std::unique_ptr<rocksdb::WritableFile> file;
    rocksdb::Status status = env->ReopenWritableFile(path + "/" + name, &file, {});
    if (status.ok()) status = file->Truncate(size);
    if (status.ok()) status = file->Fsync();
    if (status.ok()) status = file->Close();
    if (!status.ok()) {
      return DamageError(kIoError, absl::StrCat("Cannot fsync the database: ", status.ToString()));
    }
  }
  return std::nullopt;
}

}  // namespace quorum::storage
