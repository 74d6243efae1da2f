// The fold and the image store, on the simulated disk.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/format_level.h"
#include "base/log/control_record.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "base/plant_testing.h"
#include "base/prng.h"
#include "base/wire.h"
#include "gtest/gtest.h"
#include "quorum/storage/v1/snapshot.pb.h"
#include "storage/images/fold.h"
#include "storage/images/stored_image.h"
#include "storage/layout/read_batches.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/sim/disk/simulated_images.h"
#include "tests/storage/store_fixtures.h"

namespace quorum::storage {

namespace {

using Progress = absl::StatusOr<ImageWriteProgress>;

constexpr ImageOptions kSmall{/*fold_memory=*/1 << 20, /*inline_bytes_max=*/40, /*block_bytes=*/16,
                              /*sync_bytes=*/100};

RecordFields Put(std::optional<std::string> key, std::optional<std::string> value) {
  return RecordFields{std::move(key), std::move(value), {}, std::nullopt};
}

std::string Noise(size_t size) {
  Prng prng(size);
  std::string bytes;
  while (bytes.size() < size) bytes.push_back(static_cast<char>(prng.Below(256)));
  return bytes;
}

ImageId IdOf(const std::string& bytes, ImageKind kind = ImageKind::kUpload, Offset end = {}) {
  return ImageId{kind, end, bytes.size(), DigestOf(bytes)};
}

class Images : public testing::Test {
 protected:
  Images() { Format(); }
  ~Images() override { plants::SetPlant(Plant::kNone); }

  void Format() {
    disk_.Wipe();
    EXPECT_FALSE(disk_.Format(MakePlan()).has_value());
    files_.SetOptions(kSmall);
    Restart();
    Store(BirthSet(kPartition));
    Store(WriteSet{{PutFormatLevel{kFormatLevelMin}}});
    end_ = Offset(0);
  }
  std::vector<RecoveredImage> Restart(CrashOutcome outcome = {}) {
    disk_.Crash(outcome);
    RecoveredStore store;
    EXPECT_FALSE(disk_.Recover(MakeExpected(), &store).has_value());
    const RecoveredReplica* replica = FindReplica(store, kPartition);
    return replica == nullptr ? std::vector<RecoveredImage>() : replica->images;
  }
  bool Step() { return disk_.CompleteWrites(1) || disk_.CompleteReads(1); }
  void Settle() {
    while (Step()) continue;
  }
  void Store(WriteSet set) {
    disk_.Submit(std::move(set), [] {});
    Settle();
  }

  void AppendDraft(const BatchDraft& draft) {
    const RecordBatch batch = RecordBatch::Seal(kPartition, end_, Epoch(1), draft);
    Store(WriteSet{
        {PutLeaderEpoch{kPartition, Epoch(1), Offset(0)}, AppendBatch{kPartition, batch}}});
    end_ = batch.next_offset();
  }
  void Append(const std::vector<RecordFields>& records) {
    RecordsBuilder builder;
    for (const RecordFields& record : records) builder.Add(record);
    AppendDraft(builder.Finish(1000 + end_.value()));
  }

  static FoldRequest Request(Offset end, const ImageId& base = {}) {
    return FoldRequest{kPartition, base, base.end, end, kFoldVersion, uint64_t{1} << 50};
  }
  absl::StatusOr<ImageId> Fold(const FoldRequest& request) {
    absl::StatusOr<ImageId> result;
    store_.Fold(request, [&result](absl::StatusOr<ImageId> image) { result = std::move(image); });
    Settle();
    return result;
  }
  ImageId Folded(Offset end, const ImageId& base = {}) { return Fold(Request(end, base)).value(); }
  Progress Write(const ImageId& image, uint64_t position, const std::string& bytes) {
    Progress result;
    store_.Write(kPartition, image, position, bytes,
                 [&result](Progress progress) { result = std::move(progress); });
    Settle();
    return result;
  }
  absl::StatusOr<std::string> Read(const ImageId& image, uint64_t position = 0,
                                   size_t max_bytes = SIZE_MAX) {
    absl::StatusOr<std::string> result;
    store_.ReadImage(kPartition, image, position, max_bytes, {},
                     [&result](absl::StatusOr<std::string> bytes) { result = std::move(bytes); });
    Settle();
    return result;
  }
  // "offset:key=value " for each record.
  std::string Text(const ImageId& image) {
    RecordImageParser parser(image.end);
    parser.Feed(Read(image).value());
    std::string text;
    while (const ImageEntry* entry = parser.Next()) {
      for (const RecordView& record : entry->records) {
        absl::StrAppend(&text, record.offset.value(), ":", record.key.value(), "=",
                        record.value.value(), " ");
      }
    }
    EXPECT_TRUE(parser.Finish().ok());
    return text;
  }

