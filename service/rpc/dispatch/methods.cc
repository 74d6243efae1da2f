#include "service/rpc/dispatch/methods.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/match.h"
#include "base/check.h"

namespace quorum {
namespace {

// A request with one short name. Each client may keep such a call open, so the budget is small.
constexpr RequestBudget kName{size_t{16} << 10, false};
// A request whose lists are short. The largest one is a piece of an upload, with 1 MiB.
constexpr RequestBudget kPlain{size_t{4} << 20, false};
// A request with an entry for each of many partitions. An entry takes some 300 bytes.
constexpr RequestBudget kLists{size_t{64} << 20, false};
// As kLists, with records in the entries. Records are not parsed (write/wire_records.h).
constexpr RequestBudget kRecords{kLists.parsed_bytes_max, true};

// A field may be exempt for these reasons:
//   - An id of a topic, and the one in a resume token, is only compared with the id of the topic
//     that the request names. It never selects a topic.
//   - A page token is a place in a list that is filtered, or in the request itself.
//   - The names of headers belong to the records. The name of a group, and the token of a grant,
//     belong to the topic that the request or its stream names.
//   - A node, and an administrator, has every right on every topic.
constexpr Rights kAppend = Needs(Right::kWrite)
                               .On("topic")
                               .RaisedBy("producer.producer_id", Right::kFence)
                               .Exempting("topic_id records.headers.name text_records.headers.name")
                               .Unaudited();
constexpr Rights kAppendBatch =
    Needs(Right::kWrite)
        .OnEntries("topics.topic")
        .RaisedBy("topics.partitions.producer.producer_id", Right::kFence)
        .Exempting(
            "topics.topic_id topics.partitions.records.headers.name "
            "topics.partitions.text_records.headers.name")
        .Unaudited();
constexpr Rights kReading = Needs(Right::kRead).On("topic").Exempting("topic_id resume_token");
constexpr Rights kTailMany = Needs(Right::kRead)
                                 .On("add.tail.topic", Rights::Naming::kParts)
                                 .Exempting("add.tail.topic_id add.tail.resume_token")
                                 .SentBy("add.tail.forwarded_by");
constexpr Rights kInitProducer = Needs(Right::kWrite)
                                     .On("topic", Rights::Naming::kOptional)
                                     .RaisedBy("name", Right::kFence)
                                     .Exempting("topic_id");
constexpr Rights kUpload = Needs(Right::kFence)
                               .On("header.topic")
                               .RaisedBy("header.restore", Right::kManage)
                               .Exempting("header.topic_id")
                               .SentBy("header.forwarded_by");
constexpr Rights kKeyReading =
    Needs(Right::kRead).On("topic").ForKeys("key_kind").Exempting("topic_id");
constexpr Rights kListing = kKeyReading.ForKeys("prefix_kind").Exempting("topic_id page_token");
constexpr Rights kKeyWriting = Needs(Right::kWrite)
                                   .On("topic")
                                   .ForKeys("key_kind")
                                   .ReadingBy("if_version if_value if_binary_value if_absent")
                                   .Exempting("topic_id")
                                   .Unaudited();
constexpr Rights kTxn = kKeyWriting.ForKeys("puts.key_kind deletes.key_kind", "conditions.key_kind")
                            .ReadingBy(
                                "conditions.if_version conditions.if_value "
                                "conditions.if_binary_value conditions.if_absent");
constexpr Rights kCommit =
    kKeyWriting.On("txn.topic")
        .ForKeys("txn.puts.key_kind txn.deletes.key_kind", "txn.conditions.key_kind")
        .ReadingBy(
            "txn.conditions.if_version txn.conditions.if_value "
            "txn.conditions.if_binary_value txn.conditions.if_absent")
        .Exempting("txn.topic_id")
        .SentBy("txn.forwarded_by");
// Each operation is checked and metered by the row of its own method.
constexpr Rights kBatch = Needs(Right::kAnyGrant)
                              .Exempting(
                                  "operations.get.topic operations.get.topic_id "
                                  "operations.put.topic operations.put.topic_id "
                                  "operations.delete.topic operations.delete.topic_id "
                                  "operations.txn.topic operations.txn.topic_id "
                                  "operations.commit.txn.topic operations.commit.txn.topic_id")
                              .Unmetered()
                              .CheckedOnlyAtStart();
// A waiter can delay others, so it needs `write` and `read`, as an acquire does. It counts as a
// read, because waiters must not use up the quota of the holder's renewals.
constexpr Rights kAwaitTurn = kKeyReading.RaisedBy("topic", Right::kWrite).ReadingBy("topic");
// The steps of these two are inner calls (inner_calls.h), which have the rights and byte quotas of
// their own rows.
constexpr Rights kLock = kAwaitTurn.NoRateLimit();
constexpr Rights kConsume = Needs(Right::kRead)
                                .On("topic group", Rights::Naming::kOptional)
                                .Exempting("resume_token")
                                .NoRateLimit();
// A member whose appends use up its quota must not lose its partitions for lack of heartbeats.
constexpr Rights kLeading =
    Needs(Right::kFence)
        .On("join.topic")
        .Exempting("join.topic_id join.name join.claims.token release.partitions.token")
        .SentBy("join.forwarded_by")
        .NoRateLimit();
constexpr Rights kOwners = Needs(Right::kDescribe).On("topic").Exempting("topic_id name");
constexpr Rights kDescribing = Needs(Right::kDescribe).OnEntries("topics.topic");
constexpr Rights kManaging = Needs(Right::kManage).On("name").Exempting("topic_id");
constexpr Rights kTrim =
    Needs(Right::kManage).OnEntries("topics.topic").Exempting("topics.partitions.topic_id");
constexpr Rights kOperating = Needs(Right::kOperate);
constexpr Rights kAlterAccess = Needs(Right::kAdmin)
                                    .Exempting(
                                        "put_grants.topic delete_grants.topic put_tokens.name "
                                        "delete_tokens put_topic_quotas.topic delete_topic_quotas")
                                    .ChangingAccess()
                                    .Unmetered();
// Only here does an id select a topic. The handler filters those topics as it filters the list.
constexpr Rights kMetadata =
    Needs(Right::kDescribe).OnEntries("topics.name").Exempting("topics.topic_id all_topics");
constexpr Rights kOfNodes = Needs(Right::kNode).Exempting("topics.topic_id");
constexpr Rights kRegistration =
    Needs(Right::kNode).Exempting("recovery_report.partitions.topic_id");
constexpr Rights kPlanReport =
    Needs(Right::kNode)
        .Exempting("plans_finished.plans.topic_id stranded.topic_id lead.topic_id")
        .SentBy("node_id");
constexpr Rights kHealth = Needs(Right::kAnyGrant).CheckedOnlyAtStart().Unmetered();
constexpr Rights kReflection =
    Needs(Right::kAnyGrant).Exempting("file_by_filename").CheckedOnlyAtStart();

constexpr Method kMethods[] = {
    {"/quorum.v1.LogService/Append", kAppend, kRecords, Repeat::kIfMarked},
    {"/quorum.v1.LogService/AppendBatch", kAppendBatch, kRecords, Repeat::kIfMarked},
    {"/quorum.v1.LogService/AppendStream", kAppendBatch, kRecords, Repeat::kNever},
    {"/quorum.v1.LogService/Tail", kReading, kPlain, Repeat::kAlways},
    {"/quorum.v1.LogService/TailMany", kTailMany, kLists, Repeat::kNever},
    {"/quorum.v1.LogService/Consume", kConsume, kPlain, Repeat::kNever},
    {"/quorum.v1.LogService/Read", kReading, kPlain, Repeat::kAlways},
    {"/quorum.v1.LogService/Get", kKeyReading, kPlain, Repeat::kAlways},
    {"/quorum.v1.LogService/ListOffsets", kDescribing.Exempting("topics.topic_id"), kLists,
     Repeat::kAlways},
    {"/quorum.v1.LogService/InitProducer", kInitProducer, kPlain, Repeat::kNever},
    {"/quorum.v1.LogService/UploadSnapshot", kUpload, kPlain, Repeat::kAlways},

    {"/quorum.v1.KeyService/Get", kKeyReading, kPlain, Repeat::kAlways},
    {"/quorum.v1.KeyService/Put", kKeyWriting, kPlain, Repeat::kNever},
    {"/quorum.v1.KeyService/Delete", kKeyWriting, kPlain, Repeat::kNever},
    {"/quorum.v1.KeyService/Txn", kTxn, kPlain, Repeat::kNever},
    {"/quorum.v1.KeyService/Batch", kBatch, kPlain, Repeat::kNever},
    {"/quorum.v1.KeyService/Lock", kLock, kName, Repeat::kAlways},
    {"/quorum.v1.KeyService/List", kListing, kPlain, Repeat::kAlways},
    {"/quorum.v1.KeyService/Watch", kReading.ForKeys("keys"), kPlain, Repeat::kAlways},

    {"/quorum.v1.CommitService/Commit", kCommit, kPlain, Repeat::kIfMarked},

    {"/quorum.v1.HistoryService/History", kListing.ForKeys("keys"), kPlain, Repeat::kAlways},

    {"/quorum.v1.TurnService/AwaitTurn", kAwaitTurn, kName, Repeat::kAlways},

    {"/quorum.v1.LeadService/Lead", kLeading, kPlain, Repeat::kAlways},
    {"/quorum.v1.LeadService/DescribeOwners", kOwners, kName, Repeat::kAlways},
    {"/quorum.v1.LeadService/WatchOwners", kOwners, kName, Repeat::kAlways},

    {"/quorum.v1.AdminService/CreateTopic", kManaging.Exempting("replace_topic_id"), kLists,
     Repeat::kNever},
    {"/quorum.v1.AdminService/DeleteTopic", kManaging, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/AlterTopic", kManaging, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/TrimTopic", kTrim, kLists, Repeat::kAlways},
    {"/quorum.v1.AdminService/ListTopics", Needs(Right::kAnyGrant).Exempting("page_token"), kPlain,
     Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeTopic", Needs(Right::kDescribe).On("name"), kPlain,
     Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeQuorum", kDescribing.Exempting("page_token"), kLists,
     Repeat::kAlways},
    {"/quorum.v1.AdminService/AlterQuorum", kOperating.On("topics.topic"), kLists,
     Repeat::kIfMarked},
    {"/quorum.v1.AdminService/AddVoter", kOperating.On("topic changes.topic"), kLists,
     Repeat::kIfMarked},
    {"/quorum.v1.AdminService/RemoveVoter", kOperating.On("topic changes.topic"), kLists,
     Repeat::kIfMarked},
    {"/quorum.v1.AdminService/DrainNode", kOperating, kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/RemoveNode", kOperating, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/ElectLeader", kOperating.On("topics.topic"), kLists, Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeCluster", Needs(Right::kAnyGrant), kPlain, Repeat::kAlways},
    {"/quorum.v1.AdminService/UpgradeCluster", kOperating, kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/RefillReplica", kOperating.On("topic"), kPlain, Repeat::kNever},
    {"/quorum.v1.AdminService/AllocateProducerIds", kOperating, kPlain, Repeat::kAlways},
    // A second attempt would report a committed change as refused if that has revoked its caller.
    {"/quorum.v1.AdminService/AlterAccess", kAlterAccess, kPlain, Repeat::kIfMarked},
    {"/quorum.v1.AdminService/DescribeAccess", Needs(Right::kAdmin).Exempting("page_token"), kPlain,
     Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeCaller", Needs(Right::kNothing).Unmetered(), kName,
     Repeat::kAlways},
    {"/quorum.v1.AdminService/DescribeNode", Needs(Right::kObserve), kName, Repeat::kAlways},
    {"/quorum.v1.AdminService/SetStopNotice", kOperating, kName, Repeat::kAlways},

    {"/quorum.v1.VoterService/Vote", kOfNodes, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/BeginQuorumEpoch", kOfNodes, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/EndQuorumEpoch", kOfNodes, kLists, Repeat::kAlways},
    {"/quorum.v1.VoterService/UpdateVoter", kOfNodes, kLists, Repeat::kAlways},

    // A repeated request ends its fetch session.
    {"/quorum.v1.ObserverService/Fetch", kOfNodes, kLists, Repeat::kNever},
    {"/quorum.v1.ObserverService/FetchStream", kOfNodes, kLists, Repeat::kNever},
    {"/quorum.v1.ObserverService/FetchSnapshot", kOfNodes, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/Metadata", kMetadata, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/DiscoverBrokers", kOfNodes, kLists, Repeat::kAlways},
    {"/quorum.v1.ObserverService/RegisterBroker", kRegistration, kLists, Repeat::kAlways},

    {"/quorum.v1.NodeService/ExchangeBindings",
     Needs(Right::kNode).Exempting("name topics.topic topics.topic_id"), kLists, Repeat::kNever},
    {"/quorum.v1.NodeService/DescribeVoterMargin", Needs(Right::kNode), kPlain, Repeat::kAlways},
    {"/quorum.v1.NodeService/ReportPlans", kPlanReport, kPlain, Repeat::kAlways},
    // Each call on the stream is checked by its own row.
    {"/quorum.v1.NodeService/Forward", Needs(Right::kNode), kPlain, Repeat::kNever},

    {"/grpc.health.v1.Health/Check", kHealth, kName, Repeat::kAlways},
    {"/grpc.health.v1.Health/Watch", kHealth, kName, Repeat::kAlways},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", kReflection, kName,
     Repeat::kAlways},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", kReflection, kName,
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

// A new service for nodes must be named here.
bool IsForClients(absl::string_view service) {
  return absl::StartsWith(service, "quorum.v1.") && service != "quorum.v1.VoterService" &&
         service != "quorum.v1.ObserverService" && service != "quorum.v1.NodeService";
}

}  // namespace quorum
