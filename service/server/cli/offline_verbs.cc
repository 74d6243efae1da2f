// The verbs that open a data directory but do not serve it.

#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/base/fatal_error.h"
#include "service/base/text/shown.h"
#include "service/server/cli/admin_flags.h"
#include "service/server/cli/verbs.h"
#include "service/server/process/entropy.h"
#include "service/server/process/exit.h"
#include "storage/directory/format.h"
#include "storage/directory/read_only_store.h"
#include "storage/layout/dump.h"
#include "storage/rocksdb/rocks_engine.h"

namespace quorum::server {
namespace {

void PrintLine(const std::string& line) { std::cout << line << "\n"; }

std::optional<FatalError> Dump(const DumpConfig& config, const storage::ReadOnlyStore& store) {
  std::optional<PartitionId> partition = config.partition;
  if (partition.has_value()) partition = storage::ExpandShortForm(store.database(), *partition);
  switch (config.subject) {
    case DumpSubject::kNode:
      return storage::DumpNode(store.database(), config.format, PrintLine);
    case DumpSubject::kQuorumState:
      return storage::DumpQuorumState(store.database(), partition, config.format, PrintLine);
    case DumpSubject::kLog: {
      storage::DumpLogRequest request;
      request.partition = *partition;
      request.from = config.from;
      request.batches_max = config.batches_max;
      request.records = config.records;
      return storage::DumpLog(store.database(), request, config.format, PrintLine);
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<FatalError> FormatDirectory(FormatConfig config, storage::FormatResult* result) {
  storage::FormatRequest& request = config.request;
  if (request.directory.IsZero()) request.directory = DrawDirectoryId();
  if (auto error = StoreFirstAdmins(config)) return error;
  return storage::Format(config.data_dir, request, storage::RocksEngine(), result);
}

void PrintFormatted(const storage::FormatResult& result) {
  const storage::NodeIdentity& node = result.node;
  std::cout << (result.already_formatted ? "already formatted, nothing changed:" : "formatted:")
            << " cluster_id=" << text::Escaped(node.cluster_id) << " node_id=" << node.node
            << " directory_id=" << node.directory << " lanes=" << node.lanes << std::endl;
}

int RunFormat(const FormatConfig& config) {
  storage::FormatResult result;
  if (auto error = FormatDirectory(config, &result)) return Report(*error);
  PrintFormatted(result);
  return kExitStopped;
}

int RunDump(const DumpConfig& config) {
  std::unique_ptr<storage::ReadOnlyStore> store;
  if (auto error =
          storage::ReadOnlyStore::Salvage(config.data_dir, storage::RocksEngine(), &store)) {
    return Report(*error);
  }
  const std::optional<FatalError> error = Dump(config, *store);
  std::cout << std::flush;
  if (const std::optional<FatalError>& damage = store->damage()) {
    return Report(DamageError(damage->reason, damage->message + " The output may be incomplete."));
  }
  // The dump shows all that the database has, so a loss that only the floor shows is no failure.
  storage::FoundStore found;
  const auto lost = store->ReadNode(&found).has_value() ? std::nullopt : store->CheckFloor(found);
  if (lost.has_value()) std::cerr << "WARNING " << *lost << "\n";
  return error.has_value() ? Report(*error) : kExitStopped;
}

int RunVerify(const VerifyConfig& config) {
  const std::optional<FatalError> error =
      storage::VerifyDirectory(config.data_dir, storage::RocksEngine(), config.format, PrintLine);
  std::cout << std::flush;
  return error.has_value() ? Report(*error) : kExitStopped;
}

}  // namespace quorum::server
