// The store under power cuts, failing and hanging disks.

#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "service/base/mutex.h"
#include "service/base/prng.h"
#include "tests/storage/rocksdb/power_cut_file_system.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

// Copies the database of `directory` to a new directory, as a power cut would leave it. With
// `torn`, parts of the bytes that were not synced survive too.
std::string AfterPowerCut(const PowerCutEnv& env, const std::string& directory,
                          Prng* torn = nullptr) {
  const std::string target = FreshPath("cut");
  fs::create_directories(target);
  fs::copy(FloorPath(directory), FloorPath(target));
  fs::copy(LockPath(directory), LockPath(target));
  if (torn != nullptr) {
    env.file_system->CopyTorn(DatabasePath(directory), DatabasePath(target), torn);
  } else {
    env.file_system->CopyDurable(DatabasePath(directory), DatabasePath(target));
  }
  return target;
}

TEST(PowerCut, WhatCompletedSurvives) {
  const PowerCutEnv env;
  const std::string directory = FreshPath("data");
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.env.get();
  options.tuning.log_memtable_bytes = 64 << 10;
  FormatResult result;
  ASSERT_FALSE(Format(directory, MakeRequest(), RocksEngine(options.tuning), &result).has_value());
  const auto store = OpenOrDie(options);
  WriteAndWait(store.get(), BirthSet(kPartition));
  // The memtables are small, so flushes, new WALs and blob files happen during these writes.
  for (int i = 0; i < 150; ++i) {
    WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0, 1, 2000));
    if (i % 10 != 0) continue;
    const auto survivor = OpenOrDie(MakeOptions(AfterPowerCut(env, directory)));
    EXPECT_EQ(FindReplica(survivor->recovered(), kPartition)->log_end, Offset(i + 1));
    EXPECT_NE(Fingerprint(survivor.get(), kPartition), "damaged");
  }
}

// A killed process leaves records in the page cache that were written but not synced. After the
// store has opened with them, a power cut must not remove them any more.
TEST(PowerCut, WhatWasRecoveredSurvives) {
  const std::string directory = FreshPath("data");
  const std::string killed = FreshPath("killed");
  FormatOrDie(directory);
  {
    const auto store = OpenOrDie(MakeOptions(directory));
    WriteAndWait(store.get(), BirthSet(kPartition));
    for (int i = 0; i < 20; ++i) WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0));
    CopyKilled(directory, killed);
  }
  const PowerCutEnv env;
  env.file_system->AdoptKilled(DatabasePath(killed));
  {
    // Without the opening, the power cut removes them. This shows that the test works.
    EXPECT_EQ(ReasonOfOpen(MakeOptions(AfterPowerCut(env, killed))), kBehindAckedFloor);
  }
  StoreOptions options = MakeOptions(killed);
  options.tuning.env = env.env.get();
  const auto store = OpenOrDie(options);
  EXPECT_EQ(FindReplica(store->recovered(), kPartition)->log_end, Offset(20));
  const auto survivor = OpenOrDie(MakeOptions(AfterPowerCut(env, killed)));
  EXPECT_EQ(FindReplica(survivor->recovered(), kPartition)->log_end, Offset(20));
  EXPECT_EQ(survivor->recovered().node.incarnation, Incarnation(3));
}

