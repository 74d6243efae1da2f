#include "service/transport/admin/admin_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/base/format_level.h"
#include "service/controller/api/topic_config.h"
#include "service/transport/admin/alter_quorum.h"
#include "service/transport/admin/describe_cluster.h"
#include "service/transport/admin/describe_quorum.h"
#include "service/transport/admin/elect_leader.h"
#include "service/transport/admin/node_changes.h"
#include "service/transport/admin/refill_replica.h"
#include "service/transport/admin/trim_topic.h"
#include "service/transport/common/call_deadline.h"
#include "service/transport/log/init_producer.h"
#include "service/transport/routing/await_catalog.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/catalog_change.h"
#include "service/transport/routing/entry_countdown.h"
#include "service/transport/routing/partition_lookup.h"
#include "service/transport/routing/partition_read.h"

namespace quorum::transport {
namespace {

constexpr int32_t kPageSizeDefault = 100;
constexpr int32_t kPageSizeMax = 1000;
// The controller checks the content of a change. These limits bound what is copied for it before.
constexpr size_t kSettingsMax = 100;
constexpr uint32_t kOriginsMax = 10'000;
constexpr int kLostNodesMax = 1000;

grpc::ServerUnaryReactor* Finish(grpc::ServerUnaryReactor* reactor, const grpc::Status& status) {
  reactor->Finish(status);
  return reactor;
}

void EncodeTopic(const controller::TopicView& view, v1::TopicDescription* topic) {
  topic->set_topic_id(view.id.value());
  topic->set_name(view.name);
  topic->set_partition_count(static_cast<uint32_t>(view.partitions.size()));
  topic->set_replica_count(view.replica_count);
  topic->set_internal(view.internal);
  const controller::TopicConfig config = controller::FormatTopicConfig(view.policy);
  topic->mutable_config()->insert(config.begin(), config.end());
}

void EncodePartitions(const controller::TopicView& view, const LeaderHints& hints,
                      v1::TopicDescription* topic) {
  for (uint32_t index = 0; index < view.partitions.size(); ++index) {
    const controller::PartitionView& from = view.partitions[index];
    v1::TopicDescription::Partition* partition = topic->add_partitions();
    partition->set_partition(index);
    partition->set_state(from.created ? v1::PARTITION_STATE_CREATED : v1::PARTITION_STATE_CREATING);
    const shard::LeaderHint hint = hints.Find(PartitionId{view.id, index});
    if (hint.leader.has_value()) partition->set_leader_id(hint.leader->id.value());
    if (hint.epoch > Epoch(0)) partition->set_leader_epoch(hint.epoch.value());
    for (const ReplicaKey& key : from.assignment) EncodeName(key, partition->add_replicas());
    if (!from.origin.has_value()) continue;
    v1::PartitionOrigin* origin = topic->add_origins();
    origin->set_partition(index);
    origin->set_offset(from.origin->offset.value());
    origin->set_epoch(from.origin->epoch.value());
  }
}

CallError TooManySettings() {
  return InvalidField("config", absl::StrCat("at most ", kSettingsMax, " settings"));
}

std::optional<CallError> DecodeCreation(const v1::CreateTopicRequest& request,
                                        controller::TopicCreation* creation) {
  creation->name = request.name();
  if (request.has_partitions()) creation->partitions = request.partitions();
  if (request.has_replicas()) creation->replicas = request.replicas();
  if (request.has_replace_topic_id()) creation->replaces = TopicId(request.replace_topic_id());
  if (request.config().size() > kSettingsMax) return TooManySettings();
  for (const auto& [name, value] : request.config()) creation->config[name] = value;
  if (request.origins().empty()) return std::nullopt;
  if (creation->partitions > kOriginsMax) {
    return InvalidField("partitions", absl::StrCat("at most ", kOriginsMax));
  }
  creation->origins.resize(creation->partitions);
  for (const v1::PartitionOrigin& origin : request.origins()) {
    if (!origin.has_partition() || origin.partition() >= creation->partitions ||
        creation->origins[origin.partition()].has_value()) {
      return InvalidField("origins", "each must name a partition of the topic, and none twice");
    }
    creation->origins[origin.partition()] =
        OffsetAndEpoch{Offset(origin.offset()), Epoch(origin.epoch())};
  }
  return std::nullopt;
}

std::optional<CallError> DecodeAlteration(const v1::AlterTopicRequest& request,
                                          controller::TopicAlteration* alteration) {
  alteration->name = request.name();
  if (request.has_topic_id()) alteration->id = TopicId(request.topic_id());
  if (request.config().size() + static_cast<size_t>(request.remove_config_size()) > kSettingsMax) {
    return TooManySettings();
  }
  for (const auto& [name, value] : request.config()) alteration->config[name] = value;
  for (const std::string& name : request.remove_config()) {
    if (request.config().contains(name)) {
      return InvalidField("remove_config", absl::StrCat(name, " is also in config: name it once"));
    }
    alteration->config[name] = "";
  }
  return std::nullopt;
}

// True if this node's catalog has the settings of `altered`, or has not the topic at all.
bool ShowsSettings(const controller::CatalogView& catalog, const v1::TopicDescription& altered) {
  const auto view = catalog.FindTopic(TopicId(altered.topic_id()));
  controller::TopicConfig config;
  for (const auto& [name, value] : altered.config()) config[name] = value;
  return view == nullptr || controller::FormatTopicConfig(view->policy) == config;
}

// As CheckTopics, for calls that must name each of their partitions.
template <typename Request>
std::optional<CallError> CheckNamedPartitions(const ClientParts& parts, const Request& request) {
  if (std::optional<CallError> error = CheckTopics(parts, request)) return error;
  for (const auto& topic : request.topics()) {
    if (topic.partitions().empty()) {
      return InvalidField("topics.partitions", "at least one is required");
    }
  }
  return std::nullopt;
}

// The page token is the last name of the page before.
void ListPage(const controller::CatalogView& catalog, const v1::ListTopicsRequest& request,
              v1::ListTopicsResponse* response) {
  const int32_t size =
      request.page_size() == 0 ? kPageSizeDefault : std::min(request.page_size(), kPageSizeMax);
  std::string after = request.page_token();
  // One more than a page shows whether there is another one.
  const size_t wanted = static_cast<size_t>(size) + 1;
  while (static_cast<int32_t>(response->topics_size()) <= size) {
    const auto topics = catalog.ListTopics(after, wanted);
    for (const auto& topic : topics) {
      after = topic->name;
      if (topic->internal && !request.include_internal()) continue;
      EncodeTopic(*topic, response->add_topics());
    }
    if (topics.size() < wanted) break;
  }
  if (response->topics_size() > size) {
    response->mutable_topics()->DeleteSubrange(size, response->topics_size() - size);
    response->set_next_page_token(response->topics(size - 1).name());
  }
}

template <typename Response>
auto FinishWith(grpc::ServerUnaryReactor* reactor, Response* response) {
  return [reactor, response](const grpc::Status& status, Response result) {
    *response = std::move(result);
    reactor->Finish(status);
  };
}

// Serves a call with a function such as AlterQuorum of alter_quorum.h.
template <typename Request, typename Response, typename Change>
grpc::ServerUnaryReactor* Serve(ClientParts& parts, grpc::CallbackServerContext* context,
                                const Request& request, Response* response, Change change) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  const std::optional<CallError> error = ReadOptions(parts, *context, request, &options);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  change(parts, request, options, FinishWith(reactor, response));
  return reactor;
}

// As Serve, for AddVoter and RemoveVoter. Their timeout of 0 means that they do not wait for the
// voters. They still need time to change the catalog.
template <typename Request, typename Response, typename Change>
grpc::ServerUnaryReactor* ServeVoters(ClientParts& parts, grpc::CallbackServerContext* context,
                                      const Request& request, Response* response, Change change) {
  const bool wait = !request.has_timeout() || DecodeDuration(request.timeout()) != Duration::zero();
  return Serve(parts, context, request, response,
               [&](ClientParts&, const Request&, CallOptions options, auto done) {
                 if (!wait) options.deadline = DeadlineOf(parts, *context, std::nullopt);
                 change(parts, request, options, wait, std::move(done));
               });
}

}  // namespace

