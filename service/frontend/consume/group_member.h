// GroupMember is the Lead member of one Consume stream: it joins, sends heartbeats, and keeps the
// lease. It never joins a second coordinator, but ends the stream. The client then returns with its
// claims, because only it knows which stream is its newest.
//
// Guarantees:
//   1. A client that owes an answer, or that sends numbers, gets a heartbeat only for a request. So
//      its partitions move one timeout after it has fallen silent.
//   2. A number is answered only from a heartbeat that was sent after it had arrived.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/slice.h>
#include <grpcpp/support/status.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "quorum/v1/lead.pb.h"
#include "service/frontend/consume/consume_context.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

std::string MemberIdOf(const ConsumeContext& context);

class GroupMember {
 public:
  // `on_change` gets `joined`, `grant`, `revoke` and `lost`.
  GroupMember(ConsumeContext& context, std::function<void(const v1::LeadResponse&)> on_change)
      : context_(context), on_change_(std::move(on_change)) {}

  void Join(const std::vector<ConsumerGrant>& claims);
  // The client has sent a request. Its number may be 0.
  void Hear(uint64_t number);
  // Sends what is due.
  void Advance(bool client_owes_answer);
  // Needs `has_joined`.
  void Release(const ConsumerGrant& grant);
  // The client has closed its connection.
  void Close();

  bool has_asked() const { return lead_.has_value(); }
  bool has_joined() const { return has_joined_; }
  bool HasLease() const { return context_.Now() < lease_end_; }
  // Why a partition of the group lacks an owner; empty if none has for long.
  const std::string& unowned() const { return unowned_; }

 private:
  struct Heartbeat {
    uint64_t number = 0;
    MonoTime sent_at;
    uint64_t client_number = 0;
  };

  void Open(bool no_forward);
  void OnMessage(const grpc::Slice& bytes);
  void OnAlive(const v1::LeadResponse::Alive& alive);
  void OnEnd(const grpc::Status& status);
  void Beat(bool client_owes_answer);

  ConsumeContext& context_;
  const std::function<void(const v1::LeadResponse&)> on_change_;
  v1::LeadRequest join_;
  std::optional<InnerStream> lead_;
  MonoTime join_due_ = kNever;
  bool has_joined_ = false;
  bool has_left_ = false;
  v1::LeadRequest release_;

  Duration interval_ = {};
  uint64_t last_heartbeat_ = 0;
  MonoTime beat_at_;
  std::deque<Heartbeat> unanswered_;
  MonoTime lease_end_;
  // The client has given a reason for a heartbeat since the last one.
  bool is_vouched_for_ = false;
  uint64_t client_number_ = 0;
  std::string unowned_;
};

}  // namespace quorum::frontend
