#include "service/server/health/stop_notice.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace quorum::server {
namespace {

TEST(StopNoticeTest, ShowsAtOnce_LapsesUnlessRepeated_AndStaysWhileTheNodeStops) {
  std::map<std::string, bool> said;
  StopNotice notice([&said](const std::string& name, bool serving) { said[name] = serving; });
  const MonoTime start;
  notice.Set(StopNotice::Stage::kWanted);
  EXPECT_FALSE(said.at("no-stop-wanted"));
  EXPECT_TRUE(said.at("no-stop-begun"));
  notice.Refresh(start, false);
  notice.Set(StopNotice::Stage::kBegun);
  notice.Refresh(start + StopNotice::kLife, false);
  EXPECT_FALSE(said.at("no-stop-begun"));
  notice.Refresh(start + 2 * StopNotice::kLife, false);
  EXPECT_TRUE(said.at("no-stop-wanted") && said.at("no-stop-begun"));
  notice.Refresh(start + 3 * StopNotice::kLife, true);
  notice.Set(StopNotice::Stage::kNone);
  EXPECT_FALSE(said.at("no-stop-begun"));
}

TEST(StopNoticeTest, AnOpenNoticeIsNotAuthorized_AndWithdrawsNone) {
  using Stage = StopNotice::Stage;
  std::map<std::string, bool> said;
  StopNotice notice([&said](const std::string& name, bool serving) { said[name] = serving; });
  const MonoTime start;
  notice.AddOpen(Stage::kBegun);
  notice.Refresh(start, false);
  notice.AddOpen(Stage::kWanted);
  notice.AddOpen(Stage::kNone);
  EXPECT_FALSE(said.at("no-stop-begun"));
  EXPECT_TRUE(said.at("no-stop-authorized"));
  notice.Refresh(start + StopNotice::kLife, false);
  EXPECT_TRUE(said.at("no-stop-begun"));
  EXPECT_FALSE(said.at("no-stop-wanted"));
  notice.Set(Stage::kBegun);
  notice.AddOpen(Stage::kNone);
  notice.AddOpen(Stage::kWanted);
  EXPECT_FALSE(said.at("no-stop-begun") || said.at("no-stop-authorized"));
  notice.Set(Stage::kNone);
  EXPECT_TRUE(said.at("no-stop-wanted") && said.at("no-stop-authorized"));
  notice.Refresh(start + StopNotice::kLife, true);
  EXPECT_FALSE(said.at("no-stop-authorized"));
}

}  // namespace
}  // namespace quorum::server
