#include "storage/rocksdb/table_check.h"

#include <rocksdb/metadata.h>
#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorum::storage {
namespace {

// Narrows the keys of a damaged table to those between its intact beginning and its intact end, so
// that the other replicas in the table can start. The keys stay if no block of data is damaged.
void NarrowToDamage(const rocksdb::Options& options, const std::string& path, DamagedKeys* keys) {
  rocksdb::SstFileReader reader(options);
  if (!reader.Open(path).ok()) return;
  const std::unique_ptr<rocksdb::Iterator> forward(reader.NewIterator(rocksdb::ReadOptions()));
  std::string first = keys->first;
  for (forward->SeekToFirst(); forward->Valid(); forward->Next()) first = forward->key().ToString();
  const std::unique_ptr<rocksdb::Iterator> backward(reader.NewIterator(rocksdb::ReadOptions()));
  std::string last = keys->last;
  for (backward->SeekToLast(); backward->Valid(); backward->Prev()) {
    last = backward->key().ToString();
  }
  if (forward->status().ok() || backward->status().ok() || last < first) return;
  keys->first = first;
  keys->last = last;
}

// Whether an error may pass, for example a lack of file descriptors.
bool MayPass(const rocksdb::Status& status) {
  return status.IsIOError() && !status.IsPathNotFound();
}

}  // namespace

std::optional<FatalError> FindLostTable(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = absl::StrCat(table.directory, "/", table.relative_filename);
    uint64_t size = 0;
    const rocksdb::Status found = db->GetEnv()->GetFileSize(path, &size);
    if (MayPass(found)) return DamageError(kIoError, found.ToString());
    if (found.ok() && size == table.size) continue;
    return DamageError(kCorrupt,
                       absl::StrCat("The table ", path, " is missing or has lost bytes."));
  }
  return std::nullopt;
}

absl::StatusOr<std::vector<DamagedKeys>> CheckTables(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  rocksdb::Options options;
  options.env = db->GetEnv();
  std::vector<DamagedKeys> damage;
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = absl::StrCat(table.directory, "/", table.relative_filename);
    rocksdb::SstFileReader reader(options);
    rocksdb::Status status = reader.Open(path);
    if (status.ok()) status = reader.VerifyChecksum();
    if (status.ok()) continue;
    const std::string reason = absl::StrCat("The table ", path, " of ", table.column_family_name,
                                            " cannot be read: ", status.ToString());
    if (MayPass(status)) return absl::UnavailableError(reason);
    const auto* family =
        std::find_if(kColumnFamilies.begin(), kColumnFamilies.end(),
                     [&](ColumnFamily known) { return table.column_family_name == NameOf(known); });
    if (family == kColumnFamilies.end()) return absl::DataLossError(reason);
    damage.push_back(DamagedKeys{*family, table.smallestkey, table.largestkey, reason});
    NarrowToDamage(options, path, &damage.back());
  }
  return damage;
}

}  // namespace quorum::storage
