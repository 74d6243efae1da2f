// VitalFiles finds the files of an open data directory that are gone although its next start needs
// them: the WAL, the manifest, CURRENT, the tables and the acked floor. Linux lets a process write
// and fsync a deleted file, so no write reports such a loss.
//
// A file that was emptied or replaced counts as gone, because log rotation does both to `*.log`. So
// does a file that has been copied back, which gets no more writes. An error of access does not
// count.
//
// Thread: one at a time. Each call may block on the disk.

#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/directory/data_directory.h"
#include "storage/rocksdb/rocks_database.h"

namespace quorum::storage {

class VitalFiles {
 public:
  // `database` is that of `directory`, is open for writing, and outlives this object. `floor` is
  // the acked floor that the process has open.
  VitalFiles(std::string directory, const RocksDatabase* database, FileIdentity floor)
      : directory_(std::move(directory)), database_(*database), floor_(floor) {}

  // Returns the paths.
  std::vector<std::string> FindLost() const;

 private:
  std::set<std::string> Look() const;

  const std::string directory_;
  const RocksDatabase& database_;
  const FileIdentity floor_;
};

}  // namespace quorum::storage
