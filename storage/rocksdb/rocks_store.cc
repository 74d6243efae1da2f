#include "storage/rocksdb/rocks_store.h"

#include <unistd.h>

#include <algorithm>
#include <future>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "base/check.h"
#include "storage/directory/image_threads.h"
#include "storage/layout/starts_codec.h"
#include "storage/layout/write_encoder.h"
#include "storage/rocksdb/rocks_engine.h"
#include "storage/rocksdb/torn_tail.h"

namespace quorum::storage {
namespace {

FatalOr<NodeId> ObtainNodeId(const StoreOptions& options, const NodeIdentity& node) {
  if (options.obtain_node_id == nullptr) {
    return IdentityError(kNodeMismatch, "The directory has no node id yet. Start a server on it.");
  }
  ASSIGN_OR_RETURN(const NodeId id, options.obtain_node_id(node));
  CHECK_GE(id, NodeId(1));
  return id;
}

// Writes and syncs the new start of the directory, and raises the floor to that write. The first
// start also writes the node id, which the cluster may have generated a moment ago.
std::optional<FatalError> WriteStart(uint64_t nonce, FoundStore* recovered, RocksDatabase* database,
                                     AckedFloor* floor) {
  NodeIdentity& node = recovered->store.node;
  node.incarnation = Incarnation(node.incarnation.value() + 1);
  BeginOwnStart(node.incarnation, nonce, recovered->synced_number, &recovered->starts);
  RocksSink sink(database);
  if (node.incarnation == Incarnation(1) && recovered->store.format_level == 0) {
    EncodeNodeIdentity(node, &sink);
  }
  EncodeLowestLevel(&recovered->store.format_level, &sink);
  EncodeIncarnation(node.incarnation, &sink);
  EncodeOwnStarts(OwnStarts{recovered->starts.own, false}, &sink);
  EncodeSyncedNumber(++recovered->synced_number, &sink);
  const absl::Status status = sink.Commit();
  if (!status.ok()) return ErrorOfStatus(status);
  if (auto error = floor->Raise(recovered->synced_number)) return error;
  return floor->RewriteBoth();
}

// The most disk space that opening the database takes. It writes the content of the WAL to tables,
// which is little more than all memtables of the log, and reserves room for a new WAL and manifest.
uint64_t OpeningBytesMax(const RocksTuning& tuning) {
  const size_t memtable = std::max(tuning.log_memtable_bytes, tuning.metadata_memtable_bytes);
  CHECK_LE(tuning.wal_step_bytes, memtable);
  return 5 * tuning.log_memtable_bytes + 2 * memtable + (size_t{16} << 20);
}

}  // namespace

FatalOr<std::unique_ptr<RocksStore>> RocksStore::Open(const StoreOptions& options) {
  CHECK_NE(options.start_nonce, 0u);
  WholeSizes whole_sizes;
  const RocksEngine engine(options.tuning, &whole_sizes);
  ASSIGN_OR_RETURN(auto found, ReadOnlyStore::Open(options.directory, engine));
  ASSIGN_OR_RETURN(FoundStore recovered, found->Recover(options.expected, options.recovery));
  for (const DamagedKeys& keys : recovered.damage) {
    LOG(ERROR) << keys.reason
               << " Rebuilding a replica does not remove a corrupt table, so replace the disk.";
  }
  if (recovered.store.node.node == NodeId(0)) {
    ASSIGN_OR_RETURN(recovered.store.node.node, ObtainNodeId(options, recovered.store.node));
  }

  std::unique_ptr<RocksStore> opened(new RocksStore());
  std::unique_ptr<AckedFloor> floor;
  found->Release(&opened->lock_, &floor);
  found.reset();
  const std::string path = DatabasePath(options.directory);
  // RocksDB does not open a database for writing with an unfinished last write in it.
  if (auto error = SettleLogFiles(options.tuning.env, path, whole_sizes)) return *error;
  opened->reserve_ =
      std::make_unique<DiskReserve>(options.directory, OpeningBytesMax(options.tuning));
  opened->reserve_->Release();
  ASSIGN_OR_RETURN(opened->database_,
                   RocksDatabase::Open(path, options.tuning, options.writer.fatal));
  ASSIGN_OR_RETURN(const FoundStore again, ReadNodeRecords(*opened->database_));
  // The database must hold exactly what was checked before it was opened for writing.
  CHECK_EQ(again.synced_number, recovered.synced_number);
  if (auto error =
          WriteStart(options.start_nonce, &recovered, opened->database_.get(), floor.get())) {
    return *error;
  }
  opened->directory_ = options.directory;
  opened->vital_files_.emplace(options.directory, opened->database_.get(),
                               IdentityOfDescriptor(floor->descriptor()));
  opened->WatchDisk();
  opened->recovered_ = std::move(recovered.store);
  opened->collector_ = std::make_unique<GarbageCollector>(
      options.collector, path, opened->database_.get(), options.writer.clock);
  LogWriterThread::Options writer = options.writer;
  writer.on_deleted = [collector = opened->collector_.get()](const Deletion& deletion) {
    collector->OnDeleted(deletion);
  };
  writer.on_erasure_rule = [collector = opened->collector_.get()](const ErasureRule& rule) {
    collector->SetErasure(rule);
  };
  opened->recovered_.starts = std::make_shared<KnownStarts>(std::move(recovered.starts));
  opened->recovered_.starts->RaiseOwnWrite(recovered.synced_number);
  opened->writer_ = std::make_unique<LogWriterThread>(std::move(writer), opened->database_.get(),
                                                      std::move(floor), recovered.synced_number,
                                                      opened->recovered_.starts);
  opened->reader_ =
      std::make_unique<LogReaderThreads>(opened->database_.get(), options.reader_threads);
  if (auto error = opened->OpenImages(options)) return *error;
  return opened;
}

std::optional<FatalError> RocksStore::OpenImages(const StoreOptions& options) {
  images_ =
      std::make_unique<ImageThreads>(directory_, options.images, database_.get(), writer_.get());
  // A copy of the database still names the images that this process has replaced.
  images_->folder().KeepFilesWhile(
      [&written = database_->written_files()] { return written.manifest().IsDisplaced(); });
  // Until the owner names a limit, images leave as much free as the reserve does.
  KeepFreeOfImages(OpeningBytesMax(options.tuning) / 2);
  absl::StatusOr<WriteSet> deletions = images_->keeper().Open(&recovered_);
  if (!deletions.ok()) return ErrorOfStatus(deletions.status());
  if (!deletions->writes.empty()) writer_->Submit(*std::move(deletions), nullptr);
  return std::nullopt;
}

RocksStore::RocksStore() = default;

RocksStore::~RocksStore() {
  if (images_ != nullptr) images_->Stop();
}

ImageStore* RocksStore::images() { return &images_->keeper(); }

uint64_t RocksStore::ImageBytes() const { return images_->keeper().bytes(); }

void RocksStore::KeepFreeOfImages(uint64_t bytes) { images_->folder().KeepFree(bytes); }

void RocksStore::SetHeadroom(uint64_t bytes, bool low) {
  database_->pace().SetHeadroom(bytes);
  // Appends go on until the space of a fold has come back, so they get the other half.
  const uint64_t half = bytes - bytes / 2;
  collector_->SetHeadroom(half, low);
  images_->pace().SetHeadroom(half, low);
}

std::optional<DiskSpace> RocksStore::WatchDisk() {
  reserve_->Restore();
  const auto space = ReadDiskSpace(directory_);
  if (!space.has_value()) return std::nullopt;
  database_->LimitCompactions(lacks_vital_files_ ? 0 : space->free / 2);
  return *space;
}

std::vector<std::string> RocksStore::GuardVitalFiles() {
  std::vector<std::string> lost = vital_files_->FindLost();
  if (!lost.empty()) {
    lacks_vital_files_ = true;
    collector_->SetPaused(true);
    database_->LimitCompactions(0);
  }
  const auto find = [&lost](const char* part) {
    return std::find_if(lost.begin(), lost.end(), [part](const std::string& path) {
      return absl::StrContains(path.substr(path.rfind('/')), part);
    });
  };
  // Without the manifest a flush would be in vain, and without the folder it would be fatal.
  const bool may_flush = find("CURRENT") == lost.end() && find("MANIFEST") == lost.end();
  if (const auto wal = find(".log"); wal != lost.end() && may_flush && ReplaceWal()) {
    LOG(ERROR) << "the write-ahead log " << *wal
               << " was lost, and a flush has made its records durable again. Find what deletes or "
                  "rotates *.log in the data directory, and stop it";
    lost = vital_files_->FindLost();
  }
  lacks_vital_files_ = !lost.empty();
  collector_->SetPaused(!lost.empty());
  return lost;
}

// RocksDB writes a new manifest when it closes with another one on the disk. So a flush just before
// turns a copy of the database into the real one. A copy that lacks a table keeps its own manifest,
// because it would not open with the new one.
void RocksStore::SaveBeforeClose() {
  const bool is_copy = database_->written_files().manifest().IsDisplaced() &&
                       access((DatabasePath(directory_) + "/CURRENT").c_str(), F_OK) == 0;
  if (!is_copy) {
    (void)GuardVitalFiles();
    return;
  }
  const std::vector<std::string> lost = vital_files_->FindLost();
  const auto is_table = [](const std::string& path) { return absl::EndsWith(path, ".sst"); };
  if (std::any_of(lost.begin(), lost.end(), is_table)) return database_->written_files().Seal();
  (void)ReplaceWal();
}

// The memtables have all that the WAL had, and a flush begins a new WAL.
bool RocksStore::ReplaceWal() {
  rocksdb::DB* const db = database_->db();
  uint64_t bytes = 0;
  CHECK(db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes));
  const auto space = ReadDiskSpace(directory_);
  // A flush that fills the disk is fatal.
  if (!space.has_value() || space->free < 2 * bytes) return false;
  // RocksDB would keep a WAL without a write.
  const auto written = std::make_shared<std::promise<void>>();
  writer_->Submit(WriteSet(), [written] { written->set_value(); });
  written->get_future().wait();
  std::vector<rocksdb::ColumnFamilyHandle*> families;
  for (const ColumnFamily family : kColumnFamilies) families.push_back(database_->handle(family));
  rocksdb::FlushOptions at_once;
  at_once.allow_write_stall = true;
  return db->Flush(at_once, families).ok();
}

