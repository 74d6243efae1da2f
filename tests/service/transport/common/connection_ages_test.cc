#include "service/rpc/connection_ages.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace quorum::transport {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class ConnectionAgesTest : public testing::Test, public Clock {
 protected:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }

  Duration LifeOfStream(const char* address) const { return ages_.EndOfStream(address) - now_; }

  MonoTime now_;
  ConnectionAges ages_{*this, minutes(60)};
};

// gRPC closes the connection after 55 minutes at the earliest.
TEST_F(ConnectionAgesTest, Stream_OfAKnownConnection_EndsBeforeTheEarliestClose) {
  ages_.Note("10.0.0.1:4000");
  EXPECT_EQ(LifeOfStream("10.0.0.1:4000"), minutes(54) + seconds(50));
  now_ += minutes(50);
  EXPECT_EQ(LifeOfStream("10.0.0.1:4000"), minutes(4) + seconds(50));
  now_ += minutes(8);
  EXPECT_EQ(LifeOfStream("10.0.0.1:4000"), seconds(50));
}

TEST_F(ConnectionAgesTest, Stream_OfAnUnknownConnection_EndsWithinTheGrace) {
  ages_.Note("10.0.0.1:4000");
  EXPECT_EQ(LifeOfStream("10.0.0.2:4000"), seconds(50));
}

TEST_F(ConnectionAgesTest, Address_MappedToIpv6_IsTheSameConnection) {
  ages_.Note("[::ffff:10.0.0.1]:4000");
  EXPECT_GT(LifeOfStream("10.0.0.1:4000"), minutes(54));
}

TEST_F(ConnectionAgesTest, Address_UsedAgain_OutlivesItsOldEntry) {
  ages_.Note("10.0.0.1:4000");
  now_ += minutes(59);
  ages_.Note("10.0.0.1:4000");
  now_ += minutes(2);
  ages_.Note("10.0.0.2:4000");
  EXPECT_EQ(LifeOfStream("10.0.0.1:4000"), minutes(52) + seconds(50));
}

}  // namespace
}  // namespace quorum::transport
