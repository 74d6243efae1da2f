// Damage in a store whose families reach over several tables and levels. A scan or a
// compaction must never skip a damaged table there without an error.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>
#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/log/control_record.h"
#include "base/prng.h"
#include "storage/layout/dump.h"
#include "storage/layout/key_codec.h"
#include "storage/rocksdb/rocks_database.h"
#include "tests/storage/outcomes.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

constexpr int kReplicas = 3;
constexpr int kRounds = 3;

PartitionId Nth(int index) { return PartitionId{TopicId(7), static_cast<uint32_t>(index)}; }

// A new epoch with one batch, and a change in each other family.
WriteSet RoundOf(PartitionId partition, int round) {
  WriteSet set = AppendSet(partition, round, round + 1, true);
  const Offset end(round + 1);
  set.writes.push_back(PutElectionState{partition, ElectionOf(round + 1, 1)});
  set.writes.push_back(PutVoters{partition, Offset(round), ThreeVoters().WithPlanVersion(end)});
  set.writes.push_back(PutBounds{partition, Offset(0), Offset(0)});
  ProducerState producer;
  producer.id = round;
  producer.last_offset = Offset(round);
  producer.batches.push_back(ProducerBatch{0, 0, 1, Offset(round)});
  set.writes.push_back(PutProducers{partition, ProducerSummary{end, end, 1000}, {producer}, {}});
  return set;
}

void BlockCompactionThreads(const std::shared_future<void>& until) {
  using Future = std::shared_future<void>;
  const auto wait = [](void* own) { std::unique_ptr<Future>(static_cast<Future*>(own))->wait(); };
  rocksdb::Env* env = rocksdb::Env::Default();
  for (int i = 0; i < env->GetBackgroundThreads(); ++i) env->Schedule(wait, new Future(until));
}

std::unique_ptr<RocksDatabase> OpenDatabase(const std::string& directory,
                                            const FatalHandler& fatal = DieOf) {
  // Open schedules compactions, which would replace the tables before they can be disabled.
  std::promise<void> disabled;
  BlockCompactionThreads(disabled.get_future());
  auto database = OrDie(RocksDatabase::Open(DatabasePath(directory), RocksTuning(), fatal));
  for (const ColumnFamily family : kColumnFamilies) {
    CHECK(database->db()
              ->SetOptions(database->handle(family), {{"disable_auto_compactions", "true"}})
              .ok());
  }
  disabled.set_value();
  return database;
}

void WriteAndFlush(RocksDatabase* database, const WriteSet& set) {
  RocksSink sink(database);
  EncodeWriteSet(set, &sink);
  CHECK(sink.Commit().ok());
  std::vector<rocksdb::ColumnFamilyHandle*> families;
  for (const ColumnFamily family : kColumnFamilies) families.push_back(database->handle(family));
  CHECK(database->db()->Flush(rocksdb::FlushOptions(), families).ok());
}

std::vector<rocksdb::LiveFileMetaData> TablesOf(const RocksDatabase& database) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  database.db()->GetLiveFilesMetaData(&tables);
  return tables;
}

// Turns the tables of level 0 into tables of `level`.
void MoveDown(RocksDatabase* database, int level) {
  for (const ColumnFamily family : kColumnFamilies) {
    std::vector<std::string> names;
    for (const auto& table : TablesOf(*database)) {
      if (table.level == 0 && table.column_family_name == NameOf(family))
        names.push_back(table.name);
    }
    if (names.empty()) continue;
    rocksdb::CompactionOptions options;
    options.compression = rocksdb::kNoCompression;
    CHECK(database->db()->CompactFiles(options, database->handle(family), names, level).ok());
  }
}

void Flip(const std::string& path, size_t byte, uint64_t bit) {
  std::string bytes = ReadFile(path);
  bytes[byte] = static_cast<char>(bytes[byte] ^ (1 << bit));
  WriteFile(path, bytes);
}

