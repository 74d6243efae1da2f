#include "client/admin.h"

#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/deadline.h"
#include "client/partitioner.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

constexpr int kPageSize = 1000;
// Each page may wait kDiagnosisTime for partitions without a leader, so the pages are large.
constexpr int kQuorumPageSize = 5000;
// The longest time for one attempt at a diagnosis. The node that gathers the answers of the others
// uses all the time that it gets if a partition has no leader, because nobody answers for that
// partition.
constexpr Duration kDiagnosisTime = std::chrono::seconds(2);
// Far more pages than a cluster needs. Protects the client from a server whose pages never end.
constexpr int kPagesMax = 10000;

template <typename Response, typename Request>
Result<Response> Read(const std::shared_ptr<ClientCore>& core, Request request, CallOptions options,
                      Duration attempt_time_max = CallSettings().attempt_time_max) {
  CallSettings settings{CallKind::kRead, std::nullopt, std::move(options), attempt_time_max};
  return Call<Request, Response>(core, std::move(settings), std::move(request),
                                 StepsOf<Request, Response>());
}

// Also tells the server how long it may take. `partition` is set if its leader makes the change.
template <typename Response, typename Request>
Result<Response> Send(const std::shared_ptr<ClientCore>& core, const Request& request,
                      CallOptions options, CallKind kind = CallKind::kChange,
                      const std::optional<PartitionName>& partition = std::nullopt) {
  auto steps = StepsOf<Request, Response>();
  steps.set_timeout = &SetTimeout<Request>;
  return Call<Request, Response>(core, {kind, partition, std::move(options)}, request, steps);
}

// Sends a change, and returns one field of the response.
template <typename Request, typename Response, typename Field>
Result<std::decay_t<Field>> Change(const std::shared_ptr<ClientCore>& core, const Request& request,
                                   CallOptions options, Field (Response::*field)() const) {
  const Result<Response> result = Send<Response>(core, request, std::move(options));
  if (!result.ok()) return result.error();
  return (result.value().*field)();
}

Error Incomplete() {
  return ClientError(google::rpc::INTERNAL,
                     "incomplete response: requested topics or partitions are missing");
}

// Returns all pages of a list as one answer.
template <typename Response, typename Request>
Result<Response> ReadPages(const std::shared_ptr<ClientCore>& core, Request request,
                           const CallOptions& options) {
  request.set_page_size(kPageSize);
  Response whole;
  for (int pages = 0; pages < kPagesMax; ++pages) {
    const Result<Response> page = Read<Response>(core, request, options);
    if (!page.ok()) return page.error();
    whole.MergeFrom(page.value());
    whole.clear_next_page_token();
    if (page.value().next_page_token().empty()) return whole;
    request.set_page_token(page.value().next_page_token());
  }
  return Incomplete();
}

// Adds a page to the pages before it. Returns false if it does not continue them, for example
// because its first topic was deleted or replaced in between.
bool AddQuorumPage(v1::DescribeQuorumResponse* page, v1::DescribeQuorumResponse* whole) {
  uint32_t index = page->first_topic_index();
  for (TopicQuorums& topic : *page->mutable_topics()) {
    const auto count = static_cast<uint32_t>(whole->topics_size());
    if (index == count) {
      *whole->add_topics() = std::move(topic);
    } else {
      if (count == 0 || index != count - 1) return false;
      TopicQuorums* begun = whole->mutable_topics(whole->topics_size() - 1);
      if (topic.topic_id() != begun->topic_id()) return false;
      for (PartitionQuorum& entry : *topic.mutable_partitions()) {
        *begun->add_partitions() = std::move(entry);
      }
    }
    ++index;
  }
  return true;
}

// Returns the topics of all pages.
Result<v1::DescribeQuorumResponse> Diagnose(const std::shared_ptr<ClientCore>& core,
                                            v1::DescribeQuorumRequest request,
                                            const CallOptions& options) {
  v1::DescribeQuorumResponse whole;
  request.set_page_size(kQuorumPageSize);
  for (int pages = 0; pages < kPagesMax; ++pages) {
    auto page = Read<v1::DescribeQuorumResponse>(core, request, options, kDiagnosisTime);
    if (!page.ok()) return page;
    request.set_page_token(page.value().next_page_token());
    if (!AddQuorumPage(&page.value(), &whole)) {
      whole.Clear();
      request.clear_page_token();
    } else if (request.page_token().empty()) {
      return whole;
    }
  }
  return Incomplete();
}

