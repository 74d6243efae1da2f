// WhyCutOff, for each node of a cluster with cut links.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "service/transport/peers/margin_answers.h"

namespace quorum::transport {
namespace {

// The link 12 is that between the nodes 1 and 2. Returns the digits of the nodes that are cut off.
std::string NodesCutOff(int32_t size, const std::set<int32_t>& links) {
  const auto report_of = [&](int32_t from) {
    MarginReport report;
    for (int32_t to = 1; to <= size; ++to) {
      if (to == from) continue;
      const bool cut = links.count(10 * from + to) + links.count(10 * to + from) > 0;
      report.reached[NodeId(to)] = cut ? std::nullopt : std::make_optional(MonoTime());
    }
    return report;
  };
  std::string nodes;
  for (int32_t self = 1; self <= size; ++self) {
    MarginAnswers::Heard heard;
    heard.reached = report_of(self).reached;
    std::set<NodeId> peers;
    for (const auto& [peer, at] : heard.reached) {
      peers.insert(peer);
      if (at.has_value()) heard.reports[peer] = report_of(peer.value());
    }
    if (!WhyCutOff(heard, NodeId(self), peers).empty()) nodes += std::to_string(self);
  }
  return nodes;
}

TEST(CutOffTest, AMinorityIsCutOff) {
  EXPECT_EQ(NodesCutOff(1, {}), "");
  EXPECT_EQ(NodesCutOff(3, {}), "");
  EXPECT_EQ(NodesCutOff(3, {12, 13}), "1");
  EXPECT_EQ(NodesCutOff(5, {13, 14, 15, 23, 24, 25}), "12");
}

TEST(CutOffTest, ACutLinkCountsOnlyIfAnotherNodeIsBetterConnected) {
  EXPECT_EQ(NodesCutOff(3, {12}), "12");
  EXPECT_EQ(NodesCutOff(4, {12, 34}), "");
}

}  // namespace
}  // namespace quorum::transport
