#include "client/cpp/lead/unowned_watch.h"

#include <algorithm>
#include <chrono>

#include "client/cpp/calls/calls.h"

namespace quorum::client {
namespace {

constexpr Duration kUnownedLookPeriod = std::chrono::seconds(3);
// The members of a large group together ask only once in this time, except to confirm a suspicion.
constexpr Duration kUnownedLookShare = std::chrono::milliseconds(250);

}  // namespace

void UnownedWatch::Look() {
  using OwnersCall = UnaryCall<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>;
  if (asker_ != nullptr || core_.loop.Now() < due_at_) return;
  asker_ = std::make_shared<UnownedWatch*>(this);
  auto steps = StepsOf<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>(
      [weak =
           std::weak_ptr<UnownedWatch*>(asker_)](const Result<v1::DescribeOwnersResponse>& result) {
        if (const std::shared_ptr<UnownedWatch*> asker = weak.lock()) (*asker)->OnAnswer(result);
      });
  CallSettings settings{CallKind::kRead, PartitionName{request_.topic(), 0}, CallOptions()};
  const auto call =
      std::make_shared<OwnersCall>(core_, std::move(settings), request_, std::move(steps));
  call_ = call;
  call->Start();
}

void UnownedWatch::Pause() {
  asker_.reset();
  if (const std::shared_ptr<CallFlow> call = call_.lock()) call->Cancel();
  EndWait();
}

void UnownedWatch::OnAnswer(const Result<v1::DescribeOwnersResponse>& result) {
  asker_.reset();
  const MonoTime now = core_.loop.Now();
  due_at_ = now + kUnownedLookPeriod;
  if (!result.ok()) {
    if (IsDenial(result.error())) due_at_ = kNever;
    return EndWait();
  }
  const v1::Owners& owners = result.value().owners();
  const auto& indexes = owners.unowned();
  const MonoTime turn_at =
      std::max<MonoTime>(due_at_, now + owners.members_size() * kUnownedLookShare);
  if (unowned_.has_value() &&
      std::find(indexes.begin(), indexes.end(), unowned_->index) != indexes.end()) {
    // The answer before the warning must be fresh.
    if (now - unowned_since_ >= MemberWaits::kBlockedAfter) due_at_ = turn_at;
    return;
  }
  EndWait();
  if (indexes.empty()) {
    due_at_ = turn_at;
    return;
  }
  unowned_since_ = now;
  unowned_ = PartitionName{request_.topic(), owners.unowned(0)};
  waits_.Note(MemberWaits::Kind::kGrant, *unowned_,
              "the partition stays unowned; it may lack a leader, or its disks may be full", now);
}

void UnownedWatch::EndWait() {
  if (unowned_.has_value()) waits_.End(MemberWaits::Kind::kGrant, *unowned_, core_.loop.Now());
  unowned_.reset();
}

}  // namespace quorum::client
