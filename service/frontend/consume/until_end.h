// UntilEnd serves a Consume stream with `until_end`. It finds the end of each partition, and the
// moment at which the member may leave.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <functional>
#include <optional>

#include "base/task.h"
#include "quorum/v1/lead.pb.h"
#include "service/frontend/consume/consume_context.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

class UntilEnd {
 public:
  // Fills the ends of the resume token. `is_finished` tells whether nothing is left to do for the
  // member's grant with this partition and token.
  UntilEnd(ConsumeContext& context, std::function<bool(uint32_t, int64_t)> is_finished);

  // Asks the coordinator whether further grants will come, unless it is asking already.
  void OnIdle();
  // Present once it is too late to wait for the ends that are unknown.
  const std::optional<grpc::Status>& failure() const { return failure_; }
  // Leaves without waiting for partitions that lack an owner. Needs `failure`.
  void GiveUp();

 private:
  Task<grpc::Status> FindEnds();
  uint32_t FirstUnknown() const;
  Task<grpc::Status> AskOwners();
  bool IsAtEnd(const v1::Owners& owners) const;

  ConsumeContext& context_;
  const std::function<bool(uint32_t, int64_t)> is_finished_;
  std::optional<grpc::Status> failure_;
  bool is_asking_ = false;
  bool has_warned_ = false;
  Duration pause_ = {};
  InnerClient client_{context_.calls};
};

}  // namespace quorum::frontend