// Cuts the power before and after every sync: of log files, tables, manifests and directories,
// during opening, writing, flushing and closing. Before a sync, any part of the written bytes may
// survive.
TEST(PowerCut, APowerCutAtAnySyncLosesNothingThatCompleted) {
  struct Cut {
    std::string directory;
    int completed = 0;
  };
  Prng prng(1);
  const std::string directory = FreshPath("data");
  PowerCutEnv env;
  Mutex mutex;
  std::vector<Cut> cuts;
  std::atomic<int> completed{0};
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.env.get();
  options.tuning.log_memtable_bytes = 64 << 10;
  FormatResult result;
  ASSERT_FALSE(Format(directory, MakeRequest(), RocksEngine(options.tuning), &result).has_value());
  env.file_system->SetObserver([&] {
    MutexLock lock(&mutex);
    const int at_least = completed;
    cuts.push_back({AfterPowerCut(env, directory), at_least});
  });
  env.file_system->SetObserverBefore([&] {
    MutexLock lock(&mutex);
    const int at_least = completed;
    cuts.push_back({AfterPowerCut(env, directory, &prng), at_least});
  });
  OpenOrDie(options);
  {
    const auto store = OpenOrDie(options);
    WriteAndWait(store.get(), BirthSet(kPartition));
    // Enough for several tables.
    for (int i = 0; i < 60; ++i) {
      WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0, 1, 4000));
      completed = i + 1;
    }
  }
  OpenOrDie(options);
  MutexLock lock(&mutex);
  EXPECT_GT(cuts.size(), 100u);
  for (const Cut& cut : cuts) {
    auto store = OpenOrDie(MakeOptions(cut.directory));
    const RecoveredReplica* replica = FindReplica(store->recovered(), kPartition);
    const int64_t log_end = replica == nullptr ? 0 : replica->log_end.value();
    EXPECT_GE(log_end, cut.completed);
    EXPECT_NE(Fingerprint(store.get(), kPartition), "damaged");
    // Each start takes a reserve of 128 MiB.
    store.reset();
    fs::remove_all(cut.directory);
  }
}

TEST(HangingDisk, TheWatchdogCountsWithoutTheDisk) {
  const PowerCutEnv env;
  const std::string directory = FreshPath("data");
  FormatOrDie(directory);
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.env.get();
  const auto store = OpenOrDie(options);
  const SyncWatchdog& watchdog = store->writer()->watchdog();
  EXPECT_EQ(watchdog.Outstanding(RealClock()->Now()), Duration::zero());
  env.file_system->HoldWalSyncs(true);
  std::atomic<bool> done{false};
  store->writer()->Submit(BirthSet(kPartition), [&done] { done = true; });
  EXPECT_TRUE(AwaitTrue([&watchdog] {
    return watchdog.Outstanding(RealClock()->Now()) > std::chrono::milliseconds(20);
  }));
  EXPECT_FALSE(done);
  env.file_system->HoldWalSyncs(false);
  EXPECT_TRUE(AwaitTrue([&done] { return done.load(); }));
  EXPECT_TRUE(AwaitTrue(
      [&watchdog] { return watchdog.Outstanding(RealClock()->Now()) == Duration::zero(); }));
}

TEST(FailingDiskDeathTest, AFailedSyncEndsTheProcessBeforeAnyCompletion) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  const std::string directory = FreshPath("data");
  EXPECT_EXIT(
      {
        const PowerCutEnv env;
        FormatOrDie(directory);
        StoreOptions options = MakeOptions(directory);
        options.tuning.env = env.env.get();
        const auto store = OpenOrDie(options);
        env.file_system->FailWalSyncs(true);
        store->writer()->Submit(BirthSet(kPartition), [] { _exit(99); });
        WriteAndWait(store.get(), ElectionSet(kMetadataPartition, 1, 1));
      },
      ::testing::ExitedWithCode(kExitDamage), "FATAL reason=IO_ERROR");
}

TEST(FailingDiskDeathTest, AFailureInTheBackgroundEndsTheProcess) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  const std::string directory = FreshPath("data");
  EXPECT_EXIT(
      {
        const PowerCutEnv env;
        FormatOrDie(directory);
        StoreOptions options = MakeOptions(directory);
        options.tuning.env = env.env.get();
        options.tuning.log_memtable_bytes = 64 << 10;
        const auto store = OpenOrDie(options);
        env.file_system->FailTableSyncs(true);
        WriteAndWait(store.get(), BirthSet(kPartition));
        for (int i = 0; true; ++i) {
          WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0, 1, 2000));
        }
      },
      ::testing::ExitedWithCode(kExitDamage), "FATAL reason=IO_ERROR The database failed in the");
}

}  // namespace
}  // namespace quorum::storage
