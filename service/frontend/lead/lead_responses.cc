#include "service/frontend/lead/lead_responses.h"

#include <cstddef>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/overloaded.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

void EncodeAlive(const lead::Alive& alive, v1::LeadResponse::Alive* message) {
  message->set_number(alive.number);
  if (!alive.unowned.has_value()) return;
  v1::LeadResponse::Unowned* unowned = message->mutable_unowned();
  unowned->set_partition(alive.unowned->partition);
  EncodeDuration(alive.unowned->duration, unowned->mutable_duration());
  unowned->set_reason(alive.unowned->reason);
}

// For v1::Holding and the entry of a grant.
template <typename Message>
void EncodeHolding(const lead::Holding& holding, Message* message) {
  message->set_partition(holding.partition);
  message->set_token(holding.token.value());
  if (holding.leader_epoch > Epoch(0)) message->set_leader_epoch(holding.leader_epoch.value());
}

void EncodeHoldings(const std::vector<lead::Holding>& holdings,
                    google::protobuf::RepeatedPtrField<v1::Holding>* messages) {
  for (const lead::Holding& holding : holdings) EncodeHolding(holding, messages->Add());
}

void EncodeJoined(const lead::Joined& joined, const CoordinatedTopic& topic,
                  v1::LeadResponse::Joined* message) {
  EncodeHoldings(joined.claims, message->mutable_claims());
  EncodeDuration(joined.settings.timeout, message->mutable_timeout());
  EncodeDuration(joined.settings.heartbeat_interval(), message->mutable_heartbeat_interval());
  EncodeDuration(joined.settings.grace, message->mutable_grace());
  message->set_topic_id(topic.id.value());
  message->set_partition_count(topic.partition_count);
}

void EncodeGrant(const lead::Granted& grant, v1::LeadResponse::Grant* message) {
  for (const lead::Granted::Partition& granted : grant.partitions) {
    v1::LeadResponse::Grant::Partition* entry = message->add_partitions();
    EncodeHolding(granted.holding, entry);
    entry->set_producer_id(granted.producer.id);
    entry->set_producer_epoch(granted.producer.epoch);
    entry->set_data_end(granted.data_end.value());
  }
}

grpc::Status MemberExpired(const std::string& member, const char* why) {
  return CallError(v1::ERROR_REASON_MEMBER_EXPIRED,
                   absl::StrCat("the stream of the member ", member, " has ended, because ", why))
      .With("member", member)
      .ToGrpc();
}

grpc::Status GroupLimitReached(const std::string& message, size_t limit) {
  return CallError(v1::ERROR_REASON_GROUP_LIMIT_REACHED, message)
      .With("limit", static_cast<int64_t>(limit))
      .ToGrpc();
}

}  // namespace

v1::LeadResponse EncodeLeadResponse(const lead::Message& message, const CoordinatedTopic& topic) {
  v1::LeadResponse response;
  std::visit(
      Overloaded{[&](const lead::Joined& joined) {
                   EncodeJoined(joined, topic, response.mutable_joined());
                 },
                 [&](const lead::Standby& standby) {
                   v1::LeadResponse::Standby* change = response.mutable_standby();
                   change->mutable_add()->Add(standby.add.begin(), standby.add.end());
                   change->mutable_remove()->Add(standby.remove.begin(), standby.remove.end());
                 },
                 [&](const lead::Granted& grant) { EncodeGrant(grant, response.mutable_grant()); },
                 [&](const lead::Revoke& revoke) {
                   EncodeHoldings(revoke.partitions,
                                  response.mutable_revoke()->mutable_partitions());
                 },
                 [&](const lead::Lost& lost) {
                   EncodeHoldings(lost.partitions, response.mutable_lost()->mutable_partitions());
                 },
                 [&](const lead::Alive& alive) { EncodeAlive(alive, response.mutable_alive()); }},
      message);
  return response;
}

v1::Owners EncodeOwners(const lead::Owners& owners, const CoordinatedTopic& topic,
                        NodeId coordinator) {
  v1::Owners message;
  for (const lead::Owners::Member& member : owners.members) {
    v1::Owners::Member* entry = message.add_members();
    entry->set_member(member.id);
    entry->set_address(member.address);
    EncodeHoldings(member.partitions, entry->mutable_partitions());
    entry->mutable_standby()->Add(member.standby.begin(), member.standby.end());
    entry->set_disconnected(member.disconnected);
    entry->set_leaving(member.leaving);
  }
  message.mutable_unowned()->Add(owners.unowned.begin(), owners.unowned.end());
  message.set_partition_count(topic.partition_count);
  message.set_topic_id(topic.id.value());
  message.set_coordinator_id(coordinator.value());
  for (const std::string& group : owners.groups) message.add_groups(group);
  return message;
}

grpc::Status StatusOfEnd(lead::EndStream::Reason reason, const std::string& member,
                         const CoordinatedTopic& topic) {
  using Reason = lead::EndStream::Reason;
  switch (reason) {
    case Reason::kLeft:
      return grpc::Status::OK;
    case Reason::kReplaced:
      return CallError(v1::ERROR_REASON_MEMBER_REPLACED,
                       absl::StrCat("another process has joined as the member ", member,
                                    ": stop this one, or give each copy its own id"))
          .With("member", member)
          .ToGrpc();
    case Reason::kSuperseded:
      return MemberExpired(member, "the same instance has joined on another stream");
    case Reason::kExpired:
      return MemberExpired(member, "no heartbeat has come for lead.timeout.ms: join again");
    case Reason::kSettingsChanged:
      return MemberExpired(
          member, "the partition count, lead.timeout.ms or lead.grace.ms has changed: join again");
    case Reason::kTooManyMembers:
      return GroupLimitReached(absl::StrCat("the group has ", lead::kMembersMax,
                                            " members, which is the limit: stop one first"),
                               lead::kMembersMax);
    case Reason::kTooManyGroups:
      break;
  }
  return GroupLimitReached(
      absl::StrCat("the topic ", topic.name, " has ", lead::kGroupsMax,
                   " groups, which is the limit: join one of them, or use another topic"),
      lead::kGroupsMax);
}

}  // namespace quorum::frontend