  ManualClock clock_;
  MemoryDisk disk_{&clock_};
  ImageStore& store_ = disk_.images();
  SimulatedImages& files_ = disk_.simulated_images();
  Offset end_;
};

TEST_F(Images, Fold_TombstonesKeylessAndControlRecords_AreLeftOut) {
  Append({Put("a", "1"), Put("b", "2"), Put("", ""), Put(std::nullopt, "3")});
  AppendDraft(EncodeControlBatch({LogPoint{}}, 0));
  const ImageId base = Folded(end_);
  Append({Put("b", std::nullopt), Put("a", "4"), Put("never", std::nullopt)});
  EXPECT_EQ(Text(Folded(end_, base)), "2:= 6:a=4 ");
  plants::SetPlant(Plant::kFoldKeepsDeletedValue);
  EXPECT_EQ(Text(Folded(end_, base)), "1:b=2 2:= 6:a=4 ");
}

TEST_F(Images, C175_Fold_NewerRecordAboveThePoint_KeepsTheOlderOne) {
  Append({Put("a", "old")});
  Append({Put("a", "new")});
  const ImageId base = Folded(Offset(1));
  EXPECT_EQ(Text(base), "0:a=old ");
  EXPECT_EQ(Text(Folded(end_, base)), "1:a=new ");
  plants::SetPlant(Plant::kFoldLooksAboveThePoint);
  EXPECT_EQ(Text(Folded(Offset(1))), "");
}

// The log has more records than one window, and the keys differ only in their last bytes.
TEST_F(Images, C176_Fold_AnyMemoryAndAnyEarlierFolds_GivesEqualBytes) {
  Prng prng(3);
  std::map<std::string, int64_t> last;
  std::map<int64_t, std::string> live;
  while (end_ < Offset(5000)) {
    std::vector<RecordFields> records(1 + prng.Below(50));
    int64_t offset = end_.value();
    for (RecordFields& record : records) {
      const std::string key =
          absl::StrCat(std::string(40, 'k'), prng.Below(20 + 300 * prng.Chance(20'000)));
      record.key = key;
      if (last.count(key) > 0) live.erase(last[key]);
      if (prng.Chance(800'000)) {
        record.value = absl::StrCat(prng.Below(1000));
        live[offset] = absl::StrCat(offset, ":", key, "=", *record.value, " ");
      }
      last[key] = offset++;
    }
    Append(records);
  }
  std::string naive;
  for (const auto& [offset, text] : live) naive += text;
  const ImageId whole = Folded(end_);
  EXPECT_EQ(Text(whole), naive);
  for (const size_t memory : {0u, 2000u, 1u << 20}) {
    files_.SetOptions(ImageOptions{memory});
    EXPECT_EQ(Folded(end_), whole) << memory;
    EXPECT_EQ(Folded(end_, Folded(Offset(700), Folded(Offset(333)))), whole) << memory;
  }
}

// Nodes with different programs must agree. If the bytes must change, add a fold version.
TEST_F(Images, Fold_VersionOne_HasAFixedDigest) {
  for (size_t i = 0; i < 100; ++i) {
    Append({Put(absl::StrCat(i % 90), std::string(i == 50 ? 70'000 : 37 * i, 'v')),
            RecordFields{absl::StrCat("h", i % 7), "", {{"a", "b"}, {"a", std::nullopt}}, -5},
            Put(absl::StrCat(i / 9), std::nullopt)});
  }
  const ImageId image = Folded(end_);
  EXPECT_EQ(image, IdOf(Read(image).value(), ImageKind::kFold, end_));
  EXPECT_EQ(image.digest.ToHex(),
            "43cdb014744f85277e98e49707ad80286f9e9b9a05bf49e1f12567340a1b0f3e");
}

TEST_F(Images, Fold_LargeBaseUnderFewKeys_NeedsNoMorePasses) {
  std::vector<RecordFields> records;
  for (int key = 0; key < 5000; ++key) records.push_back(Put(absl::StrCat(key), "old"));
  Append(records);
  const ImageId base = Folded(end_);
  Append({Put("7", "new"), Put("4500", std::nullopt)});
  int scans = 0;
  std::string bytes;
  FoldSeams seams;
  seams.read_base = [&](uint64_t position, size_t max_bytes) {
    ++scans;
    return Read(base, position, max_bytes);
  };
  seams.read_log = [this](const ReadRequest& read) { return ReadBatches(disk_.image(), read); };
  seams.expect = [](uint64_t) { return absl::OkStatus(); };
  seams.write = [&bytes](absl::string_view piece) {
    absl::StrAppend(&bytes, piece);
    return absl::OkStatus();
  };
  ASSERT_TRUE(RunFold(Request(end_, base), 1000, seams).ok());
  // One scan counts the records, and each of two windows marks and copies.
  EXPECT_EQ(scans, 5);
  EXPECT_EQ(DigestOf(bytes), Folded(end_).digest);
}

TEST_F(Images, Fold_RestoredBase_IsCompactedToo) {
  Append({Put("a", "1"), Put("b", "2"), Put("a", "3"), Put("b", std::nullopt), Put("c", "4")});
  const ReadResult log = ReadBatches(disk_.image(), {kPartition, Offset(0), end_, 1});
  std::vector<RecordView> records;
  ASSERT_TRUE(ViewRecords(log.value().at(0).bytes(), &records).ok());
  RecordImageBuilder builder;
  for (const RecordView& record : records) ASSERT_TRUE(builder.Add(record).ok());
  const std::string bytes = builder.Finish();
  const ImageId base = IdOf(bytes, ImageKind::kRestored, end_);
  ASSERT_TRUE(Write(base, 0, bytes).value().held);
  Append({Put("c", "5")});
  EXPECT_EQ(Text(Folded(end_, base)), "2:a=3 5:c=5 ");
}

TEST_F(Images, Fold_BadInput_NamesTheCulprit) {
  Append({Put("a", Noise(100))});
  FoldRequest newer = Request(end_);
  ++newer.version;
  EXPECT_TRUE(absl::IsInvalidArgument(Fold(newer).status()));
  EXPECT_TRUE(absl::IsDataLoss(Fold(Request(end_ + 1)).status()));
  const ImageId garbage = IdOf("garbage", ImageKind::kRestored);
  EXPECT_TRUE(absl::IsNotFound(Fold(Request(end_, garbage)).status()));
  ASSERT_TRUE(Write(garbage, 0, "garbage").ok());
  EXPECT_TRUE(absl::IsInvalidArgument(Fold(Request(end_, garbage)).status()));
  const ImageId base = Folded(end_);
  ASSERT_TRUE(files_.Damage(kPartition, base));
  EXPECT_TRUE(absl::IsNotFound(Fold(Request(end_, base)).status()));
  BatchDraft malformed;
  malformed.record_count = 1;
  wire::AddBytes(kRecordsField, "\xff", &malformed.records);
  AppendDraft(malformed);
  EXPECT_TRUE(absl::IsInvalidArgument(Fold(Request(end_)).status()));
}

TEST_F(Images, Fold_ResultIsDamagedDeletedOrPartial_LeavesOneSoundCopy) {
  Append({Put("a", Noise(300))});
  const ImageId image = Folded(end_);
  const std::string bytes = Read(image).value();
  const uint64_t one_copy = files_.bytes();
  const auto fold_again = [&] {
    EXPECT_EQ(Folded(end_), image);
    EXPECT_EQ(Read(image).value(), bytes);
    EXPECT_EQ(files_.bytes(), one_copy);
    EXPECT_EQ(files_.keeper().bytes(), image.size);
  };
  ASSERT_TRUE(files_.Damage(kPartition, image));
  fold_again();
  store_.Delete(kPartition, image);
  fold_again();
  store_.Delete(kPartition, image);
  ASSERT_FALSE(Write(image, 0, bytes.substr(0, 200)).value().held);
  fold_again();
  EXPECT_TRUE(Write(image, 200, "x").value().held);
}

TEST_F(Images, Fold_Skewed_HasAnotherDigest) {
  AppendDraft(EncodeControlBatch({LogPoint{}}, 0));
  const ImageId sound = Folded(end_);
  files_.SkewFolds(1);
  EXPECT_NE(Folded(end_), sound);
}

TEST_F(Images, Read_AnySizeAndRange_GivesTheWrittenBytes) {
  for (const size_t size : {0u, 1u, 40u, 41u, 48u, 250u}) {
    const std::string bytes = Noise(size);
    const ImageId image = IdOf(bytes);
    for (size_t at = 0; at <= size; at += 7) {
      EXPECT_EQ(Write(image, at, bytes.substr(at, 7)).value().held, at + 7 >= size);
    }
    EXPECT_EQ(files_.bytes() > 0, size > kSmall.inline_bytes_max);
    Restart();
    for (size_t at = 0; at <= size; ++at) {
      ASSERT_EQ(Read(image, at, at % 37).value(), bytes.substr(at, at % 37));
    }
  }
}

TEST_F(Images, Write_WrongPositionSizeOrDigest_HoldsNothing) {
  const std::string bytes = Noise(300);
  const ImageId image = IdOf(bytes);
  for (const std::string& rest : {Noise(100), bytes.substr(200) + "x"}) {
    EXPECT_EQ(Write(image, 5, "x").value().position, 0u);
    ASSERT_TRUE(Write(image, 0, bytes.substr(0, 200)).ok());
    EXPECT_EQ(Write(image, 0, bytes).value().position, 200u);
    EXPECT_EQ(Write(image, 201, "x").value().position, 200u);
    EXPECT_TRUE(absl::IsNotFound(Read(image).status()));
    EXPECT_TRUE(absl::IsDataLoss(Write(image, 200, rest).status()));
    EXPECT_EQ(files_.bytes(), 0u);
    EXPECT_TRUE(files_.All().empty());
  }
}

TEST_F(Images, Write_AfterARestart_GoesOnAtTheSyncedPositionAndChecksTheOldBytes) {
  const std::string bytes = Noise(300);
  const ImageId image = IdOf(bytes);
  for (const bool damaged : {true, false}) {
    ASSERT_TRUE(Write(image, 0, bytes.substr(0, 120)).ok());
    ASSERT_TRUE(Write(image, 120, bytes.substr(120, 50)).ok());
    EXPECT_FALSE(Restart().at(0).held);
    ASSERT_TRUE(!damaged || files_.Damage(kPartition, image));
    ASSERT_EQ(Write(image, 0, "").value().position, 112u);
    EXPECT_EQ(absl::IsDataLoss(Write(image, 112, bytes.substr(112)).status()), damaged);
  }
  EXPECT_EQ(Read(image).value(), bytes);
}

TEST_F(Images, Crash_AtEachStep_KeepsWhatWasHeldAndLeavesNoStrayFile) {
  const std::string bytes = Noise(400);
  const ImageId image = IdOf(bytes);
  bool finished = false;
  for (size_t round = 0; !finished; ++round) {
    SCOPED_TRACE(round);
    Format();
    Append({Put("a", bytes)});
    // The download replaces a deleted copy, while a fold runs.
    ASSERT_TRUE(Write(image, 0, bytes).ok());
    store_.Delete(kPartition, image);
    std::vector<ImageId> promised;
    store_.Fold(Request(end_),
                [&](const absl::StatusOr<ImageId>& id) { promised.push_back(id.value()); });
    for (size_t at = 0; at < bytes.size(); at += 70) {
      store_.Write(kPartition, image, at, bytes.substr(at, 70), [&](const Progress& progress) {
        if (progress.value().held) promised.push_back(image);
      });
    }
    for (size_t step = 0; step < round / 2; ++step) finished = !Step();
    const std::vector<RecoveredImage> found = Restart({0, round % 2});
    EXPECT_TRUE(!finished || promised.size() == 2);
    for (const ImageId& id : promised) EXPECT_EQ(DigestOf(Read(id).value()), id.digest);
    for (const RecoveredImage& kept : found) EXPECT_EQ(Read(kept.id).ok(), kept.held);
    EXPECT_EQ(files_.SyncedFiles().size(), found.size());
    const uint64_t position = Write(image, 0, "").value().position;
    EXPECT_TRUE(Write(image, position, bytes.substr(position)).value().held);
    EXPECT_EQ(Read(image).value(), bytes);
  }
}

TEST_F(Images, Crash_WithImageIsHeldBeforeSync_LosesAHeldImage) {
  plants::SetPlant(Plant::kImageIsHeldBeforeSync);
  ASSERT_TRUE(Write(IdOf(Noise(90)), 0, Noise(90)).value().held);
  EXPECT_TRUE(Restart().empty());
}

TEST_F(Images, Delete_BeforeTheManifestIsSynced_CancelsTheWrite) {
  const ImageId image = IdOf(Noise(90));
  absl::Status answer;
  store_.Write(kPartition, image, 0, Noise(90),
               [&](const Progress& progress) { answer = progress.status(); });
  store_.Delete(kPartition, image);
  Settle();
  EXPECT_TRUE(absl::IsCancelled(answer));
  EXPECT_EQ(files_.bytes(), 0u);
  EXPECT_TRUE(Restart().empty());
}

TEST_F(Images, Delete_BeforeItsSync_KeepsTheFile) {
  const ImageId image = IdOf(Noise(90));
  ASSERT_TRUE(Write(image, 0, Noise(90)).ok());
  store_.Delete(kPartition, image);
  while (disk_.CompleteReads(1)) continue;
  Restart();
  EXPECT_TRUE(Read(image).ok());
}

TEST_F(Images, Read_DamagedOrLost_IsNotFoundUntilTheImageIsWrittenAgain) {
  for (const std::string& bytes : {Noise(10), Noise(300)}) {
    const ImageId image = IdOf(bytes);
    ASSERT_TRUE(Write(image, 0, bytes).ok());
    for (int round = 0; round < 4; ++round) {
      ASSERT_TRUE(round % 2 == 0 ? files_.Damage(kPartition, image)
                                 : files_.Lose(kPartition, image));
      if (round >= 2) Restart();
      EXPECT_TRUE(absl::IsNotFound(Read(image).status()));
      EXPECT_TRUE(Write(image, 0, bytes).value().held);
      EXPECT_EQ(Read(image).value(), bytes);
    }
  }
}

TEST_F(Images, Write_EmptyFirstPiece_KeepsTheDamagedCopy) {
  const ImageId image = IdOf(Noise(300));
  ASSERT_TRUE(Write(image, 0, Noise(300)).value().held);
  ASSERT_TRUE(files_.Damage(kPartition, image));
  ASSERT_TRUE(absl::IsNotFound(Read(image).status()));
  EXPECT_FALSE(Write(image, 0, "").value().held);
  EXPECT_EQ(files_.keeper().bytes(), image.size);
}

TEST_F(Images, Read_TooManyWait_IsRefused) {
  for (size_t i = 0; i < ImageKeeper::kReadsMax; ++i) {
    store_.ReadImage(kPartition, {}, 0, 1, {}, [](const absl::StatusOr<std::string>&) {});
  }
  EXPECT_TRUE(absl::IsResourceExhausted(Read({}).status()));
  EXPECT_TRUE(absl::IsNotFound(Read({}).status()));
}

TEST_F(Images, Restart_BuriedOrUnknownPartition_LosesItsImages) {
  for (const PartitionId partition : {kPartition, kOtherPartition}) {
    store_.Write(partition, IdOf(Noise(90)), 0, Noise(90), [](const Progress&) {});
  }
  Store(WriteSet{{BuryReplica{kPartition}}});
  ASSERT_EQ(files_.All().size(), 2u);
  EXPECT_TRUE(Restart().empty());
  EXPECT_TRUE(files_.All().empty());
  EXPECT_EQ(files_.bytes(), 0u);
}

TEST_F(Images, Room_OneByteTooLittle_PausesADownload) {
  const std::string bytes = Noise(320);
  const ImageId image = IdOf(bytes);
  for (const size_t at : {0u, 160u}) {
    files_.SetRoom(399);
    EXPECT_TRUE(absl::IsResourceExhausted(Write(image, at, "").status()));
    files_.SetRoom(400);
    EXPECT_EQ(Write(image, at, bytes.substr(at, 160)).value().position, at + 160);
  }
  EXPECT_EQ(files_.bytes(), 400u);
}

TEST_F(Images, Room_ForAFold_IsJudgedByItsRealSize) {
  for (int i = 0; i < 20; ++i) Append({Put("a", Noise(320))});
  for (const uint64_t room : {0u, 420u}) {
    files_.SetRoom(room);
    EXPECT_TRUE(absl::IsResourceExhausted(Fold(Request(end_)).status()));
    EXPECT_EQ(files_.bytes(), 0u);
  }
  files_.SetRoom(500);
  EXPECT_TRUE(Fold(Request(end_)).ok());
}

TEST_F(Images, Manifest_ThatDoesNotFitItsImage_IsDropped) {
  const Manifest manifests[] = {{true, 3, "", 0, "ab"},
                                {true, 3, "f", 0, ""},
                                {true, 3, "../f", 1, ""},
                                {false, 4, "f", 1, ""},
                                {false, 1, "f", 2, ""}};
  for (const Manifest& manifest : manifests) {
    Store(WriteSet{{PutManifest{kPartition, IdOf("abc"), EncodeManifest(manifest)}}});
    EXPECT_TRUE(absl::IsDataLoss(ReadManifest(disk_.image(), kPartition, IdOf("abc")).status()));
    EXPECT_TRUE(Restart().empty());
  }
}

TEST_F(Images, Manifest_Encoded_AgreesWithTheSchema) {
  v1::ImageManifest proto;
  proto.set_held(true);
  proto.set_size(3);
  proto.set_file("f");
  proto.set_block_bytes(2);
  proto.set_content("c");
  EXPECT_EQ(EncodeManifest({true, 3, "f", 2, "c"}), proto.SerializeAsString());
}

}  // namespace

}  // namespace quorum::storage
