#!/bin/bash
# RocksDB gets the fast checksum only if quorumd exports it (storage/rocksdb/fast_crc.cc).
set -euo pipefail

# The dynamic loader reports the binding itself, so the host needs no binutils.
LD_BIND_NOW=1 LD_DEBUG=bindings "$1" --version 2>&1 |
  grep -E 'librocksdb.* to .*quorumd \[.*_ZN7rocksdb6crc32c6Extend'