Result<Leadership> LeadershipIn(const v1::ElectLeaderResponse::Partition& entry) {
  if (auto error = EntryErrorOf(entry)) return std::move(*error);
  if (!entry.has_leader_id()) return Incomplete();
  return Leadership{NodeId(entry.leader_id()), Epoch(entry.leader_epoch())};
}

// The answer's only topic. An answer that does not hold `partitions` entries is incomplete; with 0,
// any number is right.
template <typename Response>
Result<typename Response::Topic> OnlyTopic(Result<Response> result, size_t partitions) {
  if (!result.ok()) return result.error();
  Response& response = result.value();
  if (response.topics_size() != 1) return Incomplete();
  if (auto error = EntryErrorOf(response.topics(0))) return std::move(*error);
  const auto count = static_cast<size_t>(response.topics(0).partitions_size());
  if (partitions > 0 && count != partitions) return Incomplete();
  return std::move(*response.mutable_topics(0));
}

// Adds an entry for `partition`. Neighbouring entries of one topic share a Topic.
template <typename Request>
auto* AddEntry(const PartitionName& partition, Request* request) {
  const int topics = request->topics_size();
  const bool same = topics > 0 && request->topics(topics - 1).topic() == partition.topic;
  auto* topic = same ? request->mutable_topics(topics - 1) : request->add_topics();
  topic->set_topic(partition.topic);
  auto* entry = topic->add_partitions();
  entry->set_partition(partition.index);
  return entry;
}

template <typename Request, typename Response>
Result<std::vector<v1::VoterChangeResult>> ChangeVoters(const std::shared_ptr<ClientCore>& core,
                                                        const std::vector<VoterChange>& changes,
                                                        Wait wait, CallOptions options) {
  std::vector<v1::VoterChangeResult> results;
  if (changes.empty()) return results;
  Request request;
  for (const VoterChange& change : changes) {
    v1::VoterChange* entry = request.add_changes();
    entry->set_topic(change.partition.topic);
    entry->set_partition(change.partition.index);
    entry->mutable_voter()->set_node_id(change.node.value());
  }
  auto steps = StepsOf<Request, Response>();
  // A timeout of 0 tells the server not to wait for the voters.
  SetTimeout(&request, Duration(0));
  if (wait == Wait::kCommitted) steps.set_timeout = &SetTimeout<Request>;
  const auto result =
      Call<Request, Response>(core, {CallKind::kChange, {}, std::move(options)}, request, steps);
  if (!result.ok()) return result.error();
  results.assign(result.value().results().begin(), result.value().results().end());
  if (results.size() != changes.size()) return Incomplete();
  return results;
}

// The server refuses a topic with a partitioner by itself, and `force` would not help there.
std::optional<Error> RefuseHidingKeys(const Topic& topic, uint32_t count) {
  const auto policy = topic.config().find("cleanup.policy");
  const bool has_keys = policy != topic.config().end() &&
                        (policy->second == "compact" || policy->second == "snapshot");
  if (!has_keys || count <= topic.partition_count() || topic.internal() ||
      PartitionerOf(topic) != KeyPartitioner::kNone) {
    return std::nullopt;
  }
  return NotSentError(
      google::rpc::INVALID_ARGUMENT,
      absl::StrCat("the topic has cleanup.policy=", policy->second,
                   ", so added partitions would hide its keys; repartition a backup with quorumctl "
                   "rewrite, or pass force if your programs choose partitions themselves, as "
                   "consumer groups do"));
}

}  // namespace

Admin::Admin(const QuorumClient& client) : core_(client.core()) {}

Result<Topic> Admin::CreateTopic(const TopicSpec& spec, CallOptions options) const {
  v1::CreateTopicRequest request;
  request.set_name(spec.name);
  if (spec.partitions.has_value()) request.set_partitions(*spec.partitions);
  if (spec.replicas.has_value()) request.set_replicas(*spec.replicas);
  request.mutable_config()->insert(spec.config.begin(), spec.config.end());
  for (const v1::PartitionOrigin& origin : spec.origins) *request.add_origins() = origin;
  if (spec.replace_topic_id.has_value()) request.set_replace_topic_id(*spec.replace_topic_id);
  request.set_after_epoch(spec.after_epoch.value());
  request.set_backup_digest(spec.backup_digest);
  request.set_allow_absent_nodes(spec.allow_absent_nodes);
  return Change(core_, request, std::move(options), &v1::CreateTopicResponse::topic);
}