class LevelsTest : public ::testing::Test {
 protected:
  // Each round of each replica lies in tables of its own. The oldest round is on the lowest level.
  LevelsTest() {
    FormatOrDie(directory_);
    const auto database = OpenDatabase(directory_);
    for (int index = 0; index < kReplicas; ++index) WriteAndFlush(&*database, BirthSet(Nth(index)));
    MoveDown(database.get(), kRounds + 1);
    for (int round = 0; round < kRounds; ++round) {
      for (int index = 0; index < kReplicas; ++index) {
        WriteAndFlush(database.get(), RoundOf(Nth(index), round));
        MoveDown(database.get(), kRounds - round);
      }
    }
    tables_ = TablesOf(*database);
  }

  // The state of each replica as a start finds it. Empty if the store is refused.
  std::vector<std::string> Recover() const {
    const auto store = ReadOnlyStore::Open(directory_, RocksEngine());
    const auto found = store.and_then(
        [](const auto& opened) { return opened->Recover(MakeExpected(), RecoveryBudget()); });
    if (!found.has_value()) {
      EXPECT_EQ(found.error().exit_code, kExitDamage) << found.error();
      return {};
    }
    std::vector<std::string> states;
    for (int index = 0; index < kReplicas; ++index) {
      states.push_back(Fingerprint((*store)->database(), found->store, Nth(index)));
    }
    return states;
  }

  bool Verifies() const {
    return !VerifyDirectory(directory_, RocksEngine(), DumpFormat::kText,
                            [](const std::string&) {});
  }

  // The table of the second replica on level 1.
  std::string MiddleTable(ColumnFamily family) const {
    for (const auto& table : tables_) {
      if (table.level == 1 && table.column_family_name == NameOf(family) &&
          table.smallestkey.substr(0, kPartitionKeySize) == PartitionKey(Nth(1))) {
        return DatabasePath(directory_) + table.name;
      }
    }
    ADD_FAILURE() << "no such table";
    return "";
  }

  const std::string directory_ = FreshPath("levels");
  std::vector<rocksdb::LiveFileMetaData> tables_;
};

TEST_F(LevelsTest, AFlippedBitInEachFileIsFoundOrChangesNothing) {
  const std::vector<std::string> sound = Recover();
  ASSERT_THAT(sound,
              testing::AllOf(testing::SizeIs(kReplicas), testing::Each(testing::Ne("damaged"))));
  ASSERT_TRUE(Verifies());
  ASSERT_GE(tables_.size(), size_t{4 * kReplicas * kRounds});
  Prng prng(1);
  for (const std::string& file : FilesBelow(directory_)) {
    const std::string path = directory_ + "/" + file;
    const size_t size = fs::file_size(path);
    if (size < 20) continue;
    // Byte 19 of a table lies in its first block.
    for (const size_t byte : {size_t{19}, size_t{prng.Below(size)}}) {
      SCOPED_TRACE(file + " byte " + std::to_string(byte));
      const uint64_t bit = prng.Below(8);
      Flip(path, byte, bit);
      const std::vector<std::string> found = Recover();
      for (size_t index = 0; index < found.size(); ++index) {
        EXPECT_THAT(found[index], testing::AnyOf(sound[index], "damaged"));
      }
      if (byte == 19 && fs::path(file).extension() == ".sst") {
        EXPECT_NE(found, sound);
      }
      if (found != sound) {
        EXPECT_FALSE(Verifies());
      }
      Flip(path, byte, bit);
    }
  }
}

TEST_F(LevelsTest, AMissingTableIsFound) {
  for (const auto& table : tables_) {
    const std::string path = DatabasePath(directory_) + table.name;
    fs::rename(path, path + ".away");
    EXPECT_THAT(Recover(), testing::IsEmpty()) << path;
    fs::rename(path + ".away", path);
  }
}

TEST_F(LevelsTest, ADamagedTableQuarantinesOnlyTheReplicasInIt) {
  const std::vector<std::string> sound = Recover();
  Flip(MiddleTable(ColumnFamily::kVoters), 19, 0);
  EXPECT_EQ(Recover()[1], "damaged");
  EXPECT_EQ(Recover()[2], sound[2]);
  EXPECT_FALSE(Verifies());
}

