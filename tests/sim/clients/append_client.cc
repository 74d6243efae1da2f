#include "tests/sim/clients/append_client.h"

#include <memory>
#include <string>
#include <utility>

#include "quorum/v1/log.pb.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/oracles/oracle_clients.h"

namespace quorum::sim {
namespace {

// How often an append has a producer stamp.
constexpr uint64_t kStampedPpm = 400'000;

shard::AppendResult ResultOfError(const google::rpc::Status& error, bool refused) {
  shard::AppendResult result;
  if (!refused) {
    result.outcome = shard::AppendResult::Outcome::kUnknown;
  } else if (HasReason(error, v1::ERROR_REASON_OFFSET_MISMATCH)) {
    result.refusal = shard::AppendRefusal::kOffsetMismatch;
    result.committed_end = Offset(MetadataNumber(error, "log_end").value());
  } else if (HasReason(error, v1::ERROR_REASON_STORAGE_FULL)) {
    result.refusal = shard::AppendRefusal::kStorageFull;
  }
  return result;
}

shard::AppendResult ResultOfStatus(const grpc::Status& status) {
  const google::rpc::Status error = RpcStatusOf(status);
  return ResultOfError(error, IsRefused(error));
}

template <typename Committed>
shard::AppendResult ResultOfCommitted(const Committed& committed) {
  shard::AppendResult result;
  result.outcome = shard::AppendResult::Outcome::kCommitted;
  result.base_offset = Offset(committed.base_offset());
  result.epoch = Epoch(committed.leader_epoch());
  if (committed.has_leader_id()) result.hint.leader = ReplicaKey{NodeId(committed.leader_id()), {}};
  return result;
}

shard::AppendResult ResultOfBatch(const grpc::Status& status,
                                  const v1::AppendBatchResponse& response) {
  if (!status.ok()) return ResultOfStatus(status);
  const v1::AppendBatchResponse::Partition& entry = response.topics().at(0).partitions().at(0);
  if (entry.has_committed()) return ResultOfCommitted(entry.committed());
  return ResultOfError(entry.refused(), entry.has_refused());
}

}  // namespace

template <typename Entry>
void AppendClient::Fill(const Append& append, Entry* entry) {
  entry->set_partition(append.partition.index);
  for (const RecordFields& fields : append.records) {
    v1::Record* record = entry->add_records();
    if (fields.key.has_value()) record->set_key(*fields.key);
    if (fields.value.has_value()) record->set_value(*fields.value);
  }
  const auto& [expected_offset, leader_epoch, same_keys] = append.conditions;
  if (expected_offset.has_value()) entry->set_expected_offset(expected_offset->value());
  if (leader_epoch.has_value()) entry->set_leader_epoch(leader_epoch->value());
  entry->set_same_keys(same_keys);
  if (!prng_.Chance(kStampedPpm)) return;
  entry->mutable_producer()->set_producer_id(kOneShotIds + append.client);
  entry->mutable_producer()->set_producer_epoch(++last_epoch_);
  entry->mutable_producer()->set_base_sequence(0);
}

void AppendClient::Send(NodeId node, const Append& append, Done done) {
  const auto known = world_.catalog.topics().find(append.partition.topic);
  const std::string topic = known == world_.catalog.topics().end() ? "lost" : known->second.name;
  const std::shared_ptr<SimChannel> channel = world_.calls.Dial(node);
  // The client outwaits the node, unless that is paused.
  const Duration timeout = append.timeout + 2 * kHopSlack + world_.options.raft.election_timeout;
  if (prng_.Chance(400'000)) {
    v1::AppendRequest request;
    request.set_topic(topic);
    request.set_topic_id(append.partition.topic.value());
    EncodeDuration(append.timeout, request.mutable_timeout());
    Fill(append, &request);
    return CallUnary<v1::AppendResponse>(
        *channel, "", request, timeout,
        [done = std::move(done)](const grpc::Status& status, const v1::AppendResponse& response) {
          done(status.ok() ? ResultOfCommitted(response) : ResultOfStatus(status));
        });
  }
  v1::AppendBatchRequest request;
  v1::AppendBatchRequest::Topic* entries = request.add_topics();
  entries->set_topic(topic);
  entries->set_topic_id(append.partition.topic.value());
  EncodeDuration(append.timeout, request.mutable_timeout());
  Fill(append, entries->add_partitions());
  const std::string path = prng_.Chance(500'000) ? "/quorum.v1.LogService/AppendStream"
                                                 : PathOf<v1::AppendBatchRequest>();
  channel->Call(path, "", Serialized(request), timeout,
                Parsing<v1::AppendBatchResponse>(
                    [done = std::move(done)](const grpc::Status& status,
                                             const v1::AppendBatchResponse& response) {
                      done(ResultOfBatch(status, response));
                    }));
}

}  // namespace quorum::sim
