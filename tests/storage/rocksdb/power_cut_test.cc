// The store under power cuts, failing and hanging disks.

#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "base/check.h"
#include "base/mutex.h"
#include "base/prng.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/power_cut_file_system.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

// A new data directory with the files of `directory` that lie outside of its database.
std::string CopyWithoutDatabase(const std::string& directory) {
  const std::string target = FreshPath("cut");
  fs::create_directories(target);
  fs::copy(FloorPath(directory), FloorPath(target));
  fs::copy(LockPath(directory), LockPath(target));
  return target;
}

// Copies `directory` as a power cut would leave it if only the synced bytes survive.
std::string AfterPowerCut(const PowerCutEnv& env, const std::string& directory) {
  const std::string target = CopyWithoutDatabase(directory);
  env.file_system->CopyDurable(DatabasePath(directory), DatabasePath(target));
  return target;
}

TEST(PowerCut, WhatCompletedSurvives) {
  const PowerCutEnv env;
  const std::string directory = FreshPath("data");
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.env.get();
  options.tuning.log_memtable_bytes = 64 << 10;
  OrDie(Format(directory, MakeRequest(), RocksEngine(options.tuning)));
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
  env.file_system->Adopt(DatabasePath(killed), /*killed=*/true);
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

// One seed of the test below. Background threads decide the order of some syncs, so a second run of
// a seed writes the same values, but may tear other sectors.
class PowerCutRun {
 public:
  explicit PowerCutRun(uint64_t seed) : values_(seed), tears_(values_.Fork("tears")) {}

  // Returns the number of starts that were checked.
  int Run() {
    Crash first;
    FormatOrDie(first.directory = FreshPath("data"));
    first.env.file_system->Adopt(DatabasePath(first.directory), /*killed=*/false);
    CrashAtEachSync(&first, /*one_in=*/1);
    for (int start = 0; start < 2; ++start) {
      const auto store = OpenOrDie(OptionsOf(first));
      if (start == 0) WriteAndWait(store.get(), BirthSet(kPartition));
      for (int i = 0; i < 12; ++i) Append(store.get(), &first);
    }
    fs::remove_all(first.directory);
    int starts = 0;
    // The list grows meanwhile, because a recovery crashes too.
    for (; !crashes_.empty(); ++starts) {
      const std::unique_ptr<Crash> crash = std::move(crashes_.back());
      crashes_.pop_back();
      if (crash->depth < (crash->killed ? 3 : 2))
        CrashAtEachSync(crash.get(), crash->killed ? 16 : 64);
      Check(*crash);
      fs::remove_all(crash->directory);
    }
    return starts;
  }

 private:
  // A data directory after `depth` crashes.
  struct Crash {
    std::string directory;
    PowerCutEnv env;
    int depth = 0;
    // Only the process has ended, so the unsynced bytes can still be lost in the next crash.
    bool killed = false;
    std::atomic<size_t> acknowledged{0};
  };

  static StoreOptions OptionsOf(const Crash& crash) {
    StoreOptions options = MakeOptions(crash.directory);
    options.tuning.env = crash.env.env.get();
    // Flushes, new WALs, blob files and compactions happen during the few writes.
    options.tuning.log_memtable_bytes = options.tuning.metadata_memtable_bytes = 64 << 10;
    return options;
  }

  void CrashAtEachSync(Crash* running, uint64_t one_in) {
    running->env.file_system->SetObserverBefore([this, running, one_in] {
      MutexLock lock(&mutex_);
      if (tears_.Below(one_in) == 0) AddCrash(*running, /*killed=*/false);
      if (tears_.Below(one_in * 4) == 0) AddCrash(*running, /*killed=*/true);
    });
  }

  void AddCrash(const Crash& running, bool killed) {
    auto crash = std::make_unique<Crash>();
    crash->depth = running.depth + 1;
    crash->killed = killed;
    crash->acknowledged = running.acknowledged.load();
    crash->directory = CopyWithoutDatabase(running.directory);
    const std::string from = DatabasePath(running.directory);
    const std::string to = DatabasePath(crash->directory);
    if (killed) {
      running.env.file_system->CopyCached(from, to, crash->env.file_system.get());
    } else {
      running.env.file_system->CopyTorn(from, to, &tears_);
      crash->env.file_system->Adopt(to, /*killed=*/false);
    }
    crashes_.push_back(std::move(crash));
  }

  std::string DrawValue(const std::string& directory) {
    std::string value;
    switch (values_.Below(8)) {
      case 0:
        // The header and the mark of each write, among them the newest ones.
        return ReadWal(NewestFile(directory, ".log")).substr(0, 50'000);
      case 1:
        for (const char* kind : {".log", ".sst", ".blob"}) {
          value += ReadFile(NewestFile(directory, kind)).substr(0, 8'000);
        }
        return value + ReadFile(FloorPath(directory));
      case 2:
        // Records of a manifest have the same frames as those of a WAL.
        value = ReadFile(DatabasePath(directory) + "/CURRENT");
        return ReadFile(DatabasePath(directory) + "/" + value.substr(0, value.find('\n')));
      case 3:
      case 4:
        return ValueAgainstCrc(values_.Below(2) == 0, 8);
      case 5:
        return std::string(values_.Below(40'000), values_.Below(2) == 0 ? '\0' : '\xff');
      default:
        // Some are larger than the buffer that RocksDB writes a file with.
        value.resize(values_.Below(values_.Below(4) == 0 ? 200'000 : 2'000));
        for (char& byte : value) byte = static_cast<char>(values_.Next());
        return value;
    }
  }

  void Append(RocksStore* store, Crash* running) {
    const auto offset = static_cast<int64_t>(batches_.size());
    batches_.push_back(BatchOfValue(offset, DrawValue(running->directory)));
    if (offset % 3 == 2) batches_.back() = batches_.back().Compressed();
    WriteSet set{{AppendBatch{kPartition, batches_.back()}}};
    if (offset == 0) set.writes.push_back(PutLeaderEpoch{kPartition, Epoch(1), Offset(0)});
    WriteAndWait(store, std::move(set));
    running->acknowledged = batches_.size();
  }

  void Check(const Crash& crash) {
    SCOPED_TRACE(std::to_string(crash.acknowledged) + " batches were acknowledged before " +
                 std::to_string(crash.depth) + " crashes");
    const auto opened = RocksStore::Open(OptionsOf(crash));
    ASSERT_TRUE(opened.has_value()) << opened.error();
    const std::unique_ptr<RocksStore>& store = *opened;
    const RecoveredReplica* replica = FindReplica(store->recovered(), kPartition);
    if (replica == nullptr && crash.acknowledged == 0) return;
    ASSERT_NE(replica, nullptr);
    ASSERT_FALSE(replica->damage.has_value()) << *replica->damage;
    const ReadResult read = ReadAndWait(store.get(), kPartition, Offset(0), replica->log_end);
    ASSERT_TRUE(read.ok()) << read.status();
    ASSERT_GE(read->size(), crash.acknowledged);
    // An unacknowledged batch may survive too, but only unchanged.
    for (size_t i = 0; i < read->size(); ++i) {
      ASSERT_TRUE((*read)[i].bytes() == batches_.at(i).bytes()) << "batch " << i;
    }
  }

  Prng values_;
  std::vector<RecordBatch> batches_;
  // Guards the next two while a store is open.
  Mutex mutex_;
  Prng tears_;
  std::vector<std::unique_ptr<Crash>> crashes_;
};

uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  uint64_t number = otherwise;
  CHECK(text == nullptr || absl::SimpleAtoi(text, &number)) << name << " must be a number.";
  return number;
}

// Cuts the power at every sync: of WALs, tables, manifests and directories, during opening,
// writing, flushing and closing. Any part of the unsynced sectors may survive. Some crashes only
// kill the process, and some recoveries crash again. The values imitate the files of the store.
TEST(PowerCut, APowerCutAtAnySyncLosesNothingThatCompleted) {
  const uint64_t from = NumberFromEnvironment("QUORUM_POWER_CUT_FROM", 1);
  const uint64_t seeds = NumberFromEnvironment("QUORUM_POWER_CUT_SEEDS", 1);
  for (uint64_t seed = from; seed < from + seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("QUORUM_POWER_CUT_FROM=" + std::to_string(seed));
    EXPECT_GT(PowerCutRun(seed).Run(), 100);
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

// A write waits for the fsyncs of a flush, and then makes its own. The sum is no hung disk.
TEST(HangingDisk, AnFsyncIsTimedWithoutTheWaitBeforeIt) {
  struct : Clock {
    MonoTime Now() const override { return MonoTime() + std::chrono::seconds(seconds.load()); }
    int64_t WallTimeMs() const override { return 0; }
    std::atomic<int> seconds{1};
  } clock;
  SyncWatchdog watchdog;
  std::atomic<int> waits{0};
  const PowerCutEnv env;
  env.file_system->SetWriteObserver([&] {
    ++clock.seconds;
    if (watchdog.Outstanding(clock.Now()) > Duration::zero()) ++waits;
  });
  env.file_system->SetObserverBefore(
      [&] { EXPECT_EQ(watchdog.Outstanding(clock.Now()), Duration::zero()); });
  const std::string directory = FreshPath("data");
  FormatOrDie(directory);
  StoreOptions options = MakeOptions(directory);
  options.tuning.env = env.env.get();
  options.writer.clock = &clock;
  options.writer.watchdog = &watchdog;
  WriteAndWait(OpenOrDie(options).get(), BirthSet(kPartition));
  EXPECT_GT(waits, 0);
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
