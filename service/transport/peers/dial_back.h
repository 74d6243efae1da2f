// Dial-back: proves that the voters can reach a replica before it becomes one of them.
//
// A replica opens all connections that it needs for fetching. So it can catch up although nobody
// can connect to it, for example because it announces a wrong address or stands behind a firewall.
// As a voter it would get no request for its vote, and as a leader it would have no followers. So
// it asks each voter to open a new connection to its address, and to check who answers there. An
// existing connection proves nothing, because a firewall or a name may have changed since.
//
// Thread: any. Completions run on a poller, or on the caller's if no call can be made.

#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "quorum/v1/observer.pb.h"
#include "service/rpc/address_book.h"
#include "service/rpc/dispatch/service.h"
#include "service/shard/api/peer_messages.h"
#include "service/transport/runtime/fresh_channels.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {

// The side of the replica that wants to become a voter.
class DialBackClient {
 public:
  // `channels` and `calls` must outlive all calls.
  DialBackClient(PeerChannels& channels, OutstandingCalls& calls)
      : channels_(channels), calls_(calls) {}

  // Sends `request` to `voter`. If that voter is being asked already, `done` gets the result of
  // that call, because thousands of replicas may ask at once.
  void Ask(const ReplicaKey& voter, v1::DiscoverBrokersRequest request, Duration timeout,
           std::function<void(bool)> done);

 private:
  void Finish(const ReplicaKey& voter, bool reached);

  PeerChannels& channels_;
  OutstandingCalls& calls_;
  Mutex mutex_;
  std::map<ReplicaKey, std::vector<std::function<void(bool)>>> waiting_ ABSL_GUARDED_BY(mutex_);
};

// The side of the voter. Anybody who can connect may make this node open a connection, so the tests
// are few and short: one for each directory at a time, and kTestsMax in all.
class DialBackServer {
 public:
  static constexpr size_t kTestsMax = 16;
  static constexpr Duration kTimeout = std::chrono::seconds(1);

  // `addresses` must outlive this object. It learns each address that passes the test.
  DialBackServer(std::string cluster_id, AddressBook& addresses)
      : cluster_id_(std::move(cluster_id)), addresses_(addresses) {}

  // Tests the address of the sender `from`, and finishes the call. Errors: INVALID_REQUEST,
  // THROTTLED.
  void Answer(const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call,
              const shard::PeerIdentity& from);

 private:
  // False if a limit is reached.
  bool Begin(const ReplicaKey& key);
  void End(const ReplicaKey& key);

  const std::string cluster_id_;
  AddressBook& addresses_;
  FreshChannels dials_;
  Mutex mutex_;
  std::set<ReplicaKey> testing_ ABSL_GUARDED_BY(mutex_);
  // The last member, because its destructor waits for the completions.
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
