#include "storage/rocksdb/fast_crc.h"

#include <dlfcn.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/crc32c.h"
#include "base/prng.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

TEST(FastCrcTest, RocksDbCallsOurs) {
  const auto database = OrDie(RocksDatabase::Create(FreshPath("crc"), RocksTuning(), DieOf));
  RocksSink sink(database.get());
  sink.Put(ColumnFamily::kLog, "key", std::string(100'000, 'v'));
  const uint64_t before = BytesOfFastCrc();
  ASSERT_TRUE(sink.Commit().ok());
  EXPECT_GE(BytesOfFastCrc() - before, 100'000u)
      << "This RocksDB does not call fast_crc.cc. If it has the CRC instruction, delete that file.";
}

TEST(FastCrcTest, OursEqualsTheOneThatItReplaces) {
  using Extend = uint32_t (*)(uint32_t, const char*, size_t);
  const auto theirs = reinterpret_cast<Extend>(dlsym(RTLD_NEXT, "_ZN7rocksdb6crc32c6ExtendEjPKcm"));
  ASSERT_NE(theirs, nullptr);
  Prng prng(1);
  const uint64_t before = BytesOfFastCrc();
  for (std::string bytes; bytes.size() < 2'000; bytes += static_cast<char>(prng.Below(256))) {
    const auto crc = static_cast<uint32_t>(prng.Below(uint64_t{1} << 32));
    ASSERT_EQ(theirs(crc, bytes.data(), bytes.size()), Crc32cExtend(crc, bytes)) << bytes.size();
  }
  EXPECT_EQ(BytesOfFastCrc(), before) << "The test has compared ours with itself.";
}

}  // namespace
}  // namespace quorum::storage
