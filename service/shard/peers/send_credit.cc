#include "service/shard/peers/send_credit.h"

#include <algorithm>

#include "base/plant.h"

namespace quorum::shard {

size_t CreditCost(const FetchAnswer& answer, size_t bytes) {
  constexpr size_t kEntryBytes = 48;
  if (!answer.session->more) return bytes;
  return kResponseCostMin + kEntryBytes * answer.entries.size() + bytes;
}

void SendCredit::OnRequest(uint64_t echoed, size_t bytes) {
  granted_ = bytes;
  echoed_ = echoed;
  while (!unechoed_.empty() && unechoed_.front().response <= echoed) {
    used_ -= unechoed_.front().bytes;
    unechoed_.pop_front();
  }
}

void SendCredit::OnResponse(const FetchAnswer& answer, size_t ahead) {
  const uint64_t number = answer.session->answer_number;
  if (answer.session->more) last_more_ = number;
  if (CarriedBytes(answer) > ahead) last_backlog_ = number;
  const size_t cost = CreditCost(answer, ahead);
  if (cost == 0 || Planted(Plant::kSendingAheadIgnoresCredit)) return;
  unechoed_.push_back(Charge{number, cost});
  used_ += cost;
}

size_t SendCredit::Unused() const {
  return unechoed_.size() < kUnechoedMax ? granted_ - std::min(granted_, used_) : 0;
}

}  // namespace quorum::shard
