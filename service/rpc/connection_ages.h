// ConnectionAges computes a deadline for a stream, so that gRPC's maximum connection age never cuts
// it off.
//
// On the client port of a node with TLS, gRPC sends GOAWAY at --connection-age-ms (with 10%
// jitter), and closes the connection kConnectionGrace later. A handler cannot tell that close from
// one by the client, but only a close by the client may cost a group member (LeadService) its
// partitions. So the node ends such a stream itself, in time. gRPC does not expose the age of a
// connection, so the acceptor records it here.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

inline constexpr Duration kConnectionGrace = std::chrono::seconds(60);

class ConnectionAges {
 public:
  // `age` is the value of --connection-age-ms. `clock` must outlive this.
  ConnectionAges(const Clock& clock, Duration age) : clock_(clock), age_(age) {}

  // A connection from this HOST:PORT begins.
  void Note(const std::string& address);
  // Returns the deadline of a stream that begins now. An unknown connection counts as an old one.
  MonoTime EndOfStream(const std::string& address) const;

 private:
  static constexpr size_t kNotedMax = 50'000;

  const Clock& clock_;
  const Duration age_;
  mutable Mutex mutex_;
  std::map<std::string, MonoTime> begun_ ABSL_GUARDED_BY(mutex_);
  // The oldest first. An address that was used again is here twice.
  std::deque<std::pair<std::string, MonoTime>> noted_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
