#include "service/frontend/consume/group_member.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/plant.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

void SetHolding(const ConsumerGrant& grant, v1::Holding* holding) {
  holding->set_partition(grant.partition);
  holding->set_token(grant.token);
  holding->set_leader_epoch(grant.leader_epoch);
}

void AnswerNumber(uint64_t number, Duration timeout, v1::ConsumeResponse* response) {
  if (number == 0) return;
  response->mutable_lease()->set_number(number);
  EncodeDuration(timeout / 10 * 9, response->mutable_lease()->mutable_valid_for());
}

}  // namespace

std::string MemberIdOf(const ConsumeContext& context) {
  if (!context.first.member().empty()) return context.first.member();
  return absl::StrCat("consumer-", absl::Hex(context.resume.instance));
}

void GroupMember::Join(const std::vector<ConsumerGrant>& claims) {
  v1::LeadRequest::Join& join = *join_.mutable_join();
  join.set_topic(context_.first.group());
  join.set_topic_id(context_.resume.group_id);
  // Each input has its own Lead group. Two inputs would otherwise split the group's partitions.
  join.set_name(context_.first.topic());
  join.set_member(MemberIdOf(context_));
  join.set_instance(static_cast<uint64_t>(context_.resume.instance));
  for (const ConsumerGrant& claim : claims) SetHolding(claim, join.add_claims());
  // The coordinator may wait for half a timeout, for claims in partitions without a leader.
  join_due_ = context_.Now() + context_.timeout * 3 / 5;
  // A node that is cut off would hold the join while the lease runs out. With no_forward it refuses
  // at once, so only a node that knows a leader relays the claims.
  Open(/*no_forward=*/!claims.empty());
}

void GroupMember::Open(bool no_forward) {
  join_.mutable_join()->set_no_forward(no_forward);
  lead_.emplace(context_.calls, join_,
                InnerHooks{[this](const grpc::Slice& bytes) { OnMessage(bytes); },
                           [this](const grpc::Status& status) { OnEnd(status); }});
}

void GroupMember::OnEnd(const grpc::Status& status) {
  if (join_.join().no_forward() && !has_joined_ &&
      HasReason(RpcStatusOf(status), v1::ERROR_REASON_NOT_LEADER)) {
    return Open(/*no_forward=*/false);
  }
  context_.End(status);
}

void GroupMember::OnMessage(const grpc::Slice& bytes) {
  v1::LeadResponse message;
  CHECK(message.ParseFromArray(bytes.begin(), static_cast<int>(bytes.size())));
  lead_->Next();
  context_.wake();
  if (message.has_alive()) return OnAlive(message.alive());
  if (message.has_standby()) {
    // A consumer has nothing to load in advance.
    v1::LeadRequest request;
    *request.mutable_ready()->mutable_partitions() = message.standby().add();
    if (!message.standby().add().empty()) lead_->Send(request);
    return;
  }
  if (message.has_joined()) {
    has_joined_ = true;
    join_due_ = kNever;
    context_.timeout = DecodeDuration(message.joined().timeout()).value();
    interval_ = DecodeDuration(message.joined().heartbeat_interval()).value();
    *context_.response.mutable_timeout() = message.joined().timeout();
  }
  on_change_(message);
}

void GroupMember::OnAlive(const v1::LeadResponse::Alive& alive) {
  for (; !unanswered_.empty() && unanswered_.front().number <= alive.number();
       unanswered_.pop_front()) {
    lease_end_ = unanswered_.front().sent_at + context_.timeout / 10 * 9;
    AnswerNumber(unanswered_.front().client_number, context_.timeout, &context_.response);
  }
  unowned_.clear();
  if (!alive.has_unowned()) return;
  unowned_ = absl::StrCat(context_.first.group(), ":", alive.unowned().partition(),
                          " has been blocked for ", alive.unowned().duration().seconds(),
                          " s, and stays unowned: ", alive.unowned().reason());
}

void GroupMember::Hear(uint64_t number) {
  if (number > 0 && Planted(Plant::kLeaseFromEarlierHeartbeat) && lease_end_ != MonoTime()) {
    AnswerNumber(number, context_.timeout, &context_.response);
  }
  const bool sends_numbers = context_.first.number() > 0;
  is_vouched_for_ = is_vouched_for_ || number > client_number_ || !sends_numbers;
  client_number_ = std::max(client_number_, number);
}

void GroupMember::Advance(bool client_owes_answer) {
  const MonoTime answer_due =
      unanswered_.empty() ? join_due_ : unanswered_.front().sent_at + context_.timeout / 3;
  if (context_.Now() >= answer_due) {
    return context_.End(RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                                  "the group's coordinator does not answer: resume at another node")
                            .ToGrpc());
  }
  context_.WakeAt(answer_due);
  if (!has_joined_) return;
  if (release_.has_release()) lead_->Send(std::exchange(release_, {}));
  if (context_.is_leaving && !std::exchange(has_left_, true)) {
    v1::LeadRequest request;
    request.mutable_leave();
    lead_->Send(request);
  }
  Beat(client_owes_answer);
}

void GroupMember::Beat(bool client_owes_answer) {
  const bool sends_numbers = context_.first.number() > 0;
  if ((!sends_numbers && !client_owes_answer) || Planted(Plant::kNodeVouchesForSilentClient)) {
    is_vouched_for_ = true;
  }
  if (!is_vouched_for_) return;
  // A client with numbers sets the pace itself, within a limit.
  const MonoTime due = beat_at_ + (sends_numbers ? interval_ / 10 : interval_);
  if (last_heartbeat_ > 0 && context_.Now() < due) return context_.WakeAt(due);
  beat_at_ = context_.Now();
  is_vouched_for_ = false;
  unanswered_.push_back({++last_heartbeat_, beat_at_, client_number_});
  v1::LeadRequest request;
  request.mutable_heartbeat()->set_number(last_heartbeat_);
  lead_->Send(request);
}

void GroupMember::Release(const ConsumerGrant& grant) {
  SetHolding(grant, release_.mutable_release()->add_partitions());
}

void GroupMember::Close() {
  if (lead_.has_value()) lead_->Close();
}

}  // namespace quorum::frontend
