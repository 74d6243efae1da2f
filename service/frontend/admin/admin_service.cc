#include "service/frontend/admin/admin_service.h"

#include <algorithm>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/access/principal.h"
#include "base/access/table.h"
#include "base/topics/topic_config.h"
#include "quorum/v1/admin.pb.h"
#include "service/frontend/admin/describe_quorum.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/frontend/write/init_producer.h"

namespace quorum::frontend {
namespace {

constexpr int32_t kPageSizeDefault = 100;
constexpr int32_t kPageSizeMax = 1000;
// The controller checks the content of a change. These limits bound what is copied for it before.
constexpr size_t kSettingsMax = 100;
constexpr uint32_t kOriginsMax = 10'000;
constexpr int kLostNodesMax = 1000;

void EncodeTopic(const controller::TopicView& view, v1::TopicDescription* topic) {
  topic->set_topic_id(view.id.value());
  topic->set_name(view.name);
  topic->set_partition_count(static_cast<uint32_t>(view.partitions.size()));
  topic->set_replica_count(view.replica_count);
  if (view.configured_replica_count != view.replica_count) {
    topic->set_configured_replica_count(view.configured_replica_count);
  }
  topic->set_internal(view.internal);
  topic->set_backup_digest(view.backup_digest);
  const topics::TopicConfig config = topics::FormatTopicConfig(view.policy);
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

std::expected<controller::TopicCreation, CallError> DecodeCreation(
    const v1::CreateTopicRequest& request) {
  controller::TopicCreation creation;
  creation.name = request.name();
  if (request.has_partitions()) creation.partitions = request.partitions();
  if (request.has_replicas()) creation.replicas = request.replicas();
  if (request.has_replace_topic_id()) creation.replaces = TopicId(request.replace_topic_id());
  creation.after_epoch = Epoch(request.after_epoch());
  creation.backup_digest = request.backup_digest();
  creation.allow_absent_nodes = request.allow_absent_nodes();
  if (request.config().size() > kSettingsMax) return std::unexpected(TooManySettings());
  for (const auto& [name, value] : request.config()) creation.config[name] = value;
  if (request.origins().empty()) return creation;
  if (creation.partitions > kOriginsMax) {
    return std::unexpected(InvalidField("partitions", absl::StrCat("at most ", kOriginsMax)));
  }
  creation.origins.resize(creation.partitions);
  for (const v1::PartitionOrigin& origin : request.origins()) {
    if (!origin.has_partition() || origin.partition() >= creation.partitions ||
        creation.origins[origin.partition()].has_value()) {
      return std::unexpected(
          InvalidField("origins", "each must name a partition of the topic, and none twice"));
    }
    creation.origins[origin.partition()] =
        OffsetAndEpoch{Offset(origin.offset()), Epoch(origin.epoch())};
  }
  return creation;
}

std::expected<controller::TopicAlteration, CallError> DecodeAlteration(
    const v1::AlterTopicRequest& request) {
  controller::TopicAlteration alteration;
  alteration.name = request.name();
  if (request.has_topic_id()) alteration.id = TopicId(request.topic_id());
  if (request.has_partitions()) alteration.partitions = request.partitions();
  if (request.has_replicas()) alteration.replicas = request.replicas();
  if (request.config().size() + static_cast<size_t>(request.remove_config_size()) > kSettingsMax) {
    return std::unexpected(TooManySettings());
  }
  for (const auto& [name, value] : request.config()) alteration.config[name] = value;
  for (const std::string& name : request.remove_config()) {
    if (request.config().contains(name)) {
      return std::unexpected(
          InvalidField("remove_config", absl::StrCat(name, " is also in config: name it once")));
    }
    alteration.config[name] = "";
  }
  return alteration;
}

// The page token is the last name of the page before.
void ListPage(const controller::CatalogView& catalog, const Caller* caller,
              const v1::ListTopicsRequest& request, v1::ListTopicsResponse* response) {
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
      if (IsShown(caller, topic->name)) EncodeTopic(*topic, response->add_topics());
    }
    if (topics.size() < wanted) break;
  }
  if (response->topics_size() > size) {
    response->mutable_topics()->DeleteSubrange(size, response->topics_size() - size);
    response->set_next_page_token(response->topics(size - 1).name());
  }
}

// Fills the response of a change with the topic as it is now. A response without a topic means that
// the topic was deleted before it could be described.
template <typename Response>
auto TopicEncoder(const LeaderHints& hints) {
  return [&hints](const controller::ControllerResult& result, Response* made) {
    if (result.topic == nullptr) return;
    EncodeTopic(*result.topic, made->mutable_topic());
    EncodePartitions(*result.topic, hints, made->mutable_topic());
  };
}

void ServeCreateTopic(const ClientCall<v1::CreateTopicRequest, v1::CreateTopicResponse>& call) {
  const auto creation = DecodeCreation(call.request);
  if (!creation) return call.Fail(creation.error());
  ChangeSteps<v1::CreateTopicResponse> steps;
  steps.topic = call.request.name();
  steps.encode = TopicEncoder<v1::CreateTopicResponse>(call.parts.hints);
  ChangeCatalog(call, *creation, std::move(steps));
}

void ServeDeleteTopic(const ClientCall<v1::DeleteTopicRequest, v1::DeleteTopicResponse>& call) {
  controller::TopicRemoval removal;
  removal.name = call.request.name();
  if (call.request.has_topic_id()) removal.id = TopicId(call.request.topic_id());
  ChangeSteps<v1::DeleteTopicResponse> steps;
  steps.topic = call.request.name();
  steps.encode = [](const controller::ControllerResult& result, v1::DeleteTopicResponse* made) {
    made->set_topic_id(result.deleted.value());
  };
  ChangeCatalog(call, removal, std::move(steps));
}

void ServeAlterTopic(const ClientCall<v1::AlterTopicRequest, v1::AlterTopicResponse>& call) {
  const auto alteration = DecodeAlteration(call.request);
  if (!alteration) return call.Fail(alteration.error());
  ChangeSteps<v1::AlterTopicResponse> steps;
  steps.topic = call.request.name();
  steps.encode = TopicEncoder<v1::AlterTopicResponse>(call.parts.hints);
  ChangeCatalog(call, *alteration, std::move(steps));
}

void ServeListTopics(const ClientCall<v1::ListTopicsRequest, v1::ListTopicsResponse>& call) {
  if (call.request.page_size() < 0) {
    return call.Fail(InvalidField("page_size", "must not be negative"));
  }
  // A list that lacks some topics would say that they do not exist, so this waits for the catalog.
  AwaitCatalog(
      call.parts, call.options, [] { return false; },
      [call] {
        if (!call.parts.catalog.CaughtUp()) return call.Fail(CatalogNotRead());
        ListPage(call.parts.catalog, call.options.caller.get(), call.request, call.response);
        call.Finish(grpc::Status::OK);
      });
}

// The names of tenants are parts of keys, which not everybody who may describe a topic may read.
void HideTenants(const ClientParts& parts, const Caller* caller, v1::TopicKeyUsage* keys) {
  if (caller == nullptr) return;
  const std::shared_ptr<const access::Table> table = parts.catalog.Access().Get();
  if (table != nullptr && (table->Allows(caller->principal(), access::Role::kRead, keys->topic()) ||
                           table->HasAnywhere(caller->principal(), access::Role::kObserve))) {
    return;
  }
  for (auto& partition : *keys->mutable_partitions()) partition.clear_largest_tenants();
}

void ServeDescribeTopic(const ClientCall<v1::DescribeTopicRequest, v1::DescribeTopicResponse>& call,
                        const std::function<void(v1::TopicKeyUsage*)>& report_keys) {
  ResolveTopic(call.parts, call.options, call.request.name(), 0, std::nullopt,
               [call, report_keys](const CallOptions& /*resolved*/) {
                 const std::shared_ptr<const controller::TopicView> view =
                     call.parts.catalog.FindTopic(call.request.name());
                 if (view == nullptr)
                   return call.Fail(UnknownTopic(call.parts, call.request.name()));
                 EncodeTopic(*view, call.response->mutable_topic());
                 EncodePartitions(*view, call.parts.hints, call.response->mutable_topic());
                 if (!call.request.with_keys()) return call.Finish(grpc::Status::OK);
                 v1::TopicKeyUsage* keys = call.response->mutable_keys();
                 keys->set_topic(view->name);
                 keys->set_topic_id(view->id.value());
                 keys->set_node_id(call.parts.self.self.id.value());
                 call.parts.workers.Post([call, report_keys, keys] {
                   report_keys(keys);
                   HideTenants(call.parts, call.options.caller.get(), keys);
                   call.Finish(grpc::Status::OK);
                 });
               });
}

void ServeUpgradeCluster(
    const ClientCall<v1::UpgradeClusterRequest, v1::UpgradeClusterResponse>& call) {
  const v1::UpgradeClusterRequest& request = call.request;
  if (request.without_node_ids_size() > kLostNodesMax) {
    return call.Fail(
        InvalidField("without_node_ids", absl::StrCat("at most ", kLostNodesMax, " nodes")));
  }
  controller::ClusterUpgrade upgrade;
  if (request.has_format_level()) upgrade.level = request.format_level();
  for (const int32_t node : request.without_node_ids()) upgrade.without.emplace_back(node);

  ChangeSteps<v1::UpgradeClusterResponse> steps;
  steps.encode = [](const controller::ControllerResult& result, v1::UpgradeClusterResponse* made) {
    made->set_format_level(result.format_level);
    made->set_previous_format_level(result.previous_format_level);
  };
  ChangeCatalog(call, upgrade, std::move(steps));
}

v1::DescribeCallerResponse DescribeCaller(const ClientParts& parts, const Caller* caller) {
  v1::DescribeCallerResponse response;
  response.set_principal(access::kAnonymous);
  response.set_node_id(parts.self.self.id.value());
  response.set_tls_mode("off");
  response.set_access_mode("off");
  // Read before the grants, so that those are at least as new.
  if (parts.catalog.CaughtUp()) response.set_catalog_position(parts.catalog.Position().value());
  if (caller != nullptr) caller->Describe(&response);
  return response;
}

}  // namespace

