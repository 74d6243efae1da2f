// The end of a WAL after a power cut or damage (storage/rocksdb/torn_tail.h).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/wire.h"
#include "storage/rocksdb/torn_tail.h"
#include "storage/rocksdb/write_mark.h"
#include "tests/fuzz/parser.h"

namespace quorum::fuzz {
namespace {

using storage::LogEnd;
using storage::LogKind;

constexpr size_t kWalBlock = 32'768;
constexpr size_t kWalHeader = 7;
constexpr size_t kWalSector = 512;
constexpr size_t kWalBytesMax = 4 * kWalBlock;

// Appends a record in RocksDB's log format.
void AddRecord(absl::string_view record, std::string* wal) {
  for (bool first = true; first || !record.empty(); first = false) {
    if (const size_t rest = kWalBlock - wal->size() % kWalBlock; rest < kWalHeader)
      wal->append(rest, '\0');
    const absl::string_view part =
        record.substr(0, kWalBlock - wal->size() % kWalBlock - kWalHeader);
    record.remove_prefix(part.size());
    const char type = first ? (record.empty() ? '\1' : '\2') : (record.empty() ? '\4' : '\3');
    const std::string checked = absl::StrCat(std::string(1, type), part);
    const uint32_t crc = Crc32c(checked);
    AddLittleEndian(((crc >> 15) | (crc << 17)) + 0xa282ead8U, 4, wal);
    AddLittleEndian(part.size(), 2, wal);
    wal->append(checked);
  }
}

// No verdict cuts below `valid`, and the file that is left after a cut is whole.
void CheckVerdicts(absl::string_view wal, size_t valid) {
  for (const LogKind kind : {LogKind::kWal, LogKind::kManifest}) {
    uint64_t kept = 0;
    const LogEnd end = storage::JudgeLogEnd(kind, wal, &kept);
    CHECK_GE(kept, valid) << "the cut lies inside the valid part";
    CHECK_LE(kept, wal.size());
    const bool blank = wal.find_first_not_of('\0', kept) == absl::string_view::npos;
    CHECK(!blank || end == LogEnd::kWhole) << "zeros behind the last record count as a write";
    uint64_t again = 0;
    CHECK(storage::JudgeLogEnd(kind, wal.substr(0, kept), &again) == LogEnd::kWhole);
    CHECK_EQ(again, kept);
  }
}

Rewritten CheckAnyBytes(absl::string_view input) {
  CheckVerdicts(input, 0);
  return std::string(input);
}

// The fields of an input, which run in order. Damage never reaches below the last kSync.
enum WalStep : uint32_t {
  kMarkedWrite = 1,
  // A write of 0.2.0.
  kUnmarkedWrite,
  // The next write is so many bytes longer.
  kPadding,
  kSync,
  kAnyBytes,
  // Any bytes with a valid checksum.
  kAnyRecord,
  kBlankSector,
  kFlipBit,
  kCutOff,
  kZeros,
};

void Damage(const wire::Field& step, size_t synced, std::string* wal) {
  const size_t unsynced = wal->size() - synced;
  if (step.number == kAnyBytes) absl::StrAppend(wal, step.content);
  if (step.number == kAnyRecord) AddRecord(step.content, wal);
  if (step.number == kZeros) wal->append(step.value % kWalBlock, '\0');
  if (unsynced == 0) return;
  const size_t at = synced + (step.number == kFlipBit ? step.value / 8 : step.value) % unsynced;
  if (step.number == kFlipBit) (*wal)[at] = static_cast<char>((*wal)[at] ^ (1 << (step.value % 8)));
  if (step.number == kCutOff) wal->resize(at);
  if (step.number != kBlankSector) return;
  const size_t from = std::max(synced, at - at % kWalSector);
  const size_t size = std::min(wal->size(), at - at % kWalSector + kWalSector) - from;
  wal->replace(from, size, size, '\0');
}

Rewritten CheckSteps(absl::string_view input) {
  std::string wal;
  size_t synced = 0;
  size_t padding = 0;
  bool intact = true;
  uint64_t number = 0;
  wire::Reader reader(input);
  for (wire::Field step; reader.Next(&step) && wal.size() < kWalBytesMax;) {
    if (step.number == kMarkedWrite || step.number == kUnmarkedWrite) {
      const std::string batch = absl::StrCat(std::string(12 + padding, 'h'), step.content);
      padding = 0;
      AddRecord(batch + (step.number == kMarkedWrite
                             ? storage::EncodeMark({7, ++number, storage::ZerosOfWrite(batch)})
                             : std::string(40, storage::kLastByteOfWrite)),
                &wal);
    } else if (step.number == kPadding) {
      padding = step.value % (2 * kWalBlock);
    } else if (step.number == kSync) {
      if (intact) synced = wal.size();
    } else {
      intact = false;
      Damage(step, synced, &wal);
    }
  }
  CheckVerdicts(wal, intact ? wal.size() : synced);
  return std::string(input);
}

std::string SeedWith(size_t padding, WalStep damage, uint64_t place) {
  std::string steps;
  wire::AddBytes(kUnmarkedWrite, "old", &steps);
  wire::AddVarint(kPadding, padding, &steps);
  wire::AddBytes(kMarkedWrite, std::string("synced\0", 7), &steps);
  wire::AddVarint(kSync, 0, &steps);
  wire::AddVarint(kPadding, 1'500, &steps);
  wire::AddBytes(kMarkedWrite, "torn", &steps);
  wire::AddVarint(damage, place, &steps);
  wire::AddVarint(kZeros, 600, &steps);
  return steps;
}

}  // namespace

std::vector<Parser> Parsers() {
  std::string record;
  AddRecord("a record", &record);
  // With this padding the synced write ends just before the border of a block.
  constexpr size_t kToBorder = kWalBlock - 135;
  return {
      {"bytes", CheckAnyBytes, {record, record + record}},
      {"steps",
       CheckSteps,
       {SeedWith(0, kBlankSector, 700), SeedWith(0, kFlipBit, 900),
        SeedWith(kToBorder, kCutOff, 40), SeedWith(kWalBlock, kBlankSector, 0)}},
  };
}

}  // namespace quorum::fuzz
