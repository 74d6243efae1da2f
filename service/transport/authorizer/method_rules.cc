#include "service/transport/authorizer/method_rules.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/log/control_record.h"
#include "base/plant.h"
#include "quorum/v1/error.pb.h"

namespace quorum::transport {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using FieldPath = std::vector<const FieldDescriptor*>;

const google::protobuf::MethodDescriptor& DeclarationOf(const Method& method) {
  const auto* declared = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
      absl::StrReplaceAll(method.path + 1, {{"/", "."}}));
  CHECK(declared != nullptr) << "No schema has " << method.path;
  return *declared;
}

std::vector<FieldPath> ResolvePaths(const Descriptor& request, const char* paths) {
  std::vector<FieldPath> resolved;
  for (const absl::string_view text : absl::StrSplit(paths, ' ', absl::SkipEmpty())) {
    FieldPath& path = resolved.emplace_back();
    const Descriptor* type = &request;
    for (const absl::string_view name : absl::StrSplit(text, '.')) {
      path.push_back(type == nullptr ? nullptr : type->FindFieldByName(std::string(name)));
      CHECK(path.back() != nullptr) << request.full_name() << " has no field " << text;
      type = path.back()->message_type();
    }
    CHECK(!path.back()->is_repeated()) << text << " is a list";
  }
  return resolved;
}

// Calls `visit` with each message that the fields from `next` to `end` lead to.
template <typename Visit>
// NOLINTNEXTLINE(misc-no-recursion): the length of the path is the bound.
void VisitMessages(const Message& message, FieldPath::const_iterator next,
                   FieldPath::const_iterator end, const Visit& visit) {
  if (next == end) return visit(message);
  const FieldDescriptor* field = *next;
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field->is_repeated()) {
    for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
      VisitMessages(reflection.GetRepeatedMessage(message, field, i), next + 1, end, visit);
    }
  } else if (reflection.HasField(message, field)) {
    VisitMessages(reflection.GetMessage(message, field), next + 1, end, visit);
  }
}

// Calls `visit` with each message that holds the last field of the path. `message` holds the field
// at `level`. A field that can be absent is skipped if it is.
template <typename Visit>
void VisitHolders(const Message& message, const FieldPath& path, ptrdiff_t level,
                  const Visit& visit) {
  const FieldDescriptor* field = path.back();
  VisitMessages(message, path.begin() + level, path.end() - 1, [&](const Message& holder) {
    if (!field->has_presence() || holder.GetReflection()->HasField(holder, field)) visit(holder);
  });
}

bool IsRaised(const Message& message, const FieldPath& path, ptrdiff_t level) {
  if (path.empty()) return false;
  bool raised = false;
  const FieldDescriptor* field = path.back();
  VisitHolders(message, path, level, [&](const Message& holder) {
    const google::protobuf::Reflection& reflection = *holder.GetReflection();
    // A text or a truth value counts as present if it is not empty or false.
    const bool is_id = field->cpp_type() == FieldDescriptor::CPPTYPE_INT64;
    raised = raised || (is_id ? reflection.GetInt64(holder, field) >= kNamedProducerIds
                              : reflection.HasField(holder, field));
  });
  return raised;
}

const FieldDescriptor* FieldOf(const Message& message, const std::string& name) {
  return message.GetDescriptor()->FindFieldByName(name);
}

int SizeOfList(const Message& message, const FieldDescriptor* list) {
  return message.GetReflection()->FieldSize(message, list);
}

Message* EntryOfList(Message* message, const FieldDescriptor* list, int index) {
  return message->GetReflection()->MutableRepeatedMessage(message, list, index);
}

std::optional<uint32_t> TakePartition(Message* entry) {
  const FieldDescriptor* field = FieldOf(*entry, "partition");
  const google::protobuf::Reflection& reflection = *entry->GetReflection();
  if (!reflection.HasField(*entry, field)) return std::nullopt;
  const uint32_t partition = reflection.GetUInt32(*entry, field);
  reflection.ClearField(entry, field);
  return partition;
}

