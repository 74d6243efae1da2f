// UnownedWatch: notes a partition without an owner as a wait of a member (member_waits.h). It asks
// the coordinator, because no member learns of a grant that a partition has refused.
//
// Lifecycle: Pause it before it is dropped. Thread: the event loop's; the constructor runs on any.

#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/cpp/calls/call_flow.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/lead/member_waits.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "quorum/v1/lead.pb.h"
#include "service/base/time.h"

namespace quorum::client {

class UnownedWatch {
 public:
  UnownedWatch(ClientCore& core, v1::DescribeOwnersRequest request, MemberWaits& waits)
      : core_(core), request_(std::move(request)), waits_(waits) {}

  // Asks the coordinator if that is due.
  void Look();
  // Ends the wait and the call, until the next Look.
  void Pause();

 private:
  void OnAnswer(const Result<v1::DescribeOwnersResponse>& result);
  void EndWait();

  ClientCore& core_;
  const v1::DescribeOwnersRequest request_;
  MemberWaits& waits_;
  // A cancelled call may answer after this object's end, so its callback has only a weak pointer.
  std::shared_ptr<UnownedWatch*> asker_;
  std::weak_ptr<CallFlow> call_;
  MonoTime due_at_ = MonoTime::min();
  std::optional<PartitionName> unowned_;
  MonoTime unowned_since_ = MonoTime::min();
};

}  // namespace quorum::client
