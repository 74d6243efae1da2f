#include "service/frontend/consume/until_end.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/frontend/consume/consume_errors.h"
#include "service/frontend/consume/group_member.h"

namespace quorum::frontend {
namespace {

constexpr int64_t kEndsWaitMaxMs = 30'000;
constexpr int64_t kEndsWarningMs = 5'000;
// The other partitions wait so long for one that has no leader.
constexpr Duration kEndsAttemptFirst = std::chrono::seconds(1);
constexpr Duration kOwnersPauseFirst = std::chrono::milliseconds(25);
constexpr Duration kOwnersPauseMax = std::chrono::milliseconds(500);

}  // namespace

UntilEnd::UntilEnd(ConsumeContext& context, std::function<bool(uint32_t, int64_t)> is_finished)
    : context_(context), is_finished_(std::move(is_finished)) {
  context_.resume.ends.resize(context_.resume.partition_count, Resume::kUnknownEnd);
  FindEnds().Start([this](const grpc::Status& status) {
    if (!status.ok()) context_.End(status);
  });
}

Task<grpc::Status> UntilEnd::FindEnds() {
  std::vector<int64_t>& ends = context_.resume.ends;
  for (Duration time = kEndsAttemptFirst;; time = std::min(2 * time, kConsumeAttemptMax)) {
    v1::ListOffsetsRequest request;
    request.set_linearizable(true);
    v1::ListOffsetsRequest::Topic& asked = *request.add_topics();
    asked.set_topic(context_.first.topic());
    asked.set_topic_id(context_.resume.topic_id);
    for (uint32_t index = 0; index < ends.size(); ++index) {
      if (ends[index] == Resume::kUnknownEnd) asked.add_partitions(index);
    }
    if (asked.partitions().empty()) co_return grpc::Status::OK;
    auto [status, offsets] = co_await client_.Ask<v1::ListOffsetsResponse>(request, time);
    for (const auto& topic : offsets.topics()) {
      if (topic.has_error()) status = StatusOf(topic.error());
      for (const auto& partition : topic.partitions()) {
        if (partition.has_error()) status = StatusOf(partition.error());
        if (!partition.has_error()) ends.at(partition.partition()) = partition.latest_offset();
      }
    }
    context_.is_token_due = true;
    context_.wake();
    if (status.ok()) co_return status;
    if (SeverityOf(status) == Severity::kOfStream) co_return status;
    const int64_t waited_ms = context_.parts.clock.WallTimeMs() - context_.resume.began_ms;
    if (SeverityOf(status) == Severity::kOfPartition || waited_ms >= kEndsWaitMaxMs) {
      failure_ = Reworded(status, "the end of the partition is unknown: " + status.error_message());
      co_return grpc::Status::OK;
    }
    if (waited_ms >= kEndsWarningMs && !std::exchange(has_warned_, true)) {
      context_.response.add_warnings(
          absl::StrCat(context_.first.topic(), ":", FirstUnknown(),
                       " is blocked, because its end is unknown: ", status.error_message()));
    }
    co_await client_.Sleep(context_.RetryPause());
  }
}

uint32_t UntilEnd::FirstUnknown() const {
  const std::vector<int64_t>& ends = context_.resume.ends;
  return static_cast<uint32_t>(std::find(ends.begin(), ends.end(), Resume::kUnknownEnd) -
                               ends.begin());
}

void UntilEnd::OnIdle() {
  if (context_.is_leaving || std::exchange(is_asking_, true)) return;
  AskOwners().Start([this](const grpc::Status& status) {
    is_asking_ = false;
    if (SeverityOf(status) == Severity::kOfStream) {
      context_.End(status);
    } else {
      context_.wake();
    }
  });
}

Task<grpc::Status> UntilEnd::AskOwners() {
  co_await client_.Sleep(pause_);
  pause_ = std::clamp(2 * pause_, kOwnersPauseFirst, kOwnersPauseMax);
  v1::DescribeOwnersRequest request;
  request.set_topic(context_.first.group());
  request.set_name(context_.first.topic());
  const auto [status, answer] =
      co_await client_.Ask<v1::DescribeOwnersResponse>(request, kConsumeAttemptMax);
  if (status.ok() && !IsAtEnd(answer.owners())) co_return status;
  if (status.ok() && answer.owners().unowned().empty()) {
    context_.is_leaving = true;
  } else if (failure_.has_value()) {
    // The outage that hides an end often leaves partitions of the group without a leader too.
    GiveUp();
  }
  co_return status;
}

void UntilEnd::GiveUp() {
  if (std::exchange(context_.is_leaving, true)) return;
  v1::ConsumeResponse::Problem& problem = *context_.response.add_problems();
  problem.set_partition(FirstUnknown());
  *problem.mutable_status() = RpcStatusOf(*failure_);
}

// False while a partition may still come from another member, such as a killed one.
bool UntilEnd::IsAtEnd(const v1::Owners& owners) const {
  const auto group = context_.parts.catalog.FindTopic(context_.first.group());
  const bool keeps_standbys = group != nullptr && group->policy.lead.standbys > 0;
  bool is_member = false;
  for (const v1::Owners::Member& member : owners.members()) {
    if ((member.disconnected() || member.leaving()) && !member.partitions().empty()) return false;
    if (member.member() != MemberIdOf(context_)) continue;
    is_member = true;
    if (!member.standby().empty() && !keeps_standbys) return false;
    for (const v1::Holding& held : member.partitions()) {
      if (!is_finished_(held.partition(), held.token())) return false;
    }
  }
  return is_member;
}

}  // namespace quorum::frontend
