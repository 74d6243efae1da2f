// The socket does not block, so connect returns before its outcome is known. No thread waits for
// the outcome. Instead, Look asks for it at once and then again after each wait. Each wait is twice
// as long as the one before, and after the last one the outcome counts as unknown.

#include "service/transport/peers/refusal_probe.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/net/address.h"
#include "base/net/socket.h"
#include "base/time.h"
#include "service/transport/runtime/poller_scheduler.h"

namespace quorum::transport {
namespace {

// The waits are 1, 2, 4 ... 64 ms, together 127 ms.
constexpr Duration kFirstWait = std::chrono::milliseconds(1);
constexpr Duration kLastWait = std::chrono::milliseconds(64);
// A dying process closes its listener after its connections. The kernel then resets a connection
// that it has accepted meanwhile, so the probe watches its own for 15 ms.
constexpr Duration kLastWaitIfConnected = std::chrono::milliseconds(8);

std::optional<SocketAddress> Parse(const std::string& peer) {
  // gRPC escapes the brackets of an IPv6 address as in a URI.
  const std::string plain =
      absl::StrReplaceAll(peer, {{"%5B", "["}, {"%5D", "]"}, {"%5b", "["}, {"%5d", "]"}});
  absl::string_view rest = plain;
  if (!absl::ConsumePrefix(&rest, "ipv4:") && !absl::ConsumePrefix(&rest, "ipv6:")) {
    return std::nullopt;
  }
  const std::optional<Address> address = ParseAddress(std::string(rest));
  return address.has_value() ? ToSocketAddress(*address) : std::nullopt;
}

struct Attempt {
  explicit Attempt(int socket, std::function<void(bool)> on_done)
      : descriptor(socket), done(std::move(on_done)) {}
  Attempt(const Attempt&) = delete;
  Attempt& operator=(const Attempt&) = delete;
  ~Attempt() { close(descriptor); }

  const int descriptor;
  const std::function<void(bool)> done;
  Duration wait = kFirstWait;
};

void Look(const std::shared_ptr<Attempt>& attempt) {
  pollfd ready{attempt->descriptor, POLLOUT, 0};
  const Duration last_wait = poll(&ready, 1, 0) == 1 ? kLastWaitIfConnected : kLastWait;
  int error = 0;
  socklen_t size = sizeof(error);
  const bool known = getsockopt(attempt->descriptor, SOL_SOCKET, SO_ERROR, &error, &size) == 0;
  if (!known || error != 0 || attempt->wait > last_wait) {
    return attempt->done(error == ECONNREFUSED || error == ECONNRESET);
  }
  PollerScheduler().RunAfter(std::exchange(attempt->wait, 2 * attempt->wait),
                             [attempt] { Look(attempt); });
}

}  // namespace

bool IsIpPeer(const std::string& peer) { return Parse(peer).has_value(); }

void ProbeRefusal(const std::string& peer, std::function<void(bool refused)> done) {
  const std::optional<SocketAddress> address = Parse(peer);
  const int descriptor = address.has_value() ? socket(address->any.sa_family,
                                                      SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)
                                             : -1;
  if (descriptor < 0) return done(false);
  const auto attempt = std::make_shared<Attempt>(descriptor, std::move(done));
  const int result = connect(descriptor, &address->any, sizeof(*address));
  if (result != 0 && errno != EINPROGRESS) return attempt->done(errno == ECONNREFUSED);
  Look(attempt);
}

}  // namespace quorum::transport