// RocksDB before 8.7 lost an error in the first block of a table, and the store relies on the fix.
TEST_F(LevelsTest, AScanFailsAtADamagedTable) {
  Flip(MiddleTable(ColumnFamily::kVoters), 19, 0);
  const auto database = OpenDatabase(directory_);
  const auto cursor = database->NewCursor(ColumnFamily::kVoters);
  for (cursor->Seek(""); cursor->Valid();) cursor->Next();
  EXPECT_TRUE(absl::IsDataLoss(cursor->status())) << cursor->status();
}

// A compaction that went on would delete the damaged table and all later ones of its level.
TEST_F(LevelsTest, ACompactionOfTheLogKeepsADamagedTable) {
  const std::vector<std::string> sound = Recover();
  const std::string path = MiddleTable(ColumnFamily::kLog);
  {
    const auto database = OpenDatabase(directory_);
    Flip(path, 19, 0);
    const rocksdb::Status status = database->db()->CompactRange(
        rocksdb::CompactRangeOptions(), database->handle(ColumnFamily::kLog), nullptr, nullptr);
    EXPECT_TRUE(status.IsCorruption()) << status.ToString();
    WriteAndFlush(database.get(), ElectionSet(Nth(0), kRounds, 1));
  }
  ASSERT_TRUE(fs::exists(path));
  Flip(path, 19, 0);
  EXPECT_EQ(Recover(), sound);
}

TEST_F(LevelsTest, ACompactionOfTheVotersEndsTheProcessAtADamagedTable) {
  const std::string path = MiddleTable(ColumnFamily::kVoters);
  std::vector<std::string> reasons;
  const auto database =
      OpenDatabase(directory_, [&](const FatalError& error) { reasons.push_back(error.reason); });
  Flip(path, 19, 0);
  // Otherwise these tables only move down, and nothing reads them.
  rocksdb::CompactRangeOptions rewrite;
  rewrite.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForce;
  const rocksdb::Status status = database->db()->CompactRange(
      rewrite, database->handle(ColumnFamily::kVoters), nullptr, nullptr);
  EXPECT_TRUE(status.IsCorruption()) << status.ToString();
  EXPECT_TRUE(fs::exists(path));
  EXPECT_THAT(reasons, testing::Contains(kCorrupt));
}

// A compaction of an earlier release may have dropped the row together with the damage.
TEST_F(LevelsTest, AVoterSetOfTheLogMustHaveItsRow) {
  const VoterSet voters = ThreeVoters().WithPlanVersion(Offset(99));
  const BatchDraft draft = EncodeControlBatch({VotersRecord{voters}}, 2'000'000'000'000);
  WriteSet set;
  set.writes.push_back(
      AppendBatch{Nth(1), RecordBatch::Seal(Nth(1), Offset(kRounds), Epoch(kRounds), draft)});
  WriteAndFlush(OpenDatabase(directory_).get(), set);
  EXPECT_EQ(Recover()[1], "damaged");
  set.writes.push_back(PutVoters{Nth(1), Offset(kRounds), voters});
  WriteAndFlush(OpenDatabase(directory_).get(), set);
  EXPECT_NE(Recover()[1], "damaged");
}

TEST_F(LevelsTest, TheDatabaseKeepsAQuarterOfTheDescriptorsAtMost) {
  const auto open_files = [] {
    return std::distance(fs::directory_iterator("/proc/self/fd"), fs::directory_iterator());
  };
  const auto before = open_files();
  rlimit usual{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit low{128, usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  const auto database = OpenDatabase(directory_);
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
  for (const ColumnFamily family : kColumnFamilies) {
    const auto cursor = database->NewCursor(family);
    for (cursor->Seek(""); cursor->Valid();) cursor->Next();
    EXPECT_TRUE(cursor->status().ok());
  }
  ASSERT_GT(tables_.size(), 40u);
  EXPECT_LE(open_files() - before, 128 / 4);
}

}  // namespace
}  // namespace quorum::storage
