#include "tests/sim/clients/key_owners.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/clients/key_watcher.h"

namespace quorum::sim {
namespace {

constexpr int kOwnerAttemptsMax = 4;

template <typename Request>
Request RequestOfOwner(const std::string& topic, PartitionId partition) {
  Request request;
  request.set_topic(topic);
  request.set_topic_id(partition.topic.value());
  request.set_partition(partition.index);
  return request;
}

}  // namespace

KeyOwners::KeyOwners(World* world, KeyOracle* oracle, size_t nodes, Prng prng, DrawKey draw_key,
                     SendTxn send_txn)
    : world_(*world),
      oracle_(*oracle),
      nodes_(nodes),
      prng_(prng),
      draw_key_(std::move(draw_key)),
      send_txn_(std::move(send_txn)) {
  for (int i = 0; i < world_.options.keys.owners; ++i) Later([this] { Take(); });
}

void KeyOwners::Later(std::function<void()> step) {
  const Duration most = world_.options.keys.think_max / (prng_.Chance(500'000) ? 2 : 50);
  world_.queue.After(prng_.Between(Duration::zero(), most), [this, step = std::move(step)] {
    if (!stopped_) step();
  });
}

template <typename Response, typename Request, typename Done>
void KeyOwners::Call(const Request& request, Done done) {
  ++calls_;
  const NodeId node(static_cast<int32_t>(1 + prng_.Below(nodes_)));
  world_.tracer.Note(node, TextOf(request));
  const Duration timeout =
      2 * kHopSlack + prng_.Between(Duration(1), 8 * world_.options.raft.election_timeout);
  CallUnary<Response>(
      *world_.calls.Dial(node), "", request, timeout,
      [this, node, done](const grpc::Status& status, const Response& response) {
        --calls_;
        world_.tracer.Note(node, absl::StrCat(response.GetTypeName(), " ", status.error_message()));
        if (!stopped_) done(status, response);
      });
}

void KeyOwners::Take() {
  const controller::Topic* topic = OldestKeyTopic(world_);
  if (topic == nullptr) return Later([this] { Take(); });
  Owner owner{topic->name, {topic->id, 0}, draw_key_(*topic), {}};
  owner.partition.index =
      PartitionOfKey(topic->policy.partitioner, owner.key, topic->partition_count);
  auto request = RequestOfOwner<v1::InitProducerRequest>(owner.topic, owner.partition);
  request.set_name("owner");
  Call<v1::InitProducerResponse>(
      request, [this, owner](const grpc::Status& status, const v1::InitProducerResponse& response) {
        if (!status.ok()) return Later([this] { Take(); });
        Owner granted = owner;
        granted.stamp.set_producer_id(response.producer_id());
        granted.stamp.set_producer_epoch(response.producer_epoch());
        granted.stamp.set_base_sequence(0);
        int32_t& newest = newest_epochs_[owner.partition];
        newest = std::max(newest, response.producer_epoch());
        Read(granted);
      });
}

void KeyOwners::Read(const Owner& owner) {
  auto request = RequestOfOwner<v1::GetRequest>(owner.topic, owner.partition);
  request.set_key(owner.key);
  request.set_stale_ok(true);
  Call<v1::GetResponse>(request,
                        [this, owner](const grpc::Status& status, const v1::GetResponse& row) {
                          if (!status.ok() || !row.has_leader_epoch())
                            return Later([this] { Take(); });
                          // The owner works, and others write meanwhile.
                          Later([this, owner, row] { CompareAndSet(owner, row); });
                        });
}

void KeyOwners::CompareAndSet(const Owner& owner, const v1::GetResponse& row) {
  Write write{RequestOfOwner<v1::AppendRequest>(owner.topic, owner.partition),
              {owner.partition, RequestOfOwner<v1::TxnRequest>(owner.topic, owner.partition),
               oracle_.Acknowledged(owner.partition), world_.queue.now()}};
  const std::string value = absl::StrCat("unique of an owner ", ++values_);
  v1::Record& record = *write.request.add_records();
  record.set_key(owner.key);
  record.set_value(value);
  *write.request.mutable_producer() = owner.stamp;
  write.request.set_same_keys(true);
  write.request.set_expected_offset(row.next_offset());
  write.request.set_leader_epoch(row.leader_epoch());

  v1::TxnRequest::Put& put = *write.txn.request.add_puts();
  put.set_key(owner.key);
  put.set_value(value);
  v1::TxnRequest::Condition& condition = *write.txn.request.add_conditions();
  condition.set_key(owner.key);
  if (row.has_record()) {
    condition.set_if_value(row.record().value());
  } else {
    condition.set_if_absent(true);
  }
  write.txn.refused = owner.stamp.producer_epoch() < newest_epochs_[owner.partition];
  if (write.txn.refused) world_.statistics.Add(Counter::kWritesOfReplacedOwners);
  if (world_.options.keys.owners_send_txns) return SendFenced(owner, std::move(write.txn));
  oracle_.OnSent(write.txn);
  Attempt(owner, std::move(write));
}

// The owner does not wait for the answer, so that bindings race with the Txn and with its retries.
void KeyOwners::SendFenced(const Owner& owner, KeyOracle::Txn txn) {
  if (prng_.Chance(400'000)) txn.request.clear_conditions();
  v1::TxnRequest::Owner& fence = *txn.request.add_conditions()->mutable_if_owner();
  fence.set_producer_id(owner.stamp.producer_id());
  fence.set_producer_epoch(owner.stamp.producer_epoch());
  const bool goes_on = prng_.Chance(txn.refused ? 200'000 : 600'000);
  send_txn_(txn);
  if (goes_on) return Later([this, owner] { Read(owner); });
  Take();
}

void KeyOwners::Attempt(const Owner& owner, Write write) {
  ++write.attempts;
  Call<v1::AppendResponse>(write.request, [this, owner, write](const grpc::Status& status,
                                                               const v1::AppendResponse& response) {
    OnAttempt(owner, write, status, response);
  });
}

void KeyOwners::OnAttempt(Owner owner, Write write, const grpc::Status& status,
                          const v1::AppendResponse& response) {
  const google::rpc::Status error = RpcStatusOf(status);
  write.in_doubt |= !status.ok() && !IsRefused(error);
  const bool refuses_all = HasReason(error, v1::ERROR_REASON_FENCED_LEADER_EPOCH) &&
                           MetadataNumber(error, "log_end").has_value();
  if (!status.ok() && write.in_doubt && !refuses_all) {
    // The attempt may still use up the next sequence number, so this owner writes nothing else.
    if (write.attempts < kOwnerAttemptsMax) return Attempt(owner, std::move(write));
    return Later([this] { Take(); });
  }
  v1::TxnResponse stored;
  stored.add_entries()->set_offset(response.base_offset());
  oracle_.OnAnswer(write.txn, status, stored);
  if (status.ok()) {
    world_.statistics.Add(Counter::kWritesOfOwners);
    owner.stamp.set_base_sequence(owner.stamp.base_sequence() + 1);
  }
  if (HasReason(error, v1::ERROR_REASON_PRODUCER_FENCED) || prng_.Chance(100'000)) {
    return Later([this] { Take(); });
  }
  Later([this, owner] { Read(owner); });
}

}  // namespace quorum::sim
