#include "service/transport/peers/margin_report.h"

#include <algorithm>
#include <cstdint>
#include <limits>

namespace quorum::transport {
namespace {

// Rounds up, so that nothing looks newer than it is.
uint32_t AgeInMs(MonoTime time, MonoTime now) {
  const int64_t age = std::chrono::ceil<std::chrono::milliseconds>(now - time).count();
  return static_cast<uint32_t>(std::clamp<int64_t>(age, 0, std::numeric_limits<uint32_t>::max()));
}

}  // namespace

void EncodeReport(const MarginReport& report, NodeId asker, MonoTime now,
                  v1::DescribeVoterMarginResponse* message) {
  Encode(report.margin, message);
  message->set_age_ms(AgeInMs(report.as_of, now));
  for (const auto& [node, at] : report.reached) {
    if (at.has_value() && asker != NodeId(0) && asker != node) continue;
    v1::DescribeVoterMarginResponse::Reach* row = message->add_reaches();
    row->set_node_id(node.value());
    if (at.has_value()) row->set_age_ms(AgeInMs(*at, now));
  }
}

MarginReport DecodeReport(const v1::DescribeVoterMarginResponse& message, MonoTime asked_at) {
  MarginReport report;
  report.margin = Decode(message);
  report.as_of = asked_at - MarginReport::kUnnamedAge;
  if (message.has_age_ms()) report.as_of = asked_at - std::chrono::milliseconds(message.age_ms());
  for (const auto& row : message.reaches()) {
    std::optional<MonoTime>& at = report.reached[NodeId(row.node_id())];
    if (row.has_age_ms()) at = asked_at - std::chrono::milliseconds(row.age_ms());
  }
  return report;
}

bool VoterMarginBoard::Answer(const v1::DescribeVoterMarginRequest& request,
                              v1::DescribeVoterMarginResponse* response) {
  if (request.count_again()) recount_requested_ = true;
  MutexLock lock(&mutex_);
  if (!report_.has_value()) return false;
  EncodeReport(*report_, NodeId(request.node_id()), clock_.Now(), response);
  return true;
}

}  // namespace quorum::transport
