// The size of a compacted partition follows its live data, whatever its history was. Each seed
// draws a history. After each of its phases the partition is left alone, and must settle at the
// size that docs/operations/sizing.md promises.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log/record_image.h"
#include "base/prng.h"
#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {
namespace {

class LiveData : public StartFixture, public testing::WithParamInterface<uint64_t> {
 protected:
  // The most bytes that a record takes besides its key and value, in a batch of its own.
  static constexpr uint64_t kFrameBytes = 100;
  static constexpr uint64_t kRate = 2'000;
  static constexpr size_t kLargeBytes = 5'000;

  LiveData() { config_.snapshots.paced_fold_rate = kRate; }

  void Write(const std::string& key, std::optional<size_t> bytes) {
    Put(key, bytes.has_value() ? std::optional(std::string(*bytes, 'v')) : std::nullopt);
    written_ += bytes.value_or(0) + kFrameBytes;
  }

  // Changes each key whose value has at least `bytes_min`.
  void Rewrite(size_t bytes_min, std::optional<size_t> bytes) {
    for (const auto& [key, value] : Table(table_)) {
      if (value.size() >= bytes_min) Write(key, bytes);
    }
  }

  void AddKeys(int64_t count, size_t bytes) {
    for (; count > 0; --count) Write(absl::StrCat("key ", ++keys_), bytes);
  }

  // A backup has the records that its log had, dead ones too.
  void BeginWithRestore() {
    origin_ = OffsetAndEpoch{Offset(500), Epoch(7)};
    Begin(Kind::kCompact);
    RecordImageBuilder builder;
    for (int64_t offset = 0; offset < 100; ++offset) {
      const std::string key = absl::StrCat("restored ", offset % 3);
      table_[key] = std::string(prng_.Below(1'000), 'r');
      const RecordBatch batch =
          RecordBatch::Seal(kLog, Offset(offset), Epoch(7), AppendOf(key, table_[key]).draft);
      std::vector<RecordView> records;
      ASSERT_TRUE(ViewRecords(batch.bytes(), &records).ok());
      ASSERT_TRUE(builder.Add(records.at(0)).ok());
    }
    UploadCall call;
    call.bytes = builder.Finish();
    call.image =
        ImageId{ImageKind::kRestored, Offset(500), call.bytes.size(), DigestOf(call.bytes)};
    call.deadline = cluster_->now() + 30 * kSecond;
    ASSERT_TRUE(Await(Post<StartResult>(Leader(), call)).adopted);
  }

  void RunPhase() {
    switch (prng_.Below(7)) {
      case 0:
        written_ += 60 * (kValueBytes + kFrameBytes);
        return Fill(60);
      case 1:
        return AddKeys(prng_.Between(10, 60), prng_.Below(600));
      case 2:
        AddKeys(prng_.Between(1, 8), kLargeBytes);
        ExpectSettled();
        return Rewrite(kLargeBytes, std::nullopt);
      case 3:
        return Rewrite(10, 1);
      case 4:
        return Rewrite(0, std::nullopt);
      case 5:
        AddKeys(prng_.Between(1, 8), kLargeBytes);
        return HandOver(static_cast<int32_t>(prng_.Between(1, 3)));
      default:
        Rewrite(kLargeBytes, 10);
        for (const int32_t node : {1, 2, 3}) Restart(node);
    }
  }

  uint64_t StoredBytes(int32_t node) {
    uint64_t bytes = Image(node).size;
    for (const RecordBatch& batch : Read(node, Start(node)).batches) {
      if (!batch.control()) bytes += batch.bytes().size();
    }
    return bytes;
  }

  void ExpectSettled() {
    uint64_t live = 0;
    for (const auto& [key, value] : table_) live += key.size() + value.size() + kFrameBytes / 4;
    Wait(2 * kMinute);
    for (const int32_t node : {1, 2, 3}) {
      ExpectInStep(node);
      EXPECT_LE(StoredBytes(node), 4 * live + 2 * kSegmentBytes) << "live: " << live;
    }
  }

  Prng prng_{GetParam()};
  int keys_ = 0;
  uint64_t written_ = 0;
};

TEST_P(LiveData, EachHistorySettlesAtItsLiveBytes) {
  if (prng_.Chance(300'000)) {
    BeginWithRestore();
  } else {
    Begin(Kind::kCompact);
  }
  const MonoTime began = cluster_->now();
  ExpectSettled();
  for (int phase = 0; phase < 6 && !HasFailure(); ++phase) {
    SCOPED_TRACE(phase);
    RunPhase();
    ExpectSettled();
  }
  // A fold by size writes at most the image and as many new bytes.
  const auto seconds = static_cast<uint64_t>((cluster_->now() - began) / kSecond);
  const uint64_t folded = Seen(1).folded;
  EXPECT_LE(folded, 2 * written_ + kRate * seconds);
  Wait(5 * kMinute);
  EXPECT_EQ(Seen(1).folded, folded) << "silence must end the folds";
}

INSTANTIATE_TEST_SUITE_P(Seeds, LiveData, testing::Range<uint64_t>(1, 31));

class PacedFolds : public StartFixture {
 protected:
  // An image of one large value and many small ones, so that any record may delete most of it.
  void BeginWithImage(uint64_t rate) {
    config_.snapshots.paced_fold_rate = rate;
    Begin(Kind::kCompact);
    Put("large", std::string(20'000, 'v'));
    ASSERT_TRUE(Until([&] { return Image(1).size > 20'000; }));
  }
};

TEST_F(PacedFolds, ATrickleOfWritesCostsAtMostTheRate) {
  BeginWithImage(200);
  const uint64_t before = Seen(1).folded;
  for (int i = 0; i < 100; ++i) {
    Put("small", "v");
    Wait(10 * kSecond);
  }
  EXPECT_GT(Seen(1).folded - before, 100'000u);
  EXPECT_LE(Seen(1).folded - before, 200u * 1'100);
}

TEST_F(PacedFolds, AFewUpdatesOfEqualValuesCauseNoFold) {
  Begin(Kind::kCompact);
  for (int i = 0; i < 100; ++i) Put(absl::StrCat("key ", i), std::string(kValueBytes, 'v'));
  Wait(2 * kMinute);
  // Makes the image hold all keys.
  while (End(1) - Image(1).end > 8) Fill(1);
  Wait(2 * kMinute);
  const uint64_t before = Seen(1).folded;
  Fill(2);
  Wait(5 * kMinute);
  EXPECT_EQ(Seen(1).folded, before);
}

}  // namespace
}  // namespace quorum::shard
