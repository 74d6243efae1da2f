// AlterQuorum, AddVoter and RemoveVoter change the assignments of partitions in the catalog. The
// leaders of the partitions then change their voters by themselves (docs/internals/voters.md).
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorum/v1/admin.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/admin/await_voters.h"
#include "service/frontend/admin/describe_quorum.h"
#include "service/frontend/admin/handlers.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

using ChangeKind = controller::PlanChange::Kind;

// A change of one partition. `change` lacks the topic id, because only the controller's node is
// certain to know the name.
struct NamedChange {
  std::string topic;
  controller::PlanChange change;
};
using NamedChanges = std::vector<NamedChange>;

std::expected<ReplicaKey, CallError> DecodeReplica(const std::string& field,
                                                   const v1::ReplicaName& name) {
  if (name.node_id() < 1) {
    return std::unexpected(
        InvalidField(field + ".node_id", "is required, and must be in [1, 2^31)"));
  }
  ReplicaKey key{NodeId(name.node_id()), DirectoryId()};
  if (!name.directory_id().empty()) {
    key.directory = DirectoryId::Parse(name.directory_id()).value_or(DirectoryId());
    if (key.directory == DirectoryId()) {
      return std::unexpected(InvalidField(
          field + ".directory_id", "must be empty, or a directory id as DescribeCluster shows it"));
    }
  }
  return key;
}

// Checks an entry that follows `earlier` ones. `prefix` leads to its fields in the request.
template <typename Entry>
std::optional<CallError> CheckEntry(const std::string& prefix, const Entry& entry, size_t earlier) {
  if (!entry.has_partition()) return MissingIndex(prefix + "partition");
  if (earlier < controller::kPlanChangesMax) return std::nullopt;
  return InvalidField(prefix + "partition",
                      absl::StrCat("at most ", controller::kPlanChangesMax, " in one call"));
}

std::optional<CallError> CheckNoneTwice(const std::string& field, const NamedChanges& changes) {
  std::set<std::pair<std::string, uint32_t>> seen;
  for (const auto& [topic, change] : changes) {
    if (seen.emplace(topic, change.partition.index).second) continue;
    return InvalidField(
        field, absl::StrCat(topic, ":", change.partition.index, " is named twice: name it once"));
  }
  return std::nullopt;
}

std::expected<controller::PlanChange, CallError> DecodeAssignment(
    const v1::AlterQuorumRequest::Partition& entry) {
  controller::PlanChange change;
  change.partition.index = entry.partition();
  const std::string field = "topics.partitions.target_replicas";
  const auto count = static_cast<size_t>(entry.target_replicas_size());
  if (count < 1 || count > controller::kAssignedMax) {
    return std::unexpected(InvalidField(
        field,
        absl::StrCat("must have 1 to ", controller::kAssignedMax, " replicas, and has ", count)));
  }
  for (const v1::ReplicaName& name : entry.target_replicas()) {
    const auto replica = DecodeReplica(field, name);
    if (!replica) return std::unexpected(replica.error());
    change.replicas.push_back(*replica);
  }
  if (!entry.has_expected_plan_version()) return change;
  if (entry.expected_plan_version() < 0) {
    return std::unexpected(
        InvalidField("topics.partitions.expected_plan_version", "must not be negative"));
  }
  change.expected_version = Offset(entry.expected_plan_version());
  return change;
}

std::expected<NamedChanges, CallError> Decode(const v1::AlterQuorumRequest& request) {
  NamedChanges changes;
  if (request.topics().empty())
    return std::unexpected(InvalidField("topics", "at least one is required"));
  for (const v1::AlterQuorumRequest::Topic& topic : request.topics()) {
    if (topic.partitions().empty()) {
      return std::unexpected(InvalidField("topics.partitions", "at least one is required"));
    }
    for (const v1::AlterQuorumRequest::Partition& entry : topic.partitions()) {
      if (auto error = CheckEntry("topics.partitions.", entry, changes.size()))
        return std::unexpected(*error);
      const auto change = DecodeAssignment(entry);
      if (!change) return std::unexpected(change.error());
      changes.push_back({topic.topic(), *change});
    }
  }
  if (auto error = CheckNoneTwice("topics.partitions", changes)) return std::unexpected(*error);
  return changes;
}

