#include "service/transport/peers/observer_service.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "base/check.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/caller.h"
#include "service/rpc/endpoint_codec.h"
#include "service/transport/peers/answer_codec.h"
#include "service/transport/peers/controller_codec.h"
#include "service/transport/peers/discover_brokers.h"
#include "service/transport/peers/fetch_answer_codec.h"
#include "service/transport/peers/leader_addresses.h"
#include "service/transport/peers/ordered_work.h"
#include "service/transport/peers/peer_refusal.h"
#include "service/transport/peers/request_codec.h"

namespace quorum::transport {
namespace {

// The limits of one Metadata answer. A caller that needs more must name the topics.
constexpr size_t kMetadataTopicsMax = 10'000;
constexpr size_t kMetadataPartitionsMax = 200'000;
constexpr Duration kRegistrationTimeout = std::chrono::seconds(30);

void EncodeTopic(const controller::TopicView& topic, const LeaderHints& hints,
                 v1::MetadataResponse::Topic* message) {
  message->set_topic_id(topic.id.value());
  message->set_name(topic.name);
  for (uint32_t index = 0; index < topic.partitions.size(); ++index) {
    v1::MetadataResponse::Partition* partition = message->add_partitions();
    partition->set_partition(index);
    const shard::LeaderHint hint = hints.Find(PartitionId{topic.id, index});
    if (!hint.leader.has_value()) partition->set_error(v1::ERROR_CODE_LEADER_NOT_AVAILABLE);
    EncodeLeader(hint.leader, partition);
    if (hint.epoch > Epoch(0)) partition->set_leader_epoch(hint.epoch.value());
    for (const ReplicaKey& key : topic.partitions[index].assignment) {
      EncodeKey(key, partition->add_replicas());
    }
  }
}

// Writes the requested topic into `message`.
void EncodeAskedTopic(const controller::CatalogView& catalog, const LeaderHints& hints,
                      const Caller* caller, const v1::MetadataRequest::Topic& asked,
                      v1::MetadataResponse::Topic* message) {
  const std::shared_ptr<const controller::TopicView> topic =
      asked.has_topic_id() ? catalog.FindTopic(TopicId(asked.topic_id()))
                           : catalog.FindTopic(asked.name());
  if (topic != nullptr && IsShown(caller, topic->name)) {
    EncodeTopic(*topic, hints, message);
    return;
  }
  // A node that has just started does not know all topics yet.
  message->set_error(catalog.CaughtUp() ? v1::ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION
                                        : v1::ERROR_CODE_LEADER_NOT_AVAILABLE);
  if (asked.has_topic_id()) message->set_topic_id(asked.topic_id());
  message->set_name(asked.name());
}

// Both functions return false if there are more topics or partitions than one answer may hold.
bool EncodeAllTopics(const controller::CatalogView& catalog, const LeaderHints& hints,
                     const Caller* caller, v1::MetadataResponse* response) {
  size_t partitions = 0;
  for (std::string after;;) {
    const auto topics = catalog.ListTopics(after, kMetadataTopicsMax + 1);
    for (const auto& topic : topics) {
      if (!IsShown(caller, topic->name)) continue;
      partitions += topic->partitions.size();
      if (partitions > kMetadataPartitionsMax) return false;
      if (static_cast<size_t>(response->topics_size()) == kMetadataTopicsMax) return false;
      EncodeTopic(*topic, hints, response->add_topics());
    }
    if (topics.size() <= kMetadataTopicsMax) return true;
    after = topics.back()->name;
  }
}

bool EncodeMetadataTopics(const controller::CatalogView& catalog, const LeaderHints& hints,
                          const Caller* caller, const v1::MetadataRequest& request,
                          v1::MetadataResponse* response) {
  if (request.all_topics()) return EncodeAllTopics(catalog, hints, caller, response);
  size_t partitions = 0;
  if (static_cast<size_t>(request.topics_size()) > kMetadataTopicsMax) return false;
  for (const v1::MetadataRequest::Topic& asked : request.topics()) {
    v1::MetadataResponse::Topic* topic = response->add_topics();
    EncodeAskedTopic(catalog, hints, caller, asked, topic);
    partitions += static_cast<size_t>(topic->partitions_size());
    if (partitions > kMetadataPartitionsMax) return false;
  }
  return true;
}

void EncodeBrokers(const controller::CatalogView& catalog, v1::MetadataResponse* response) {
  for (const controller::NodeView& node : catalog.Nodes()) {
    v1::MetadataResponse::Broker* broker = response->add_brokers();
    EncodeIdentity({node.key, node.incarnation}, broker->mutable_identity());
    for (const controller::NodeEndpoint& endpoint : node.endpoints) {
      EncodeEndpoint(endpoint, broker->add_endpoints());
    }
  }
}

// Returns the number of partitions and batches in a Fetch answer.
size_t CountEntries(const shard::LaneResponse& response) {
  const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
  CHECK(answer != nullptr);
  size_t count = 0;
  for (const shard::FetchAnswerEntry& entry : answer->entries) count += 1 + entry.batches.size();
  return count;
}

}  // namespace

ObserverService::ObserverService(Receiver self, Incarnation incarnation, const Parts& parts,
                                 size_t memory_max)
    : Service("quorum.v1.ObserverService", memory_max),
      self_(std::move(self)),
      incarnation_(incarnation),
      parts_(parts) {
  AddUnary("Fetch", this, &ObserverService::Fetch<false>);
  AddRequestResponseStream("FetchStream", this, &ObserverService::Fetch<true>);
  AddUnary("FetchSnapshot", this, &ObserverService::FetchSnapshot);
  AddUnary("Metadata", this, &ObserverService::Metadata);
  AddUnary("DiscoverBrokers", this, &ObserverService::DiscoverBrokers);
  AddUnary("RegisterBroker", this, &ObserverService::RegisterBroker);
}

template <bool kOnStream>
void ObserverService::Fetch(const ServedCall<v1::FetchRequest, grpc::ByteBuffer>& call) {
  absl::StatusOr<shard::LaneRequest> decoded = Decode(call.request, self_);
  if (!decoded.ok()) return call.Finish(RefusalOf(decoded.status(), self_));
  auto& session = std::get<shard::FetchBatch>(decoded->body).session;
  if (!kOnStream && session.has_value()) session->standing = false;
  const auto order = std::make_shared<OrderedWork>();
  PostToLane(
      parts_.shards, *std::move(decoded), self_, call.answer, [this, call, order](auto answer) {
        order->Run(*workers_, CountEntries(*answer), [this, call, answer] {
          *call.response =
              EncodeFetchAnswer(answer->responder, std::get<shard::FetchAnswer>(answer->body),
                                LeaderAddresses(parts_.addresses, *answer));
          shard::HasMore(*answer) ? call.answer->SendInterim() : call.Finish(grpc::Status::OK);
        });
      });
}

void ObserverService::FetchSnapshot(
    const ServedCall<v1::FetchSnapshotRequest, v1::FetchSnapshotResponse>& call) {
  absl::StatusOr<shard::LaneRequest> decoded = Decode(call.request, self_);
  if (!decoded.ok()) return call.Finish(RefusalOf(decoded.status(), self_));

  PostToLane(parts_.shards, *std::move(decoded), self_, call.answer, [this, call](auto answer) {
    slow_workers_->Post([call, answer] {
      Encode(answer->responder, std::get<shard::SnapshotAnswer>(answer->body), call.request,
             call.response);
      call.Finish(grpc::Status::OK);
    });
  });
}

void ObserverService::Metadata(const ServedCall<v1::MetadataRequest, v1::MetadataResponse>& call) {
  const std::string& cluster_id = call.request.envelope().cluster_id();
  if (!cluster_id.empty() && cluster_id != self_.cluster_id) {
    return call.Fail(OtherCluster(self_.cluster_id));
  }
  if (const auto stray = RefuseAsStray(self_.founding)) return call.Fail(*stray);
  EncodeIdentity({self_.self, incarnation_}, call.response->mutable_responder());
  call.response->set_cluster_id(self_.cluster_id);
  const shard::LeaderHint hint = parts_.hints.Find(kMetadataPartition);
  if (hint.leader.has_value()) call.response->set_controller_id(hint.leader->id.value());
  if (hint.epoch > Epoch(0)) call.response->set_controller_epoch(hint.epoch.value());
  EncodeBrokers(parts_.catalog, call.response);
  // One topic may have thousands of partitions. Not `workers_`, for which Fetches wait.
  slow_workers_->Post([this, call] {
    if (!EncodeMetadataTopics(parts_.catalog, parts_.hints, call.context.caller().get(),
                              call.request, call.response)) {
      return call.Fail(InvalidField("topics", "too many for one answer: name fewer"));
    }
    call.Finish(grpc::Status::OK);
  });
}

void ObserverService::DiscoverBrokers(
    const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call) {
  const absl::StatusOr<shard::Envelope> envelope =
      DecodeLanelessEnvelope(call.request.envelope(), self_);
  if (!envelope.ok()) return call.Finish(RefusalOf(envelope.status(), self_));
  if (call.request.known_size() > static_cast<int>(AddressBook::kNodesMax)) {
    return call.Fail(InvalidField("known", "more nodes than a cluster has"));
  }
  int sought = 0;
  for (const auto& topic : call.request.topics()) sought += topic.partitions_size();
  if (sought > kSoughtPartitionsMax) {
    return call.Fail(InvalidField("topics", "too many for one answer: name fewer"));
  }
  EncodeIdentity({self_.self, incarnation_}, call.response->mutable_responder());
  if (call.request.dial_back()) return dial_backs_.Answer(call, envelope->from);
  if (self_.founding != nullptr && call.request.envelope().founding() == 0) {
    EncodeFounders(self_.founding->founders(), call.response->mutable_founders());
  }
  ExchangeAddresses(call.request, envelope->from, parts_.addresses, call.response);
  FindLeaders(call, parts_.shards);
}

void ObserverService::RegisterBroker(
    const ServedCall<v1::RegisterBrokerRequest, v1::RegisterBrokerResponse>& call) {
  absl::StatusOr<controller::NodeRequest> asked = DecodeNodeRequest(call.request, self_);
  if (!asked.ok()) return call.Finish(RefusalOf(asked.status(), self_));
  controller::DeadlineOf(*asked) =
      parts_.clock.Now() + std::min(kRegistrationTimeout, TimeLeft(call.context));
  parts_.controller.ServeNode(*std::move(asked), [this, call](const auto& result) {
    EncodeIdentity({self_.self, incarnation_}, call.response->mutable_responder());
    EncodeResult(result, call.response);
    if (result.hint.leader.has_value()) {
      const std::optional<KnownAddress> leader = parts_.addresses.Describe(*result.hint.leader);
      if (leader.has_value()) EncodeAddresses({*leader}, call.response->mutable_node_endpoints());
    }
    call.Finish(grpc::Status::OK);
  });
}

}  // namespace quorum::transport