Result<uint64_t> Admin::DeleteTopic(const std::string& name, std::optional<uint64_t> topic_id,
                                    CallOptions options) const {
  v1::DeleteTopicRequest request;
  request.set_name(name);
  if (topic_id.has_value()) request.set_topic_id(*topic_id);
  return Change(core_, request, std::move(options), &v1::DeleteTopicResponse::topic_id);
}

Result<std::vector<Topic>> Admin::ListTopics(bool internal, CallOptions options) const {
  v1::ListTopicsRequest request;
  request.set_include_internal(internal);
  const auto list = ReadPages<v1::ListTopicsResponse>(core_, std::move(request), options);
  if (!list.ok()) return list.error();
  return std::vector<Topic>(list.value().topics().begin(), list.value().topics().end());
}

Result<Topic> Admin::DescribeTopic(const std::string& name, CallOptions options) const {
  v1::DescribeTopicRequest request;
  request.set_name(name);
  auto result = Read<v1::DescribeTopicResponse>(core_, request, std::move(options));
  if (!result.ok()) return result.error();
  return std::move(*result.value().mutable_topic());
}

Result<TopicQuorums> Admin::DescribeTopicQuorums(const std::string& topic,
                                                 std::vector<uint32_t> partitions, View view,
                                                 CallOptions options) const {
  v1::DescribeQuorumRequest request;
  auto* asked = request.add_topics();
  asked->set_topic(topic);
  for (const uint32_t partition : partitions) asked->add_partitions(partition);
  request.set_stale_ok(view == View::kAnyNode);
  return OnlyTopic(Diagnose(core_, std::move(request), options), partitions.size());
}

Result<std::vector<TopicQuorums>> Admin::DescribeQuorums(const std::vector<std::string>& topics,
                                                         View view, CallOptions options) const {
  std::vector<TopicQuorums> quorums;
  if (topics.empty()) return quorums;
  v1::DescribeQuorumRequest request;
  for (const std::string& topic : topics) request.add_topics()->set_topic(topic);
  request.set_stale_ok(view == View::kAnyNode);
  auto result = Diagnose(core_, std::move(request), options);
  if (!result.ok()) return result.error();
  auto& answered = *result.value().mutable_topics();
  if (static_cast<size_t>(answered.size()) != topics.size()) return Incomplete();
  for (TopicQuorums& topic : answered) quorums.push_back(std::move(topic));
  return quorums;
}

Result<PartitionQuorum> Admin::DescribeQuorum(const PartitionName& partition, View view,
                                              CallOptions options) const {
  auto result = DescribeTopicQuorums(partition.topic, {partition.index}, view, std::move(options));
  if (!result.ok()) return result.error();
  PartitionQuorum& entry = *result.value().mutable_partitions(0);
  if (auto error = EntryErrorOf(entry)) return std::move(*error);
  return std::move(entry);
}

Result<TopicOffsets> Admin::ListOffsets(const std::string& topic, std::vector<uint32_t> partitions,
                                        CallOptions options) const {
  return ListOffsetsAt(topic, std::move(partitions), std::nullopt, std::move(options));
}

Result<TopicOffsets> Admin::ListOffsetsAt(const std::string& topic,
                                          std::vector<uint32_t> partitions,
                                          std::optional<int64_t> timestamp_ms,
                                          CallOptions options) const {
  CallSettings settings{CallKind::kRead, std::nullopt, std::move(options)};
  if (partitions.size() == 1) settings.partition = PartitionName{topic, partitions.front()};
  v1::ListOffsetsRequest request;
  request.set_linearizable(true);
  if (timestamp_ms.has_value()) request.set_timestamp_ms(*timestamp_ms);
  auto* asked = request.add_topics();
  asked->set_topic(topic);
  for (const uint32_t partition : partitions) asked->add_partitions(partition);
  return OnlyTopic(Call<v1::ListOffsetsRequest, v1::ListOffsetsResponse>(
                       core_, std::move(settings), std::move(request), ListOffsetsSteps()),
                   partitions.size());
}

Result<TopicOffsets> Admin::ListStaleOffsets(const std::string& topic, CallOptions options) const {
  v1::ListOffsetsRequest request;
  request.set_stale_ok(true);
  request.add_topics()->set_topic(topic);
  return OnlyTopic(Read<v1::ListOffsetsResponse>(core_, std::move(request), std::move(options)), 0);
}

Result<v1::Owners> Admin::DescribeOwners(const std::string& topic, const std::string& name,
                                         CallOptions options) const {
  v1::DescribeOwnersRequest request;
  request.set_topic(topic);
  request.set_name(name);
  auto result =
      Send<v1::DescribeOwnersResponse>(core_, request, std::move(options), CallKind::kRead);
  if (!result.ok()) return result.error();
  return std::move(*result.value().mutable_owners());
}

