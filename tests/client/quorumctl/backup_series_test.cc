#include "client/quorumctl/backup/backup_series.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "base/backup/manifest.h"

namespace quorum::client::quorumctl {
namespace {

TEST(BackupSeriesTest, TheNextName_SortsLastWhateverTheClockSays) {
  EXPECT_EQ(NextBackupName({}, 86'461'999), "1970-01-02T000101Z");
  EXPECT_EQ(NextBackupName({{"1999-12-31T235959Z"}, {}}, 0), "2000-01-01T000000Z");
  EXPECT_EQ(NextBackupName({{}, {"1970-01-01T000000Z.partial"}}, 0), "1970-01-01T000001Z");
}

TEST(BackupSeriesTest, OnlyNamesOfOurFiles_AreRecognised) {
  for (const char* ours : {"manifest", "manifest.partial", "2-0.records", "17-3.part12"}) {
    EXPECT_TRUE(IsBackupFileName(ours)) << ours;
  }
  for (const char* other : {"notes", "my-old.records", "2-0.part", "2-0.records.gz", "2.records"}) {
    EXPECT_FALSE(IsBackupFileName(other)) << other;
  }
}

TEST(BackupSeriesTest, OnlyACompleteBackupOfTheSameFounding_IsSuperseded) {
  const auto backup = [](uint64_t topic_id) {
    return BackupManifest{
        "c", {{"t", topic_id, 3, {}, {{Offset(1), Epoch(1), {}, Digest()}}}}, true};
  };
  const BackupManifest newer = backup(4817263950000009);
  const BackupManifest older = backup(4817263950000002);
  EXPECT_TRUE(Supersedes(newer, older));
  EXPECT_FALSE(Supersedes(newer, backup(1234567890000002)));
  EXPECT_FALSE(Supersedes(newer, {"other", older.topics, true}));
  EXPECT_FALSE(Supersedes(newer, {"c", older.topics, false}));
  BackupManifest interrupted = older;
  interrupted.topics[0].partitions[0].digest.reset();
  EXPECT_FALSE(Supersedes(newer, interrupted));
}

}  // namespace
}  // namespace quorum::client::quorumctl
