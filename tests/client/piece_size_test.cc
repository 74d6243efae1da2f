#include "client/cpp/admin/piece_size.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace quorum::client {
namespace {

TEST(PieceSizeTest, FollowsTheLinkSoThatNoPieceTakesLong) {
  PieceSize size;
  EXPECT_EQ(size.bytes(), PieceSize::kBytesMin) << "the link may be slow";
  size.Note(size.bytes(), std::chrono::milliseconds(1));
  EXPECT_EQ(size.bytes(), PieceSize::kBytesMax);
  size.Note(100, std::chrono::seconds(1));
  EXPECT_EQ(size.bytes(), PieceSize::kBytesMax)
      << "a short last piece measures only the round trip";
  size.Note(size.bytes(), std::chrono::seconds(4));
  EXPECT_EQ(size.bytes(), PieceSize::kBytesMax / 4);
  size.Note(size.bytes(), std::chrono::minutes(1));
  EXPECT_EQ(size.bytes(), PieceSize::kBytesMin);
}

}  // namespace
}  // namespace quorum::client