// `Entry` is a VoterChange, or a request with the same fields.
template <typename Entry>
std::expected<NamedChange, CallError> DecodeVoter(const std::string& prefix, const Entry& entry,
                                                  ChangeKind kind, size_t earlier) {
  if (entry.topic().empty()) return std::unexpected(InvalidField(prefix + "topic", "is required"));
  if (auto error = CheckEntry(prefix, entry, earlier)) return std::unexpected(*error);
  return DecodeReplica(prefix + "voter", entry.voter()).transform([&](const ReplicaKey& voter) {
    NamedChange named{entry.topic(), {}};
    named.change.partition.index = entry.partition();
    named.change.kind = kind;
    named.change.replicas = {voter};
    return named;
  });
}

template <typename Request>
std::expected<NamedChanges, CallError> DecodeVoters(const Request& request, ChangeKind kind) {
  if (request.changes().empty()) {
    return DecodeVoter("", request, kind, 0).transform([](auto one) { return NamedChanges{one}; });
  }
  if (!request.topic().empty() || request.has_partition() || request.has_voter()) {
    return std::unexpected(
        InvalidField("changes", "cannot be combined with topic, partition and voter"));
  }
  NamedChanges changes;
  for (const v1::VoterChange& entry : request.changes()) {
    const auto change = DecodeVoter("changes.", entry, kind, changes.size());
    if (!change) return std::unexpected(change.error());
    changes.push_back(*change);
  }
  if (auto error = CheckNoneTwice("changes", changes)) return std::unexpected(*error);
  return changes;
}

// Asks about a topic that this node does not know, under an id that no topic has. The controller
// proves that it leads before it says that a topic is unknown. This node alone may just be behind.
void AskAboutUnknown(ClientParts& parts, const NamedChange& unknown, MonoTime deadline,
                     controller::ControllerDone done) {
  parts.controller.ServeClient(
      controller::QuorumAlteration{{unknown.change}, /*validate_only=*/true, deadline},
      [&parts, topic = unknown.topic, done = std::move(done)](controller::ControllerResult result) {
        if (result.error == controller::ControllerError::kUnknownTopic) {
          result.message = absl::StrCat("there is no topic ", topic);
          // The name has appeared in the meantime, so the call must be tried again.
          if (parts.catalog.FindTopic(topic) != nullptr) {
            result.error = controller::ControllerError::kNotController;
          }
        }
        done(std::move(result));
      });
}

void Ask(ClientParts& parts, const NamedChanges& changes, controller::QuorumAlteration alteration,
         controller::ControllerDone done) {
  for (const NamedChange& named : changes) {
    const auto view = parts.catalog.FindTopic(named.topic);
    if (view == nullptr) return AskAboutUnknown(parts, named, alteration.deadline, std::move(done));
    alteration.entries.emplace_back(named.change).partition.topic = view->id;
  }
  parts.controller.ServeClient(std::move(alteration), std::move(done));
}

// The steps that all three calls share.
template <typename Response>
ChangeSteps<Response> StepsOf(ClientParts& parts,
                              const std::shared_ptr<const NamedChanges>& changes,
                              bool validate_only, MonoTime deadline) {
  ChangeSteps<Response> steps;
  const std::string& topic = changes->front().topic;
  const auto same = [&topic](const NamedChange& named) { return named.topic == topic; };
  if (std::all_of(changes->begin(), changes->end(), same)) steps.topic = topic;
  steps.validate_only = validate_only;
  steps.ask = [&parts, changes, validate_only, deadline](controller::ControllerDone done) {
    Ask(parts, *changes, {{}, validate_only, deadline}, std::move(done));
  };
  return steps;
}

void EncodeAltered(const v1::AlterQuorumRequest& request,
                   const controller::ControllerResult& result, v1::AlterQuorumResponse* response) {
  for (const v1::AlterQuorumRequest::Topic& asked : request.topics()) {
    v1::AlterQuorumResponse::Topic* topic = response->add_topics();
    topic->set_topic(asked.topic());
    for (const auto& entry : asked.partitions()) {
      topic->add_partitions()->set_partition(entry.partition());
    }
  }
  if (request.validate_only()) return;
  for (const controller::AlteredPlan& plan : result.plans) {
    response->set_plan_version(std::max(response->plan_version(), plan.version.value()));
  }
}

