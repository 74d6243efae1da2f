// The table of methods against the schemas, and the count before parsing against protobuf's own
// count after it. tests/integration/log/entrance_test.py checks that each method has a handler.

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/message.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "grpc/health/v1/health.pb.h"
#include "grpc/reflection/v1/reflection.pb.h"
#include "grpc/reflection/v1alpha/reflection.pb.h"
#include "quorum/v1/admin.pb.h"
#include "quorum/v1/every_schema.h"
#include "quorum/v1/key.pb.h"
#include "quorum/v1/log.pb.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/dispatch/parsed_size.h"
#include "service/rpc/dispatch/request_parser.h"
#include "service/shard/api/shard_config.h"

namespace quorum {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::MethodDescriptor;

constexpr size_t kLeastMemory = size_t{64} << 20;

std::vector<const MethodDescriptor*> DeclaredMethods() {
  std::vector<const MethodDescriptor*> methods;
  std::vector<const google::protobuf::FileDescriptor*> files = v1::SchemasWithServices();
  files.insert(files.end(),
               {grpc::health::v1::HealthCheckRequest::descriptor()->file(),
                grpc::reflection::v1::ServerReflectionRequest::descriptor()->file(),
                grpc::reflection::v1alpha::ServerReflectionRequest::descriptor()->file()});
  for (const google::protobuf::FileDescriptor* file : files) {
    for (int i = 0; i < file->service_count(); ++i) {
      const google::protobuf::ServiceDescriptor* service = file->service(i);
      for (int j = 0; j < service->method_count(); ++j) methods.push_back(service->method(j));
    }
  }
  return methods;
}

std::string Varint(size_t value) {
  std::string bytes;
  for (; value >= 0x80; value >>= 7) bytes.push_back(static_cast<char>(value | 0x80));
  bytes.push_back(static_cast<char>(value));
  return bytes;
}

std::string Delimited(int number, const std::string& content) {
  return Varint(static_cast<size_t>(number) * 8 + 2) + Varint(content.size()) + content;
}

std::string Times(size_t count, const std::string& bytes) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += bytes;
  return all;
}

// Returns one message for each place in `type` that can hold `count` short elements.
std::vector<std::string> LongMessages(const Descriptor& type, size_t count) {
  constexpr int kUnknown = 1'000;
  std::vector<std::string> messages = {Times(count, Delimited(kUnknown, "")),
                                       Times(count, Varint(kUnknown * 8) + Varint(0))};
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    if (field.is_map()) {
      std::string& entries = messages.emplace_back();
      for (size_t key = 0; key < count; ++key) {
        entries += Delimited(field.number(), Delimited(1, absl::StrCat(key)));
      }
      continue;
    }
    if (field.is_packable()) {
      messages.push_back(Delimited(field.number(), std::string(8 * count, '\0')));
    } else if (field.is_repeated()) {
      messages.push_back(Times(count, Delimited(field.number(), "")));
    }
    if (field.message_type() == nullptr) continue;
    for (const std::string& inner : LongMessages(*field.message_type(), count)) {
      messages.push_back(Delimited(field.number(), inner));
    }
  }
  return messages;
}

template <typename Request>
std::optional<CallError> ParseAt(const char* path, const std::string& wire) {
  Request request;
  return RequestParser(MethodAt(path), *Request::descriptor(), kLeastMemory).Parse(wire, &request);
}

TEST(MethodsTest, EachMethodOfTheSchemasHasOneRow) {
  std::multiset<std::string> declared;
  for (const MethodDescriptor* method : DeclaredMethods()) {
    declared.insert(absl::StrCat("/", method->service()->full_name(), "/", method->name()));
  }
  std::multiset<std::string> rows;
  for (const Method& method : AllMethods()) rows.insert(method.path);
  EXPECT_EQ(rows, declared);
}

// Adds the paths of the fields that may name a topic. A message stands for its fields.
void AddNamingFields(const Descriptor& type, const std::string& prefix,
                     std::set<std::string>* paths) {
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    const std::string name(field.name());
    const bool naming = absl::StrContains(name, "topic") || absl::StrContains(name, "name") ||
                        absl::StrContains(name, "token") || name == "group";
    const size_t before = paths->size();
    if (field.message_type() != nullptr) {
      AddNamingFields(*field.message_type(), prefix + name + ".", paths);
    }
    if (naming && paths->size() == before) paths->insert(prefix + name);
  }
}

