// A single fault in a single file of a closed store: a flipped bit, a missing file or a shortened
// file. After any such fault the store must refuse to open with a named reason, quarantine the
// damaged replica, or be complete. It must never return less data, or other data, without saying
// so.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/log/producer.h"
#include "base/prng.h"
#include "storage/layout/dump.h"
#include "tests/storage/rocksdb/store_harness.h"

namespace quorum::storage {
namespace {

namespace fs = std::filesystem;

const std::vector<PartitionId>& Partitions() {
  static const std::vector<PartitionId> partitions = {kMetadataPartition, kPartition,
                                                      kOtherPartition};
  return partitions;
}

// A store as a killed process leaves it, with tables, blob files and a WAL that is not flushed. The
// floor covers all its writes. It is built once for all tests.
class DamageTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    const std::string live = FreshPath("live");
    source_ = FreshPath("source");
    FormatOrDie(live);
    FillTables(live);
    FillWal(live);
    const auto store = OpenOrDie(MakeOptions(CopyOf(source_)));
    for (const PartitionId partition : Partitions()) {
      sound_[partition] = Fingerprint(store.get(), partition);
      ASSERT_NE(sound_[partition], "damaged");
      ASSERT_NE(sound_[partition], "absent");
    }
    ASSERT_NE(NewestFile(source_, ".blob"), "");
    ASSERT_NE(NewestFile(source_, ".sst"), "");
    ASSERT_GT(ReadWal(NewestFile(source_, ".log")).size(), 400u);
  }

  static void FillTables(const std::string& live) {
    const auto store = OpenOrDie(MakeOptions(live));
    WriteAndWait(store.get(), BirthSet(kPartition));
    WriteAndWait(store.get(), BirthSet(kOtherPartition));
    for (int i = 0; i < 5; ++i) {
      WriteAndWait(store.get(), AppendSet(kPartition, 2 * i, 1, i == 0, 2, i == 2 ? 3000 : 20));
      WriteSet other = AppendSet(kOtherPartition, i, 1, i == 0, 1, 2000);
      for (Write& write : other.writes) {
        auto* append = std::get_if<AppendBatch>(&write);
        if (append != nullptr && i == 1) append->batch = append->batch.Compressed();
      }
      WriteAndWait(store.get(), other);
    }
    WriteSet set;
    set.writes.push_back(PutVoters{kPartition, Offset(0), ThreeVoters()});
    set.writes.push_back(PutBounds{kPartition, Offset(10), Offset(8)});
    set.writes.push_back(PutBounds{kOtherPartition, Offset(5), Offset(5)});
    ProducerState producer;
    producer.id = 7;
    producer.last_offset = Offset(4);
    producer.batches.push_back(ProducerBatch{0, 0, 1, Offset(4)});
    for (const auto& [partition, end] :
         {std::pair(kPartition, 10), std::pair(kOtherPartition, 5)}) {
      set.writes.push_back(
          PutProducers{partition, ProducerSummary{Offset(end), Offset(end), 1000}, {producer}, {}});
    }
    WriteAndWait(store.get(), std::move(set));
  }

  static void FillWal(const std::string& live) {
    // Opening moves the content of the WAL into tables. All later writes stay in the new WAL.
    const auto store = OpenOrDie(MakeOptions(live));
    for (int i = 0; i < 3; ++i) {
      WriteAndWait(store.get(), AppendSet(kPartition, 10 + i, 1, false, 1, 20));
    }
    WriteAndWait(store.get(), ElectionSet(kOtherPartition, 3, 2));
    CopyKilled(live, source_);
  }

  static std::string CopyOf(const std::string& source) {
    const std::string copy = FreshPath("copy");
    fs::copy(source, copy, fs::copy_options::recursive);
    return copy;
  }

  // The number of copies with each outcome.
  struct Outcomes {
    int refused = 0;
    int quarantined = 0;
    int complete = 0;
    int all() const { return refused + quarantined + complete; }
  };

  // Checks a damaged copy as a server does before it writes. Fails the test if the damage is not
  // noticed.
  void Judge(const std::string& copy, const std::string& fault, Outcomes* outcomes) {
    auto store = ReadOnlyStore::Open(copy, RocksEngine());
    const auto found = store.and_then(
        [](const auto& opened) { return opened->Recover(MakeExpected(), RecoveryBudget()); });
    if (!found.has_value()) {
      ++outcomes->refused;
      EXPECT_EQ(found.error().exit_code, kExitDamage) << fault << ": " << found.error();
      EXPECT_FALSE(found.error().reason.empty());
    } else {
      ++(IsComplete(**store, *found, fault) ? outcomes->complete : outcomes->quarantined);
    }
    store = nullptr;
    fs::remove_all(copy);
  }

