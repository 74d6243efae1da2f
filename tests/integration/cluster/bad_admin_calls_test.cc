// Bad input for AdminService, and for Metadata, the call of ObserverService that clients use.

#include <cstdint>
#include <functional>
#include <string>
#include <type_traits>
#include <vector>

#include "absl/strings/str_cat.h"
#include "google/protobuf/text_format.h"
#include "tests/integration/harness/await.h"
#include "tests/integration/harness/bad_call.h"

namespace quorum::integration {
namespace {

using grpc::StatusCode;
using Admin = v1::AdminService::Stub;
using Observer = v1::ObserverService::Stub;

constexpr StatusCode kInvalid = StatusCode::INVALID_ARGUMENT;
constexpr char kInvalidRequest[] = "INVALID_REQUEST";
constexpr char kUnknown[] = "UNKNOWN_TOPIC_OR_PARTITION";
constexpr char kOtherCluster[] = "INCONSISTENT_CLUSTER_ID";

// Empty if the node knows that all partitions of the topic are created.
std::string WhatIsCreating(const Stubs& node) {
  v1::DescribeTopicRequest request;
  request.set_name(kOrders);
  v1::DescribeTopicResponse response;
  if (!Call(*node.admin, &Admin::DescribeTopic, request, &response).ok()) return "no answer";
  for (const auto& partition : response.topic().partitions()) {
    if (partition.state() != v1::PARTITION_STATE_CREATED) return "a partition is being created";
  }
  return "";
}

using BadAdminCallTest = BadCallTest;

TEST_P(BadAdminCallTest, IsAnswered) {
  // Until then, each change of the voters is refused with PARTITION_CREATING.
  for (const int32_t id : cluster().ids()) {
    ASSERT_TRUE(Await("the topic is created", [&] { return WhatIsCreating(cluster().stubs(id)); }));
  }
  Check(GetParam());
}

BadCall Create(const std::string& name, const std::function<void(v1::CreateTopicRequest&)>& change,
               StatusCode code, const std::string& reason, const std::string& field = "") {
  const auto whole = [change](v1::CreateTopicRequest& request) {
    request.set_name("fresh");
    change(request);
  };
  return MakeBadCall<Admin, v1::CreateTopicRequest, v1::CreateTopicResponse>(
      absl::StrCat("CreateTopic: ", name), &Stubs::admin, &Admin::CreateTopic, whole, code, reason,
      field);
}

std::vector<BadCall> Names() {
  std::vector<BadCall> calls;
  const std::vector<std::string> names = {"",
                                          ".",
                                          "..",
                                          "a/b",
                                          "../../etc",
                                          "a b",
                                          "a\nb",
                                          std::string("a\0b", 3),
                                          "\xc3\xa4",
                                          "__system",
                                          std::string(250, 'x')};
  for (const std::string& name : names) {
    const std::string shown = name.size() > 20 ? absl::StrCat(name.size(), " characters") : name;
    calls.push_back(Create(
        absl::StrCat("name \"", shown, "\""), [name](auto& r) { r.set_name(name); }, kInvalid,
        kInvalidRequest, "name"));
  }
  return calls;
}

std::vector<BadCall> Creations() {
  return {
      Create(
          "name that exists", [](auto& r) { r.set_name(kOrders); }, StatusCode::ALREADY_EXISTS,
          "TOPIC_ALREADY_EXISTS"),
      Create(
          "0 partitions", [](auto& r) { r.set_partitions(0); }, kInvalid, kInvalidRequest,
          "partitions"),
      Create(
          "10,001 partitions", [](auto& r) { r.set_partitions(10'001); }, kInvalid, kInvalidRequest,
          "partitions"),
      Create(
          "2^32 - 1 partitions", [](auto& r) { r.set_partitions(UINT32_MAX); }, kInvalid,
          kInvalidRequest, "partitions"),
      Create(
          "0 replicas", [](auto& r) { r.set_replicas(0); }, kInvalid, kInvalidRequest, "replicas"),
      Create(
          "more replicas than live nodes", [](auto& r) { r.set_replicas(4); },
          StatusCode::FAILED_PRECONDITION, "NOT_ENOUGH_NODES"),
      Create(
          "2^32 - 1 replicas", [](auto& r) { r.set_replicas(UINT32_MAX); },
          StatusCode::FAILED_PRECONDITION, "NOT_ENOUGH_NODES"),
      Create(
          "timeout -1 s", [](auto& r) { r.mutable_timeout()->set_seconds(-1); }, kInvalid,
          kInvalidRequest, "timeout"),
      Create(
          "another cluster id", [](auto& r) { r.set_cluster_id("other"); },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
  };
}

BadCall Delete(const std::string& name, const std::function<void(v1::DeleteTopicRequest&)>& change,
               StatusCode code, const std::string& reason) {
  return MakeBadCall<Admin, v1::DeleteTopicRequest, v1::DeleteTopicResponse>(
      absl::StrCat("DeleteTopic: ", name), &Stubs::admin, &Admin::DeleteTopic, change, code,
      reason);
}

BadCall List(const std::string& name, const std::function<void(v1::ListTopicsRequest&)>& change,
             StatusCode code, const std::string& reason) {
  return MakeBadCall<Admin, v1::ListTopicsRequest, v1::ListTopicsResponse>(
      absl::StrCat("ListTopics: ", name), &Stubs::admin, &Admin::ListTopics, change, code, reason);
}

BadCall Describe(const std::string& name,
                 const std::function<void(v1::DescribeTopicRequest&)>& change, StatusCode code,
                 const std::string& reason) {
  return MakeBadCall<Admin, v1::DescribeTopicRequest, v1::DescribeTopicResponse>(
      absl::StrCat("DescribeTopic: ", name), &Stubs::admin, &Admin::DescribeTopic, change, code,
      reason);
}

std::vector<BadCall> Topics() {
  return {
      Delete(
          "unknown topic", [](auto& r) { r.set_name("nowhere"); }, StatusCode::NOT_FOUND, kUnknown),
      Delete(
          "no name", [](auto&) {}, StatusCode::NOT_FOUND, kUnknown),
      Delete(
          "another topic's id",
          [](auto& r) {
            r.set_name(kOrders);
            r.set_topic_id(UINT64_MAX);
          },
          StatusCode::NOT_FOUND, kUnknown),
      Delete(
          "the catalog", [](auto& r) { r.set_name("__metadata"); }, StatusCode::FAILED_PRECONDITION,
          "INTERNAL_TOPIC"),
      Delete(
          "another cluster id",
          [](auto& r) {
            r.set_name(kOrders);
            r.set_cluster_id("other");
          },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      List(
          "page size -1", [](auto& r) { r.set_page_size(-1); }, kInvalid, kInvalidRequest),
      List(
          "page size 2^31 - 1", [](auto& r) { r.set_page_size(INT32_MAX); }, StatusCode::OK, ""),
      List(
          "another cluster id", [](auto& r) { r.set_cluster_id("other"); },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      Describe(
          "unknown topic", [](auto& r) { r.set_name("nowhere"); }, StatusCode::NOT_FOUND, kUnknown),
      Describe(
          "no name", [](auto&) {}, StatusCode::NOT_FOUND, kUnknown),
      Describe(
          "another cluster id",
          [](auto& r) {
            r.set_name(kOrders);
            r.set_cluster_id("other");
          },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      MakeBadCall<Admin, v1::DescribeClusterRequest, v1::DescribeClusterResponse>(
          "DescribeCluster: another cluster id", &Stubs::admin, &Admin::DescribeCluster,
          [](auto& r) { r.set_cluster_id("other"); }, StatusCode::FAILED_PRECONDITION,
          kOtherCluster),
  };
}

// The failure of the call, or else that of its first entry.
template <typename Response>
Failure FirstFailure(const grpc::Status& status, const Response& response) {
  if (!status.ok() || response.topics_size() == 0) return FailureOf(status);
  if (response.topics(0).partitions_size() == 0) return Failure();
  return FailureOf(response.topics(0).partitions(0).error());
}

BadCall Quorum(const std::string& name,
               const std::function<void(v1::DescribeQuorumRequest&)>& change, StatusCode code,
               const std::string& reason) {
  const auto call = [change](const Stubs& stubs) {
    v1::DescribeQuorumRequest request;
    change(request);
    v1::DescribeQuorumResponse response;
    const grpc::Status status = Call(*stubs.admin, &Admin::DescribeQuorum, request, &response);
    const bool topic_failed = response.topics_size() > 0 && response.topics(0).has_error();
    return topic_failed ? FailureOf(response.topics(0).error()) : FirstFailure(status, response);
  };
  return BadCall{absl::StrCat("DescribeQuorum: ", name), call, code, reason, ""};
}

BadCall Elect(const std::string& name, const std::function<void(v1::ElectLeaderRequest&)>& change,
              StatusCode code, const std::string& reason) {
  const auto call = [change](const Stubs& stubs) {
    v1::ElectLeaderRequest request;
    request.add_topics()->set_topic(kOrders);
    request.mutable_topics(0)->add_partitions()->set_partition(0);
    change(request);
    v1::ElectLeaderResponse response;
    return FirstFailure(Call(*stubs.admin, &Admin::ElectLeader, request, &response), response);
  };
  return BadCall{absl::StrCat("ElectLeader: ", name), call, code, reason, ""};
}

v1::ElectLeaderRequest::Partition& Entry(v1::ElectLeaderRequest& request) {
  return *request.mutable_topics(0)->mutable_partitions(0);
}

std::vector<BadCall> Quorums() {
  return {
      Quorum(
          "no topics", [](auto&) {}, kInvalid, kInvalidRequest),
      Quorum(
          "unknown topic", [](auto& r) { r.add_topics()->set_topic("nowhere"); },
          StatusCode::NOT_FOUND, kUnknown),
      Quorum(
          "unknown partition",
          [](auto& r) {
            r.add_topics()->set_topic(kOrders);
            r.mutable_topics(0)->add_partitions(UINT32_MAX);
          },
          StatusCode::NOT_FOUND, kUnknown),
      Quorum(
          "another cluster id",
          [](auto& r) {
            r.add_topics()->set_topic(kOrders);
            r.set_cluster_id("other");
          },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      Elect(
          "no topics", [](auto& r) { r.clear_topics(); }, kInvalid, kInvalidRequest),
      Elect(
          "unknown partition", [](auto& r) { Entry(r).set_partition(2); }, StatusCode::NOT_FOUND,
          kUnknown),
      Elect(
          "no partition", [](auto& r) { Entry(r).clear_partition(); }, kInvalid, kInvalidRequest),
      Elect(
          "a topic without partitions", [](auto& r) { r.mutable_topics(0)->clear_partitions(); },
          kInvalid, kInvalidRequest),
      Elect(
          "a node that is no voter", [](auto& r) { Entry(r).set_node_id(9); },
          StatusCode::NOT_FOUND, "VOTER_NOT_FOUND"),
      Elect(
          "node 0", [](auto& r) { Entry(r).set_node_id(0); }, StatusCode::NOT_FOUND,
          "VOTER_NOT_FOUND"),
      Elect(
          "node -1", [](auto& r) { Entry(r).set_node_id(-1); }, StatusCode::NOT_FOUND,
          "VOTER_NOT_FOUND"),
      Elect(
          "another cluster id", [](auto& r) { r.set_cluster_id("other"); },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      Elect(
          "timeout -1 s", [](auto& r) { r.mutable_timeout()->set_seconds(-1); }, kInvalid,
          kInvalidRequest),
  };
}

BadCall Allocate(const std::string& name,
                 const std::function<void(v1::AllocateProducerIdsRequest&)>& change,
                 StatusCode code, const std::string& reason, const std::string& field) {
  const auto whole = [change](v1::AllocateProducerIdsRequest& request) {
    request.set_count(1);
    change(request);
  };
  return MakeBadCall<Admin, v1::AllocateProducerIdsRequest, v1::AllocateProducerIdsResponse>(
      absl::StrCat("AllocateProducerIds: ", name), &Stubs::admin, &Admin::AllocateProducerIds,
      whole, code, reason, field);
}

std::vector<BadCall> ProducerIds() {
  return {
      Allocate(
          "count 0", [](auto& r) { r.set_count(0); }, kInvalid, kInvalidRequest, "count"),
      Allocate(
          "count 1,000,001", [](auto& r) { r.set_count(1'000'001); }, kInvalid, kInvalidRequest,
          "count"),
      Allocate(
          "count 2^32 - 1", [](auto& r) { r.set_count(UINT32_MAX); }, kInvalid, kInvalidRequest,
          "count"),
      Allocate(
          "count 1,000,000", [](auto& r) { r.set_count(1'000'000); }, StatusCode::OK, "", ""),
      Allocate(
          "timeout -1 s", [](auto& r) { r.mutable_timeout()->set_seconds(-1); }, kInvalid,
          kInvalidRequest, "timeout"),
      Allocate(
          "another cluster id", [](auto& r) { r.set_cluster_id("other"); },
          StatusCode::FAILED_PRECONDITION, kOtherCluster, ""),
  };
}

// The reason is that of the failed call, or else the error code of its first entry.
BadCall AskMetadata(const std::string& name,
                    const std::function<void(v1::MetadataRequest&)>& change, StatusCode code,
                    const std::string& reason) {
  const auto call = [change](const Stubs& stubs) {
    v1::MetadataRequest request;
    change(request);
    v1::MetadataResponse response;
    const grpc::Status status = Call(*stubs.observer, &Observer::Metadata, request, &response);
    Failure failure = FailureOf(status);
    if (response.topics_size() > 0) {
      failure.reason = v1::ErrorCode_Name(response.topics(0).error());
    }
    return failure;
  };
  return BadCall{absl::StrCat("Metadata: ", name), call, code, reason, ""};
}

std::vector<BadCall> Metadata() {
  const std::string unknown = "ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION";
  return {
      AskMetadata(
          "another cluster id", [](auto& r) { r.mutable_envelope()->set_cluster_id("other"); },
          StatusCode::FAILED_PRECONDITION, kOtherCluster),
      AskMetadata(
          "topic id 0", [](auto& r) { r.add_topics()->set_topic_id(0); }, StatusCode::OK, unknown),
      AskMetadata(
          "topic id 2^64 - 1", [](auto& r) { r.add_topics()->set_topic_id(UINT64_MAX); },
          StatusCode::OK, unknown),
      AskMetadata(
          "a topic without a name", [](auto& r) { r.add_topics(); }, StatusCode::OK, unknown),
  };
}

constexpr StatusCode kPrecondition = StatusCode::FAILED_PRECONDITION;

// A call whose request is written in the text format of protobuf. For TrimTopic, the error of its
// entry counts too.
template <typename Request, typename Response>
BadCall Written(const std::string& name,
                grpc::Status (Admin::*method)(grpc::ClientContext*, const Request&, Response*),
                const std::string& text, StatusCode code, const std::string& reason,
                const std::string& field = "") {
  const auto call = [method, text](const Stubs& stubs) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request));
    Response response;
    const grpc::Status status = Call(*stubs.admin, method, request, &response);
    if constexpr (std::is_same_v<Response, v1::TrimTopicResponse>) {
      if (status.ok()) return FailureOf(response.topics(0).partitions(0).error());
    }
    return FailureOf(status);
  };
  return BadCall{absl::StrCat(name, ": ", text), call, code, reason, field};
}

std::vector<BadCall> Settings() {
  return {
      Written("CreateTopic", &Admin::CreateTopic, "name: 'a' config {key: 'colour' value: 'red'}",
              kInvalid, kInvalidRequest, "config"),
      Written("CreateTopic", &Admin::CreateTopic,
              "name: 'a' config {key: 'cleanup.policy' value: 'tidy'}", kInvalid, kInvalidRequest,
              "config"),
      Written("CreateTopic", &Admin::CreateTopic, "name: 'a' origins {offset: 1 epoch: 1}",
              kInvalid, kInvalidRequest, "origins"),
      Written("CreateTopic", &Admin::CreateTopic,
              "name: 'a' origins {partition: 1 offset: 1 epoch: 1}", kInvalid, kInvalidRequest,
              "origins"),
      Written("CreateTopic", &Admin::CreateTopic,
              "name: 'a' origins {partition: 0 offset: -1 epoch: 1}", kInvalid, kInvalidRequest,
              "origins"),
      Written("CreateTopic", &Admin::CreateTopic,
              "name: 'a' origins {partition: 0} origins {partition: 0 offset: 1 epoch: 1}",
              kInvalid, kInvalidRequest, "origins"),
      Written("CreateTopic", &Admin::CreateTopic, "name: 'a' partitions: 4294967295 origins {}",
              kInvalid, kInvalidRequest, "partitions"),
      Written("CreateTopic", &Admin::CreateTopic, "name: 'a' replace_topic_id: 99",
              StatusCode::NOT_FOUND, kUnknown),
      Written("CreateTopic", &Admin::CreateTopic, "name: 'orders' replace_topic_id: 99",
              StatusCode::ALREADY_EXISTS, "TOPIC_ALREADY_EXISTS"),
      Written("AlterTopic", &Admin::AlterTopic, "name: 'orders'", kInvalid, kInvalidRequest,
              "config"),
      Written("AlterTopic", &Admin::AlterTopic,
              "name: 'orders' config {key: 'cleanup.policy' value: 'compact'}", kInvalid,
              kInvalidRequest, "config"),
      Written("AlterTopic", &Admin::AlterTopic,
              "name: 'orders' config {key: 'a'} remove_config: 'a'", kInvalid, kInvalidRequest,
              "remove_config"),
      Written("AlterTopic", &Admin::AlterTopic,
              "name: 'orders' topic_id: 99 remove_config: 'segment.bytes'", StatusCode::NOT_FOUND,
              kUnknown),
      Written("AlterTopic", &Admin::AlterTopic, "name: '__metadata' remove_config: 'segment.bytes'",
              kPrecondition, "INTERNAL_TOPIC"),
  };
}

constexpr StatusCode kNotFound = StatusCode::NOT_FOUND;

// AlterQuorum with one entry for `orders`.
BadCall Alter(const std::string& entry, StatusCode code, const std::string& reason,
              const std::string& field = "") {
  return Written("AlterQuorum", &Admin::AlterQuorum,
                 absl::StrCat("topics {topic: 'orders' partitions {", entry, "}}"), code, reason,
                 field);
}

std::vector<BadCall> Assignments() {
  const std::string one = "partition: 0 target_replicas {node_id: 1} ";
  const std::string replicas = "topics.partitions.target_replicas";
  std::string sixteen = "partition: 0";
  for (int id = 1; id <= 16; ++id)
    absl::StrAppend(&sixteen, " target_replicas {node_id: ", id, "}");
  return {
      Written("AlterQuorum", &Admin::AlterQuorum, "", kInvalid, kInvalidRequest, "topics"),
      Written("AlterQuorum", &Admin::AlterQuorum, "topics {topic: 'orders'}", kInvalid,
              kInvalidRequest, "topics.partitions"),
      Written("AlterQuorum", &Admin::AlterQuorum, "topics {topic: 'no' partitions {" + one + "}}",
              kNotFound, kUnknown),
      Alter("target_replicas {node_id: 1}", kInvalid, kInvalidRequest,
            "topics.partitions.partition"),
      Alter("partition: 4294967295 target_replicas {node_id: 1}", kNotFound, kUnknown),
      Alter(one + "} partitions {" + one, kInvalid, kInvalidRequest, "topics.partitions"),
      Alter("partition: 0", kInvalid, kInvalidRequest, replicas),
      Alter(sixteen, kInvalid, kInvalidRequest, replicas),
      Alter(one + "target_replicas {node_id: 1}", kInvalid, kInvalidRequest),
      Alter(one + "target_replicas {node_id: -1}", kInvalid, kInvalidRequest,
            replicas + ".node_id"),
      Alter(one + "target_replicas {node_id: 2 directory_id: 'x'}", kInvalid, kInvalidRequest,
            replicas + ".directory_id"),
      Alter(one + "target_replicas {node_id: 9}", kNotFound, "UNKNOWN_NODE"),
      Alter(
          one + "target_replicas {node_id: 2 directory_id: '00000000-0000-0000-0000-0000000000aa'}",
          kPrecondition, "NODE_UNFIT"),
      Alter(one + "expected_plan_version: -1", kInvalid, kInvalidRequest,
            "topics.partitions.expected_plan_version"),
      Alter(one + "expected_plan_version: 9223372036854775807", StatusCode::ABORTED,
            "PLAN_CHANGED"),
  };
}

std::vector<BadCall> VotersAndNodes() {
  const std::string entry = "topic: 'orders' partition: 0 voter {node_id: 1} ";
  const std::string change = "changes {" + entry + "} ";
  const std::string nine = "topic: 'orders' partition: 0 voter {node_id: 9}";
  return {
      Written("AddVoter", &Admin::AddVoter, "", kInvalid, kInvalidRequest, "topic"),
      Written("AddVoter", &Admin::AddVoter, "topic: 'orders'", kInvalid, kInvalidRequest,
              "partition"),
      Written("AddVoter", &Admin::AddVoter, "topic: 'orders' partition: 0", kInvalid,
              kInvalidRequest, "voter.node_id"),
      Written("AddVoter", &Admin::AddVoter, entry + change, kInvalid, kInvalidRequest, "changes"),
      Written("AddVoter", &Admin::AddVoter, entry + "timeout {seconds: -1}", kInvalid,
              kInvalidRequest, "timeout"),
      Written("AddVoter", &Admin::AddVoter, entry, StatusCode::ALREADY_EXISTS, "DUPLICATE_VOTER"),
      Written("AddVoter", &Admin::AddVoter, nine, kNotFound, "UNKNOWN_NODE"),
      Written("RemoveVoter", &Admin::RemoveVoter, change + change, kInvalid, kInvalidRequest,
              "changes"),
      Written("RemoveVoter", &Admin::RemoveVoter, nine, kNotFound, "VOTER_NOT_FOUND"),
      Written("DrainNode", &Admin::DrainNode, "", kInvalid, kInvalidRequest, "node_id"),
      Written("DrainNode", &Admin::DrainNode, "node_id: 1 reduce: true cancel: true", kInvalid,
              kInvalidRequest, "reduce"),
      Written("DrainNode", &Admin::DrainNode, "node_id: 9", kNotFound, "UNKNOWN_NODE"),
      Written("DrainNode", &Admin::DrainNode, "node_id: 1", kPrecondition, "NOT_ENOUGH_NODES"),
      Written("RemoveNode", &Admin::RemoveNode, "node_id: -1", kInvalid, kInvalidRequest,
              "node_id"),
      Written("RemoveNode", &Admin::RemoveNode, "node_id: 9", kNotFound, "UNKNOWN_NODE"),
      Written("RemoveNode", &Admin::RemoveNode, "node_id: 1", kPrecondition, "NODE_IN_USE"),
      Written("RemoveNode", &Admin::RemoveNode, "node_id: 1 lost: true", kPrecondition,
              "NODE_IN_USE"),
  };
}

std::vector<BadCall> Trims() {
  return {
      Written("TrimTopic", &Admin::TrimTopic, "", kInvalid, kInvalidRequest, "topics"),
      Written("TrimTopic", &Admin::TrimTopic, "topics {topic: 'orders'}", kInvalid, kInvalidRequest,
              "topics.partitions"),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: 'orders' partitions {before_offset: 1}}", kInvalid, kInvalidRequest,
              "partition"),
      Written("TrimTopic", &Admin::TrimTopic, "topics {topic: 'orders' partitions {partition: 0}}",
              kInvalid, kInvalidRequest, "before_offset"),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: 'orders' partitions {partition: 0 before_offset: -1}}", kInvalid,
              kInvalidRequest, "before_offset"),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: 'orders' partitions {partition: 2 before_offset: 1}}",
              StatusCode::NOT_FOUND, kUnknown),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: 'orders' partitions {partition: 0 before_offset: 1}}", kPrecondition,
              "WRONG_CLEANUP_POLICY"),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: 'orders' partitions {partition: 0 before_offset: 1 topic_id: 0}}",
              kPrecondition, "TOPIC_REPLACED"),
      Written("TrimTopic", &Admin::TrimTopic,
              "topics {topic: '__metadata' partitions {partition: 0 before_offset: 1}}",
              kPrecondition, "INTERNAL_TOPIC"),
  };
}

