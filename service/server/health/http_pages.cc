#include "service/server/health/http_pages.h"

#include <microhttpd.h>
#include <netdb.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/net/address.h"
#include "base/net/socket.h"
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

// The socket is made here, because the library does not say why it cannot bind one.
FatalOr<int> OpenPageListener(const std::string& address) {
  const std::optional<Address> parsed = ParseAddress(address);
  if (!parsed.has_value()) return CannotBind(kBadConfig, address, "it is not HOST:PORT");
  const Resolution found = ResolveHost(parsed->host, absl::StrCat(parsed->port));
  if (found.error != 0) return CannotBind(kBadConfig, address, gai_strerror(found.error));
  // A name with addresses of both kinds, such as localhost, means its IPv4 address.
  const auto ipv4 =
      std::find_if(found.addresses.begin(), found.addresses.end(),
                   [](const SocketAddress& at) { return at.any.sa_family == AF_INET; });
  const bool is_ipv4 = ipv4 != found.addresses.end();
  SocketAddress chosen = is_ipv4 ? *ipv4 : found.addresses.front();
  const int listener = StartListening(BindSocket(&chosen));
  const int error = -listener;
  // On a machine without IPv6, [::] means all IPv4 addresses, as it does for --listen-address.
  if (error == EAFNOSUPPORT && !is_ipv4 && parsed->IsWildcard()) {
    return OpenPageListener(Address{"0.0.0.0", parsed->port}.ToString());
  }
  if (listener >= 0) return listener;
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

MHD_Result HandlePageRequest(void* data, MHD_Connection* connection, const char* path,
                             const char* method, const char* /*version*/, const char* /*body*/,
                             size_t* /*body_size*/, void** /*state*/) {
  if (std::strcmp(method, "GET") != 0 && std::strcmp(method, "HEAD") != 0) {
    return SendPage(connection, HttpAnswer{405, "GET only\n"});
  }
  const auto& pages = *static_cast<const HttpPages::Pages*>(data);
  const auto found = pages.find(path);
  if (found == pages.end()) return SendPage(connection, HttpAnswer{404, "no such page\n"});
  return SendPage(connection, found->second());
}

}  // namespace

FatalOr<std::unique_ptr<HttpPages>> HttpPages::Start(const std::string& address, Pages pages) {
  ASSIGN_OR_RETURN(const int listener, OpenPageListener(address));
  std::unique_ptr<HttpPages> made(new HttpPages(std::move(pages)));
  // The library owns the socket from here on.
  made->server_ = MHD_start_daemon(
      MHD_USE_EPOLL_INTERNAL_THREAD | MHD_USE_ITC, /*port=*/0, nullptr, nullptr, &HandlePageRequest,
      &made->pages_, MHD_OPTION_LISTEN_SOCKET, listener, MHD_OPTION_THREAD_POOL_SIZE, kPageThreads,
      MHD_OPTION_CONNECTION_LIMIT, kPageConnectionsMax, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
      kPageConnectionsOfAHostMax, MHD_OPTION_CONNECTION_TIMEOUT, kPageSilenceSecondsMax,
      MHD_OPTION_END);
  if (made->server_ == nullptr) {
    return ConfigError(kBadConfig,
                       absl::StrCat("Cannot serve --http-address ", address,
                                    ". Raise the limits of this process for threads and files."));
  }
  return made;
}

HttpPages::~HttpPages() {
  if (server_ != nullptr) MHD_stop_daemon(server_);
}

}  // namespace quorum::server