AdminService::AdminService(ClientParts& parts) : ClientService("quorum.v1.AdminService", parts) {
  Add("CreateTopic", ServeCreateTopic);
  Add("DeleteTopic", ServeDeleteTopic);
  Add("AlterTopic", ServeAlterTopic);
  Add("TrimTopic", ServeTrimTopic);
  Add("ListTopics", ServeListTopics);
  AddCall<v1::DescribeTopicRequest, v1::DescribeTopicResponse>(
      "DescribeTopic", [this](const auto& call) { ServeDescribeTopic(call, report_keys_); });
  Add("DescribeQuorum", ServeDescribeQuorum);
  Add("AlterQuorum", ServeAlterQuorum);
  Add("AddVoter", ServeAddVoter);
  Add("RemoveVoter", ServeRemoveVoter);
  Add("DrainNode", ServeDrainNode);
  Add("RemoveNode", ServeRemoveNode);
  Add("ElectLeader", ServeElectLeader);
  Add("DescribeCluster", ServeDescribeCluster);
  Add("UpgradeCluster", ServeUpgradeCluster);
  Add("RefillReplica", ServeRefillReplica);
  Add("AlterAccess", ServeAlterAccess);
  Add("DescribeAccess", ServeDescribeAccess);
  Add("AllocateProducerIds", ServeAllocateProducerIds);
  AddUnaryIgnoringRequest<v1::DescribeCallerRequest>(
      "DescribeCaller",
      [&parts](const ServerCall& call) { return DescribeCaller(parts, call.caller().get()); });
}

