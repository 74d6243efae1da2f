#include "client/cpp/consume/group_advice.h"

#include <gtest/gtest.h>

#include <string>

namespace quorum::client {
namespace {

TEST(GroupAdviceTest, Commands_KeepANameWithADashFromBecomingAnOption) {
  EXPECT_EQ(WithAdvice("it is gone", AdviceToRepair("-g", {"--in.1", 2})),
            "it is gone; run: quorumctl seek --group=-g --repair -- --in.1:2");
  EXPECT_EQ(AdviceToGrow("-g", 3),
            "to grow the group, run: quorumctl topic alter --partitions=3 --force -- -g");
}

TEST(GroupAdviceTest, InvalidName_GetsNoCommand) {
  const std::string too_long(250, 'x');
  for (const std::string name : {"", ".", "..", "a b", "$(id)", "a\n", "a:1", too_long.c_str()}) {
    EXPECT_EQ(WithAdvice("it is gone", AdviceToRepair(name, {"in", 0})), "it is gone") << name;
    EXPECT_EQ(AdviceToRepair("g", {name, 0}), "") << name;
    EXPECT_EQ(AdviceToGrow(name, 1), "") << name;
  }
}

}  // namespace
}  // namespace quorum::client