void EncodeResults(const NamedChanges& changes, const controller::ControllerResult& result,
                   VoterResults* results) {
  for (size_t i = 0; i < std::min(changes.size(), result.plans.size()); ++i) {
    v1::VoterChangeResult* entry = results->Add();
    entry->set_topic(changes[i].topic);
    entry->set_partition(changes[i].change.partition.index);
    for (const ReplicaKey& key : result.plans[i].assignment) EncodeName(key, entry->add_voters());
    entry->set_plan_version(result.plans[i].version.value());
  }
}

// Returns the request as a batch, because only the answer to a batch has the plan versions.
template <typename Request>
Request AsBatch(Request request) {
  if (!request.changes().empty()) return request;
  v1::VoterChange* change = request.add_changes();
  change->set_topic(request.topic());
  change->set_partition(request.partition());
  *change->mutable_voter() = request.voter();
  request.clear_topic();
  request.clear_partition();
  request.clear_voter();
  return request;
}

template <typename Response>
Response ResponseOf(VoterResults results, bool batch) {
  Response response;
  response.set_committed(std::all_of(results.begin(), results.end(),
                                     [](const auto& result) { return result.committed(); }));
  if (batch) {
    *response.mutable_results() = std::move(results);
  } else if (!results.empty()) {
    *response.mutable_voters() = results[0].voters();
  }
  return response;
}

// Answers when the voter sets are committed. A timeout of 0 means that the call waits only for the
// assignments; it still needs time to change the catalog.
template <typename Request, typename Response>
void ChangeVoters(const ClientCall<Request, Response>& call, ChangeKind kind) {
  ClientParts& parts = call.parts;
  const Request& request = call.request;
  auto decoded = DecodeVoters(request, kind);
  if (!decoded) return call.Fail(decoded.error());
  const auto changes = Share(*std::move(decoded));
  const bool patient =
      !request.has_timeout() || DecodeDuration(request.timeout()) != Duration::zero();
  CallOptions options = call.options;
  if (!patient) options.deadline = LongestWait(parts, options);

  auto steps = StepsOf<Response>(parts, changes, request.validate_only(), options.deadline);
  steps.encode = [changes](const controller::ControllerResult& result, Response* made) {
    EncodeResults(*changes, result, made->mutable_results());
  };
  const VotersDone answer = [done = call.Reply(), batch = !request.changes().empty()](
                                const grpc::Status& status, VoterResults results) {
    done(status, ResponseOf<Response>(std::move(results), batch));
  };
  // The node that the client has called waits, so that a new controller does not end the wait.
  const bool wait = patient && !options.forwarded && !request.validate_only();
  steps.done = [&parts, options, changes, wait, answer](const grpc::Status& status, Response made) {
    if (!status.ok() || !wait) return answer(status, std::move(*made.mutable_results()));
    VoterGoal goal{changes->front().change.kind == ChangeKind::kAdd, {}};
    for (const NamedChange& named : *changes) goal.nodes.push_back(named.change.replicas[0].id);
    AwaitVoters(parts, options, std::move(goal), std::move(*made.mutable_results()), answer);
  };
  ChangeCatalog(parts, AsBatch(request), options, std::move(steps));
}

}  // namespace

// Answers when the assignments are committed.
void ServeAlterQuorum(const ClientCall<v1::AlterQuorumRequest, v1::AlterQuorumResponse>& call) {
  auto decoded = Decode(call.request);
  if (!decoded) return call.Fail(decoded.error());
  const auto changes = Share(*std::move(decoded));
  auto steps = StepsOf<v1::AlterQuorumResponse>(call.parts, changes, call.request.validate_only(),
                                                call.options.deadline);
  steps.encode = [request = call.request](const controller::ControllerResult& result,
                                          v1::AlterQuorumResponse* made) {
    EncodeAltered(request, result, made);
  };
  steps.done = call.Reply();
  ChangeCatalog(call.parts, call.request, call.options, std::move(steps));
}

void ServeAddVoter(const ClientCall<v1::AddVoterRequest, v1::AddVoterResponse>& call) {
  ChangeVoters(call, ChangeKind::kAdd);
}

void ServeRemoveVoter(const ClientCall<v1::RemoveVoterRequest, v1::RemoveVoterResponse>& call) {
  ChangeVoters(call, ChangeKind::kRemove);
}

}  // namespace quorum::frontend
