// Reports each fsync of the database to the log writer's watchdog. One write can take several: a
// WAL switch fsyncs both WALs, the directory and the MANIFEST.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <memory>

namespace quorum::storage {

// An Env that wraps `env`, and calls LogWriterThread::NoteFsync. `env` outlives it.
std::unique_ptr<rocksdb::Env> ReportFsyncs(rocksdb::Env* env);

}  // namespace quorum::storage
