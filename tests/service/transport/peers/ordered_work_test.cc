#include "service/transport/peers/ordered_work.h"

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace quorum::transport {
namespace {

struct HeldWorkers : Workers {
  void Post(Work work) override { posted.push_back(std::move(work)); }
  std::vector<Work> posted;
};

TEST(OrderedWorkTest, SmallWorkRunsAtOnceUnlessLargeWorkIsAhead) {
  HeldWorkers workers;
  const auto order = std::make_shared<OrderedWork>();
  std::string ran;
  order->Run(workers, 1, [&] { ran += "a"; });
  order->Run(workers, 1'000, [&] { ran += "B"; });
  order->Run(workers, 1, [&] { ran += "c"; });
  EXPECT_EQ(ran, "a");
  ASSERT_EQ(workers.posted.size(), 1u);
  workers.posted[0]();
  order->Run(workers, 1, [&] { ran += "d"; });
  EXPECT_EQ(ran, "aBcd");
}

}  // namespace
}  // namespace quorum::transport