// Not a ClientCall, because a node that stops or is a stray refuses those, and must still say why.
void AdminService::AddDescribeNode(std::function<void(const NodeCall&)> report) {
  AddUnary<v1::DescribeNodeRequest, v1::DescribeNodeResponse>(
      "DescribeNode", [this, report = std::move(report)](const NodeCall& call, size_t) {
        const std::string& meant = call.request.cluster_id();
        if (!meant.empty() && meant != parts_.self.cluster_id) {
          return call.Fail(OtherCluster(parts_.self.cluster_id));
        }
        parts_.workers.Post([call, report] { report(call); });
      });
}

void AdminService::AddSetStopNotice(std::function<void(v1::SetStopNoticeRequest::Stage)> set) {
  using Request = v1::SetStopNoticeRequest;
  using Call = ServedCall<Request, v1::SetStopNoticeResponse>;
  AddUnary<Request, v1::SetStopNoticeResponse>(
      "SetStopNotice", [this, set = std::move(set)](const Call& call, size_t) {
        const int32_t self = parts_.self.self.id.value();
        if (call.request.node_id() != self) {
          return call.Fail(InvalidField("node_id", absl::StrCat("must be this node's, ", self)));
        }
        const Request::Stage stage = call.request.stage();
        if (stage == Request::STAGE_UNSPECIFIED || !Request::Stage_IsValid(stage)) {
          return call.Fail(InvalidField("stage", "must be NONE, WANTED or BEGUN"));
        }
        set(stage);
        call.Finish(grpc::Status::OK);
      });
}

}  // namespace quorum::frontend
