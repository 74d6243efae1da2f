// Extends each WAL file ahead of the writes. An fsync of a file that has grown must also write the
// inode, which is a second write to the disk.
//
// RocksDB allocates the blocks of a WAL in advance anyway, but without changing the file size. Here
// the same fallocate sets the size too, so zeros follow the last record (torn_tail.h). RocksDB
// truncates them when it closes the file. It ignores a failure of that call, so the file simply
// grows with each write if the disk is nearly full or the file system has no fallocate.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <cstddef>
#include <memory>

#include "storage/rocksdb/written_files.h"

namespace quorum::storage {

// An Env that wraps `env`, and whose WALs grow in steps of `step_bytes`. It keeps `written` up to
// date. `env` and `written` outlive it.
//
// It refuses every deletion while the manifest that RocksDB writes is not the one on the disk. A
// flush or compaction is then recorded nowhere, so the files that it retires are still needed.
std::unique_ptr<rocksdb::Env> PrepareWals(rocksdb::Env* env, size_t step_bytes,
                                          WrittenFiles* written);

}  // namespace quorum::storage
