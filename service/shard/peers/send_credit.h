// SendCredit: the leader's flow control for one fetch session (docs/internals/protocol.md,
// "Standing Fetch"). A standing request grants its byte budget as credit. Small ranges leave on
// that credit at once, and the follower's echo returns it. All other records are a *backlog*, which
// keeps one unechoed response. So at most two budgets are in flight, and neither kind starves.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

// The credit that a response uses for its envelope, its entries and `bytes` of records.
size_t CreditCost(const FetchAnswer& answer, size_t bytes);

class SendCredit {
 public:
  // Bounds the responses that a follower's mailbox must hold.
  static constexpr size_t kUnechoedMax = 1'000;

  // A request has named response `echoed`, and grants `bytes`; 0 if it does not stand.
  void OnRequest(uint64_t echoed, size_t bytes);
  // The response leaves, and `ahead` bytes of its records are on credit.
  void OnResponse(const FetchAnswer& answer, size_t ahead);
  void Revoke() { granted_ = 0; }

  bool granted() const { return granted_ > 0; }
  size_t Unused() const;
  // Before the first `more`, the two requests in flight are the bound.
  bool MaySendBacklog() const { return last_more_ == 0 || last_backlog_ <= echoed_; }
  // The newest response with `more`, which the follower must echo; 0 if there was none.
  uint64_t last_more() const { return last_more_; }

 private:
  struct Charge {
    uint64_t response = 0;
    size_t bytes = 0;
  };

  size_t granted_ = 0;
  uint64_t echoed_ = 0;
  uint64_t last_more_ = 0;
  uint64_t last_backlog_ = 0;
  // Oldest first.
  std::deque<Charge> unechoed_;
  size_t used_ = 0;
};

}  // namespace quorum::shard
