#include "service/transport/listener/acceptor.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/net/socket.h"
#include "service/rpc/wire_limits.h"
#include "service/transport/listener/accept_guard.h"

namespace quorum::transport {
namespace {

// The type of a TLS record with a handshake. HTTP/2 begins with "P".
constexpr char kTlsHandshakeByte = 22;
// The numbers of events: this one, then the listeners, then the connections.
constexpr uint64_t kStopNumber = 0;
constexpr Duration kPlaintextWarningPeriod = std::chrono::seconds(10);
constexpr int kPauseWithoutResourcesMs = 10;

// gRPC sets these only on the sockets that it accepts itself.
void TuneSocket(int socket, bool of_client) {
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  const int unanswered_ms = of_client ? Acceptor::kClientUnansweredMs : kServerKeepaliveTimeoutMs;
  setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &unanswered_ms, sizeof(unanswered_ms));
}

std::string RemoteAddressOf(int socket) {
  SocketAddress address{};
  socklen_t size = sizeof(address);
  if (getpeername(socket, &address.any, &size) != 0) return "an unknown address";
  return FromSocketAddress(address).ToString();
}

}  // namespace

Acceptor::Acceptor(std::unique_ptr<ListeningSockets> listeners, Options options)
    : listeners_(std::move(listeners)),
      options_(std::move(options)),
      events_(epoll_create1(EPOLL_CLOEXEC)),
      stop_(eventfd(0, EFD_CLOEXEC)),
      next_number_(kStopNumber + 1) {
  CHECK(events_ >= 0 && stop_ >= 0) << "This process may open too few files.";
  Watch(EPOLL_CTL_ADD, stop_, EPOLLIN, kStopNumber);
  for (const int listener : listeners_->sockets()) {
    Watch(EPOLL_CTL_ADD, listener, EPOLLIN, next_number_++);
  }
  thread_ = std::thread([this] { Run(); });
}

Acceptor::~Acceptor() {
  eventfd_write(stop_, 1);
  thread_.join();
  while (!waiting_.empty()) Release(waiting_.begin(), nullptr);
  close(stop_);
  close(events_);
}

// If the kernel has no room for a connection here, that one ends at its deadline.
void Acceptor::Watch(int operation, int file, uint32_t events, uint64_t number) const {
  epoll_event event{};
  event.events = events;
  event.data.u64 = number;
  epoll_ctl(events_, operation, file, &event);
}

void Acceptor::Run() {
  pthread_setname_np(pthread_self(), "acceptor");
  std::array<epoll_event, 64> ready{};
  for (;;) {
    const MonoTime next = ProcessTimers();
    int wait_ms = -1;
    if (next != kNever) {
      const Duration wait = std::max(next - clock_.Now(), Duration::zero());
      wait_ms = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count());
    }
    const int count = epoll_wait(events_, ready.data(), static_cast<int>(ready.size()), wait_ms);
    for (int i = 0; i < count; ++i) {
      const uint64_t number = ready[static_cast<size_t>(i)].data.u64;
      if (number == kStopNumber) return;
      if (number <= listeners_->sockets().size()) {
        AcceptFrom(listeners_->sockets()[number - 1]);
      } else if (handshakes_.count(number) > 0) {
        Release(waiting_.find(number), nullptr);
      } else {
        Peek(waiting_.find(number));
      }
    }
  }
}

void Acceptor::AcceptFrom(int listener) {
  const int socket = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (socket < 0) {
    // The listener stays readable, so a loop without a pause would take a whole processor.
    if (errno != EINTR) poll(nullptr, 0, kPauseWithoutResourcesMs);
    return;
  }
  if (options_.handshake_limiter.has_value() && DropIfOverClientShare(socket)) return;
  TuneSocket(socket, options_.handshake_limiter.has_value());
  const Duration wait = options_.handshake_limiter.has_value() ? kWaitMax : kHandshakeTimeMax;
  waiting_[next_number_] = {listener, socket, clock_.Now() + wait};
  Watch(EPOLL_CTL_ADD, socket, EPOLLIN, next_number_++);
}

void Acceptor::Peek(AllWaiting::iterator connection) {
  const int socket = connection->second.socket;
  char first = 0;
  const ssize_t size = recv(socket, &first, 1, MSG_PEEK);
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size <= 0) return Release(connection, nullptr);
  if (first == kTlsHandshakeByte) {
    if (!options_.handshake_limiter.has_value()) return Release(connection, options_.take_tls);
    // A client that leaves while it waits must not cost a turn.
    Watch(EPOLL_CTL_MOD, socket, EPOLLRDHUP, connection->first);
    handshakes_.insert(connection->first);
    return;
  }
  if (!options_.take_plaintext && clock_.Now() >= warn_at_) {
    warn_at_ = clock_.Now() + kPlaintextWarningPeriod;
    LOG(WARNING) << "port " << listeners_->port() << " closes a connection from "
                 << RemoteAddressOf(socket) << ", because --tls-mode forbids plaintext there";
  }
  Release(connection, options_.take_plaintext);
}

void Acceptor::Release(AllWaiting::iterator connection, const Take& take) {
  const Waiting released = connection->second;
  Watch(EPOLL_CTL_DEL, released.socket, 0, connection->first);
  handshakes_.erase(connection->first);
  waiting_.erase(connection);
  if (take && options_.on_taken) options_.on_taken(RemoteAddressOf(released.socket));
  if (take) return take(released.listener, released.socket);
  close(released.socket);
}

MonoTime Acceptor::ProcessTimers() {
  const MonoTime now = clock_.Now();
  MonoTime next = kNever;
  while (!handshakes_.empty()) {
    const Duration cost = options_.handshake_cost();
    if (options_.handshake_limiter->NextAt(cost) > now) {
      next = options_.handshake_limiter->NextAt(cost);
      break;
    }
    options_.handshake_limiter->Begin(now, cost);
    Release(waiting_.find(*handshakes_.begin()), options_.take_tls);
  }
  while (!waiting_.empty() && waiting_.begin()->second.deadline <= now) {
    if (handshakes_.count(waiting_.begin()->first) > 0) CountDroppedConnection();
    Release(waiting_.begin(), nullptr);
  }
  return waiting_.empty() ? next : std::min(next, waiting_.begin()->second.deadline);
}

}  // namespace quorum::transport