// Returns what the table lacks for the services of a file, and the excuses that fit no field.
std::vector<std::string> FindGaps(const google::protobuf::FileDescriptor& file) {
  std::vector<std::string> gaps;
  for (int i = 0; i < file.service_count(); ++i) {
    for (int j = 0; j < file.service(i)->method_count(); ++j) {
      const MethodDescriptor& method = *file.service(i)->method(j);
      const std::string path = absl::StrCat("/", file.service(i)->full_name(), "/", method.name());
      const auto row = std::find_if(AllMethods().begin(), AllMethods().end(),
                                    [&path](const Method& one) { return path == one.path; });
      if (row == AllMethods().end()) {
        gaps.push_back(absl::StrCat(method.name(), " has no row"));
        continue;
      }
      std::set<std::string> fields;
      AddNamingFields(*method.input_type(), "", &fields);
      const std::string covered = absl::StrCat(row->rights.topics, " ", row->rights.exempt);
      for (const absl::string_view field : absl::StrSplit(covered, ' ', absl::SkipEmpty())) {
        if (fields.erase(std::string(field)) == 0) gaps.push_back(absl::StrCat("stale: ", field));
      }
      fields.erase(row->rights.raised_by);
      for (const std::string& field : fields)
        gaps.push_back(absl::StrCat(method.name(), " ", field));
    }
  }
  return gaps;
}

// The gaps after `plant` has changed a copy of log.proto.
std::vector<std::string> FindGapsWith(void (*plant)(google::protobuf::FileDescriptorProto*)) {
  google::protobuf::FileDescriptorProto copy;
  v1::AppendRequest::descriptor()->file()->CopyTo(&copy);
  plant(&copy);
  google::protobuf::DescriptorPoolDatabase generated(
      *google::protobuf::DescriptorPool::generated_pool());
  google::protobuf::SimpleDescriptorDatabase planted;
  planted.Add(copy);
  google::protobuf::MergedDescriptorDatabase both(&planted, &generated);
  const google::protobuf::DescriptorPool pool(&both);
  return FindGaps(*pool.FindFileByName(copy.name()));
}

TEST(MethodsTest, EachFieldThatMayNameATopicIsCheckedOrExcused) {
  for (const std::string& name : ServiceNames()) {
    const auto* service =
        google::protobuf::DescriptorPool::generated_pool()->FindServiceByName(name);
    ASSERT_NE(service, nullptr) << name;
    EXPECT_EQ(FindGaps(*service->file()), std::vector<std::string>());
  }
}

TEST(MethodsTest, APlantedMethodIsFound) {
  const auto gaps = FindGapsWith([](google::protobuf::FileDescriptorProto* file) {
    google::protobuf::MethodDescriptorProto* method = file->mutable_service(0)->add_method();
    *method = file->service(0).method(0);
    method->set_name("Planted");
  });
  EXPECT_EQ(gaps, std::vector<std::string>{"Planted has no row"});
}

TEST(MethodsTest, APlantedFieldIsFoundInEachRequestThatHoldsIt) {
  const auto gaps = FindGapsWith([](google::protobuf::FileDescriptorProto* file) {
    for (google::protobuf::DescriptorProto& message : *file->mutable_message_type()) {
      if (message.name() != "ProducerStamp") continue;
      google::protobuf::FieldDescriptorProto* field = message.add_field();
      field->set_name("copy_topic");
      field->set_number(999);
      field->set_type(google::protobuf::FieldDescriptorProto::TYPE_STRING);
    }
  });
  EXPECT_EQ(gaps, (std::vector<std::string>{"Append producer.copy_topic",
                                            "AppendBatch topics.partitions.producer.copy_topic",
                                            "AppendStream topics.partitions.producer.copy_topic",
                                            "UploadSnapshot header.producer.copy_topic"}));
}

// The fields of a tenant's requests that lead to no other key. A page token of List stays within
// its prefix, and one of History names no byte (service/frontend/keys/snapshot_marks.h). Only a
// node may send a tenant's `producer`.
constexpr char kFieldsWithoutKeys[] =
    "binary binary_value cluster_id committed_epoch committed_offset forwarded_by holder if_absent "
    "if_binary_value if_owner if_value if_version keys_only min_offset no_forward nonce page_size "
    "page_token partition partition_count producer progress_interval release resume_token retry "
    "since "
    "stale_ok ticket timeout topic topic_id ttl turn until value wait waited";

