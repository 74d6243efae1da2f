#include "service/server/health/http_pages.h"

#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/base/net/address.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

// A page never waits, so two threads are enough for Prometheus and a probe.
constexpr unsigned kPageThreads = 2;
// Further connections wait in the kernel until one of these has ended.
constexpr unsigned kPageConnectionsMax = 1000;
// The library's time-out counts only silence, so a slow sender can keep its connections. Further
// connections of such a host are closed at once, and leave room for the probes.
constexpr unsigned kPageConnectionsOfAHostMax = 100;
// A connection is closed after it has been silent for so long.
constexpr unsigned kPageSilenceSecondsMax = 5;

FatalError CannotBind(const char* reason, const std::string& address, const char* why) {
  return ConfigError(reason, absl::StrCat("Cannot bind --http-address ", address, ": ", why, "."));
}

// Returns a listening socket, or -1 with the reason in errno.
int ListenAt(const addrinfo& at) {
  const int listener = socket(at.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (listener < 0) return -1;
  const int on = 1;
  const int off = 0;
  // [::] takes IPv4 connections too, as it does for --listen-address.
  const bool listens = setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
                       (at.ai_family != AF_INET6 ||
                        setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0) &&
                       bind(listener, at.ai_addr, at.ai_addrlen) == 0 &&
                       listen(listener, SOMAXCONN) == 0;
  if (listens) return listener;
  const int error = errno;
  close(listener);
  errno = error;
  return -1;
}

// The socket is made here, because the library does not say why it cannot bind one.
std::optional<FatalError> OpenPageListener(const std::string& address, int* listener) {
  const std::optional<Address> parsed = ParseAddress(address);
  if (!parsed.has_value()) return CannotBind(kBadConfig, address, "it is not HOST:PORT");
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int failure =
      getaddrinfo(parsed->host.c_str(), absl::StrCat(parsed->port).c_str(), &hints, &found);
  if (failure != 0) return CannotBind(kBadConfig, address, gai_strerror(failure));
  // A name with addresses of both kinds, such as localhost, means its IPv4 address.
  const addrinfo* chosen = found;
  while (chosen != nullptr && chosen->ai_family != AF_INET) chosen = chosen->ai_next;
  const bool is_ipv4 = chosen != nullptr;
  *listener = ListenAt(is_ipv4 ? *chosen : *found);
  const int error = errno;
  freeaddrinfo(found);
  // On a machine without IPv6, [::] means all IPv4 addresses, as it does for --listen-address.
  if (*listener < 0 && error == EAFNOSUPPORT && !is_ipv4 && parsed->IsWildcard()) {
    return OpenPageListener(Address{"0.0.0.0", parsed->port}.ToString(), listener);
  }
  if (*listener >= 0) return std::nullopt;
  if (error == EADDRINUSE) return CannotBind(kPortInUse, address, "another process uses the port");
  return CannotBind(kBadConfig, address, std::strerror(error));
}

// The library leaves the text out if the request was HEAD.
MHD_Result SendPage(MHD_Connection* connection, HttpAnswer answer) {
  MHD_Response* const response = MHD_create_response_from_buffer(
      answer.text.size(), answer.text.data(), MHD_RESPMEM_MUST_COPY);
  if (response == nullptr) return MHD_NO;
  MHD_add_response_header(response, "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
  MHD_add_response_header(response, "Connection", "close");
  const MHD_Result queued =
      MHD_queue_response(connection, static_cast<unsigned>(answer.status), response);
  MHD_destroy_response(response);
  return queued;
}

}  // namespace

struct HttpPages::Impl {
  Pages pages;
  MHD_Daemon* server = nullptr;

  static MHD_Result Handle(void* data, MHD_Connection* connection, const char* path,
                           const char* method, const char* /*version*/, const char* /*body*/,
                           size_t* /*body_size*/, void** /*state*/) {
    if (std::strcmp(method, "GET") != 0 && std::strcmp(method, "HEAD") != 0) {
      return SendPage(connection, HttpAnswer{405, "GET only\n"});
    }
    const Impl& impl = *static_cast<const Impl*>(data);
    const auto found = impl.pages.find(path);
    if (found == impl.pages.end()) return SendPage(connection, HttpAnswer{404, "no such page\n"});
    return SendPage(connection, found->second());
  }
};

HttpPages::HttpPages(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

std::optional<FatalError> HttpPages::Start(const std::string& address, Pages pages,
                                           std::unique_ptr<HttpPages>* started) {
  int listener = -1;
  if (auto error = OpenPageListener(address, &listener)) return error;
  auto impl = std::make_unique<Impl>();
  impl->pages = std::move(pages);
  // The library owns the socket from here on.
  impl->server = MHD_start_daemon(
      MHD_USE_EPOLL_INTERNAL_THREAD | MHD_USE_ITC, /*port=*/0, nullptr, nullptr, &Impl::Handle,
      impl.get(), MHD_OPTION_LISTEN_SOCKET, listener, MHD_OPTION_THREAD_POOL_SIZE, kPageThreads,
      MHD_OPTION_CONNECTION_LIMIT, kPageConnectionsMax, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
      kPageConnectionsOfAHostMax, MHD_OPTION_CONNECTION_TIMEOUT, kPageSilenceSecondsMax,
      MHD_OPTION_END);
  if (impl->server == nullptr) {
    return ConfigError(kBadConfig,
                       absl::StrCat("Cannot serve --http-address ", address,
                                    ". Raise the limits of this process for threads and files."));
  }
  started->reset(new HttpPages(std::move(impl)));
  return std::nullopt;
}

HttpPages::~HttpPages() { MHD_stop_daemon(impl_->server); }

}  // namespace quorum::server
