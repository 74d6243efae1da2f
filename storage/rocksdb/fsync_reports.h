// Reports the start and the end of each fsync of the database to the log writer's watchdog, which
// detects a hung disk. At a WAL switch one write fsyncs both WALs, the directory and the manifest.
// It may also wait for two fsyncs of a flush. The watchdog times each fsync and each wait alone.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <memory>

namespace quorum::storage {

// An Env that wraps `env`, and calls LogWriterThread::NoteFsync. `env` outlives it.
std::unique_ptr<rocksdb::Env> ReportFsyncs(rocksdb::Env* env);

}  // namespace quorum::storage
