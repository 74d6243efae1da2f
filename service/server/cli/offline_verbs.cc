// The verbs that open a data directory but do not serve it.

#include <iostream>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/fatal_error.h"
#include "base/text/shown.h"
#include "service/server/cli/formatted_directory.h"
#include "service/server/cli/verbs.h"
#include "service/server/node/security_file.h"
#include "service/server/node/server_config.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/format.h"
#include "storage/directory/image_folder.h"
#include "storage/directory/read_only_store.h"
#include "storage/images/replica_records.h"
#include "storage/layout/dump.h"
#include "storage/layout/field_line.h"
#include "storage/layout/recover.h"
#include "storage/rocksdb/rocks_engine.h"

namespace quorum::server {
namespace {

bool HaveSameAdmins(const SecurityFile& a, const SecurityFile& b) {
  return a.admins == b.admins && a.admin_token_sha256 == b.admin_token_sha256;
}

// Stores the first administrators in the file `security`, the token only as its hash.
// Runs before the formatting, because a formatted directory never takes administrators again, and
// the process may end between the two steps. A directory that joins gets none.
std::optional<FatalError> StoreFirstAdmins(const FormatConfig& config) {
  const SecurityFile wanted =
      config.request.initial_voters.has_value() ? config.security : SecurityFile();
  // `serve` reports a damaged file of a formatted directory, and a blank one gets a new file.
  const FatalOr<SecurityFile> stored = LoadSecurityFile(config.data_dir);
  // A repeated command ends here, so that it does not open the database once more.
  if (stored.has_value() &&
      (HaveSameAdmins(*stored, wanted) || HaveSameAdmins(*stored, config.security))) {
    return std::nullopt;
  }
  if (IsFormatted(config.data_dir)) {
    LOG_IF(WARNING, !HaveSameAdmins(config.security, SecurityFile()))
        << "--admin and --admin-token-file have no effect, because the directory is formatted "
           "already. Use `quorumctl access grant`";
    return std::nullopt;
  }
  ASSIGN_OR_RETURN(const auto lock, storage::LockForFormat(config.data_dir));
  return SaveSecurityFile(config.data_dir, wanted);
}

void PrintLine(const std::string& line) { std::cout << line << "\n"; }

// Prints the snapshot with --snapshot. Otherwise says that the dump lacks it.
std::optional<FatalError> DumpSnapshot(const DumpConfig& config, const storage::Image& database,
                                       PartitionId partition) {
  const auto found = storage::RecoverImage(database, {0, 1});
  if (!found.has_value()) return config.snapshot ? std::optional(found.error()) : std::nullopt;
  for (const storage::RecoveredReplica& replica : found->store.replicas) {
    const ImageId& image = replica.start.image;
    if (replica.partition != partition || !image.IsStored()) continue;
    if (!config.snapshot) {
      if (config.from >= image.end) break;
      std::cerr << "WARNING The dump omits the snapshot of the records below offset " << image.end
                << ". --snapshot prints it, and `quorumd dump backup` saves everything.\n";
      break;
    }
    storage::RecordVisitor print;
    print.application = [&](absl::string_view bytes) {
      storage::FieldLine line(config.format);
      line.AddText("snapshot_data", absl::CHexEscape(bytes));
      PrintLine(line.Finish());
      return absl::OkStatus();
    };
    print.record = [&](const RecordView& record) {
      PrintLine(storage::RecordLine(record, config.format));
      return absl::OkStatus();
    };
    const absl::Status read =
        storage::VisitImage(database, storage::ImageFolder(config.data_dir), replica, print);
    if (!read.ok())
      return DamageError(absl::IsUnavailable(read) ? storage::kIoError : storage::kCorrupt,
                         absl::StrCat("The snapshot is cut short: ", read.message()));
  }
  return std::nullopt;
}

std::optional<FatalError> DumpBatches(const DumpConfig& config, const storage::Image& database,
                                      PartitionId partition) {
  const std::optional<FatalError> snapshot = DumpSnapshot(config, database, partition);
  std::optional<Offset> cut_at;
  const std::optional<FatalError> log = storage::DumpLog(
      database, {partition, config.from, config.batches_max, config.records, &cut_at},
      config.format, PrintLine);
  if (cut_at.has_value()) {
    std::cerr << "WARNING The dump is cut short by --max-batches=" << config.batches_max
              << ". Continue with --from-offset=" << *cut_at
              << ", or save everything with `quorumd dump backup`.\n";
  }
  return log.has_value() ? log : snapshot;
}

std::optional<FatalError> Dump(const DumpConfig& config, const storage::ReadOnlyStore& store) {
  std::optional<PartitionId> partition = config.partition;
  if (partition.has_value()) partition = storage::ExpandShortForm(store.database(), *partition);
  switch (config.subject) {
    case DumpSubject::kNode:
      return storage::DumpNode(store.database(), config.format, PrintLine);
    case DumpSubject::kQuorumState:
      return storage::DumpQuorumState(store.database(), partition, config.format, PrintLine);
    case DumpSubject::kLog:
      return DumpBatches(config, store.database(), *partition);
    case DumpSubject::kBackup:
      LOG(FATAL) << "RunRescue writes backups";
  }
  return std::nullopt;
}

}  // namespace

FatalOr<storage::FormatResult> FormatDirectory(FormatConfig config) {
  storage::FormatRequest& request = config.request;
  if (request.directory.IsZero()) request.directory = DrawDirectoryId();
  if (auto error = StoreFirstAdmins(config)) return *error;
  return storage::Format(config.data_dir, request, storage::RocksEngine());
}

void PrintFormatted(const storage::FormatResult& result) {
  const storage::NodeIdentity& node = result.node;
  std::cout << (result.already_formatted ? "already formatted, nothing changed:" : "formatted:")
            << " cluster_id=" << text::Escaped(node.cluster_id) << " node_id=" << node.node
            << " directory_id=" << node.directory << " lanes=" << node.lanes << std::endl;
}

std::optional<FatalError> RunFormat(const FormatConfig& config) {
  ASSIGN_OR_RETURN(const storage::FormatResult result, FormatDirectory(config));
  PrintFormatted(result);
  return std::nullopt;
}

std::optional<FatalError> RunDump(const DumpConfig& config) {
  ASSIGN_OR_RETURN(const auto store,
                   storage::ReadOnlyStore::Salvage(config.data_dir, storage::RocksEngine()));
  std::optional<FatalError> error = Dump(config, *store);
  std::cout << std::flush;
  if (const std::optional<FatalError>& damage = store->damage()) {
    return DamageError(damage->reason, damage->message + " The output may be incomplete.");
  }
  // The dump shows all that the database has, so a loss that only the floor shows is no failure.
  const auto found = store->ReadNode();
  const auto lost = found.has_value() ? store->CheckFloor(*found) : std::nullopt;
  if (lost.has_value()) std::cerr << "WARNING " << *lost << "\n";
  return error;
}

std::optional<FatalError> RunVerify(const std::string& data_dir, storage::DumpFormat format) {
  return storage::VerifyDirectory(data_dir, storage::RocksEngine(), format, PrintLine);
}

}  // namespace quorum::server
