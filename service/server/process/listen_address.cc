#include "service/server/process/listen_address.h"

#include <netdb.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/net/address.h"
#include "base/net/socket.h"
#include "base/system_clock.h"
#include "service/server/process/exit.h"
#include "service/server/process/signals.h"
#include "service/server/process/wait_notice.h"

namespace quorum::server {
namespace {

// Empty if waiting cannot help.
std::string WhyAddressIsMissing(const Address& address) {
  const Resolution found = ResolveHost(address.host);
  if (found.error != 0)
    return absl::StrCat("its name does not resolve: ", gai_strerror(found.error));
  for (SocketAddress one : found.addresses) {
    const int bound = BindSocket(&one);
    if (bound >= 0) close(bound);
    if (bound != -EADDRNOTAVAIL && bound != -EAFNOSUPPORT) return "";
  }
  return absl::StrCat("this machine does not have ", FromSocketAddress(found.addresses[0]).host);
}

}  // namespace

void AwaitListenAddress(const std::string& address) {
  const std::optional<Address> parsed = ParseListenAddress(address);
  if (!parsed.has_value() || parsed->IsWildcard()) return;
  WaitNotice notice(Duration::zero());
  while (true) {
    const std::string why = WhyAddressIsMissing(*parsed);
    if (why.empty()) return;
    LOG_IF(WARNING, notice.IsDue(SystemClock().Now(), why))
        << "this node waits for its address " << address << ", because " << why;
    if (WaitForStopSignal(std::chrono::milliseconds(500))) EndOfStop();
  }
}

void WarnIfNameIsLoopback(const std::string& address) {
  const std::optional<Address> parsed = ParseListenAddress(address);
  if (!parsed.has_value() || parsed->IsLoopback()) return;
  const Resolution found = ResolveHost(parsed->host);
  for (const SocketAddress& one : found.addresses) {
    if (!FromSocketAddress(one).IsLoopback()) return;
  }
  LOG_IF(WARNING, !found.addresses.empty())
      << address << " resolves only to the loopback address "
      << FromSocketAddress(found.addresses[0]).host
      << ", so no other machine can connect. Listen on 0.0.0.0 or on the machine's IP address, or "
         "correct /etc/hosts";
}

}  // namespace quorum::server
