#include "service/server/node/topic_names.h"

#include <gtest/gtest.h>

#include <string>

#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "base/system_clock.h"
#include "service/controller/catalog/catalog_records.h"

namespace quorum::server {
namespace {

// A log whose batches have one record each. Each read returns one batch.
class FakeReader : public storage::LogReader {
 public:
  void Add(const controller::CatalogRecord& record) {
    RecordsBuilder builder;
    builder.Add(controller::EncodeCatalogRecord(record));
    const Offset offset(static_cast<int64_t>(batches_.size()));
    batches_.push_back(RecordBatch::Seal(kMetadataPartition, offset, Epoch(1), builder.Finish(1)));
  }

  void ReadPoint(PartitionId, Offset, std::function<void(storage::PointResult)> done) override {
    done(absl::DataLossError("no point is stored"));
  }
  void Read(const storage::ReadRequest& request,
            std::function<void(storage::ReadResult)> done) override {
    const auto index = static_cast<size_t>(request.from.value());
    if (broken || index >= batches_.size()) {
      done(absl::DataLossError("a test"));
    } else {
      done(std::vector<RecordBatch>{batches_[index]});
    }
  }

  bool broken = false;

 private:
  std::vector<RecordBatch> batches_;
};

// Holds one image, and returns it in short pieces.
class FakeImages : public storage::ImageStore {
 public:
  void Fold(const storage::FoldRequest&,
            std::function<void(absl::StatusOr<storage::FoldedImage>)>) override {}
  void Write(PartitionId, const ImageId&, uint64_t, std::string,
             std::function<void(absl::StatusOr<storage::ImageWriteProgress>)>) override {}
  void Delete(PartitionId, const ImageId&) override {}
  void ReadImage(PartitionId, const ImageId&, uint64_t position, size_t, const storage::ReadTurn&,
                 std::function<void(absl::StatusOr<std::string>)> done) override {
    done(bytes.substr(position, 7));
  }

  std::string bytes;
};

class TopicNamesTest : public testing::Test {
 protected:
  TopicNamesTest() {
    reader_.Add(controller::Topic{TopicId(2), "orders", 1, 3});
    reader_.Add(controller::Topic{TopicId(3), "old", 1, 3});
    reader_.Add(controller::TopicDeletion{TopicId(3), "old"});
    reader_.Add(controller::Topic{TopicId(4), "perhaps", 1, 3});
    catalog_.partition = kMetadataPartition;
    catalog_.log_end = Offset(4);
    catalog_.high_watermark_bound = Offset(3);
  }

  SystemClock clock_;
  FakeReader reader_;
  FakeImages images_;
  storage::RecoveredReplica catalog_;
};

TEST_F(TopicNamesTest, AreThoseOfTheCommittedTopicsThatExist) {
  EXPECT_EQ(ReadTopicNames(catalog_, clock_, &reader_, &images_),
            (TopicNames{{TopicId(2), "orders"}}));
}

TEST_F(TopicNamesTest, ADamagedCatalogGivesNoNamesAndNoFailure) {
  reader_.broken = true;
  EXPECT_TRUE(ReadTopicNames(catalog_, clock_, &reader_, &images_).empty());
}

TEST_F(TopicNamesTest, AFoldedCatalogGivesTheNamesOfItsImageAndOfItsLog) {
  RecordImageBuilder builder;
  reader_.Read({kMetadataPartition, Offset(0), Offset(1), 1}, [&](storage::ReadResult batches) {
    std::vector<RecordView> records;
    ASSERT_TRUE(ViewRecords(batches->front().bytes(), &records).ok());
    ASSERT_TRUE(builder.Add(records.front()).ok());
  });
  images_.bytes = builder.Finish();
  catalog_.log_start = Offset(3);
  catalog_.start.image = {ImageKind::kFold, Offset(3), images_.bytes.size()};
  catalog_.high_watermark_bound = Offset(4);
  EXPECT_EQ(ReadTopicNames(catalog_, clock_, &reader_, &images_),
            (TopicNames{{TopicId(2), "orders"}, {TopicId(4), "perhaps"}}));
}

}  // namespace
}  // namespace quorum::server
