// Refills: decides which quarantined replicas ask to be refilled, and when
// (service/raft/on_refill.h).
//
// A replica whose own copy is damaged asks by itself. Any other waits for an operator, because its
// log may be the better one: for example, its leader may have lost committed records.
//
// Thread: the shard thread.

#pragma once

#include <map>

#include "service/base/ids.h"
#include "service/base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/state/agenda.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class Refills {
 public:
  Refills(const ShardContext& context, const ReplicaTable& replicas, const RoundWriter& writer,
          Agenda* agenda)
      : context_(context), replicas_(replicas), writer_(writer), agenda_(*agenda) {}

  void OnCall(const RefillCall& call);
  void Look(const HostedReplica& hosted, Steps& steps);
  void Forget(PartitionId partition) { asking_.erase(partition); }

 private:
  struct Asking {
    MonoTime next = MonoTime::min();
    bool demanded = false;
  };

  RefillVerdict Judge(const HostedReplica* hosted) const;

  const ShardContext& context_;
  const ReplicaTable& replicas_;
  const RoundWriter& writer_;
  Agenda& agenda_;
  std::map<PartitionId, Asking> asking_;
};

}  // namespace quorum::shard
