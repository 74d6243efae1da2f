// ControllerLoop: the settings, the interfaces to other layers (`seams`) and the time of the
// present loop iteration (round), which all parts of a node's controller share. Responses arrive on
// other threads. Each is posted to the mailbox and handled in a later round, so no part needs a
// lock. Later and the callbacks from InNextRound may be called from any thread.
//
// Thread: the controller's thread.

#pragma once

#include <functional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/log/record_codec.h"
#include "base/mailbox.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/catalog/catalog_views.h"
#include "service/shard/api/client_calls.h"

namespace quorum::controller {

using Task = std::function<void()>;

struct ControllerLoop {
  ControllerLoop(const ControllerConfig& own_config, const ControllerSeams& own_seams,
                 const std::function<void()>& wake)
      : config(own_config), seams(own_seams), mailbox(own_config.mailbox_max, wake) {}

  // Runs `task` in the next round.
  void Later(Task task) { mailbox.PostOwn(std::move(task)); }

  // Returns a callback that passes its arguments to `then` in the next round.
  template <typename Then>
  auto InNextRound(Then then) {
    return [this, then](auto... answer) {
      this->Later([then, kept = std::make_tuple(std::move(answer)...)] { std::apply(then, kept); });
    };
  }

  // These four return false if the mailbox of the partition's shard (the event-loop thread that
  // runs its replica) is full.
  bool Post(PartitionId partition, shard::ShardCall call) {
    return seams.shards.ForPartition(partition).Post(std::move(call));
  }
  // Posts `call` to the shard, and runs `then` on this loop with the result.
  template <typename Call, typename Then>
  bool Ask(Call call, Then then) {
    const PartitionId partition = call.partition;
    call.done = InNextRound(std::move(then));
    return Post(partition, std::move(call));
  }
  template <typename Then>
  bool Describe(PartitionId partition, Then then) {
    return Ask(shard::DescribeCall{partition, nullptr}, std::move(then));
  }
  // Appends one batch to `__metadata`, if this node still leads it in `epoch`.
  template <typename Then>
  bool Append(const std::vector<RecordFields>& records, Epoch epoch, Then then) {
    RecordsBuilder builder;
    for (const RecordFields& record : records) builder.Add(record);
    shard::AppendCall call;
    call.partition = kMetadataPartition;
    call.draft = builder.Finish(0);
    call.leader_epoch = epoch;
    return Ask(std::move(call), std::move(then));
  }
  // Sends a Fetch or FetchSnapshot that acknowledges nothing, and runs `then` on this loop with the
  // response.
  template <typename Batch, typename Then>
  void FetchAsNode(const ReplicaKey& from, Lane lane, Batch batch, Then then) {
    batch.fetcher = shard::AsNode{config.self};
    shard::LaneRequest request{shard::Envelope(), std::move(batch)};
    request.envelope.cluster_id = config.cluster_id;
    request.envelope.to.key = from;
    request.envelope.lane = lane;
    seams.transport.Send(std::move(request), config.request_timeout, InNextRound(std::move(then)));
  }
  // `then` runs only if the replica answers and knows its voters.
  void AskForVoters(PartitionId partition,
                    const std::function<void(const std::vector<ReplicaKey>&)>& then) {
    const auto done = [here = InNextRound(then)](const shard::PartitionDescription& found) {
      std::vector<ReplicaKey> voters;
      for (const Voter& voter : found.voters) voters.push_back(voter.key);
      if (!voters.empty()) here(std::move(voters));
    };
    (void)Post(partition, shard::DescribeCall{partition, done});
  }

  const ControllerConfig config;
  const ControllerSeams seams;
  Mailbox<Task> mailbox;
  CatalogViews views;
  MonoTime now;
};

}  // namespace quorum::controller
