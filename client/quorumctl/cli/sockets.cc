#include "client/quorumctl/cli/sockets.h"

#include <netdb.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <future>
#include <memory>

#include "absl/strings/strip.h"
#include "base/net/socket.h"

namespace quorum::client::quorumctl {
namespace {

// Returns the socket, or the reason as a negative errno.
int ConnectedSocket(const SocketAddress& at) {
  const int descriptor = socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return -errno;
  const timeval limit = {kProbeSeconds, 0};
  setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
  setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  if (connect(descriptor, &at.any, sizeof(at)) == 0) return descriptor;
  const int error = errno;
  close(descriptor);
  return -error;
}

struct Knock {
  std::vector<std::string> open;
  bool nobody_runs = true;
};

// A lookup cannot be cancelled, and a silent name server would hold it far beyond --timeout.
Resolution ResolveBriefly(const std::string& host, const std::string& port) {
  using Lookup = std::packaged_task<Resolution()>;
  auto* const lookup = new Lookup([host, port] { return ResolveHost(host, port); });
  std::future<Resolution> found = lookup->get_future();
  const auto run = [](void* task) -> void* {
    (*std::unique_ptr<Lookup>(static_cast<Lookup*>(task)))();
    return nullptr;
  };
  pthread_t thread = {};
  if (pthread_create(&thread, nullptr, run, lookup) == 0) {
    pthread_detach(thread);
  } else {
    run(lookup);
  }
  if (found.wait_for(std::chrono::seconds(2)) == std::future_status::ready) return found.get();
  Resolution late;
  late.error = EAI_AGAIN;
  return late;
}

// Tries to connect to every address of one HOST:PORT.
Knock KnockAt(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  const Resolution found = ResolveBriefly(host, port);
  if (found.error != 0) return {{}, found.error == EAI_NONAME || found.error == EAI_NODATA};
  Knock knock;
  for (const SocketAddress& at : found.addresses) {
    const int result = ConnectedSocket(at);
    if (result >= 0) {
      close(result);
      knock.open.push_back(FromSocketAddress(at).ToString());
    }
    // The last two are for an IPv6 address, such as that of localhost, on a machine without IPv6.
    const bool nobody =
        result == -ECONNREFUSED || result == -EAFNOSUPPORT || result == -EADDRNOTAVAIL;
    if (!nobody) knock.nobody_runs = false;
  }
  return knock;
}

}  // namespace

std::pair<std::string, std::string> HostAndPort(absl::string_view address) {
  const size_t colon = address.rfind(':');
  return {std::string(absl::StripSuffix(absl::StripPrefix(address.substr(0, colon), "["), "]")),
          std::string(address.substr(colon + 1))};
}

int ConnectTo(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  for (const SocketAddress& at : ResolveBriefly(host, port).addresses) {
    if (const int descriptor = ConnectedSocket(at); descriptor >= 0) return descriptor;
  }
  return -1;
}

bool NothingListensAt(const std::vector<std::string>& addresses) {
  return std::all_of(addresses.begin(), addresses.end(),
                     [](const std::string& address) { return KnockAt(address).nobody_runs; });
}

std::vector<std::string> OpenAddresses(const std::string& address) { return KnockAt(address).open; }

}  // namespace quorum::client::quorumctl
