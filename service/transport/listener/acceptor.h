// Acceptor accepts the connections of a port that has TLS, before gRPC sees them
// (docs/adr/0032-own-acceptors-in-front-of-grpc.md).
//
// The first byte tells TLS from plaintext, so one port can serve both while a cluster moves to TLS.
// A connection is closed if it is silent for kWaitMax, if it uses forbidden plaintext, or if its
// handshake is still rate-limited by then.
//
// Thread: the owner's. It has one thread of its own, on which the functions of the options run.

#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "base/system_clock.h"
#include "base/time.h"
#include "service/transport/listener/handshake_limiter.h"
#include "service/transport/listener/listening_sockets.h"

namespace quorum::transport {

class Acceptor {
 public:
  static constexpr Duration kWaitMax = std::chrono::seconds(5);
  // For the handshake itself, and for the first byte of a peer. With a shorter limit, a starved
  // process would begin the same work again and again.
  static constexpr Duration kHandshakeTimeMax = std::chrono::seconds(20);
  // TCP_USER_TIMEOUT. Linux also counts the time for which a slow proxy keeps its window closed.
  // Keepalive pings find a dead client sooner.
  static constexpr int kClientUnansweredMs = 60'000;

  // Takes over the socket, from which nothing has been read.
  using Take = std::function<void(int listener, int socket)>;

  struct Options {
    Take take_tls;
    // Empty if plaintext is forbidden.
    Take take_plaintext;
    // Gets HOST:PORT of the remote end of each connection, before it is handed over. May be empty.
    std::function<void(const std::string&)> on_taken;
    // Present for the client port, which also leaves file descriptors in reserve for peers.
    std::optional<HandshakeLimiter> handshake_limiter;
    // Needed with `handshake_limiter`.
    std::function<Duration()> handshake_cost;
  };

  // Starts to accept.
  Acceptor(std::unique_ptr<ListeningSockets> listeners, Options options);
  // Closes the port, and the connections that it has not handed over.
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

 private:
  struct Waiting {
    int listener = -1;
    int socket = -1;
    MonoTime deadline;
  };
  // Keyed by accept order, so the first entry has the earliest deadline.
  using AllWaiting = std::map<uint64_t, Waiting>;

  void Run();
  void Watch(int operation, int file, uint32_t events, uint64_t number) const;
  void AcceptFrom(int listener);
  void Peek(AllWaiting::iterator connection);
  // Closes the socket if `take` is empty.
  void Release(AllWaiting::iterator connection, const Take& take);
  // Returns the time at which it has work again.
  MonoTime ProcessTimers();

  const SystemClock clock_{};
  const std::unique_ptr<ListeningSockets> listeners_;
  Options options_;
  const int events_;
  const int stop_;
  // Bounded by the file descriptors for connections (accept_guard.h).
  AllWaiting waiting_;
  // Those of `waiting_` that have begun with TLS.
  std::set<uint64_t> handshakes_;
  uint64_t next_number_;
  MonoTime warn_at_ = MonoTime::min();
  std::thread thread_;
};

}  // namespace quorum::transport
