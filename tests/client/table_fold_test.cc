// A table shows whole batches. The messages of a stream go through a cursor into a fold.

#include "client/cpp/read/table_fold.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/cpp/read/tail_cursor.h"
#include "google/protobuf/text_format.h"

namespace quorum::client {
namespace {

class TableFoldTest : public testing::Test {
 protected:
  // A batch, or a part of one, with records such as "a1" for a=1.
  static std::string BatchAt(int offset, const std::vector<std::string>& records, bool whole) {
    std::string text = absl::StrCat("batches { leader_epoch: 1 base_offset: ", offset);
    if (whole) text += " crc: 1";
    for (const std::string& record : records) {
      absl::StrAppend(&text, " records { key: '", record.substr(0, 1), "' value: '",
                      record.substr(1), "' }");
    }
    return text + " } ";
  }

  bool Take(const std::string& text) {
    v1::TailResponse message;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
    TailEvent event = cursor_.Accept(message).value();
    return fold_.Handle(event).ok();
  }

  std::string Rows() const {
    std::string rows;
    for (const auto& [key, row] : fold_.state().rows) absl::StrAppend(&rows, key, row.value);
    return rows;
  }

  // Each change, and the rows that its callback has seen.
  std::vector<std::string> seen_;
  TableFold fold_{{"orders", 0},
                  {/*bytes_max=*/500,
                   [this](const std::string& key, const TableRow* row) {
                     seen_.push_back(absl::StrCat(key, row->value, ":", Rows()));
                   }},
                  {}};
  TailCursor cursor_{fold_.Rest()};
};

TEST_F(TableFoldTest, Callbacks_RunAfterTheirWholeBatch) {
  ASSERT_TRUE(Take("records { " + BatchAt(0, {"a1", "b1", "a2"}, true) + BatchAt(3, {"b3"}, true) +
                   "high_watermark: 9 }"));
  EXPECT_THAT(seen_, testing::ElementsAre("a1:a2b1", "b1:a2b1", "a2:a2b1", "b3:a2b3"));
}

TEST_F(TableFoldTest, BatchThatDoesNotFit_ChangesNoRow) {
  EXPECT_FALSE(Take("records { " + BatchAt(0, {"a1"}, true) +
                    BatchAt(1, {"a2", "b2", "c2", "d2"}, true) + "}"));
  EXPECT_EQ(Rows(), "a1");
  EXPECT_EQ(fold_.state().next_offset, Offset(1));
}

TEST_F(TableFoldTest, BatchThatOnlyReplacesRows_Fits) {
  EXPECT_TRUE(Take("records { " + BatchAt(0, {"a1", "a2", "a3", "a4", "a5"}, true) + "}"));
  EXPECT_EQ(Rows(), "a5");
}

TEST_F(TableFoldTest, PartsOfABatch_AppearTogether) {
  ASSERT_TRUE(Take("records { " + BatchAt(0, {"a1"}, false) + "high_watermark: 2 }"));
  ASSERT_TRUE(Take("progress { next_offset: 1 high_watermark: 2 }"));
  EXPECT_EQ(Rows(), "");
  EXPECT_EQ(fold_.state().next_offset, Offset(0));
  ASSERT_TRUE(Take("records { " + BatchAt(1, {"b1"}, false) + "high_watermark: 2 }"));
  EXPECT_THAT(seen_, testing::ElementsAre("a1:a1b1", "b1:a1b1"));
}

TEST_F(TableFoldTest, LastPart_AppearsWhenTheStreamGoesOn) {
  ASSERT_TRUE(Take("records { " + BatchAt(0, {"a1"}, false) + "high_watermark: 9 }"));
  ASSERT_TRUE(Take("records { " + BatchAt(1, {"a2"}, true) + BatchAt(2, {"a3"}, false) +
                   "high_watermark: 9 }"));
  EXPECT_EQ(Rows(), "a2");
  ASSERT_TRUE(Take("progress { next_offset: 4 high_watermark: 9 }"));
  EXPECT_THAT(seen_, testing::ElementsAre("a1:a1", "a2:a2", "a3:a3"));
  EXPECT_EQ(fold_.state().next_offset, Offset(4));
}

}  // namespace
}  // namespace quorum::client