  // False if a replica is damaged and recovery has noticed it.
  bool IsComplete(const ReadOnlyStore& store, const FoundStore& found, const std::string& fault) {
    bool complete = true;
    for (const PartitionId partition : Partitions()) {
      const std::string text = Fingerprint(store.database(), found.store, partition);
      if (text == "damaged") {
        complete = false;
      } else {
        EXPECT_EQ(text, sound_[partition]) << fault;
      }
    }
    return complete;
  }

  void JudgeFlip(const std::string& file, size_t byte, int bit, Outcomes* outcomes) {
    const std::string copy = CopyOf(source_);
    std::string bytes = ReadFile(copy + "/" + file);
    bytes[byte] = static_cast<char>(bytes[byte] ^ (1 << bit));
    WriteFile(copy + "/" + file, bytes);
    Judge(copy, file + " byte " + std::to_string(byte) + " bit " + std::to_string(bit), outcomes);
  }

  // Flips `count` bits of the file, one at a time, at places that are spread evenly with a random
  // part.
  Outcomes JudgeFlips(const std::string& file, size_t count) {
    Prng prng(count);
    Outcomes outcomes;
    const std::string path = source_ + "/" + file;
    const size_t size = (fs::path(file).extension() == ".log" ? ReadWal : ReadFile)(path).size();
    const size_t step = std::max<size_t>(size / count, 1);
    for (size_t at = 0; at < size; at += step) {
      const size_t byte = std::min(at + prng.Below(step), size - 1);
      JudgeFlip(file, byte, static_cast<int>(prng.Below(8)), &outcomes);
    }
    return outcomes;
  }

  static std::string source_;
  static std::map<PartitionId, std::string> sound_;
};

std::string DamageTest::source_;
std::map<PartitionId, std::string> DamageTest::sound_;

TEST_F(DamageTest, AFlippedBitInTheWal) {
  const std::string file = fs::relative(NewestFile(source_, ".log"), source_).string();
  const Outcomes outcomes = JudgeFlips(file, 300);
  EXPECT_EQ(outcomes.refused, outcomes.all());
}

TEST_F(DamageTest, AFlippedBitInAnyOtherFile) {
  Outcomes total;
  for (const std::string& file : FilesBelow(source_)) {
    const std::string extension = fs::path(file).extension().string();
    if (extension == ".log" || file == "lock") continue;
    const Outcomes outcomes = JudgeFlips(file, extension == ".sst" ? 15 : 30);
    total.refused += outcomes.refused;
    total.quarantined += outcomes.quarantined;
  }
  EXPECT_GT(total.refused, 0);
  EXPECT_GT(total.quarantined, 0);
}

// A blob file contains only batches. Damage of a batch concerns one replica, and the others start.
TEST_F(DamageTest, AFlippedBitInABatchQuarantinesItsReplicaOnly) {
  const std::string file = fs::relative(NewestFile(source_, ".blob"), source_).string();
  const std::string blob = ReadFile(source_ + "/" + file);
  // The values of kPartition's only large batch; see FillTables.
  const size_t at = blob.find(std::string(1000, 'e'));
  ASSERT_NE(at, std::string::npos);
  const std::string copy = CopyOf(source_);
  std::string bytes = blob;
  bytes[at] = 'f';
  WriteFile(copy + "/" + file, bytes);
  const auto store = OpenOrDie(MakeOptions(copy));
  EXPECT_EQ(Fingerprint(store.get(), kPartition), "damaged");
  EXPECT_EQ(Fingerprint(store.get(), kOtherPartition), sound_[kOtherPartition]);
  EXPECT_EQ(Fingerprint(store.get(), kMetadataPartition), sound_[kMetadataPartition]);
  // Its quorum state is intact, so its votes are not forgotten.
  EXPECT_EQ(FindReplica(store->recovered(), kPartition)->election.epoch, Epoch(1));
}

TEST_F(DamageTest, AMissingFile) {
  Outcomes outcomes;
  for (const std::string& file : FilesBelow(source_)) {
    const std::string copy = CopyOf(source_);
    fs::remove(copy + "/" + file);
    Judge(copy, "missing " + file, &outcomes);
  }
  EXPECT_GT(outcomes.refused, 3);
}

