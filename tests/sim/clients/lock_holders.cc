#include "tests/sim/clients/lock_holders.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "absl/strings/str_cat.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"

namespace quorum::sim {

LockHolders::LockHolders(World* world, size_t nodes, Prng prng)
    : world_(*world),
      nodes_(nodes),
      prng_(prng),
      holders_(static_cast<size_t>(world->options.consume.holders)) {
  for (Holder& holder : holders_) Begin(&holder);
}

void LockHolders::Begin(Holder* holder) {
  *holder = {.is_served = holder->is_served};
  if (holder->is_served) return;
  v1::LockRequest& request = holder->request;
  request.set_topic(kLockTopic);
  request.set_key("lock/0");
  if (prng_.Chance(800'000))
    request.set_nonce(absl::StrCat("a random nonce, number ", ++attempts_));
  EncodeDuration(ttl_, request.mutable_ttl());
  if (Misbehaves()) EncodeDuration(prng_.Between(Duration::zero(), ttl_), request.mutable_wait());
  CallAfter(prng_.Between(Duration::zero(), ttl_), holder);
}

void LockHolders::CallAfter(Duration pause, Holder* holder) {
  world_.queue.After(pause, [this, holder] {
    if (stopped_) return;
    const NodeId node(static_cast<int32_t>(1 + prng_.Below(nodes_)));
    world_.tracer.Note(
        node, absl::StrCat("holder ", holder - holders_.data(), " locks with ",
                           holder->request.ticket(), holder->request.release() ? " release" : ""));
    const Duration timeout = holder->token.has_value() || Misbehaves() ? ttl_ / 3 : 4 * ttl_;
    const std::shared_ptr<SimChannel> channel = world_.calls.Dial(node);
    CallUnary<v1::LockResponse>(*channel, "", holder->request, timeout,
                                [this, holder, sent_at = world_.queue.now()](
                                    const grpc::Status& status, const v1::LockResponse& response) {
                                  OnAnswer(holder, sent_at, status, response);
                                });
    if (!Misbehaves()) return;
    world_.queue.After(prng_.Between(Duration::zero(), ttl_ / 20), [this, channel] {
      if (prng_.Chance(500'000)) {
        channel->Reset();
      } else {
        channel->Stall(prng_.Between(ttl_ / 10, 2 * ttl_));
      }
    });
  });
}

void LockHolders::OnAnswer(Holder* holder, WorldTime sent_at, const grpc::Status& status,
                           const v1::LockResponse& response) {
  if (stopped_) return;
  const google::rpc::Status error = RpcStatusOf(status);
  if (HasReason(error, v1::ERROR_REASON_INVALID_REQUEST)) {
    world_.failure.Report("lock", "a valid request is refused: ", status.error_message());
  }
  if (MetadataText(error, "final").has_value()) {
    world_.failure.Report("lock", "an error forbids the retry: ", status.error_message());
  }
  const bool is_over = holder->token.has_value() && world_.queue.now() >= holder->acts_until;
  if (is_over || holder->request.release() || response.lost() ||
      HasReason(error, v1::ERROR_REASON_CONDITION_FAILED)) {
    return Begin(holder);
  }
  if (!status.ok()) return CallAfter(ttl_ / 20, holder);
  holder->request.set_ticket(response.ticket());
  if (!response.has_held()) return CallAfter(Duration::zero(), holder);
  const v1::LockResponse::Held& held = response.held();
  // A topic that has lost its majority is created again.
  if (topic_id_ == 0) topic_id_ = response.topic_id();
  if (topic_id_ != response.topic_id()) is_replaced_ = true;
  OnHeld(holder, sent_at + *DecodeDuration(held.valid_for()), {held.leader_epoch(), held.offset()});
  if (prng_.Chance(healed_ ? 0 : 50'000))
    return world_.queue.After(ttl_, [this, holder] { Begin(holder); });
  if (healed_ || prng_.Chance(400'000)) {
    holder->acts_until = world_.queue.now();
    holder->request.set_release(true);
    return CallAfter(Duration::zero(), holder);
  }
  CallAfter(Misbehaves() ? 2 * ttl_ : ttl_ / 3, holder);
}

void LockHolders::OnHeld(Holder* holder, WorldTime until, Token token) {
  const WorldTime now = world_.queue.now();
  const bool is_new = !holder->token.has_value();
  if (holder->token.value_or(token) != token)
    world_.failure.Report("K2", "a hold changes its token");
  holder->token = token;
  holder->acts_until = until;
  if (now >= until) return;
  holder->is_served = healed_;
  if (world_.options.Has(FaultKind::kClock) || is_replaced_) return;
  if (is_new) world_.statistics.Add(Counter::kLockHolds);
  if (is_new && std::exchange(newest_, token) >= token) {
    world_.failure.Report("K2", "the token ", token.second, " does not rise");
  }
  for (const Holder& other : holders_) {
    if (&other == holder || now >= other.acts_until) continue;
    world_.failure.Report("K1", "the holds ", token.second, " and ", other.token->second,
                          " overlap");
  }
}

std::string LockHolders::WhoStillWaits() const {
  const auto waits = [](const Holder& holder) { return !holder.is_served; };
  const auto found = std::find_if(holders_.begin(), holders_.end(), waits);
  if (found == holders_.end()) return "";
  return absl::StrCat("holder ", found - holders_.begin(), " has not had the lock");
}

}  // namespace quorum::sim
