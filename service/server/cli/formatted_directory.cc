#include "service/server/cli/formatted_directory.h"

#include <pthread.h>
#include <signal.h>

#include <memory>

#include "base/check.h"
#include "base/fatal_error.h"
#include "service/server/process/limits.h"
#include "storage/directory/read_only_store.h"
#include "storage/rocksdb/rocks_engine.h"

namespace quorum::server {
namespace {

bool HasIdentity(const std::string& data_dir) {
  const auto found = storage::ReadOnlyStore::Open(data_dir, storage::RocksEngine())
                         .and_then([](const auto& store) { return store->ReadNode(); });
  return found.has_value() || (found.error().reason != storage::kNotFormatted &&
                               found.error().reason != storage::kHalfFormatted);
}

}  // namespace

bool IsFormatted(const std::string& data_dir) {
  RaiseOpenFilesLimit();
  // RocksDB starts threads that stay, and they inherit this mask. Without it, one of them would
  // later receive the SIGTERM that asks `serve` for an orderly stop (signals.h).
  sigset_t stop;
  sigset_t before;
  sigemptyset(&stop);
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&stop, number);
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &stop, &before), 0);
  const bool formatted = HasIdentity(data_dir);
  CHECK_EQ(pthread_sigmask(SIG_SETMASK, &before, nullptr), 0);
  return formatted;
}

}  // namespace quorum::server
