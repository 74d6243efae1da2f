// How long a node trusts a former issuer. signing_keys_test.py tests the rest with a real node.

#include "service/server/node/kube_trust.h"

#include <gtest/gtest.h>

namespace quorum::server {
namespace {

constexpr int64_t kFormer = KubeTrust::kFormerIssuerMs;

TEST(KubeTrustTest, AFormerIssuerEndsTwoDaysAfterItWasFirstMissing) {
  KubeTrust trust;
  trust.NoteIssuers({"old"}, 1);
  trust.NoteIssuers({"new"}, 5 * kFormer);
  trust.NoteIssuers({"new"}, 6 * kFormer - 1);
  EXPECT_TRUE(trust.issuers.contains("old"));
  trust.NoteIssuers({"new"}, 6 * kFormer);
  EXPECT_FALSE(trust.issuers.contains("old"));
  EXPECT_TRUE(trust.issuers.contains("new"));
}

TEST(KubeTrustTest, AnIssuerThatIsNamedAgainStays) {
  KubeTrust trust;
  trust.NoteIssuers({"old"}, 1);
  trust.NoteIssuers({"new"}, 2);
  trust.NoteIssuers({"old"}, 3 * kFormer);
  EXPECT_EQ(trust.issuers.at("old"), 0);
}

TEST(KubeTrustTest, NoIssuerEndsWhileKubernetesNamesNone) {
  KubeTrust trust;
  trust.NoteIssuers({"only"}, 1);
  trust.NoteIssuers({}, 2);
  trust.NoteIssuers({}, 3 * kFormer);
  EXPECT_EQ(trust.issuers.at("only"), 0);
}

}  // namespace
}  // namespace quorum::server
