#include "client/cpp/consume/group_advice.h"

#include <gtest/gtest.h>

#include <string>

namespace quorum::client {
namespace {

TEST(GroupAdviceTest, Commands_KeepANameWithADashFromBecomingAnOption) {
  EXPECT_EQ(WithAdvice("it is gone", AdviceToRepair("-g", {"--in.1", 2})),
            "it is gone; run: quorumctl seek --group=-g --repair -- --in.1:2");
  EXPECT_EQ(AdviceToSkip("-g", {"-in", 2}, Offset(40), 7),
            "to skip the record, run: quorumctl seek --group=-g --skip=40 --topic-id=7 -- -in:2");
  EXPECT_EQ(AdviceToGrow("-g", 3),
            "to grow the group, run: quorumctl topic alter --partitions=3 --force -- -g");
  EXPECT_EQ(AdviceToCreate("-g", 3),
            "to create it, run: quorumctl topic create --partitions=3 "
            "--config=cleanup.policy=compact --config=segment.bytes=1MiB -- -g");
}

TEST(GroupAdviceTest, InvalidName_GetsNoCommand) {
  const std::string too_long(250, 'x');
  for (const std::string name : {"", ".", "..", "a b", "$(id)", "a\n", "a:1", too_long.c_str()}) {
    EXPECT_EQ(WithAdvice("it is gone", AdviceToRepair(name, {"in", 0})), "it is gone") << name;
    EXPECT_EQ(AdviceToRepair("g", {name, 0}), "") << name;
    EXPECT_EQ(AdviceToSkip(name, {"in", 0}, Offset(1), 7), "") << name;
    EXPECT_EQ(AdviceToSkip("g", {name, 0}, Offset(1), 7), "") << name;
    EXPECT_EQ(AdviceToCreate(name, 1), "") << name;
    EXPECT_EQ(AdviceToGrow(name, 1), "") << name;
  }
}

}  // namespace
}  // namespace quorum::client