grpc::ServerUnaryReactor* AdminService::CreateTopic(grpc::CallbackServerContext* context,
                                                    const v1::CreateTopicRequest* request,
                                                    v1::CreateTopicResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  controller::TopicCreation creation;
  if (!error.has_value()) error = DecodeCreation(*request, &creation);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  creation.deadline = options.deadline;
  using Change = CatalogChange<v1::CreateTopicRequest, v1::CreateTopicResponse>;
  Change::Steps steps;
  steps.topic = request->name();
  steps.method = "/quorum.v1.AdminService/CreateTopic";
  if (!creation.config.empty() || !creation.origins.empty() || creation.replaces.has_value()) {
    steps.level = kLevelOfPoints;
  }
  steps.ask = [this, creation](controller::ControllerDone done) {
    parts_.controller.CreateTopic(creation, std::move(done));
  };
  steps.shown = [this](const v1::CreateTopicResponse& made) {
    // A response without a topic means that the topic was deleted before it could be described.
    return !made.has_topic() ||
           parts_.catalog.FindTopic(TopicId(made.topic().topic_id())) != nullptr;
  };
  steps.encode = [this](const controller::ControllerResult& result, v1::CreateTopicResponse* made) {
    if (result.topic == nullptr) return;
    EncodeTopic(*result.topic, made->mutable_topic());
    EncodePartitions(*result.topic, parts_.hints, made->mutable_topic());
  };
  steps.done = FinishWith(reactor, response);
  Change::Run(parts_, *request, options, std::move(steps));
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::DeleteTopic(grpc::CallbackServerContext* context,
                                                    const v1::DeleteTopicRequest* request,
                                                    v1::DeleteTopicResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  const std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  controller::TopicRemoval removal;
  removal.name = request->name();
  if (request->has_topic_id()) removal.id = TopicId(request->topic_id());
  removal.deadline = options.deadline;
  using Change = CatalogChange<v1::DeleteTopicRequest, v1::DeleteTopicResponse>;
  Change::Steps steps;
  steps.topic = request->name();
  steps.method = "/quorum.v1.AdminService/DeleteTopic";
  steps.ask = [this, removal](controller::ControllerDone done) {
    parts_.controller.DeleteTopic(removal, std::move(done));
  };
  steps.shown = [this](const v1::DeleteTopicResponse& made) {
    return parts_.catalog.FindTopic(TopicId(made.topic_id())) == nullptr;
  };
  steps.encode = [](const controller::ControllerResult& result, v1::DeleteTopicResponse* made) {
    made->set_topic_id(result.deleted.value());
  };
  steps.done = FinishWith(reactor, response);
  Change::Run(parts_, *request, options, std::move(steps));
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::AlterTopic(grpc::CallbackServerContext* context,
                                                   const v1::AlterTopicRequest* request,
                                                   v1::AlterTopicResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  controller::TopicAlteration alteration;
  if (!error.has_value()) error = DecodeAlteration(*request, &alteration);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  alteration.deadline = options.deadline;

  using Change = CatalogChange<v1::AlterTopicRequest, v1::AlterTopicResponse>;
  Change::Steps steps;
  steps.method = "/quorum.v1.AdminService/AlterTopic";
  steps.level = kLevelOfPoints;
  steps.ask = [this, alteration](controller::ControllerDone done) {
    parts_.controller.AlterTopic(alteration, std::move(done));
  };
  steps.topic = request->name();
  steps.shown = [this](const v1::AlterTopicResponse& made) {
    return ShowsSettings(parts_.catalog, made.topic());
  };
  steps.encode = [this](const controller::ControllerResult& result, v1::AlterTopicResponse* made) {
    if (result.topic == nullptr) return;
    EncodeTopic(*result.topic, made->mutable_topic());
    EncodePartitions(*result.topic, parts_.hints, made->mutable_topic());
  };
  steps.done = FinishWith(reactor, response);
  Change::Run(parts_, *request, options, std::move(steps));
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::TrimTopic(grpc::CallbackServerContext* context,
                                                  const v1::TrimTopicRequest* request,
                                                  v1::TrimTopicResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (!error.has_value()) error = CheckNamedPartitions(parts_, *request);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  transport::TrimTopic(parts_, *request, options, response,
                       [reactor] { reactor->Finish(grpc::Status::OK); });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::ListTopics(grpc::CallbackServerContext* context,
                                                   const v1::ListTopicsRequest* request,
                                                   v1::ListTopicsResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  std::optional<CallError> error = RefuseCall(parts_, request->cluster_id());
  if (!error.has_value() && request->page_size() < 0) {
    error = InvalidField("page_size", "must not be negative");
  }
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  // A list that lacks some topics would say that they do not exist, so this waits for the catalog.
  AwaitCatalog(
      parts_, OptionsOf(parts_, *context), [] { return false; },
      [this, reactor, request, response] {
        if (!parts_.catalog.CaughtUp()) {
          reactor->Finish(CatalogNotRead().ToGrpc());
          return;
        }
        ListPage(parts_.catalog, *request, response);
        reactor->Finish(grpc::Status::OK);
      });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::DescribeTopic(grpc::CallbackServerContext* context,
                                                      const v1::DescribeTopicRequest* request,
                                                      v1::DescribeTopicResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const std::optional<CallError> error = RefuseCall(parts_, request->cluster_id());
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  AwaitCatalog(
      parts_, OptionsOf(parts_, *context),
      [this, request] { return parts_.catalog.FindTopic(request->name()) != nullptr; },
      [this, reactor, request, response] {
        const std::shared_ptr<const controller::TopicView> view =
            parts_.catalog.FindTopic(request->name());
        if (view == nullptr) {
          reactor->Finish(UnknownTopic(parts_, request->name()).ToGrpc());
          return;
        }
        EncodeTopic(*view, response->mutable_topic());
        EncodePartitions(*view, parts_.hints, response->mutable_topic());
        reactor->Finish(grpc::Status::OK);
      });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::DescribeQuorum(grpc::CallbackServerContext* context,
                                                       const v1::DescribeQuorumRequest* request,
                                                       v1::DescribeQuorumResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (!error.has_value()) error = CheckTopics(parts_, *request);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  ReadPartitions<DescribeQuorumTraits>(parts_, *request, options, response,
                                       [reactor] { reactor->Finish(grpc::Status::OK); });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::AlterQuorum(grpc::CallbackServerContext* context,
                                                    const v1::AlterQuorumRequest* request,
                                                    v1::AlterQuorumResponse* response) {
  return Serve(parts_, context, *request, response, transport::AlterQuorum);
}

grpc::ServerUnaryReactor* AdminService::AddVoter(grpc::CallbackServerContext* context,
                                                 const v1::AddVoterRequest* request,
                                                 v1::AddVoterResponse* response) {
  return ServeVoters(parts_, context, *request, response, transport::AddVoter);
}

grpc::ServerUnaryReactor* AdminService::RemoveVoter(grpc::CallbackServerContext* context,
                                                    const v1::RemoveVoterRequest* request,
                                                    v1::RemoveVoterResponse* response) {
  return ServeVoters(parts_, context, *request, response, transport::RemoveVoter);
}

grpc::ServerUnaryReactor* AdminService::DrainNode(grpc::CallbackServerContext* context,
                                                  const v1::DrainNodeRequest* request,
                                                  v1::DrainNodeResponse* response) {
  return Serve(parts_, context, *request, response, transport::DrainNode);
}

grpc::ServerUnaryReactor* AdminService::RemoveNode(grpc::CallbackServerContext* context,
                                                   const v1::RemoveNodeRequest* request,
                                                   v1::RemoveNodeResponse* response) {
  return Serve(parts_, context, *request, response, transport::RemoveNode);
}

grpc::ServerUnaryReactor* AdminService::ElectLeader(grpc::CallbackServerContext* context,
                                                    const v1::ElectLeaderRequest* request,
                                                    v1::ElectLeaderResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (!error.has_value()) error = CheckNamedPartitions(parts_, *request);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  // All entries are added to the response before the first one can be filled. Other threads fill
  // them, and a message must not grow meanwhile.
  for (const v1::ElectLeaderRequest::Topic& asked : request->topics()) {
    v1::ElectLeaderResponse::Topic* topic = response->add_topics();
    topic->set_topic(asked.topic());
    for (int i = 0; i < asked.partitions_size(); ++i) topic->add_partitions();
  }
  using transport::ElectLeader;
  const auto forwarder = std::make_shared<ElectLeader::Forwarder>(
      parts_, "/quorum.v1.AdminService/ElectLeader", options.deadline);
  const ElectLeader::Forwarder::Gathering gathering(forwarder);
  const auto countdown = std::make_shared<EntryCountdown>(
      [this, reactor] { parts_.workers.Post([reactor] { reactor->Finish(grpc::Status::OK); }); });
  for (int i = 0; i < request->topics_size(); ++i) {
    const v1::ElectLeaderRequest::Topic& asked = request->topics(i);
    for (int j = 0; j < asked.partitions_size(); ++j) {
      countdown->Add();
      ElectLeader::Run(parts_, asked.topic(), asked.partitions(j), options, forwarder,
                       response->mutable_topics(i)->mutable_partitions(j),
                       [countdown] { countdown->End(); });
    }
  }
  countdown->End();
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::DescribeCluster(grpc::CallbackServerContext* context,
                                                        const v1::DescribeClusterRequest* request,
                                                        v1::DescribeClusterResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  const std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  transport::DescribeCluster(parts_, options.may_forward, options.deadline, response,
                             [reactor] { reactor->Finish(grpc::Status::OK); });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::UpgradeCluster(grpc::CallbackServerContext* context,
                                                       const v1::UpgradeClusterRequest* request,
                                                       v1::UpgradeClusterResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (!error.has_value() && request->without_node_ids_size() > kLostNodesMax) {
    error = InvalidField("without_node_ids", absl::StrCat("at most ", kLostNodesMax, " nodes"));
  }
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  controller::ClusterUpgrade upgrade;
  if (request->has_format_level()) upgrade.level = request->format_level();
  for (const int32_t node : request->without_node_ids()) upgrade.without.emplace_back(node);
  upgrade.deadline = options.deadline;

  using Change = CatalogChange<v1::UpgradeClusterRequest, v1::UpgradeClusterResponse>;
  Change::Steps steps;
  steps.method = "/quorum.v1.AdminService/UpgradeCluster";
  steps.level = kLevelOfPoints;
  steps.ask = [this, upgrade](controller::ControllerDone done) {
    parts_.controller.UpgradeCluster(upgrade, std::move(done));
  };
  steps.shown = [this](const v1::UpgradeClusterResponse& made) {
    return parts_.catalog.FormatLevel() >= made.format_level();
  };
  steps.encode = [](const controller::ControllerResult& result, v1::UpgradeClusterResponse* made) {
    made->set_format_level(result.format_level);
    made->set_previous_format_level(result.previous_format_level);
  };
  steps.done = FinishWith(reactor, response);
  Change::Run(parts_, *request, options, std::move(steps));
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::RefillReplica(grpc::CallbackServerContext* context,
                                                      const v1::RefillReplicaRequest* request,
                                                      v1::RefillReplicaResponse* /*response*/) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  const std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  transport::RefillReplica(parts_, *request, options,
                           [reactor](const grpc::Status& status) { reactor->Finish(status); });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::AllocateProducerIds(
    grpc::CallbackServerContext* context, const v1::AllocateProducerIdsRequest* request,
    v1::AllocateProducerIdsResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  CallOptions options;
  const std::optional<CallError> error = ReadOptions(parts_, *context, *request, &options);
  if (error.has_value()) return Finish(reactor, error->ToGrpc());
  transport::AllocateProducerIds(parts_, *request, options, FinishWith(reactor, response));
  return reactor;
}

}  // namespace quorum::transport