void RocksStore::FindLostImages(std::function<void(const std::vector<LostImage>&)> done) {
  images_->keeper().FindLost(std::move(done));
}

DiskUse RocksStore::MeasureUse() const {
  const std::string path = DatabasePath(directory_);
  DiskUse use;
  use.wal = SizeOfFiles(path, ".log");
  use.tables = SizeOfFiles(path, ".sst");
  const uint64_t blobs = database_->LogProperty(rocksdb::DB::Properties::kLiveBlobFileSize);
  use.blobs_garbage =
      std::min(blobs, database_->LogProperty(rocksdb::DB::Properties::kLiveBlobFileGarbageSize));
  use.blobs_live = blobs - use.blobs_garbage;
  use.images = SizeOfFiles(directory_ + "/images", "");
  use.reserve = reserve_->held();
  return use;
}

EngineBacklog RocksStore::MeasureBacklog() const {
  using Properties = rocksdb::DB::Properties;
  rocksdb::DB* const db = database_->db();
  EngineBacklog backlog;
  CHECK(db->GetAggregatedIntProperty(Properties::kEstimatePendingCompactionBytes,
                                     &backlog.pending_compaction_bytes));
  backlog.running_compactions = database_->LogProperty(Properties::kNumRunningCompactions);
  std::map<std::string, std::string> stats;
  uint64_t stall_micros = 0;
  CHECK(db->GetMapProperty(Properties::kDBStats, &stats));
  if (!absl::SimpleAtoi(stats["db.user_write_stall_micros"], &stall_micros)) {
    QUORUM_BUG("RocksDB does not tell the time of its write stalls");
  }
  backlog.stall_seconds = static_cast<double>(stall_micros) / 1e6;
  return backlog;
}

}  // namespace quorum::storage