Result<ClusterDescription> Admin::DescribeCluster(CallOptions options) const {
  return Read<v1::DescribeClusterResponse>(core_, v1::DescribeClusterRequest(), std::move(options));
}

Result<Leadership> Admin::ElectLeader(const PartitionName& partition, std::optional<NodeId> node,
                                      CallOptions options) const {
  v1::ElectLeaderRequest request;
  auto* asked = AddEntry(partition, &request);
  if (node.has_value()) asked->set_node_id(node->value());
  const auto result = Send<v1::ElectLeaderResponse>(core_, request, std::move(options),
                                                    CallKind::kChange, partition);
  if (!result.ok()) return result.error();
  const v1::ElectLeaderResponse& response = result.value();
  if (response.topics_size() != 1 || response.topics(0).partitions_size() != 1) return Incomplete();
  return LeadershipIn(response.topics(0).partitions(0));
}

Result<std::vector<Result<Leadership>>> Admin::ElectPreferredLeaders(
    const std::vector<PartitionName>& partitions, CallOptions options) const {
  std::vector<Result<Leadership>> leaderships;
  if (partitions.empty()) return leaderships;
  v1::ElectLeaderRequest request;
  for (const PartitionName& partition : partitions) AddEntry(partition, &request);
  const auto result = Send<v1::ElectLeaderResponse>(core_, request, std::move(options),
                                                    CallKind::kChange, partitions.front());
  if (!result.ok()) return result.error();
  for (const auto& topic : result.value().topics()) {
    for (const auto& entry : topic.partitions()) leaderships.push_back(LeadershipIn(entry));
  }
  if (leaderships.size() != partitions.size()) return Incomplete();
  return leaderships;
}

Result<Topic> Admin::AlterTopic(const std::string& name, const TopicConfig& config,
                                const std::vector<std::string>& remove, CallOptions options,
                                std::optional<uint64_t> topic_id) const {
  v1::AlterTopicRequest request;
  request.set_name(name);
  if (topic_id.has_value()) request.set_topic_id(*topic_id);
  request.mutable_config()->insert(config.begin(), config.end());
  for (const std::string& setting : remove) request.add_remove_config(setting);
  return Change(core_, request, std::move(options), &v1::AlterTopicResponse::topic);
}

Result<Topic> Admin::IncreasePartitions(const std::string& name, uint32_t count,
                                        std::optional<uint64_t> topic_id, CallOptions options,
                                        bool force) const {
  if (!force) {
    const MonoTime deadline = DeadlineAfter(core_->clock.Now(), options.timeout);
    const Result<Topic> topic = DescribeTopic(name, options);
    if (!topic.ok()) return topic.error();
    if (auto refusal = RefuseHidingKeys(topic.value(), count)) return *refusal;
    // The check says nothing about another topic of this name.
    if (!topic_id.has_value()) topic_id = topic.value().topic_id();
    options.timeout = deadline - core_->clock.Now();
  }
  v1::AlterTopicRequest request;
  request.set_name(name);
  request.set_partitions(count);
  if (topic_id.has_value()) request.set_topic_id(*topic_id);
  return Change(core_, request, std::move(options), &v1::AlterTopicResponse::topic);
}

Result<Topic> Admin::IncreaseReplicas(const std::string& name, uint32_t count,
                                      CallOptions options) const {
  v1::AlterTopicRequest request;
  request.set_name(name);
  request.set_replicas(count);
  return Change(core_, request, std::move(options), &v1::AlterTopicResponse::topic);
}

Result<Offset> Admin::Trim(const PartitionName& partition, Offset before,
                           std::optional<uint64_t> topic_id, CallOptions options) const {
  v1::TrimTopicRequest request;
  auto* asked = AddEntry(partition, &request);
  asked->set_before_offset(before.value());
  if (topic_id.has_value()) asked->set_topic_id(*topic_id);
  const auto result =
      Send<v1::TrimTopicResponse>(core_, request, std::move(options), CallKind::kChange, partition);
  if (!result.ok()) return result.error();
  const v1::TrimTopicResponse& response = result.value();
  if (response.topics_size() != 1 || response.topics(0).partitions_size() != 1) return Incomplete();
  const auto& entry = response.topics(0).partitions(0);
  if (auto error = EntryErrorOf(entry)) return std::move(*error);
  if (!entry.has_earliest_offset()) return Incomplete();
  return Offset(entry.earliest_offset());
}

