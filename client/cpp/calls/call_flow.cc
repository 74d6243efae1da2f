#include "client/cpp/calls/call_flow.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/leader_check.h"

namespace quorum::client {
namespace {

// Bounds the shift below. After six doublings an attempt time is longer than any usual call.
constexpr int kDoublingsMax = 6;
// The other nodes forward to a silent leader until they have elected a new one. So for kHurryTime
// after a silence, an attempt that may be forwarded gets only kHurriedAttempt.
constexpr Duration kHurryTime = std::chrono::seconds(10);
constexpr Duration kHurriedAttempt = std::chrono::milliseconds(500);
// A call must leave a hinted leader that has failed before the others replace it.
constexpr Duration kHintedAttempt = std::chrono::milliseconds(700);
// The timeout of one leader check, and the longest time for which its pass counts.
constexpr Duration kLeaderCheckTime = std::chrono::seconds(1);
constexpr Duration kLeaderCheckPause = std::chrono::milliseconds(50);
// All checks of a call together outlast an election.
constexpr Duration kLeaderChecksMax = std::chrono::seconds(6);
// A closed port or a wrong certificate fails sooner, so such a handshake is probably in progress.
constexpr Duration kPendingHandshakeMin = std::chrono::milliseconds(750);

bool HasOneWay(const ClientOptions& options) {
  return options.direct && options.bootstrap.size() == 1;
}

}  // namespace

CallFlow::CallFlow(ClientCore& core, CallSettings settings)
    : core_(core), settings_(std::move(settings)) {}

void CallFlow::Start() {
  core_.flows.insert(shared_from_this());
  retry_.emplace(settings_.kind, core_.options.retry, core_.prng.Fork("call"));
  deadline_ = DeadlineAfter(core_.loop.Now(), settings_.options.timeout);
  const Duration contact_time = core_.options.contact_time_max.value_or(kTimeMax);
  contact_deadline_ = std::min(deadline_, DeadlineAfter(core_.loop.Now(), contact_time));
  leader_checks_end_ = core_.loop.Now() + std::min(settings_.options.timeout / 2, kLeaderChecksMax);
  if (core_.closing) {
    const Error error = NotSentError("the client is closing");
    return Conclude(&error);
  }
  if (core_.bad_option.has_value()) return Conclude(&*core_.bad_option);
  if (IsAbandoned()) return Cancel();
  if (settings_.key.has_value()) address_ = core_.key_leaders.Hint(*settings_.key);
  if (address_.empty()) return BeginRound();
  hinted_ = true;
  core_.pool.Connect(address_, core_.options.connect_timeout,
                     [self = shared_from_this()](NodeStubs* node) { self->OnConnected(node); });
}

void CallFlow::Cancel() {
  if (state_ == State::kDone || cancelled_) return;
  cancelled_ = true;
  if (state_ == State::kSending) return CancelSend();
  core_.loop.CancelTimer(timer_);
  const std::string why = "the client cancelled the call";
  Error error = unproven_ ? ClientError(google::rpc::CANCELLED, why) : NotSentError(why);
  error.attempts = attempts_;
  error.earlier_unproven = unproven_;
  Conclude(&error);
}

void CallFlow::LeaveSilent(const std::string& address) {
  if (state_ != State::kSending || address_ != address || cancelled_) return;
  // A change that is cancelled would have an unknown outcome, so it waits for the node.
  if (settings_.kind == CallKind::kChange) return;
  if (transfers_ && std::exchange(has_left_, true)) return;
  Leave(ClientError(google::rpc::UNAVAILABLE,
                    absl::StrCat("the node at ", address, " is unresponsive; failing over")));
}

void CallFlow::Leave(Error why) {
  left_for_ = std::move(why);
  CancelSend();
}

void CallFlow::ProbeNode() {
  if (state_ == State::kSending && !HasOneWay(core_.options)) core_.pool.Probe(address_);
}

bool CallFlow::IsRelayedToKnownLeader() const {
  if (!settings_.partition.has_value()) return false;
  const std::string leader = core_.cache.LeaderAddress(*settings_.partition);
  return !leader.empty() && leader != address_;
}

void CallFlow::ExpectAnswer(MonoTime due) {
  if (state_ != State::kSending) return;
  core_.loop.CancelTimer(timer_);
  if (due == kNever) return;
  timer_ = core_.loop.RunAfter(due + ChannelPool::kProbeAfter - core_.loop.Now(),
                               [self = shared_from_this()] {
                                 self->ExpectAnswer(self->core_.loop.Now());
                                 self->ProbeNode();
                               });
}

void CallFlow::BeginRound() {
  state_ = State::kConnecting;
  candidates_ = core_.cache.Candidates(settings_.partition, core_.loop.Now());
  // The leader's address may be out of reach, as behind a tunnel. So another node forwards the
  // call while that connection is being made.
  if (attempts_ == 0 && candidates_.size() > 1 && settings_.partition.has_value() &&
      candidates_[0] == core_.cache.LeaderAddress(*settings_.partition) &&
      !core_.pool.IsReady(candidates_[0]) && core_.pool.IsReady(candidates_[1])) {
    std::swap(candidates_[0], candidates_[1]);
  }
  next_candidate_ = 0;
  TryCandidate();
}

void CallFlow::TryCandidate() {
  // An append or a change is sent only if SendTimeMin() is left, so the wait for a connection ends
  // earlier by that time.
  const Duration left = std::min(deadline_ - core_.loop.Now() - SendTimeMin(), Left());
  // The look-up of a name may have ended during this round.
  if (next_candidate_ == candidates_.size()) {
    for (std::string& seed : core_.cache.Seeds()) {
      if (!absl::c_linear_search(candidates_, seed)) candidates_.push_back(std::move(seed));
    }
  }
  if (next_candidate_ == candidates_.size() || left <= Duration(0)) {
    return AttemptFailed(Unreached());
  }
  address_ = candidates_[next_candidate_++];
  const auto connected = [this, self = shared_from_this(),
                          began = core_.loop.Now()](NodeStubs* node) {
    // A handshake in progress gets the connect timeout, even if the contact time is shorter.
    if (!core_.reached && core_.loop.Now() - began >= kPendingHandshakeMin) {
      const MonoTime start = deadline_ - std::min(settings_.options.timeout, kTimeMax);
      const MonoTime end = std::min(deadline_, DeadlineAfter(start, core_.options.connect_timeout));
      contact_deadline_ = std::max(contact_deadline_, end);
    }
    self->OnConnected(node);
  };
  core_.pool.Connect(address_, std::min(left, core_.options.connect_timeout), connected);
}

Error CallFlow::Unreached() const {
  const std::vector<std::string>& given = core_.options.bootstrap;
  const auto is_stranger = [this](const std::string& address) {
    return core_.pool.StrangerAt(address).has_value();
  };
  if (std::all_of(given.begin(), given.end(), is_stranger)) return *core_.pool.StrangerAt(given[0]);
  const auto name = [&](std::string* out, const std::string& address) {
    absl::StrAppend(out, address, is_stranger(address) ? " (another cluster)" : "");
  };
  // The name of a seed is a candidate too, and callers may dial these addresses.
  std::vector<std::string> tried;
  for (const std::string& address : candidates_) {
    if (DialedName::Of(address).target == address) tried.push_back(address);
  }
  Error error =
      NotSentError(absl::StrCat("no node could be reached at ", absl::StrJoin(tried, ", ", name)));
  error.unreached = std::move(tried);
  return error;
}

void CallFlow::OnConnected(NodeStubs* node) {
  // The call was cancelled while the connection was being made.
  if (state_ == State::kDone) return;
  if (node == nullptr) {
    if (core_.pool.has_passed_over()) core_.reached = true;
    core_.cache.NoteUnreachable(address_, core_.loop.Now() + core_.options.avoid_time);
    return std::exchange(hinted_, false) ? BeginRound() : TryCandidate();
  }
  // Calls without a hint, such as stale reads, must not follow the others to the leader.
  if (!hinted_) core_.cache.NoteReachable(address_);
  core_.reached = true;
  if (NeedsLeaderCheck()) {
    return CheckLeaderReach(
        core_.loop, *node, settings_.partition,
        std::min(kLeaderCheckTime, leader_checks_end_ - core_.loop.Now()),
        [self = shared_from_this()](bool passed) { self->OnLeaderChecked(passed); });
  }
  if (Left() < SendTimeMin()) {
    return AttemptFailed(NotSentError("the deadline was too close to send the call"));
  }
  state_ = State::kSending;
  ++attempts_;
  sent_at_ = core_.loop.Now();
  hurried_ = hinted_ || (settings_.partition.has_value() &&
                         core_.pool.silence_at() + kHurryTime > core_.loop.Now() &&
                         address_ != core_.cache.LeaderAddress(*settings_.partition));
  ExpectAnswer(core_.loop.Now());
  Send(*node);
}

bool CallFlow::NeedsLeaderCheck() const {
  if (settings_.kind != CallKind::kChange || HasOneWay(core_.options)) return false;
  const MonoTime now = core_.loop.Now();
  // A check must leave the time to send the change.
  if (now >= leader_checks_end_ || deadline_ - leader_checks_end_ < 2 * SendTimeMin()) return false;
  const bool has_passed = now < core_.leader_paths_until &&
                          core_.leader_paths.count({address_, settings_.partition}) > 0;
  return core_.pool.has_several_nodes() && !has_passed;
}

void CallFlow::OnLeaderChecked(bool passed) {
  if (state_ == State::kDone) return;
  const MonoTime now = core_.loop.Now();
  if (passed) {
    if (now >= core_.leader_paths_until) {
      core_.leader_paths.clear();
      core_.leader_paths_until = now + kLeaderCheckTime;
    }
    core_.leader_paths.emplace(address_, settings_.partition);
    // The connection may have ended meanwhile.
    --next_candidate_;
    return TryCandidate();
  }
  core_.pool.LearnAddresses();
  // For long enough that each other node gets its turn.
  core_.cache.NoteUnreachable(address_, now + kLeaderChecksMax);
  if (settings_.partition.has_value()) core_.cache.ForgetLeader(*settings_.partition);
  state_ = State::kWaiting;
  timer_ =
      core_.loop.RunAfter(kLeaderCheckPause, [self = shared_from_this()] { self->BeginRound(); });
}

void CallFlow::AttemptFailed(Error error) {
  CHECK(state_ != State::kDone) << "an attempt ended twice";
  core_.loop.CancelTimer(timer_);
  const std::optional<Error> left_for = std::exchange(left_for_, std::nullopt);
  if (left_for.has_value() && error.code == google::rpc::CANCELLED) error = *left_for;
  error.attempts = attempts_;
  error.earlier_unproven = unproven_;
  if (!ProvesRefusal(error)) unproven_ = true;
  const bool timed_out = error.code == google::rpc::DEADLINE_EXCEEDED && !hurried_;
  if (timed_out) ++timeouts_;
  // A large response on a slow link makes each node look silent in turn.
  const bool lost =
      left_for.has_value() || (timed_out && error.origin == Error::Origin::kTransport);
  if (lost && settings_.may_transfer && ++lost_attempts_ == 2) transfers_ = has_left_ = true;
  // No second node can show that this one is silent.
  if (lost && HasOneWay(core_.options)) core_.pool.Reconnect(address_, sent_at_);
  if (state_ == State::kSending) LearnFrom(error);
  hinted_ = false;
  const std::optional<Duration> delay = DelayAfter(error);
  const bool may_repeat = !settings_.may_repeat || settings_.may_repeat();
  if (cancelled_ || !may_repeat) return Conclude(&error);
  if (error.origin == Error::Origin::kServer) judged_ = error;
  if (!delay.has_value()) {
    // The last attempt gets only the rest of the call's time, so its timeout may say little.
    if (error.origin == Error::Origin::kTransport && error.code == google::rpc::DEADLINE_EXCEEDED &&
        judged_.has_value()) {
      absl::StrAppend(&error.message, "; an earlier attempt failed: ", judged_->message);
    }
    // "No node could be reached" hides the reason if a server has given one before.
    if (error.origin != Error::Origin::kNotSent || !judged_.has_value()) return Conclude(&error);
    judged_->earlier_unproven = unproven_;
    return Conclude(&*judged_);
  }
  state_ = State::kWaiting;
  const Duration wait = error.retry_delay.has_value() ? *delay : std::min(*delay, backoff_max_);
  if (settings_.options.on_retry) settings_.options.on_retry(RetryNotice{error, wait});
  timer_ = core_.loop.RunAfter(wait, [self = shared_from_this()] { self->BeginRound(); });
}

std::optional<Duration> CallFlow::DelayAfter(const Error& error) {
  // All given addresses lead to another cluster (Unreached).
  if (state_ == State::kConnecting && error.origin == Error::Origin::kServer) return std::nullopt;
  if (settings_.repeats_only_refusals && unproven_) return std::nullopt;
  if (settings_.is_final && settings_.is_final(error)) return std::nullopt;
  const bool refused_token = error.reason == v1::ERROR_REASON_UNAUTHENTICATED;
  const bool expired_token = error.reason == v1::ERROR_REASON_CREDENTIAL_EXPIRED;
  Credentials* const credentials = core_.options.credentials.get();
  const bool renewed =
      (refused_token || expired_token) && credentials != nullptr && credentials->RenewToken();
  // The issuer has a new key, which the nodes will learn. The appends and tables of a member have
  // no time limit, and wait for that too.
  const bool unlimited = settings_.options.timeout > kTimeMax / 2 && core_.pool.was_accepted();
  if (HasUnknownKey(error) && (worked_ || unlimited)) {
    RestartTimeout();
    return retry_->AfterFailure(NotSentError(error.message), Left());
  }
  return refused_token && renewed ? retry_->AfterNewToken(Left())
                                  : retry_->AfterFailure(error, Left());
}

Duration CallFlow::AttemptTime() const {
  const Duration time = std::min(core_.options.attempt_timeout, settings_.attempt_time_max);
  if (hurried_) return std::min(time, hinted_ ? kHintedAttempt : kHurriedAttempt);
  return time * (1 << std::min(timeouts_, kDoublingsMax));
}

Duration CallFlow::SendTimeMin() const {
  if (settings_.kind == CallKind::kRead) return Duration(0);
  return std::min<Duration>(core_.options.retry.write_time_min, settings_.options.timeout / 2);
}

void CallFlow::Progressed() {
  worked_ = true;
  retry_->Reset();
  RestartTimeout();
}

void CallFlow::RestartTimeout() {
  deadline_ = DeadlineAfter(core_.loop.Now(), settings_.options.timeout);
}

void CallFlow::Conclude(const Error* error) {
  state_ = State::kDone;
  // Keeps the flow alive until Finish has returned: `flows` may hold the last other reference.
  const std::shared_ptr<CallFlow> self = shared_from_this();
  core_.flows.erase(self);
  core_.loop.CancelTimer(timer_);
  Finish(error);
  if (core_.closing && core_.flows.empty() && core_.drained) core_.drained();
}

void CallFlow::LearnFrom(const Error& error) {
  if (error.origin == Error::Origin::kNotSent) return;
  // The node is not at fault. UNIMPLEMENTED is its answer to each Commit of a tenant.
  if (cancelled_ || error.code == google::rpc::UNIMPLEMENTED ||
      error.reason == v1::ERROR_REASON_CREDENTIAL_EXPIRED ||
      error.reason == v1::ERROR_REASON_MEMBER_EXPIRED) {
    return;
  }
  if (error.origin == Error::Origin::kTransport && error.code != google::rpc::DEADLINE_EXCEEDED) {
    core_.pool.Doubt(address_);
  }
  const LeaderHint hint = error.leader();
  const bool elsewhere = RetryPolicy::MayRepeat(CallKind::kRead, error) ||
                         RetryPolicy::MayRepeat(settings_.kind, error) || HasUnknownKey(error);
  if (hinted_ && (elsewhere || error.origin == Error::Origin::kTransport)) {
    core_.key_leaders.Doubt(address_);
  }
  if (settings_.partition.has_value() && error.reason != v1::ERROR_REASON_FENCED_LEADER_EPOCH) {
    if (hint.node.has_value()) {
      core_.cache.NoteLeader(*settings_.partition, *hint.node, hint.epoch, hint.address);
    } else if (elsewhere) {
      core_.cache.ForgetLeader(*settings_.partition);
    }
  }
  // Another node may succeed where this one failed, so this one is asked last for a while.
  if (!hint.node.has_value() && elsewhere) {
    core_.pool.LookUp(address_);
    core_.cache.NoteUnreachable(address_, core_.loop.Now() + core_.options.avoid_time);
  }
}

}  // namespace quorum::client