// Returns false if this kind of entry has no field for an error.
bool SetEntryError(const CallError& error, Message* entry) {
  const FieldDescriptor* field = FieldOf(*entry, "refused");
  if (field == nullptr) field = FieldOf(*entry, "error");
  if (field == nullptr) return false;
  if (field->enum_type() != nullptr) {
    entry->GetReflection()->SetEnumValue(entry, field, v1::ERROR_CODE_TOPIC_AUTHORIZATION_FAILED);
  } else {
    entry->GetReflection()->MutableMessage(entry, field)->CopyFrom(error.ToRpc());
  }
  return true;
}

}  // namespace

MethodRules::MethodRules(const Method& method)
    : method_(method),
      declared_(DeclarationOf(method)),
      is_for_clients_(IsForClients(declared_.service()->full_name())) {
  const Descriptor& request = *declared_.input_type();
  topics_ = ResolvePaths(request, rights().topics);
  for (Path& path : ResolvePaths(request, rights().raised_by)) raised_by_ = std::move(path);
  read_by_ = ResolvePaths(request, rights().read_by);
  keys_ = ResolveKeys(rights().keys);
  condition_keys_ = ResolveKeys(rights().condition_keys);
  const char* sender = rights().sender;
  if (request.FindFieldByName("forwarded_by") != nullptr) sender = "forwarded_by";
  if (request.FindFieldByName("envelope") != nullptr) sender = "envelope.from.node_id";
  senders_ = ResolvePaths(request, sender);
  if (rights().naming != Rights::Naming::kEntries) return;
  CHECK(topics_.size() == 1 && topics_[0].size() == 2 && topics_[0][0]->is_repeated()) << name();
  CHECK(raised_by_.empty() || (raised_by_.size() > 2 && raised_by_[1]->is_repeated())) << name();
}

std::vector<MethodRules::KeyPath> MethodRules::ResolveKeys(const char* paths) const {
  std::vector<KeyPath> resolved;
  for (const absl::string_view text : absl::StrSplit(paths, ' ', absl::SkipEmpty())) {
    KeyPath& path = resolved.emplace_back();
    const std::vector<std::string> names = absl::StrSplit(text, '.');
    const Descriptor* type = declared_.input_type();
    for (size_t i = 0; i + 1 < names.size() && type != nullptr; ++i) {
      path.holder.push_back(type->FindFieldByName(names[i]));
      type = path.holder.back() == nullptr ? nullptr : path.holder.back()->message_type();
    }
    path.oneof = type == nullptr ? nullptr : type->FindOneofByName(names.back());
    CHECK(path.oneof != nullptr) << name() << " has no oneof " << text;
  }
  return resolved;
}

std::vector<int32_t> MethodRules::SendersOf(const Message& request) const {
  std::vector<int32_t> senders;
  for (const Path& path : senders_) {
    VisitHolders(request, path, 0, [&](const Message& holder) {
      const int32_t node = holder.GetReflection()->GetInt32(holder, path.back());
      if (node != 0) senders.push_back(node);
    });
  }
  return senders;
}

std::vector<Need> MethodRules::NeedsOf(const Message& request) const {
  const Right right = IsRaised(request, raised_by_, 0) ? rights().raised : rights().right;
  std::vector<Need> needs;
  if (Planted(Plant::kBinaryPrefixIsUnchecked)) {
    const FieldDescriptor* prefix = FieldOf(request, "binary_prefix");
    if (prefix != nullptr && request.GetReflection()->HasField(request, prefix)) return needs;
  }
  const bool optional =
      rights().naming == Rights::Naming::kOptional || rights().right == Right::kOperate;
  for (const Path& path : topics_) {
    VisitHolders(request, path, 0, [&](const Message& holder) {
      std::string topic = holder.GetReflection()->GetString(holder, path.back());
      if (!topic.empty() || !optional) needs.push_back({right, std::move(topic)});
    });
  }
  if (needs.empty()) needs.push_back({right});
  const auto is_present = [&request](const Path& path) { return IsRaised(request, path, 0); };
  if (std::any_of(read_by_.begin(), read_by_.end(), is_present)) {
    needs.push_back({Right::kRead, needs.front().topic});
  }
  return needs;
}

