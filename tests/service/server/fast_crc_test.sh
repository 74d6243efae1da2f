#!/bin/bash
# RocksDB gets the fast checksum only if quorumd exports it (storage/rocksdb/fast_crc.cc).
set -euo pipefail

symbols="$(nm --dynamic --defined-only --demangle "$1")"
grep -F 'rocksdb::crc32c::Extend(' <<<"${symbols}"
