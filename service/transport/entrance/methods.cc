#include "service/transport/entrance/methods.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "service/base/check.h"

namespace quorum::transport {
namespace {

// A request with one short name. Each client may keep such a call open, so the budget is small.
constexpr RequestBudget kName{size_t{16} << 10, false};
// A request whose lists are short. The largest one is a piece of an upload, with 1 MiB.
constexpr RequestBudget kPlain{size_t{4} << 20, false};
// A request with an entry for each of many partitions. An entry takes some 300 bytes.
constexpr RequestBudget kLists{size_t{64} << 20, false};
// As kLists, with records in the entries. Records are not parsed (log/wire_records.h).
constexpr RequestBudget kRecords{kLists.parsed_bytes_max, true};

constexpr Method kMethods[] = {
    {"/quorum.v1.LogService/Append", Audience::kTopicWriter, kRecords, Repeat::kIfMarked},
    {"/quorum.v1.LogService/AppendBatch", Audience::kTopicWriter, kRecords, Repeat::kIfMarked},
    {"/quorum.v1.LogService/AppendStream", Audience::kTopicWriter, kRecords, Repeat::kNever},
    {"/quorum.v1.LogService/Tail", Audience::kTopicReader, kPlain, Repeat::kAlways},
    {"/quorum.v1.LogService/Read", Audience::kTopicReader, kPlain, Repeat::kAlways},
    {"/quorum.v1.LogService/ListOffsets", Audience::kTopicUser, kLists, Repeat::kAlways},
    {"/quorum.v1.LogService/InitProducer", Audience::kTopicWriter, kPlain, Repeat::kNever},
    {"/quorum.v1.LogService/UploadSnapshot", Audience::kTopicOwner, kPlain, Repeat::kAlways},

    {"/quorum.v1.AdminService/CreateTopic", Audience::kTopicManager, kLists, Repeat::kNever},
    {"/quorum.v1.AdminService/DeleteTopic", Audience::kTopicManager, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/AlterTopic", Audience::kTopicManager, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/TrimTopic", Audience::kTopicManager, kLists, Repeat::kAlways},
    {"/quorum.v1.AdminService/ListTopics", Audience::kAnyUser, kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeTopic", Audience::kTopicUser, kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeQuorum", Audience::kTopicUser, kLists, Repeat::kAlways},
    {"/quorum.v1.AdminService/AlterQuorum", Audience::kOperator, kLists, Repeat::kIfMarked},
    {"/quorum.v1.AdminService/AddVoter", Audience::kOperator, kLists, Repeat::kIfMarked},
    {"/quorum.v1.AdminService/RemoveVoter", Audience::kOperator, kLists, Repeat::kIfMarked},
    {"/quorum.v1.AdminService/DrainNode", Audience::kOperator, kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/RemoveNode", Audience::kOperator, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/ElectLeader", Audience::kOperator, kLists, Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeCluster", Audience::kAnyUser, kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/UpgradeCluster", Audience::kOperator, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/RefillReplica", Audience::kOperator, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/AllocateProducerIds", Audience::kOperator, kPlain, Repeat::kAlways},

    {"/quorum.v1.VoterService/Vote", Audience::kNode, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/BeginQuorumEpoch", Audience::kNode, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/EndQuorumEpoch", Audience::kNode, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/UpdateVoter", Audience::kNode, kLists, Repeat::kAlways},

    // A repeated request ends its fetch session.
    {"/quorum.v1.ObserverService/Fetch", Audience::kNode, kLists, Repeat::kNever},
    {"/quorum.v1.ObserverService/FetchStream", Audience::kNode, kLists, Repeat::kNever},
    {"/quorum.v1.ObserverService/FetchSnapshot", Audience::kNode, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/Metadata", Audience::kAnyUser, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/DiscoverBrokers", Audience::kNode, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/RegisterBroker", Audience::kNode, kLists, Repeat::kAlways},

    {"/quorum.v1.NodeService/DescribeVoterMargin", Audience::kNode, kPlain, Repeat::kAlways},
    {"/quorum.v1.NodeService/ReportPlans", Audience::kNode, kPlain, Repeat::kAlways},

    {"/grpc.health.v1.Health/Check", Audience::kAnyUser, kName, Repeat::kAlways},
    {"/grpc.health.v1.Health/Watch", Audience::kAnyUser, kName, Repeat::kAlways},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Audience::kAnyUser, kName,
     Repeat::kAlways},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", Audience::kAnyUser, kName,
     Repeat::kAlways},
};

}  // namespace

const std::vector<Method>& AllMethods() {
  static const auto* const methods =
      new std::vector<Method>(std::begin(kMethods), std::end(kMethods));
  return *methods;
}

const Method& MethodAt(absl::string_view path) {
  const Method* const found =
      std::find_if(std::begin(kMethods), std::end(kMethods),
                   [path](const Method& method) { return path == method.path; });
  CHECK(found != std::end(kMethods)) << path << " has no row in methods.cc";
  return *found;
}

std::vector<std::string> ServiceNames() {
  std::set<std::string> names;
  for (const Method& method : kMethods) {
    const std::string path = method.path;
    names.insert(path.substr(1, path.rfind('/') - 1));
  }
  return std::vector<std::string>(names.begin(), names.end());
}

}  // namespace quorum::transport
