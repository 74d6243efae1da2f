#include "service/controller/catalog/catalog_records.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/access/entries.h"
#include "base/access/role.h"
#include "base/cluster/founding_number.h"
#include "base/cluster/key_message.h"
#include "base/digest.h"
#include "base/generation.h"
#include "quorum/storage/v1/storage.pb.h"

namespace quorum::controller {
namespace {

namespace wire = ::quorum::storage::v1;

constexpr uint32_t kVersion = 1;
constexpr char kTopicPrefix[] = "topic/";
constexpr char kBrokerPrefix[] = "broker/";
constexpr char kDrainPrefix[] = "drain/";
constexpr char kGrantPrefix[] = "grant/";
constexpr char kTokenPrefix[] = "token/";
constexpr char kQuotaPrefix[] = "quota/";
constexpr char kTopicQuotaPrefix[] = "topic-quota/";

constexpr std::pair<CleanupPolicy::Kind, wire::TopicSettings::Policy> kPolicies[] = {
    {CleanupPolicy::Kind::kNone, wire::TopicSettings::POLICY_UNSPECIFIED},
    {CleanupPolicy::Kind::kDelete, wire::TopicSettings::POLICY_DELETE},
    {CleanupPolicy::Kind::kCompact, wire::TopicSettings::POLICY_COMPACT},
    {CleanupPolicy::Kind::kSnapshot, wire::TopicSettings::POLICY_SNAPSHOT},
};

std::string PartitionKey(PartitionId partition) {
  return absl::StrCat("partition/", partition.topic.value(), "/", partition.index);
}

std::string TopicKey(TopicId topic) { return absl::StrCat(kTopicPrefix, topic.value()); }

std::string Fill(const Broker& broker, wire::CatalogRecord* record) {
  wire::BrokerRegistration* message = record->mutable_broker_registration();
  StoreKey(broker.key, message);
  message->set_incarnation(broker.incarnation.value());
  for (const NodeEndpoint& endpoint : broker.endpoints) {
    ::quorum::v1::Endpoint* added = message->add_endpoints();
    added->set_listener(endpoint.listener);
    added->set_address(endpoint.address);
  }
  message->set_software_version(broker.software_version);
  message->set_format_level(broker.format_level);
  message->set_rack(broker.rack);
  return absl::StrCat(kBrokerPrefix, broker.key.id.value());
}

std::string Fill(const NodeRemoval& removal, wire::CatalogRecord*) {
  return absl::StrCat(kBrokerPrefix, removal.node.value());
}

std::string Fill(const NodeDrain& drain, wire::CatalogRecord* record) {
  if (drain.draining) {
    record->mutable_drain()->set_node_id(drain.node.value());
    record->mutable_drain()->set_reduce(drain.reduce);
  }
  return absl::StrCat(kDrainPrefix, drain.node.value());
}

void Fill(const PastStart& start, wire::StoredStart* message) {
  message->set_number(start.id.number.value());
  message->set_nonce(start.id.nonce);
  message->set_write(start.last_write);
}

std::string Fill(const Directory& directory, wire::CatalogRecord* record) {
  wire::DirectoryRecord* message = record->mutable_directory();
  StoreKey(ReplicaKey{directory.node, directory.id}, message);
  for (const PastStart& start : directory.accepted.past) Fill(start, message->add_starts());
  if (directory.has_registered()) {
    Fill(PastStart{directory.accepted.present}, message->add_starts());
  }
  for (const StartId& start : directory.refused) Fill(PastStart{start}, message->add_refused());
  if (const std::optional<Retirement>& retired = directory.retired; retired.has_value()) {
    message->mutable_retired()->set_time_ms(retired->time_ms);
    if (retired->successor.has_value()) {
      message->mutable_retired()->set_successor_directory_id(retired->successor->ToBytes());
    }
  }
  return absl::StrCat("directory/", directory.id.ToString());
}

std::string Fill(const NodeIdFloor& floor, wire::CatalogRecord* record) {
  record->mutable_node_id_floor()->set_node_id(floor.node.value());
  return "node-id-floor";
}

void Fill(const CleanupPolicy& policy, wire::TopicSettings* message) {
  for (const auto& [kind, stored] : kPolicies) {
    if (kind == policy.kind) message->set_policy(stored);
  }
  if (policy.retention_ms.has_value()) message->set_retention_ms(*policy.retention_ms);
  if (policy.retention_bytes.has_value()) message->set_retention_bytes(*policy.retention_bytes);
  message->set_segment_bytes(policy.segment_bytes);
  if (policy.compaction_lag_ms.has_value()) {
    message->set_compaction_lag_ms(*policy.compaction_lag_ms);
  }
  message->set_hashes_keys(policy.hashes_keys());
  message->set_hashes_first_component(policy.partitioner == KeyPartitioner::kPrefix);
  message->set_deletion_protection(policy.deletion_protection);
  message->set_leases_keys(policy.leases_keys);
  if (policy.tenant_bytes.has_value()) message->set_tenant_bytes(*policy.tenant_bytes);
  message->set_history_ms(policy.history_ms);
  if (policy.history_bytes != kHistoryBytesDefault)
    message->set_history_bytes(policy.history_bytes);
  if (policy.lead != LeadSettings()) {
    message->mutable_lead()->set_timeout_ms(policy.lead.timeout_ms);
    message->mutable_lead()->set_grace_ms(policy.lead.grace_ms);
    message->mutable_lead()->set_standbys(policy.lead.standbys);
  }
}

std::string Fill(const Topic& topic, wire::CatalogRecord* record) {
  wire::TopicRecord* message = record->mutable_topic();
  message->set_topic_id(topic.id.value());
  message->set_name(topic.name);
  message->set_partition_count(topic.partition_count);
  message->set_replica_count(topic.replica_count);
  if (topic.policy != CleanupPolicy()) Fill(topic.policy, message->mutable_settings());
  if (topic.replaces.has_value()) message->set_replaces_topic_id(topic.replaces->value());
  message->set_backup_digest(topic.backup_digest);
  return TopicKey(topic.id);
}

std::string Fill(const PartitionPlan& plan, wire::CatalogRecord* record) {
  wire::PartitionRecord* message = record->mutable_partition();
  message->set_topic_id(plan.id.topic.value());
  message->set_index(plan.id.index);
  for (const ReplicaKey& key : plan.assignment) StoreKey(key, message->add_assignment());
  message->set_state(plan.life == PartitionLife::kCreating ? wire::PartitionRecord::STATE_CREATING
                                                           : wire::PartitionRecord::STATE_CREATED);
  message->set_created_at(plan.created_at.value());
  if (plan.origin.has_value()) {
    message->set_origin_offset(plan.origin->offset.value());
    message->set_origin_epoch(plan.origin->epoch.value());
  }
  message->set_after_epoch(plan.after_epoch.value());
  message->set_plan_version(plan.version.value());
  for (const ReplicaKey& key : plan.leaving) StoreKey(key, message->add_leaving());
  message->set_move(static_cast<wire::PartitionRecord::Move>(plan.reason));
  message->set_pinned(plan.pinned);
  message->set_recovered_epoch(plan.recovered_in.value());
  return PartitionKey(plan.id);
}

std::string Fill(const TopicDeletion& deletion, wire::CatalogRecord* record) {
  if (deletion.name.empty()) return TopicKey(deletion.id);
  wire::TopicDeletion* message = record->mutable_topic_deletion();
  message->set_topic_id(deletion.id.value());
  message->set_name(deletion.name);
  return TopicKey(deletion.id);
}

std::string Fill(const NextIds& next, wire::CatalogRecord* record) {
  record->mutable_next_id()->set_topic_id(next.topic.value());
  record->mutable_next_id()->set_producer_id(next.producer);
  return "next-id";
}

std::string Fill(const ClusterLevel& level, wire::CatalogRecord* record) {
  record->mutable_format_level()->set_level(level.level);
  return "format-level";
}

std::string Fill(const FoundingMark& mark, wire::CatalogRecord* record) {
  record->mutable_founding()->set_number(mark.number);
  return "founding";
}

std::string Fill(const CatalogRecovery& recovery, wire::CatalogRecord* record) {
  wire::CatalogRecovery* message = record->mutable_recovery();
  message->set_generation(recovery.generation);
  message->set_unknown_topic_begin(recovery.unknown_begin.value());
  message->set_unknown_topic_end(recovery.unknown_end.value());
  return absl::StrCat("recovery/", recovery.generation);
}

std::string Fill(const FoundTopic& found, wire::CatalogRecord* record) {
  record->mutable_found_topic()->set_topic_id(found.id.value());
  return absl::StrCat("found-topic/", found.id.value());
}

// A tombstone has only its key, which is split at slashes. So only the principal, which comes last,
// keeps its own.
std::string Fill(const access::AclEntry& grant, wire::CatalogRecord* record) {
  wire::GrantRecord* message = record->mutable_grant();
  message->set_principal(grant.principal);
  message->set_role(access::NameOf(grant.role));
  message->set_topic(grant.topic);
  const std::string topic = absl::StrReplaceAll(grant.topic, {{"%", "%25"}, {"/", "%2F"}});
  return absl::StrCat(kGrantPrefix, message->role(), "/", topic, "/", grant.principal);
}

std::string Fill(const access::Token& token, wire::CatalogRecord* record) {
  wire::TokenRecord* message = record->mutable_token();
  message->set_name(token.name);
  message->set_sha256(std::string(token.digest.bytes()));
  if (token.expires_ms.has_value()) message->set_expires_ms(*token.expires_ms);
  return absl::StrCat(kTokenPrefix, token.name);
}

std::string Fill(const access::Quota& quota, wire::CatalogRecord* record) {
  wire::QuotaRecord* message = record->mutable_quota();
  message->set_principal(quota.principal);
  if (quota.write_bytes_per_second.has_value()) {
    message->set_write_bytes_per_second(*quota.write_bytes_per_second);
  }
  if (quota.read_bytes_per_second.has_value()) {
    message->set_read_bytes_per_second(*quota.read_bytes_per_second);
  }
  if (quota.calls_max.has_value()) message->set_calls_max(*quota.calls_max);
  return absl::StrCat(kQuotaPrefix, quota.principal);
}

std::string Fill(const access::TopicQuota& quota, wire::CatalogRecord* record) {
  record->mutable_topic_quota()->set_topic(quota.topic);
  record->mutable_topic_quota()->set_partitions_max(quota.partitions_max);
  return absl::StrCat(kTopicQuotaPrefix, quota.topic);
}

// A tombstone leaves the message as it is.
std::string Fill(const AccessRecord& record, wire::CatalogRecord* message) {
  wire::CatalogRecord unused;
  wire::CatalogRecord* into = record.removed ? &unused : message;
  return std::visit([into](const auto& entry) { return Fill(entry, into); }, record.entry);
}

std::string Fill(const AccessFounded&, wire::CatalogRecord* record) {
  record->mutable_access_founded();
  return "access-founded";
}

absl::Status InvalidKey() {
  return absl::DataLossError("it names a replica with an invalid node id or directory id");
}

absl::StatusOr<CatalogRecord> Read(const wire::BrokerRegistration& message) {
  const std::optional<ReplicaKey> key = LoadKey(message);
  if (!key.has_value()) return InvalidKey();
  Broker broker;
  broker.key = *key;
  broker.incarnation = Incarnation(message.incarnation());
  for (const ::quorum::v1::Endpoint& endpoint : message.endpoints()) {
    broker.endpoints.push_back(NodeEndpoint{endpoint.listener(), endpoint.address()});
  }
  broker.software_version = message.software_version();
  broker.format_level = message.format_level();
  broker.rack = message.rack();
  return CatalogRecord(std::move(broker));
}

PastStart Read(const wire::StoredStart& message) {
  return PastStart{{Incarnation(message.number()), message.nonce()}, message.write()};
}

absl::StatusOr<CatalogRecord> Read(const wire::DirectoryRecord& message) {
  const std::optional<ReplicaKey> key = LoadKey(message);
  if (!key.has_value()) return InvalidKey();
  Directory directory{key->directory, key->id, {}, {}};
  for (const wire::StoredStart& start : message.starts()) {
    directory.accepted.past.push_back(Read(start));
  }
  if (!directory.accepted.past.empty()) {
    directory.accepted.present = directory.accepted.past.back().id;
    directory.accepted.past.pop_back();
  }
  if (message.has_retired()) {
    directory.retired =
        Retirement{message.retired().time_ms(),
                   DirectoryId::FromBytes(message.retired().successor_directory_id())};
  }
  for (const wire::StoredStart& start : message.refused()) {
    directory.refused.push_back(Read(start).id);
  }
  return CatalogRecord(std::move(directory));
}

absl::StatusOr<CleanupPolicy> Read(const wire::TopicSettings& message) {
  if (message.retention_ms() < 0 || message.segment_bytes() == 0) {
    return absl::DataLossError("it gives a topic a negative retention or an empty segment");
  }
  CleanupPolicy policy;
  if (message.has_retention_ms()) policy.retention_ms = message.retention_ms();
  if (message.has_retention_bytes()) policy.retention_bytes = message.retention_bytes();
  policy.segment_bytes = message.segment_bytes();
  if (message.has_compaction_lag_ms()) {
    if (message.compaction_lag_ms() < 1 || message.compaction_lag_ms() > kPolicyMsMax) {
      return absl::DataLossError("it gives a topic a compaction lag that is out of range");
    }
    policy.compaction_lag_ms = message.compaction_lag_ms();
  }
  if (message.hashes_keys()) {
    policy.partitioner =
        message.hashes_first_component() ? KeyPartitioner::kPrefix : KeyPartitioner::kMurmur2;
  }
  policy.deletion_protection = message.deletion_protection();
  policy.leases_keys = message.leases_keys();
  if (message.has_tenant_bytes()) policy.tenant_bytes = message.tenant_bytes();
  if (message.history_ms() < 0 || message.history_ms() > kPolicyMsMax) {
    return absl::DataLossError("it gives a topic a history that is out of range");
  }
  policy.history_ms = message.history_ms();
  if (message.has_history_bytes()) policy.history_bytes = message.history_bytes();
  if (message.has_lead()) {
    const wire::TopicSettings::Lead& lead = message.lead();
    policy.lead = LeadSettings{lead.timeout_ms(), lead.grace_ms(), lead.standbys()};
    if (!policy.lead.IsLegal()) {
      return absl::DataLossError("it gives a topic a setting of Lead that is out of range");
    }
  }
  for (const auto& [kind, stored] : kPolicies) {
    policy.kind = kind;
    if (stored == message.policy()) return policy;
  }
  return absl::UnimplementedError("it has a cleanup policy of a newer version");
}

absl::StatusOr<CatalogRecord> Read(const wire::TopicRecord& message) {
  if (message.topic_id() < 2 || message.name().empty()) {
    return absl::DataLossError("it describes a topic with an invalid id or an empty name");
  }
  Topic topic{TopicId(message.topic_id()), message.name(), message.partition_count(),
              message.replica_count()};
  if (message.has_settings()) {
    const absl::StatusOr<CleanupPolicy> policy = Read(message.settings());
    if (!policy.ok()) return policy.status();
    topic.policy = *policy;
  }
  if (message.has_replaces_topic_id()) topic.replaces = TopicId(message.replaces_topic_id());
  topic.backup_digest = message.backup_digest();
  return CatalogRecord(std::move(topic));
}

absl::StatusOr<CatalogRecord> Read(const wire::DrainRecord& message) {
  if (message.node_id() < 1) return absl::DataLossError("it drains a node with an invalid id");
  return CatalogRecord(NodeDrain{NodeId(message.node_id()), true, message.reduce()});
}

absl::Status ReadMove(const wire::PartitionRecord& message, PartitionPlan* plan) {
  static_assert(static_cast<int>(MoveReason::kRecovery) == wire::PartitionRecord::Move_MAX);
  if (!wire::PartitionRecord::Move_IsValid(message.move())) {
    return absl::UnimplementedError("it has a reason for a move of a newer version");
  }
  if (message.plan_version() < 0) return absl::DataLossError("it has a negative plan version");
  if (!LoadKeys(message.leaving(), &plan->leaving)) return InvalidKey();
  plan->version = Offset(message.plan_version());
  plan->reason = static_cast<MoveReason>(message.move());
  plan->pinned = message.pinned();
  return absl::OkStatus();
}

absl::StatusOr<CatalogRecord> Read(const wire::PartitionRecord& message) {
  PartitionPlan plan;
  plan.id = PartitionId{TopicId(message.topic_id()), message.index()};
  if (!LoadKeys(message.assignment(), &plan.assignment)) return InvalidKey();
  switch (message.state()) {
    case wire::PartitionRecord::STATE_CREATING:
      plan.life = PartitionLife::kCreating;
      break;
    case wire::PartitionRecord::STATE_CREATED:
      plan.life = PartitionLife::kCreated;
      break;
    default:
      return absl::UnimplementedError("it has a partition state of a newer version");
  }
  if (plan.assignment.empty()) {
    return absl::DataLossError("it describes a partition without replicas");
  }
  if (absl::Status move = ReadMove(message, &plan); !move.ok()) return move;
  plan.created_at = Offset(message.created_at());
  plan.recovered_in = Epoch(message.recovered_epoch());
  if (plan.recovered_in < Epoch(0) || plan.recovered_in >= kEpochLimit) {
    return absl::DataLossError("it recovers a partition in an invalid epoch");
  }
  plan.after_epoch = Epoch(message.after_epoch());
  if (plan.after_epoch != Epoch(0) && !IsLegalOrigin({Offset(1), plan.after_epoch})) {
    return absl::DataLossError("it starts a partition in an invalid epoch");
  }
  if (message.origin_offset() != 0) {
    plan.origin = OffsetAndEpoch{Offset(message.origin_offset()), Epoch(message.origin_epoch())};
    if (!IsLegalOrigin(*plan.origin)) {
      return absl::DataLossError("it restores a partition at an invalid offset or epoch");
    }
  }
  return CatalogRecord(std::move(plan));
}

absl::StatusOr<CatalogRecord> Read(const wire::CatalogRecovery& message) {
  if (message.generation() < 1 || message.generation() > GenerationOf(kEpochLimit)) {
    return absl::DataLossError("it recovers the metadata log in an invalid generation");
  }
  return CatalogRecord(CatalogRecovery{message.generation(), TopicId(message.unknown_topic_begin()),
                                       TopicId(message.unknown_topic_end())});
}

absl::StatusOr<CatalogRecord> Read(const wire::FoundingRecord& message) {
  if (message.number() < kFoundingNumberMin || message.number() >= kFoundingNumberEnd) {
    return absl::DataLossError("it has a bootstrap id that is out of range");
  }
  return CatalogRecord(FoundingMark{message.number()});
}

template <typename Entry>
absl::StatusOr<CatalogRecord> CheckedEntry(Entry entry) {
  const std::string fault = access::FindFault(entry);
  if (!fault.empty()) return absl::DataLossError(absl::StrCat("its entry is not valid: ", fault));
  return CatalogRecord(AccessRecord{std::move(entry)});
}

absl::StatusOr<CatalogRecord> Read(const wire::GrantRecord& message) {
  const std::optional<access::Role> role = access::RoleNamed(message.role());
  if (!role.has_value()) return absl::UnimplementedError("it has a role of a newer version");
  return CheckedEntry(access::AclEntry{message.principal(), *role, message.topic()});
}

absl::StatusOr<CatalogRecord> Read(const wire::TokenRecord& message) {
  const std::optional<Digest> digest = Digest::FromBytes(message.sha256());
  if (!digest.has_value()) return absl::DataLossError("it has a token without a SHA-256");
  access::Token token{message.name(), *digest};
  if (message.has_expires_ms()) token.expires_ms = message.expires_ms();
  return CheckedEntry(std::move(token));
}

absl::StatusOr<CatalogRecord> Read(const wire::QuotaRecord& message) {
  access::Quota quota{message.principal()};
  if (message.has_write_bytes_per_second()) {
    quota.write_bytes_per_second = message.write_bytes_per_second();
  }
  if (message.has_read_bytes_per_second()) {
    quota.read_bytes_per_second = message.read_bytes_per_second();
  }
  if (message.has_calls_max()) quota.calls_max = message.calls_max();
  return CheckedEntry(std::move(quota));
}

absl::StatusOr<CatalogRecord> Read(const wire::CatalogRecord& message) {
  switch (message.record_case()) {
    case wire::CatalogRecord::kBrokerRegistration:
      return Read(message.broker_registration());
    case wire::CatalogRecord::kDirectory:
      return Read(message.directory());
    case wire::CatalogRecord::kNodeIdFloor:
      return CatalogRecord(NodeIdFloor{NodeId(message.node_id_floor().node_id())});
    case wire::CatalogRecord::kTopic:
      return Read(message.topic());
    case wire::CatalogRecord::kPartition:
      return Read(message.partition());
    case wire::CatalogRecord::kDrain:
      return Read(message.drain());
    case wire::CatalogRecord::kTopicDeletion:
      return CatalogRecord(TopicDeletion{TopicId(message.topic_deletion().topic_id()),
                                         message.topic_deletion().name()});
    case wire::CatalogRecord::kNextId:
      return CatalogRecord(
          NextIds{TopicId(message.next_id().topic_id()), message.next_id().producer_id()});
    case wire::CatalogRecord::kFormatLevel:
      return CatalogRecord(ClusterLevel{message.format_level().level()});
    case wire::CatalogRecord::kFounding:
      return Read(message.founding());
    case wire::CatalogRecord::kRecovery:
      return Read(message.recovery());
    case wire::CatalogRecord::kFoundTopic:
      return CatalogRecord(FoundTopic{TopicId(message.found_topic().topic_id())});
    case wire::CatalogRecord::kGrant:
      return Read(message.grant());
    case wire::CatalogRecord::kToken:
      return Read(message.token());
    case wire::CatalogRecord::kQuota:
      return Read(message.quota());
    case wire::CatalogRecord::kTopicQuota:
      return CheckedEntry(access::TopicQuota{message.topic_quota().topic(),
                                             message.topic_quota().partitions_max()});
    case wire::CatalogRecord::kAccessFounded:
      return CatalogRecord(AccessFounded());
    case wire::CatalogRecord::RECORD_NOT_SET:
      break;
  }
  return absl::UnimplementedError("its kind is unknown to this version");
}

// Absent if the key is not that of an AccessRecord.
std::optional<AccessRecord> ReadAccessTombstone(absl::string_view key) {
  if (absl::ConsumePrefix(&key, kTokenPrefix)) {
    return AccessRecord{access::Token{std::string(key), {}}, true};
  }
  if (absl::ConsumePrefix(&key, kQuotaPrefix)) {
    return AccessRecord{access::Quota{std::string(key)}, true};
  }
  if (absl::ConsumePrefix(&key, kTopicQuotaPrefix)) {
    return AccessRecord{access::TopicQuota{std::string(key)}, true};
  }
  if (!absl::ConsumePrefix(&key, kGrantPrefix)) return std::nullopt;
  const std::vector<std::string> parts = absl::StrSplit(key, absl::MaxSplits('/', 2));
  const std::optional<access::Role> role = access::RoleNamed(parts[0]);
  if (parts.size() != 3 || !role.has_value()) return std::nullopt;
  const std::string topic = absl::StrReplaceAll(parts[1], {{"%25", "%"}, {"%2F", "/"}});
  return AccessRecord{access::AclEntry{parts[2], *role, topic}, true};
}

std::optional<CatalogRecord> ReadTombstone(absl::string_view key) {
  if (std::optional<AccessRecord> removed = ReadAccessTombstone(key)) return *std::move(removed);
  int32_t node = 0;
  if (absl::ConsumePrefix(&key, kBrokerPrefix) && absl::SimpleAtoi(key, &node)) {
    return NodeRemoval{NodeId(node)};
  }
  if (absl::ConsumePrefix(&key, kDrainPrefix) && absl::SimpleAtoi(key, &node)) {
    return NodeDrain{NodeId(node), false};
  }
  uint64_t id = 0;
  if (!absl::ConsumePrefix(&key, kTopicPrefix) || !absl::SimpleAtoi(key, &id)) return std::nullopt;
  return TopicDeletion{TopicId(id), ""};
}

}  // namespace

bool IsLegalOrigin(OffsetAndEpoch origin) {
  return origin.offset >= Offset(1) && origin.offset.value() <= kOffsetLimit.value() / 2 &&
         origin.epoch >= Epoch(1) && origin.epoch.value() <= kEpochLimit.value() / 2;
}

RecordFields EncodeCatalogRecord(const CatalogRecord& record) {
  wire::CatalogRecord message;
  message.set_version(kVersion);
  RecordFields fields;
  fields.key = std::visit([&](const auto& kind) { return Fill(kind, &message); }, record);
  if (message.record_case() != wire::CatalogRecord::RECORD_NOT_SET) {
    fields.value = message.SerializeAsString();
  }
  return fields;
}

RecordFields EncodePartitionTombstone(PartitionId partition) {
  RecordFields fields;
  fields.key = PartitionKey(partition);
  return fields;
}

absl::StatusOr<std::optional<CatalogRecord>> DecodeCatalogRecord(const RecordFields& fields) {
  if (!fields.value.has_value()) return ReadTombstone(fields.key.value_or(""));
  wire::CatalogRecord message;
  if (!message.ParseFromString(*fields.value)) {
    return absl::DataLossError("its value is no CatalogRecord message");
  }
  if (message.version() != kVersion) {
    return absl::UnimplementedError(absl::StrCat("it has the format version ", message.version()));
  }
  absl::StatusOr<CatalogRecord> read = Read(message);
  if (!read.ok()) return read.status();
  return std::optional<CatalogRecord>(*std::move(read));
}

}  // namespace quorum::controller
