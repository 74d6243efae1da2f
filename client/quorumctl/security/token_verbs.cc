// `quorumctl token new`, `token create` and `token delete`.

#include <openssl/rand.h>

#include <array>
#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "base/access/static_token.h"
#include "base/check.h"
#include "base/digest.h"
#include "base/system_clock.h"
#include "base/text/quantities.h"
#include "client/quorumctl/security/access_changes.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kTokenHelp[] = R"(Create and delete static bearer tokens.

Examples:
  quorumctl token create ci --expires=30d >ci.token
  quorumctl token delete ci)";

constexpr char kTokenNewHelp[] = R"(Print a bearer token for quorumd format. This needs no cluster.

Examples:
  quorumctl token new >admin.token

quorumd format --admin-token-file=admin.token registers it as the administrator token:admin.)";

constexpr char kTokenCreateHelp[] = R"(Create the principal token:NAME, and print its bearer token.

Examples:
  quorumctl token create ci --expires=30d >ci.token

The token is shown only once, because the cluster stores only its SHA-256. To rotate a token without
downtime, grant the role to a pattern such as 'token:ci-*', and create a second token.)";

constexpr char kTokenDeleteHelp[] = R"(Delete a bearer token, and close its streams.

Examples:
  quorumctl token delete ci

The ACL entries of its principal remain.)";

std::string NewToken() {
  std::array<char, 32> bytes = {};
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), bytes.size()), 1)
      << "the system gives no random numbers";
  return access::MakeStaticToken(bytes);
}

std::optional<Duration> ParseLifetime(const std::string& text) {
  const absl::Duration time = text::ParseDuration(text).value_or(absl::ZeroDuration());
  if (time < absl::Seconds(1) || time > absl::Hours(24 * 36500)) return std::nullopt;
  return absl::ToChronoNanoseconds(time);
}

// People also type the principal, as lists and errors show it.
std::string TokenNameOf(const std::string& typed) {
  return std::string(absl::StripPrefix(typed, "token:"));
}

struct TokenNew : Command {
  bool NeedsCluster() const override { return false; }

  ExitCode Run(Session& session) override {
    const std::string token = NewToken();
    return session.Done({{"token", token}}, token);
  }
};

struct TokenCreate : Command {
  std::string name;
  std::optional<Duration> lifetime;

  void Declare(Options& options) override {
    options.Name("NAME", &name, "The token's name").Required();
    options.Value("--expires", &lifetime, ParseLifetime, "a time of 1s to 36500d, such as 30d",
                  "The token's lifetime: 12h, 30d; default: it never expires");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_ADMIN}; }

  ExitCode Run(Session& session) override {
    name = TokenNameOf(name);
    const std::string secret = NewToken();
    v1::AlterAccessRequest change;
    v1::StaticToken& token = *change.add_put_tokens();
    token.set_name(name);
    token.set_sha256(std::string(DigestOf(secret).bytes()));
    Json json = {{"name", name}, {"principal", "token:" + name}, {"token", secret}};
    if (lifetime.has_value()) {
      const auto end = std::chrono::milliseconds(SystemClock().WallTimeMs()) + *lifetime;
      token.mutable_expire_time()->set_seconds(
          std::chrono::ceil<std::chrono::seconds>(end).count());
      json["expireTime"] = ToJson(token.expire_time());
    }
    const ExitCode code = SendAccessChanges(AccessCommandLine(change), {change}, false, session);
    if (code == ExitCode::kDone) session.Tell(json, secret);
    if (code == ExitCode::kUnknown) {
      session.Warn("the token was not shown; delete its name before you create it again");
    }
    return code;
  }
};

struct TokenDelete : AccessChange {
  std::string name;

  void Declare(Options& options) override {
    options.Name("NAME", &name, "The token's name").Required();
  }
  std::string Check(const Globals&) override {
    change.add_delete_tokens(TokenNameOf(name));
    return "";
  }
};

const VerbGroup kTokenGroup("token", kTokenHelp, "new create delete");
const Verb<TokenNew> kTokenNew("token new", kTokenNewHelp);
const Verb<TokenCreate> kTokenCreate("token create", kTokenCreateHelp);
const Verb<TokenDelete> kTokenDelete("token delete", kTokenDeleteHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
