// The settings of a client and of one call.
//
// Thread: plain values. Each callback's comment names the thread that calls it.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/credentials.h"
#include "client/error.h"

namespace quorum::v1 {
class DescribeClusterResponse;
}  // namespace quorum::v1

namespace quorum::client {

struct ClientOptions {
  // `host:port` of some nodes, at least one; see ParseBootstrap.
  std::vector<std::string> bootstrap;

  // Start with a random node instead of the first one, so that many clients spread over the nodes.
  bool spread = true;

  // How long to wait for a connection before the next node is tried.
  Duration connect_timeout = std::chrono::seconds(1);

  // How long a call looks for a node while the client has never reached one; empty: until the
  // call's own time-out. A short time lets a program that was given a wrong address report that
  // soon. Positive.
  std::optional<Duration> contact_time_max = std::nullopt;

  // How long a call waits for one node before it asks another one. Only for calls that may be
  // repeated after a time-out: reads, and appends of a producer.
  Duration attempt_timeout = std::chrono::seconds(5);

  // How long a node that failed is asked only after all others.
  Duration avoid_time = std::chrono::seconds(1);

  RetrySettings retry;

  // The seed of the random waits and of the spread; 0: taken from the clock.
  uint64_t seed = 0;

  // TLS, a certificate and a token; see Credentials::Load. Null: plaintext.
  std::shared_ptr<Credentials> credentials = nullptr;

  // Call only the addresses of `bootstrap`, and none that the cluster names. The nodes forward the
  // calls. This suits a tunnel, a load balancer, and the port of the peers.
  bool direct = false;

  // A result of Admin::DescribeCluster. The client then calls only nodes of that cluster. Null: it
  // stays in the cluster that answers first.
  std::shared_ptr<const v1::DescribeClusterResponse> cluster = nullptr;
};

// A failed attempt that will be repeated.
struct RetryNotice {
  Error error;
  // The time until the next attempt.
  Duration delay = Duration(0);
};

struct CallOptions {
  // For the whole call, all attempts and waits included. Positive.
  Duration timeout = std::chrono::seconds(30);

  // Called on the client's thread, before each repetition; must not block. May be empty.
  std::function<void(const RetryNotice&)> on_retry;
};

}  // namespace quorum::client
