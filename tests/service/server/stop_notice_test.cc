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
  notice.Refresh(start + StopNotice::kTtl, false);
  EXPECT_FALSE(said.at("no-stop-begun"));
  notice.Refresh(start + 2 * StopNotice::kTtl, false);
  EXPECT_TRUE(said.at("no-stop-wanted") && said.at("no-stop-begun"));
  notice.Refresh(start + 3 * StopNotice::kTtl, true);
  notice.Set(StopNotice::Stage::kNone);
  EXPECT_FALSE(said.at("no-stop-begun"));
}

TEST(StopNoticeTest, AnOpenNoticeIsNotAuthorized_AndWithdrawsNone) {
  using Stage = StopNotice::Stage;
  std::map<std::string, bool> said;
  StopNotice notice([&said](const std::string& name, bool serving) { said[name] = serving; });
  const MonoTime start;
  notice.AddUnauthorized(Stage::kBegun);
  notice.Refresh(start, false);
  notice.AddUnauthorized(Stage::kWanted);
  notice.AddUnauthorized(Stage::kNone);
  EXPECT_FALSE(said.at("no-stop-begun"));
  EXPECT_TRUE(said.at("no-stop-authorized"));
  notice.Refresh(start + StopNotice::kTtl, false);
  EXPECT_TRUE(said.at("no-stop-begun"));
  EXPECT_FALSE(said.at("no-stop-wanted"));
  notice.Set(Stage::kBegun);
  notice.AddUnauthorized(Stage::kNone);
  notice.AddUnauthorized(Stage::kWanted);
  EXPECT_FALSE(said.at("no-stop-begun") || said.at("no-stop-authorized"));
  notice.Set(Stage::kNone);
  EXPECT_TRUE(said.at("no-stop-wanted") && said.at("no-stop-authorized"));
  notice.Refresh(start + StopNotice::kTtl, true);
  EXPECT_FALSE(said.at("no-stop-authorized"));
}

}  // namespace
}  // namespace quorum::server
