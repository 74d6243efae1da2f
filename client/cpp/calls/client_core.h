// ClientCore: the state that all calls of one client share. Except the constants and EventLoop's
// thread-safe methods, everything belongs to the loop's thread.

#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "base/system_clock.h"
#include "client/client_options.h"
#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/commit_slots.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/calls/key_gatherer.h"
#include "client/cpp/calls/key_leaders.h"
#include "client/cpp/calls/lock_lines.h"
#include "client/cpp/calls/metadata_cache.h"
#include "client/cpp/calls/option_checks.h"

namespace quorum::client {

class CallFlow;

// Closable: an object made from the client that must end more than its calls when the client ends.
class Closable {
 public:
  virtual ~Closable() = default;

  // These two precede Close, on the thread that ends the client. The first refuses new work, and
  // the second waits until the earlier work is done.
  virtual void BeginFlush() = 0;
  virtual void AwaitFlush() = 0;

  // Starts nothing from now on, and ends what is running. Called on the loop's thread, perhaps
  // twice.
  virtual void Close() = 0;
};

struct ClientCore {
  ClientCore(ClientOptions client_options, uint64_t seed, std::vector<std::string> bootstrap)
      : options(std::move(client_options)),
        prng(seed),
        cache(std::move(bootstrap), options.direct),
        loop(clock),
        pool(loop, options.credentials,
             {&cache, options.cluster, [this](const std::string& node) { LeaveSilent(node); }}) {}

  // Moves the calls and streams at this address to other nodes.
  void LeaveSilent(const std::string& address);
  // Cancels the calls whose CallSettings::abandoned is true.
  void CancelAbandoned();

  const ClientOptions options;
  // If present, each call fails with this error.
  const std::optional<Error> bad_option = CheckOptions(options);
  const SystemClock clock;
  Prng prng;
  MetadataCache cache;
  EventLoop loop;
  ChannelPool pool;
  KeyLeaders key_leaders{*this};
  // Bounded by the nodes of `pool`.
  std::map<const NodeStubs*, KeyGatherer> key_gatherers;
  // Any thread may use these two.
  CommitSlots commit_slots;
  LockLines lock_lines;

  // The calls that have not finished, so that the client's end can cancel them.
  std::set<std::shared_ptr<CallFlow>> flows;
  // The objects that were made from the client and still exist.
  std::set<std::shared_ptr<Closable>> closables;
  // Set when the client is being destroyed: from then on calls fail at once, and `drained` runs
  // after the last one.
  bool closing = false;
  std::function<void()> drained;
  // True once the client had a connection to any node.
  bool reached = false;
  // The earliest time for the next DescribeCluster that asks for the leaders' addresses.
  MonoTime refresh_after = MonoTime::min();
  // The recent passes of CheckLeaderReach, by address. All expire together.
  std::set<std::pair<std::string, std::optional<PartitionName>>> leader_paths;
  MonoTime leader_paths_until = MonoTime::min();
};

}  // namespace quorum::client