// Adds the fields below `path` that the row does not check, and that the list above lacks.
void AddUndecidedFields(const Descriptor& type, const std::string& path, const Rights& rights,
                        std::vector<std::string>* found) {
  const auto has = [](const std::string& list, const std::string& word) {
    return absl::StrContains(" " + list + " ", " " + word + " ");
  };
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    const std::string name(field.name());
    const auto* oneof = field.real_containing_oneof();
    const bool is_checked = oneof != nullptr &&
                            has(absl::StrCat(rights.keys, " ", rights.condition_keys),
                                absl::StrCat(path, oneof->name())) &&
                            has("key binary_key prefix binary_prefix", name);
    if (is_checked || has(kFieldsWithoutKeys, name)) continue;
    if (field.message_type() == nullptr) {
      found->push_back(path + name);
    } else {
      AddUndecidedFields(*field.message_type(), path + name + ".", rights, found);
    }
  }
}

TEST(MethodsTest, EachFieldThatATenantMaySendIsCheckedOrExcused) {
  std::vector<std::string> open;
  for (const MethodDescriptor* method : DeclaredMethods()) {
    const std::string path = absl::StrCat("/", method->service()->full_name(), "/", method->name());
    const auto row = std::find_if(AllMethods().begin(), AllMethods().end(),
                                  [&path](const Method& one) { return path == one.path; });
    if (row == AllMethods().end() || *row->rights.keys == '\0') continue;
    open.emplace_back(method->name());
    std::vector<std::string> undecided;
    AddUndecidedFields(*method->input_type(), "", row->rights, &undecided);
    EXPECT_EQ(undecided, std::vector<std::string>()) << path;
  }
  std::sort(open.begin(), open.end());
  EXPECT_EQ(open, (std::vector<std::string>{"AwaitTurn", "Commit", "Delete", "Get", "Get",
                                            "History", "List", "Lock", "Put", "Txn", "Watch"}));
}

TEST(MethodsTest, APlantedKeyFieldIsFound) {
  google::protobuf::FileDescriptorProto file;
  v1::TxnRequest::descriptor()->file()->CopyTo(&file);
  const auto plant = [](google::protobuf::DescriptorProto* message, const char* name) {
    google::protobuf::FieldDescriptorProto* field = message->add_field();
    field->set_name(name);
    field->set_number(999);
    field->set_type(google::protobuf::FieldDescriptorProto::TYPE_BYTES);
  };
  google::protobuf::DescriptorProto& txn =
      *file.mutable_message_type(v1::TxnRequest::descriptor()->index());
  plant(&txn, "key");
  plant(txn.mutable_nested_type(v1::TxnRequest::Delete::descriptor()->index()), "range_end");
  google::protobuf::DescriptorPool pool;
  for (const auto* needed :
       {google::protobuf::Any::descriptor(), google::protobuf::Duration::descriptor(),
        google::protobuf::Timestamp::descriptor()}) {
    google::protobuf::FileDescriptorProto copy;
    needed->file()->CopyTo(&copy);
    ASSERT_NE(pool.BuildFile(copy), nullptr);
  }
  ASSERT_NE(pool.BuildFile(file), nullptr);
  std::vector<std::string> undecided;
  AddUndecidedFields(*pool.FindMessageTypeByName("quorum.v1.TxnRequest"), "",
                     MethodAt("/quorum.v1.KeyService/Txn").rights, &undecided);
  EXPECT_EQ(undecided, (std::vector<std::string>{"deletes.range_end", "key"}));
}

TEST(MethodsTest, OnlyMethodsForNodesTakeAnEnvelope) {
  for (const MethodDescriptor* method : DeclaredMethods()) {
    if (method->input_type()->FindFieldByName("envelope") == nullptr) continue;
    // Clients call Metadata too, and name only the cluster in its envelope.
    if (method->name() == "Metadata") continue;
    const std::string path = absl::StrCat("/", method->service()->full_name(), "/", method->name());
    EXPECT_TRUE(MethodAt(path).rights.right == Right::kNode) << path;
  }
}

// The controller judges the caller again, so a second attempt could be refused because of the
// first.
TEST(MethodsTest, AChangeOfTheAccessIsNotRepeatedAfterAnUnknownOutcome) {
  EXPECT_EQ(MethodAt("/quorum.v1.AdminService/AlterAccess").repeat, Repeat::kIfMarked);
}

