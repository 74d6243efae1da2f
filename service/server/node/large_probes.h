// LargeProbes: finds links that drop only large packets, for DescribeNode.
//
// Each peer gets a small request and then a large one. They use a new connection, because a lost
// packet blocks all that follows it, votes included. Each node tests only the packets that it
// sends.
//
// Thread: any.

#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "base/time.h"
#include "quorum/v1/admin.pb.h"
#include "service/rpc/address_book.h"
#include "service/transport/runtime/outstanding_calls.h"

namespace quorum::server {

class LargeProbes {
 public:
  // Both outlive the object.
  LargeProbes(const Clock& clock, const AddressBook& addresses)
      : clock_(clock), addresses_(addresses) {}

  // Sets `large_probe` for the reached peers of `report`, and then runs `done`. The open probes of
  // all callers are limited, so some peers may be left out.
  void Run(v1::DescribeNodeResponse* report, std::function<void()> done);

  // Cancels the probes, and makes none afterwards.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  // Holds `run` until `peer` has its result.
  void Probe(v1::DescribeNodeResponse::Peer* peer, const std::shared_ptr<void>& run);

  const Clock& clock_;
  const AddressBook& addresses_;
  std::atomic<int> open_{0};
  // The last member, because its destructor waits for the completions.
  transport::OutstandingCalls calls_;
};

}  // namespace quorum::server
