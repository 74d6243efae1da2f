// Refills: decides which quarantined replicas ask to be refilled, and when
// (service/raft/on_refill.h).
//
// A replica whose own copy is damaged asks by itself. Any other waits for an operator, because its
// log may be the better one: for example, its leader may have lost committed records.
//
// Thread: the shard thread.

#pragma once

#include <deque>
#include <functional>
#include <map>

#include "base/ids.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Refills {
 public:
  Refills(const ShardContext& context, const ReplicaTable& replicas, Agenda* agenda)
      : context_(context), replicas_(replicas), agenda_(*agenda) {}

  void OnCall(const RefillCall& call);
  void Look(const HostedReplica& hosted, Steps& steps);
  // Call this before the replica is closed, also for its refill.
  void Forget(const HostedReplica& hosted);

 private:
  struct Demand {
    MonoTime deadline;
    std::function<void(RefillVerdict)> done;
  };
  struct Asking {
    MonoTime next = MonoTime::min();
    // The oldest first.
    std::deque<Demand> demands;
  };

  RefillVerdict Judge(const HostedReplica* hosted) const;
  void End(PartitionId partition, RefillVerdict verdict);

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  Agenda& agenda_;
  std::map<PartitionId, Asking> asking_;
};

}  // namespace quorum::shard
