#include "service/frontend/read/tail_pacer.h"

#include <algorithm>
#include <cstdint>

#include "service/base/check.h"

namespace quorum::transport {
namespace {

Duration CostOfMessage(size_t messages_per_second) {
  CHECK_GT(messages_per_second, 0u);
  return Duration(std::chrono::seconds(1)) / static_cast<int64_t>(messages_per_second);
}

}  // namespace

TailPacer::TailPacer(size_t messages_per_second)
    : message_cost_(CostOfMessage(messages_per_second)) {}

MonoTime TailPacer::Spend(const Sent& sent, MonoTime now) {
  CHECK_GT(sent.tails, 0u);
  if (TakeSeats(sent, now)) return now;
  const Duration cost = message_cost_ * static_cast<int64_t>(sent.messages);
  paid_at_ = std::min(std::max(paid_at_, now) + cost, now + kBurst + kPauseMax);
  return std::max(now, paid_at_ - kBurst);
}

bool TailPacer::TakeSeats(const Sent& sent, MonoTime now) {
  const auto is_given_back = [&](const Seats& seats) {
    return seats.partition == sent.partition || now - seats.used > kSeatKept;
  };
  seats_.erase(std::remove_if(seats_.begin(), seats_.end(), is_given_back), seats_.end());
  size_t wanted = sent.tails;
  for (const Seats& seats : seats_) wanted += seats.count;
  if (wanted > kFewTails) return false;
  seats_.push_back({sent.partition, sent.tails, now});
  return true;
}

}  // namespace quorum::transport