TEST(MethodsDeathTest, AMethodWithoutARowEndsTheProcess) {
  EXPECT_DEATH((void)MethodAt("/quorum.v1.LogService/Other"), "has no row");
}

TEST(ParsedSizeTest, TheEstimateCoversEachListOfEachRequest) {
  for (const MethodDescriptor* method : DeclaredMethods()) {
    const Descriptor& type = *method->input_type();
    const ParsedSize size(type);
    for (const std::string& wire : LongMessages(type, 1'025)) {
      const std::unique_ptr<google::protobuf::Message> parsed(
          google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type)->New());
      ASSERT_TRUE(parsed->ParseFromString(wire)) << type.full_name();
      const std::optional<ParsedSize::Estimate> estimate = size.Of(wire, kLeastMemory);
      ASSERT_TRUE(estimate.has_value()) << type.full_name();
      EXPECT_GE(estimate->bytes, parsed->SpaceUsedLong()) << type.full_name();
      EXPECT_LE(estimate->bytes, 10 * parsed->SpaceUsedLong()) << type.full_name();
    }
  }
}

TEST(RequestParserTest, ALongListIsRefusedByItsName) {
  const auto error = ParseAt<v1::VoteRequest>("/quorum.v1.VoterService/Vote",
                                              Delimited(2, Times(1'000'000, Delimited(2, ""))));
  ASSERT_TRUE(error.has_value());
  EXPECT_EQ(error->reason(), v1::ERROR_REASON_INVALID_REQUEST);
  EXPECT_TRUE(IsRefused(error->ToRpc()));
  EXPECT_NE(error->ToRpc().message().find("topics is too long"), std::string::npos);
}

TEST(RequestParserTest, ANameCountsForEachEntryNextToIt) {
  const auto with_name_of = [](size_t bytes) {
    const std::string topic =
        Delimited(1, std::string(bytes, 'n')) + Times(20'000, Delimited(2, Varint(8) + Varint(1)));
    return ParseAt<v1::ElectLeaderRequest>("/quorum.v1.AdminService/ElectLeader",
                                           Delimited(1, topic));
  };
  EXPECT_FALSE(with_name_of(249).has_value());
  EXPECT_TRUE(with_name_of(100'000).has_value());
}

// A follower would send a refused Fetch again and again.
TEST(RequestParserTest, TheLargestFetchFitsTheLeastMemory) {
  v1::FetchRequest request;
  for (size_t i = 0; i < shard::ShardConfig().fetch_entries_max; ++i) {
    v1::FetchRequest::Partition* entry = request.add_topics()->add_partitions();
    entry->mutable_loading_snapshot();
    entry->mutable_log_digest()->set_digest(1);
    entry->mutable_held_image()->set_digest(std::string(32, 'd'));
    for (int32_t node = 1; node <= 15; ++node) entry->add_reached_by(node);
  }
  const std::string wire = request.SerializeAsString();
  EXPECT_FALSE(ParseAt<v1::FetchRequest>("/quorum.v1.ObserverService/Fetch", wire).has_value());
}

TEST(RequestParserTest, UnknownFieldsOfEachTypeAreAccepted) {
  const std::string group = Varint(90 * 8 + 3) + Delimited(1, "x") + Varint(90 * 8 + 4);
  const std::string fixed = Varint(91 * 8 + 1) + "12345678" + Varint(92 * 8 + 5) + "1234";
  EXPECT_FALSE(ParseAt<v1::TailRequest>("/quorum.v1.LogService/Tail", group + fixed).has_value());
}

TEST(RequestParserTest, EachCutOfARequestIsJudgedAsProtobufJudgesIt) {
  v1::AlterQuorumRequest request;
  request.set_cluster_id("cluster");
  request.add_topics()->add_partitions()->add_target_replicas()->set_node_id(-1);
  const std::string wire = request.SerializeAsString();
  for (size_t size = 0; size <= wire.size(); ++size) {
    const std::string cut = wire.substr(0, size);
    const auto error = ParseAt<v1::AlterQuorumRequest>("/quorum.v1.AdminService/AlterQuorum", cut);
    EXPECT_EQ(error.has_value(), !request.ParseFromString(cut)) << size;
  }
}

}  // namespace
}  // namespace quorum