Result<uint32_t> Admin::UpgradeCluster(const std::vector<NodeId>& without,
                                       CallOptions options) const {
  v1::UpgradeClusterRequest request;
  for (const NodeId node : without) request.add_without_node_ids(node.value());
  return Change(core_, request, std::move(options), &v1::UpgradeClusterResponse::format_level);
}

Result<int64_t> Admin::AlterQuorum(const std::vector<Reassignment>& changes, bool validate_only,
                                   CallOptions options) const {
  v1::AlterQuorumRequest request;
  request.set_validate_only(validate_only);
  for (const Reassignment& change : changes) {
    auto* asked = AddEntry(change.partition, &request);
    for (const NodeId node : change.replicas)
      asked->add_target_replicas()->set_node_id(node.value());
    if (change.expected_version.has_value()) {
      asked->set_expected_plan_version(*change.expected_version);
    }
  }
  return Change(core_, request, std::move(options), &v1::AlterQuorumResponse::plan_version);
}

Result<std::vector<v1::VoterChangeResult>> Admin::AddVoters(const std::vector<VoterChange>& changes,
                                                            Wait wait, CallOptions options) const {
  return ChangeVoters<v1::AddVoterRequest, v1::AddVoterResponse>(core_, changes, wait,
                                                                 std::move(options));
}

Result<std::vector<v1::VoterChangeResult>> Admin::RemoveVoters(
    const std::vector<VoterChange>& changes, Wait wait, CallOptions options) const {
  return ChangeVoters<v1::RemoveVoterRequest, v1::RemoveVoterResponse>(core_, changes, wait,
                                                                       std::move(options));
}

static Result<uint32_t> SendDrain(const std::shared_ptr<ClientCore>& core, NodeId node, Drain drain,
                                  bool with_higher_nodes, CallOptions options) {
  v1::DrainNodeRequest request;
  request.set_with_higher_nodes(with_higher_nodes);
  request.set_node_id(node.value());
  request.set_reduce(drain == Drain::kMoveOrReduce);
  request.set_cancel(drain == Drain::kCancel);
  const auto result = Send<v1::DrainNodeResponse>(core, request, std::move(options));
  if (!result.ok()) return result.error();
  // An absent number must not look like a drained node.
  if (!result.value().has_replica_count()) return Incomplete();
  return result.value().replica_count();
}

Result<uint32_t> Admin::DrainNode(NodeId node, Drain drain, CallOptions options) const {
  return SendDrain(core_, node, drain, /*with_higher_nodes=*/false, std::move(options));
}

Result<uint32_t> Admin::DrainNodesFrom(NodeId node, Drain drain, CallOptions options) const {
  return SendDrain(core_, node, drain, /*with_higher_nodes=*/true, std::move(options));
}

Result<v1::RemoveNodeResponse> Admin::RemoveNode(NodeId node, bool lost,
                                                 CallOptions options) const {
  v1::RemoveNodeRequest request;
  request.set_node_id(node.value());
  request.set_lost(lost);
  return Send<v1::RemoveNodeResponse>(core_, request, std::move(options));
}

Result<v1::RefillReplicaResponse> Admin::RefillReplica(const PartitionName& partition, NodeId node,
                                                       CallOptions options) const {
  v1::RefillReplicaRequest request;
  request.set_topic(partition.topic);
  request.set_partition(partition.index);
  request.set_node_id(node.value());
  return Send<v1::RefillReplicaResponse>(core_, request, std::move(options));
}

Result<int64_t> Admin::AlterAccess(v1::AlterAccessRequest change, CallOptions options) const {
  return Change(core_, change, std::move(options), &v1::AlterAccessResponse::catalog_position);
}

Result<v1::DescribeAccessResponse> Admin::DescribeAccess(const CallOptions& options) const {
  return ReadPages<v1::DescribeAccessResponse>(core_, v1::DescribeAccessRequest(), options);
}

Result<v1::DescribeCallerResponse> Admin::DescribeCaller(CallOptions options) const {
  return Read<v1::DescribeCallerResponse>(core_, v1::DescribeCallerRequest(), std::move(options));
}

Result<v1::DescribeNodeResponse> Admin::DescribeNode(bool with_details, CallOptions options) const {
  v1::DescribeNodeRequest request;
  request.set_with_details(with_details);
  return Read<v1::DescribeNodeResponse>(core_, request, std::move(options));
}

}  // namespace quorum::client
