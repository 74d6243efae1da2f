// FileWatch notices files that have vanished from the data directory, and has them repaired. It
// also measures the files that remain.
//
//   the WAL              a flush replaces it
//   another vital file   the node acknowledges no records, but keeps serving reads
//   an image             its replica downloads it again
//   a blob file          the node is not ready, and a replica that reads the file is rebuilt
//
// Lifecycle: must outlive the store. Thread: Round from one thread, which may block on the disk;
// the rest from any.

#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "service/server/health/partition_facts.h"
#include "service/server/node/shard_pool.h"
#include "service/shard/api/shard_api.h"
#include "storage/rocksdb/rocks_store.h"

namespace quorum::server {

class FileWatch {
 public:
  FileWatch(storage::RocksStore* store, ShardPool* shards) : store_(*store), shards_(*shards) {}

  // Does what is due.
  void Round(MonoTime now);

  // The lost files without which the node cannot start again.
  std::vector<std::string> lost_vital() const { return lost_vital_.Get(); }
  // The lost files that held only the records of some replicas.
  std::vector<std::string> lost_records() const;
  storage::DiskUse disk_use() const { return disk_use_.Get(); }
  // Taken with disk_use(), because newer records would look as if compression had saved them.
  uint64_t plain_bytes() const { return plain_bytes_.Get(); }
  storage::EngineBacklog backlog() const { return backlog_.Get(); }

 private:
  void OnLostImages(const std::vector<storage::LostImage>& images);

  storage::RocksStore& store_;
  ShardPool& shards_;
  MonoTime vital_due_;
  MonoTime all_due_;
  Board<std::vector<std::string>> lost_vital_;
  Board<std::vector<std::string>> lost_blobs_;
  Board<std::vector<std::string>> lost_images_;
  Board<storage::DiskUse> disk_use_;
  Board<uint64_t> plain_bytes_{};
  Board<storage::EngineBacklog> backlog_;
};

}  // namespace quorum::server
