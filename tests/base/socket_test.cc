#include "base/net/socket.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

namespace quorum {
namespace {

TEST(SocketTest, AnIpAddressKeepsItsText) {
  for (const Address& address : {Address{"127.0.0.1", 7101}, Address{"::1", 65535}}) {
    const std::optional<SocketAddress> converted = ToSocketAddress(address);
    ASSERT_TRUE(converted.has_value()) << address.host;
    EXPECT_EQ(FromSocketAddress(*converted).ToString(), address.ToString());
  }
  EXPECT_FALSE(ToSocketAddress({"localhost", 7101}).has_value());
}

TEST(SocketTest, AResolvedAddressHasThePort) {
  const Resolution found = ResolveHost("127.0.0.1", "7101");
  ASSERT_EQ(found.error, 0);
  ASSERT_EQ(found.addresses.size(), 1U);
  EXPECT_EQ(FromSocketAddress(found.addresses.front()).ToString(), "127.0.0.1:7101");
}

TEST(SocketTest, APortIsInUseOnlyOnceItListens) {
  SocketAddress address = ResolveHost("127.0.0.1").addresses.at(0);
  const int reserved = BindSocket(&address);
  ASSERT_GE(reserved, 0);
  EXPECT_NE(FromSocketAddress(address).port, 0);
  const int listener = StartListening(BindSocket(&address));
  ASSERT_GE(listener, 0);
  EXPECT_EQ(StartListening(BindSocket(&address)), -EADDRINUSE);
  close(listener);
  close(reserved);
}

}  // namespace
}  // namespace quorum