TEST_F(DamageTest, AMissingFloorOrDatabaseIsNamed) {
  std::string copy = CopyOf(source_);
  fs::remove(FloorPath(copy));
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kAckedFloorMissing);
  copy = CopyOf(source_);
  fs::remove_all(DatabasePath(copy));
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kCorrupt);
}

TEST_F(DamageTest, AnEmptiedFile) {
  Outcomes outcomes;
  for (const std::string& file : FilesBelow(source_)) {
    if (file == "lock") continue;
    const std::string copy = CopyOf(source_);
    WriteFile(copy + "/" + file, "");
    Judge(copy, "emptied " + file, &outcomes);
  }
  EXPECT_GT(outcomes.refused, 3);
}

// The floor covers all writes of this store. So if the WAL loses its end, acknowledged writes are
// lost, even if the cut is between two records.
TEST_F(DamageTest, AShortenedWalBehindTheFloor) {
  const std::string wal = NewestFile(source_, ".log");
  const std::string bytes = ReadWal(wal);
  Outcomes outcomes;
  for (size_t size = 0; size < bytes.size(); size += 1 + bytes.size() / 100) {
    const std::string copy = CopyOf(source_);
    WriteFile(NewestFile(copy, ".log"), bytes.substr(0, size));
    Judge(copy, "WAL of " + std::to_string(size) + " bytes", &outcomes);
  }
  EXPECT_EQ(outcomes.refused, outcomes.all());
}

// The floor does not cover the end of this WAL, so nobody relies on these writes. Any cut leaves a
// prefix of them.
TEST_F(DamageTest, ATornWalTailAboveTheFloor) {
  const std::string live = FreshPath("torn-live");
  const std::string killed = FreshPath("torn-killed");
  FormatOrDie(live);
  size_t floor_end = 0;
  {
    StoreOptions options = MakeOptions(live);
    options.writer.floor_lag = std::chrono::hours(1);
    options.writer.floor_idle = std::chrono::hours(1);
    const auto store = OpenOrDie(options);
    WriteAndWait(store.get(), BirthSet(kPartition));
    floor_end = ReadWal(NewestFile(live, ".log")).size();
    for (int i = 0; i < 4; ++i) WriteAndWait(store.get(), AppendSet(kPartition, i, 1, i == 0));
    CopyKilled(live, killed);
  }
  const std::string bytes = ReadWal(NewestFile(killed, ".log"));
  int64_t last_end = 0;
  for (size_t size = floor_end; size <= bytes.size(); size += 7) {
    const std::string copy = CopyOf(killed);
    WriteFile(NewestFile(copy, ".log"), bytes.substr(0, size));
    const auto store = OpenOrDie(MakeOptions(copy));
    const RecoveredReplica& replica = *FindReplica(store->recovered(), kPartition);
    EXPECT_FALSE(replica.damage.has_value()) << *replica.damage;
    EXPECT_GE(replica.log_end.value(), last_end);
    last_end = replica.log_end.value();
    fs::remove_all(copy);
  }
  EXPECT_GE(last_end, 3);
}

TEST_F(DamageTest, ARefusalChangesNothing) {
  const std::string copy = CopyOf(source_);
  const std::string wal = NewestFile(copy, ".log");
  std::string bytes = ReadWal(wal);
  bytes[bytes.size() / 2] = static_cast<char>(bytes[bytes.size() / 2] ^ 1);
  WriteFile(wal, bytes);
  const std::string before = Snapshot(copy);
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kCorrupt);
  EXPECT_EQ(ReasonOfOpen(MakeOptions(copy)), kCorrupt);
  EXPECT_EQ(Snapshot(copy), before);
}

// The offsets of the batches that `dump log` prints, a "!" for each damaged place, and the reasons
// of the errors. It must change nothing.
std::string DumpOf(const std::string& directory) {
  const std::string before = Snapshot(directory);
  auto salvaged = ReadOnlyStore::Salvage(directory, RocksEngine());
  if (!salvaged.has_value()) return salvaged.error().reason;
  std::unique_ptr<ReadOnlyStore>& store = *salvaged;
  std::string text;
  const auto add = [&text](const std::string& line) {
    const size_t at = line.find("base_offset=");
    const size_t digits = line.find('=', at) + 1;
    text += at == std::string::npos ? "! " : line.substr(digits, line.find(' ', at) + 1 - digits);
  };
  const auto error = DumpLog(store->database(), {kPartition, Offset(0)}, DumpFormat::kText, add);
  if (error.has_value()) text += "dump:" + error->reason;
  if (store->damage().has_value()) text += "store:" + store->damage()->reason;
  store.reset();
  EXPECT_TRUE(Snapshot(directory) == before);
  return text;
}

