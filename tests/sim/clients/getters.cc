#include "tests/sim/clients/getters.h"

#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/oracles/log_model.h"

namespace quorum::sim {

void Getters::Pause() {
  world_.queue.After(prng_.Between(Duration::zero(), 2 * world_.options.raft.election_timeout),
                     [this] { SendBurst(); });
}

void Getters::SendBurst() {
  if (stopped_) return;
  Pause();
  std::vector<PartitionId> compacted;
  for (const auto& [partition, fact] : world_.catalog.partitions()) {
    const auto* topic = world_.catalog.catalog().FindTopic(partition.topic);
    if (topic != nullptr && topic->policy.kind == CleanupPolicy::Kind::kCompact)
      compacted.push_back(partition);
  }
  if (compacted.empty() || pending_ > 2 * kBurstMax) return;
  const PartitionId partition = compacted[prng_.Below(compacted.size())];
  const auto topic = world_.catalog.topics().find(partition.topic);
  if (topic == world_.catalog.topics().end()) return;
  const NodeId node(static_cast<int32_t>(1 + prng_.Below(nodes_)));
  for (uint64_t left = 1 + prng_.Below(kBurstMax); left > 0; --left) {
    v1::GetRequest request;
    request.set_topic(topic->second.name);
    request.set_topic_id(partition.topic.value());
    request.set_partition(partition.index);
    request.set_key(absl::StrCat(prng_.Below(world_.options.snapshots.keys)));
    request.set_stale_ok(prng_.Chance(250'000));
    Send(node, partition, request);
  }
}

void Getters::Send(NodeId node, PartitionId partition, const v1::GetRequest& request) {
  ++pending_;
  const Offset acknowledged =
      request.stale_ok() ? Offset(0) : world_.clients.AcknowledgedEnd(partition);
  const Duration timeout =
      2 * kHopSlack + prng_.Between(Duration(1), 4 * world_.options.raft.election_timeout);
  CallUnary<v1::GetResponse>(*world_.calls.Dial(node), "", request, timeout,
                             [this, partition, request, acknowledged, recoveries = recoveries_](
                                 const grpc::Status& status, const v1::GetResponse& response) {
                               --pending_;
                               if (status.ok() && recoveries == recoveries_)
                                 Check(partition, request, acknowledged, response);
                             });
}

void Getters::Check(PartitionId partition, const v1::GetRequest& request, Offset acknowledged,
                    const v1::GetResponse& response) {
  world_.statistics.Add(Counter::kGetsChecked);
  const Offset next(response.next_offset());
  const auto report = [&](const std::string& why) {
    world_.failure.Report("get", ToText(partition), " key ", request.key(), " at ", next.value(),
                          " ", why);
  };
  if (next < acknowledged)
    return report(absl::StrCat("is stale: ", acknowledged.value(), " was acknowledged"));
  const ReplicaLog& log = world_.oracle.Committed(partition);
  if (next > log.end()) return report("is not committed");
  const RecordBatch* last = log.EndingAt(next);
  if (last != nullptr && last->epoch() != Epoch(response.leader_epoch())) {
    return report(absl::StrCat("has the epoch ", response.leader_epoch()));
  }
  const Table table = world_.snapshots.Model(partition).Fold(Offset(0), next);
  const DecodedRecord* row = table.Find(request.key());
  if ((row != nullptr) != response.has_record())
    return report(row == nullptr ? "has a value" : "has no value");
  if (row == nullptr) return;
  const v1::TextRecord& record = response.record();
  const std::string& value = record.has_value() ? record.value() : record.binary_value();
  if (row->offset != Offset(record.offset()) || row->fields.value != value) {
    report(absl::StrCat("has the record of offset ", record.offset(), ", not of ",
                        row->offset.value()));
  }
}

}  // namespace quorum::sim