std::vector<absl::string_view> MethodRules::KeysOf(const Message& request, Right right) const {
  const bool of_conditions = right == Right::kRead && !condition_keys_.empty() &&
                             !Planted(Plant::kConditionKeyIsUnchecked);
  std::vector<absl::string_view> keys;
  for (const KeyPath& path : of_conditions ? condition_keys_ : keys_) {
    VisitMessages(request, path.holder.begin(), path.holder.end(), [&](const Message& holder) {
      const google::protobuf::Reflection& reflection = *holder.GetReflection();
      if (const FieldDescriptor* field = reflection.GetOneofFieldDescriptor(holder, path.oneof)) {
        std::string copy;
        const std::string& key = reflection.GetStringReference(holder, field, &copy);
        CHECK(&key != &copy) << field->full_name() << " is not stored as a string";
        keys.emplace_back(key);
      } else if (!of_conditions) {
        keys.emplace_back();
      }
    });
  }
  return keys;
}

std::vector<DeniedEntry> MethodRules::ClearDenied(
    Message* request, const std::function<bool(const Need&)>& allows) const {
  const FieldDescriptor* list = topics_[0][0];
  const FieldDescriptor* name = topics_[0][1];
  std::vector<DeniedEntry> denied;
  for (int i = 0; i < SizeOfList(*request, list); ++i) {
    Message* entry = EntryOfList(request, list, i);
    const google::protobuf::Reflection& reflection = *entry->GetReflection();
    if (name->has_presence() && !reflection.HasField(*entry, name)) continue;
    Need need{rights().right, reflection.GetString(*entry, name)};
    if (!allows(need)) {
      reflection.SetString(entry, name, std::string());
      denied.push_back({std::move(need), i});
      continue;
    }
    need.right = rights().raised;
    if (!IsRaised(*entry, raised_by_, 1) || allows(need)) continue;
    for (int j = 0; j < SizeOfList(*entry, raised_by_[1]); ++j) {
      Message* partition = EntryOfList(entry, raised_by_[1], j);
      if (!IsRaised(*partition, raised_by_, 2)) continue;
      denied.push_back({need, i, j, TakePartition(partition)});
    }
  }
  return denied;
}

void MethodRules::WriteDenial(const DeniedEntry& denied, const CallError& error,
                              Message* response) const {
  int index = denied.topic_index;
  // A page holds only some entries of the request.
  if (const FieldDescriptor* first = FieldOf(*response, "first_topic_index")) {
    index -= static_cast<int>(response->GetReflection()->GetUInt32(*response, first));
  }
  const FieldDescriptor* list = FieldOf(*response, "topics");
  if (index < 0 || index >= SizeOfList(*response, list)) return;
  Message* topic = EntryOfList(response, list, index);
  const FieldDescriptor* partitions = FieldOf(*topic, "partitions");
  if (denied.partition_index.has_value()) {
    Message* entry = EntryOfList(topic, partitions, *denied.partition_index);
    if (denied.partition.has_value()) {
      entry->GetReflection()->SetUInt32(entry, FieldOf(*entry, "partition"), *denied.partition);
    }
    SetEntryError(error, entry);
    return;
  }
  const FieldDescriptor* name = FieldOf(*topic, std::string(topics_[0][1]->name()));
  // Metadata with `all_topics` does not answer the entries of its request.
  if (topic->GetReflection()->HasField(*topic, name)) return;
  topic->GetReflection()->SetString(topic, name, denied.need.topic.value_or(""));
  if (SetEntryError(error, topic)) return;
  for (int j = 0; j < SizeOfList(*topic, partitions); ++j) {
    SetEntryError(error, EntryOfList(topic, partitions, j));
  }
}

std::unique_ptr<Message> MethodRules::ParseBatchResponse(const grpc::ByteBuffer& wire) const {
  const Descriptor* type = declared_.output_type();
  grpc::Slice bytes;
  if (type->FindFieldByName("topics") == nullptr || !wire.DumpToSingleSlice(&bytes).ok()) {
    return nullptr;
  }
  std::unique_ptr<Message> response(
      google::protobuf::MessageFactory::generated_factory()->GetPrototype(type)->New());
  if (!response->ParseFromArray(bytes.begin(), static_cast<int>(bytes.size()))) return nullptr;
  return response;
}

}  // namespace quorum::transport