void FlipByteOf(const std::string& path, const std::string& part) {
  std::string bytes = ReadFile(path);
  const size_t at = bytes.find(part);
  ASSERT_NE(at, std::string::npos);
  bytes[at] = static_cast<char>(bytes[at] ^ 1);
  WriteFile(path, bytes);
}

TEST_F(DamageTest, ADumpReadsTheWalUpToItsDamage) {
  const std::string copy = CopyOf(source_);
  EXPECT_EQ(DumpOf(copy), "0 2 4 6 8 10 11 12 ");
  FlipByteOf(NewestFile(copy, ".log"), std::string(20, 'a' + 11));
  EXPECT_EQ(DumpOf(copy), "0 2 4 6 8 10 store:CORRUPT");
}

TEST_F(DamageTest, ADumpGoesOnBehindDamagedBlobs) {
  const std::string copy = CopyOf(source_);
  const std::string blob = NewestFile(copy, ".blob");
  FlipByteOf(blob, std::string(1000, 'a' + 4));
  EXPECT_EQ(DumpOf(copy), "0 2 ! 6 8 10 11 12 dump:CORRUPT");
  FlipByteOf(blob, std::string(20, 'a'));
  EXPECT_EQ(DumpOf(copy), "! 2 ! 6 8 10 11 12 dump:CORRUPT");
  fs::remove(blob);
  EXPECT_EQ(DumpOf(copy), "! 10 11 12 dump:CORRUPT");
}

// Only the table of the log itself costs its batches.
TEST_F(DamageTest, ADumpNeedsNoOtherTable) {
  std::vector<std::string> dumps;
  for (const std::string& file : FilesBelow(source_)) {
    if (fs::path(file).extension() != ".sst") continue;
    const std::string copy = CopyOf(source_);
    fs::remove(copy + "/" + file);
    dumps.push_back(DumpOf(copy));
  }
  EXPECT_THAT(dumps, testing::Each(testing::EndsWith("store:CORRUPT")));
  EXPECT_EQ(std::count(dumps.begin(), dumps.end(), "0 2 4 6 8 10 11 12 store:CORRUPT") + 1,
            static_cast<ptrdiff_t>(dumps.size()))
      << testing::PrintToString(dumps);
}

TEST_F(DamageTest, EachReplicaOfARefusedDirectoryIsInspectedAsDamaged) {
  const std::string copy = CopyOf(source_);
  FlipByteOf(NewestFile(copy, ".log"), std::string(20, 'a' + 11));
  const auto found = SalvageReplicas(copy, RocksEngine(), DamageError(kCorrupt, "why"));
  ASSERT_TRUE(found.has_value());
  ASSERT_EQ(found->replicas.size(), Partitions().size());
  for (const RecoveredReplica& replica : found->replicas) EXPECT_EQ(replica.damage, "why");
  EXPECT_EQ(FindReplica(*found, kPartition)->log_end, Offset(11));
  EXPECT_FALSE(SalvageReplicas(copy, RocksEngine(), IdentityError(kFenced, "why")).has_value());
}

TEST_F(DamageTest, VerifyFindsWhatABoundedRecoveryDoesNotLookAt) {
  const std::string copy = CopyOf(source_);
  const std::string file = NewestFile(copy, ".blob");
  std::string bytes = ReadFile(file);
  const size_t at = bytes.find(std::string(1000, 'e'));
  ASSERT_NE(at, std::string::npos);
  bytes[at] = 'f';
  WriteFile(file, bytes);
  StoreOptions options = MakeOptions(copy);
  options.recovery.total_bytes = 1;
  options.recovery.replica_bytes_min = 1;
  const auto error =
      VerifyDirectory(copy, RocksEngine(), DumpFormat::kText, [](const std::string&) {});
  ASSERT_TRUE(error.has_value());
  EXPECT_EQ(error->exit_code, kExitDamage);
  const auto store = OpenOrDie(options);
  EXPECT_FALSE(FindReplica(store->recovered(), kPartition)->damage.has_value());
  // The damage is reported when the batch is read.
  EXPECT_TRUE(
      absl::IsDataLoss(ReadAndWait(store.get(), kPartition, Offset(0), Offset(10)).status()));
}

}  // namespace
}  // namespace quorum::storage