std::vector<BadCall> UpgradesAndRefills() {
  return {
      Written("UpgradeCluster", &Admin::UpgradeCluster, "", StatusCode::OK, ""),
      Written("UpgradeCluster", &Admin::UpgradeCluster, "format_level: 4294967295", kInvalid,
              kInvalidRequest, "format_level"),
      Written("RefillReplica", &Admin::RefillReplica, "topic: 'orders' node_id: 2", kInvalid,
              kInvalidRequest, "partition"),
      Written("RefillReplica", &Admin::RefillReplica, "topic: 'orders' partition: 2 node_id: 2",
              StatusCode::NOT_FOUND, kUnknown),
      Written("RefillReplica", &Admin::RefillReplica, "topic: 'orders' partition: 0", kInvalid,
              kInvalidRequest, "node_id"),
      Written("RefillReplica", &Admin::RefillReplica, "topic: 'orders' partition: 0 node_id: 9",
              kInvalid, kInvalidRequest, "node_id"),
      Written("RefillReplica", &Admin::RefillReplica,
              "topic: 'orders' partition: 0 node_id: 2 no_forward: true", kInvalid, kInvalidRequest,
              "node_id"),
      Written("RefillReplica", &Admin::RefillReplica, "topic: 'orders' partition: 0 node_id: 2",
              kPrecondition, "REFILL_REFUSED"),
  };
}

INSTANTIATE_TEST_SUITE_P(Rows, BadAdminCallTest,
                         AllRows<BadCall>({Names(), Creations(), Topics(), Quorums(), ProducerIds(),
                                           Metadata(), Settings(), Assignments(), VotersAndNodes(),
                                           Trims(), UpgradesAndRefills()}));

}  // namespace
}  // namespace quorum::integration
