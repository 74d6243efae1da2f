// Callers that wait for a state of the catalog's copy.

#include "service/controller/catalog/catalog_views.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>

namespace quorum::controller {
namespace {

class CatalogWaitTest : public testing::Test {
 protected:
  void ReadTo(int64_t position) {
    catalog_.AdvanceTo(Offset(position));
    views_.Update(catalog_, {});
  }

  Catalog catalog_;
  CatalogViews views_;
  int completions_ = 0;
  std::shared_ptr<std::function<void()>> done_ =
      std::make_shared<std::function<void()>>([this] { ++completions_; });
};

TEST_F(CatalogWaitTest, AWaitEndsOnceAtItsPosition) {
  views_.Await({Offset(5)}, done_);
  ReadTo(4);
  views_.SetCaughtUp(true);
  EXPECT_EQ(completions_, 0);
  ReadTo(5);
  EXPECT_EQ(completions_, 1);
  ReadTo(6);
  EXPECT_EQ(completions_, 1);
  views_.Await({Offset(6)}, done_);
  EXPECT_EQ(completions_, 2) << "a position that is reached already";
}

TEST_F(CatalogWaitTest, AWaitMayEndWhenTheCopyHasCaughtUp) {
  views_.Await({Offset(5), /*or_caught_up=*/true}, done_);
  EXPECT_EQ(completions_, 0);
  views_.SetCaughtUp(true);
  EXPECT_EQ(completions_, 1);
}

TEST_F(CatalogWaitTest, ACallerThatHasGivenUpIsNotCalled) {
  views_.Await({Offset(5)}, done_);
  done_.reset();
  ReadTo(5);
  EXPECT_EQ(completions_, 0);
}

}  // namespace
}  // namespace quorum::controller
