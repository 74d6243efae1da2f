#include "service/server/node/file_reloader.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace quorum::server {
namespace {

class FileReloaderTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(set_.Load().ok()); }

  void Rounds(int count) {
    for (int i = 0; i < count; ++i) set_.Round();
  }

  absl::StatusOr<std::string> on_disk_ = "first ";
  bool refuses_ = false;
  std::string taken_;
  FileReloader<std::string> set_{"files", [this] { return on_disk_; },
                                 [this](const std::string& content) {
                                   if (refuses_) return absl::InvalidArgumentError("refused");
                                   taken_ += content;
                                   return absl::OkStatus();
                                 }};
};

TEST_F(FileReloaderTest, AContentCountsOnceWhenItWasReadTwice) {
  on_disk_ = "half ";
  Rounds(1);
  on_disk_ = absl::NotFoundError("missing");
  Rounds(1);
  EXPECT_TRUE(set_.fault().ok());
  on_disk_ = "second ";
  Rounds(1);
  EXPECT_EQ(taken_, "first ");
  Rounds(1);
  EXPECT_EQ(taken_, "first second ");
  Rounds(3);
  EXPECT_EQ(taken_, "first second ");
}

TEST_F(FileReloaderTest, AFaultIsStaleUntilTheOldContentReturns) {
  on_disk_ = absl::NotFoundError("missing");
  Rounds(2);
  EXPECT_FALSE(set_.fault().ok());
  on_disk_ = "first ";
  Rounds(2);
  EXPECT_TRUE(set_.fault().ok());
  EXPECT_EQ(taken_, "first ");
}

TEST_F(FileReloaderTest, ARefusedContentIsTakenWhenItBecomesValid) {
  on_disk_ = "early ";
  refuses_ = true;
  Rounds(5);
  EXPECT_FALSE(set_.fault().ok());
  refuses_ = false;
  Rounds(1);
  EXPECT_TRUE(set_.fault().ok());
  EXPECT_EQ(taken_, "first early ");
}

}  // namespace
}  // namespace quorum::server
