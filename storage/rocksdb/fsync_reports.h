// Reports each fsync of the database to the log writer's watchdog. One write takes several: at a
// WAL switch, those of both WALs, of the folder and of the manifest.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <memory>

namespace quorum::storage {

// An Env that works as `env`, and calls LogWriterThread::NoteFsync. `env` outlives it.
std::unique_ptr<rocksdb::Env> ReportFsyncs(rocksdb::Env* env);

}  // namespace quorum::storage
