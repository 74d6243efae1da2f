#include "base/tls/openssl.h"

#include <gtest/gtest.h>
#include <openssl/crypto.h>

#include <cstdlib>

namespace quorum::tls {
namespace {

// OPENSSL_cleanup runs the handler, which turns its race with gRPC's threads into an exit code.
[[noreturn]] void UseOpenSslAndExit() {
  const bool parsed = ReadX509s("no certificate").ok();
  const bool watched = OPENSSL_atexit([] { std::_Exit(1); }) == 1;
  std::exit(!parsed && watched ? 0 : 2);
}

TEST(OpenSslDeathTest, ExitLeavesItsStateToTheThreadsThatStillRun) {
  EXPECT_EXIT(UseOpenSslAndExit(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace quorum::tls
