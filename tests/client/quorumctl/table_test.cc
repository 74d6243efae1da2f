#include "client/quorumctl/cli/table.h"

#include <gtest/gtest.h>

#include <string>

namespace quorum::client::quorumctl {
namespace {

TEST(TableTest, Columns_AreAlignedWithoutTrailingSpaces) {
  Table table({{"NAME"}, {"SIZE", Table::Align::kRight}, {"NOTE"}});
  table.AddRow({"a", "1", ""});
  table.AddRow({"longer", "12345", "x"});
  EXPECT_EQ(table.ToString(),
            "NAME     SIZE  NOTE\n"
            "a           1  -\n"
            "longer  12345  x\n");
}

TEST(TableTest, NoRows_IsTheHeader) { EXPECT_EQ(Table({{"A"}, {"B"}}).ToString(), "A  B\n"); }

TEST(TableTest, Utf8_TakesAColumnPerCodePoint) {
  Table table({{"N"}, {"X"}});
  table.AddRow({"é", "1"});
  table.AddRow({"ab", "2"});
  EXPECT_EQ(table.ToString(), "N   X\né   1\nab  2\n");
}

TEST(TableTest, Colours_TakeNoColumn) {
  Table table({{"N"}, {"X"}});
  table.AddRow({"\033[31mno\033[0m", "1"});
  table.AddRow({"yes", "2"});
  EXPECT_EQ(table.ToString(), "N    X\n\033[31mno\033[0m   1\nyes  2\n");
}

}  // namespace
}  // namespace quorum::client::quorumctl
