#include "service/transport/peers/discover_brokers.h"

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "service/rpc/entry_countdown.h"
#include "service/shard/api/client_calls.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/error_code.h"

namespace quorum::transport {
namespace {

// Writes the leader and the epoch into `entry`. If the replica exists, `judge` gives the error.
// Each replica writes only its own entry.
template <typename Entry, typename Judge>
void Ask(PartitionId id, shard::ShardDirectory& shards,
         const std::shared_ptr<EntryCountdown>& search, Entry* entry, Judge judge) {
  search->Add();
  const auto done = [search, entry, judge](const shard::PartitionDescription& found) {
    entry->set_error(ToErrorCode(found.error));
    if (found.error == raft::RaftError::kNone) {
      entry->set_error(judge(found));
      EncodeLeader(found.hint.leader, entry);
      entry->set_leader_epoch(found.hint.epoch.value());
    }
    search->End();
  };
  if (shards.ForPartition(id).Post(shard::DescribeCall{id, done})) return;
  entry->set_error(v1::ERROR_CODE_THROTTLING_QUOTA_EXCEEDED);
  search->End();
}

v1::ErrorCode JudgeUpdate(const shard::PartitionDescription& found, const ReplicaKey& voter,
                          Epoch epoch) {
  if (epoch < found.hint.epoch) return v1::ERROR_CODE_FENCED_LEADER_EPOCH;
  if (epoch > found.hint.epoch) return v1::ERROR_CODE_UNKNOWN_LEADER_EPOCH;
  if (found.role != raft::RoleKind::kLeader) return v1::ERROR_CODE_NOT_LEADER_OR_FOLLOWER;
  return found.voters.Contains(voter) ? v1::ERROR_CODE_NONE : v1::ERROR_CODE_VOTER_NOT_FOUND;
}

}  // namespace

void EncodeBroker(const KnownAddress& known, v1::BrokerEntry* message) {
  EncodeIdentity({known.key, known.incarnation}, message->mutable_identity());
  message->set_version(known.version);
  message->add_endpoints()->set_address(known.address);
}

std::vector<KnownAddress> DecodeBrokers(
    const google::protobuf::RepeatedPtrField<v1::BrokerEntry>& message) {
  std::vector<KnownAddress> brokers;
  for (const v1::BrokerEntry& entry : message) {
    const auto identity = DecodeIdentity(entry.identity());
    std::string address = PeerAddressOf(entry.endpoints());
    if (!identity.ok() || address.empty()) continue;
    const Incarnation incarnation = identity->incarnation.value_or(Incarnation(0));
    if (incarnation >= shard::kIncarnationLimit) continue;
    brokers.push_back({identity->key, incarnation, std::move(address), entry.version()});
  }
  return brokers;
}

void EncodeFounders(const VoterSet& founders,
                    google::protobuf::RepeatedPtrField<v1::ReplicaKey>* message) {
  for (const Voter& founder : founders) EncodeKey(founder.key, message->Add());
}

VoterSet DecodeFounders(const google::protobuf::RepeatedPtrField<v1::ReplicaKey>& message) {
  std::vector<Voter> founders;
  for (const v1::ReplicaKey& key : message) founders.push_back(Voter{UncheckedKey(key), ""});
  return VoterSet::IsValid(founders) ? VoterSet(std::move(founders)) : VoterSet();
}

void ExchangeAddresses(const v1::DiscoverBrokersRequest& request, const shard::PeerIdentity& from,
                       AddressBook& addresses, v1::DiscoverBrokersResponse* response) {
  const Incarnation incarnation = from.incarnation.value_or(Incarnation(0));
  addresses.Learn(
      {from.key, incarnation, PeerAddressOf(request.self().endpoints()), request.self().version()});
  std::map<NodeId, KnownAddress> theirs;
  for (KnownAddress& known : DecodeBrokers(request.known())) {
    if (known.key.id != from.key.id) addresses.Learn(known);
    theirs.insert_or_assign(known.key.id, std::move(known));
  }
  for (const KnownAddress& known : addresses.List()) {
    const auto found = theirs.find(known.key.id);
    const bool has_it = found != theirs.end() && found->second == known;
    if (known.key.id == from.key.id || has_it) continue;
    EncodeBroker(known, response->add_known());
  }
}

void FindLeaders(const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call,
                 shard::ShardDirectory& shards) {
  const auto search = std::make_shared<EntryCountdown>(call.FinishOkCallback());
  for (const v1::DiscoverBrokersRequest::Topic& topic : call.request.topics()) {
    v1::DiscoverBrokersResponse::Topic* answer = call.response->add_topics();
    answer->set_topic_id(topic.topic_id());
    for (const uint32_t partition : topic.partitions()) {
      v1::DiscoverBrokersResponse::Partition* entry = answer->add_partitions();
      entry->set_partition(partition);
      Ask(PartitionId{TopicId(topic.topic_id()), partition}, shards, search, entry,
          [](const shard::PartitionDescription&) { return v1::ERROR_CODE_NONE; });
    }
  }
  search->End();
}

void AnswerUpdates(const ServedCall<v1::UpdateVoterRequest, v1::UpdateVoterResponse>& call,
                   const ReplicaKey& voter, bool meant_for_this_node,
                   shard::ShardDirectory& shards) {
  const auto search = std::make_shared<EntryCountdown>(call.FinishOkCallback());
  for (const v1::UpdateVoterRequest::Topic& topic : call.request.topics()) {
    v1::UpdateVoterResponse::Topic* answer = call.response->add_topics();
    answer->set_topic_id(topic.topic_id());
    for (const v1::UpdateVoterRequest::Partition& partition : topic.partitions()) {
      v1::UpdateVoterResponse::Partition* entry = answer->add_partitions();
      entry->set_partition(partition.partition());
      if (!meant_for_this_node) {
        entry->set_error(v1::ERROR_CODE_INVALID_VOTER_KEY);
        continue;
      }
      const Epoch epoch(partition.current_leader_epoch());
      Ask(PartitionId{TopicId(topic.topic_id()), partition.partition()}, shards, search, entry,
          [voter, epoch](const shard::PartitionDescription& found) {
            return JudgeUpdate(found, voter, epoch);
          });
    }
  }
  search->End();
}

}  // namespace quorum::transport
