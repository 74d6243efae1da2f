#include "client/cpp/lead/member_core.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/duration_message.h"
#include "client/cpp/calls/option_checks.h"
#include "client/cpp/lead/member_basics.h"

namespace quorum::client {
namespace {

// A node may take this long for `joined`, however short the group's timeout is.
constexpr Duration kJoinPatienceMin = std::chrono::seconds(1);
// The pause after a failure doubles from the first to the last of these. It begins again if the
// partition has worked for kFailureMemory.
constexpr Duration kRestartPauseMin = std::chrono::milliseconds(100);
constexpr Duration kRestartPauseMax = std::chrono::seconds(10);
constexpr Duration kFailureMemory = std::chrono::minutes(1);
constexpr Duration kLongWaitsLookMax = std::chrono::seconds(1);

// The server may be broken, so the result is in [1 ms, 1 year].
Duration CoordinatorsDuration(const google::protobuf::Duration& message) {
  return std::max<Duration>(DecodeDuration(message), std::chrono::milliseconds(1));
}

v1::Holding HoldingOf(const Grant& grant) {
  v1::Holding holding;
  holding.set_partition(grant.partition.index);
  holding.set_token(grant.token.value());
  holding.set_leader_epoch(grant.leader_epoch.value());
  return holding;
}

}  // namespace

bool MemberCore::PartitionState::RunsGrant() const {
  return running != nullptr && grant.has_value() && running->grant().token == grant->token &&
         running->grant().leader_epoch == grant->leader_epoch;
}

MemberCore::MemberCore(const std::shared_ptr<ClientCore>& client, Producer& producer,
                       std::shared_ptr<MemberWaits> waits, std::string topic, LeadOptions options,
                       Member::Work work)
    : client_(*client),
      shared_client_(client),
      producer_(producer),
      waits_(std::move(waits)),
      topic_(std::move(topic)),
      options_(std::move(options)),
      work_(std::move(work)),
      instance_(RandomInstance()),
      id_(options_.member.empty() ? MadeMemberId(instance_) : options_.member) {}

void MemberCore::Start() {
  if (client_.bad_option.has_value()) return Stop(*client_.bad_option);
  if (const std::optional<Error> error = CheckOptions(options_)) return Stop(*error);
  if (auto error = CheckNamesAreUtf8({topic_, options_.name, id_, options_.address}))
    return Stop(*error);
  Set(&limit_, options_.timeout, [this] {
    Stop(last_failure_.value_or(ClientError(google::rpc::DEADLINE_EXCEEDED,
                                            "timed out waiting for the group coordinator")));
  });
  LookForLongWaits();
  OpenFlow();
}

void MemberCore::OpenFlow() {
  Flow::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
    return node.lead->PrepareAsyncLead(context, queue);
  };
  steps.on_open = [this] { SendJoin(); };
  steps.on_message = [this](const v1::LeadResponse& message) { OnMessage(message); };
  steps.may_end = [this] { return leaving_ || leaving_for_hang_; };
  steps.on_finish = [this](const Error* error) { OnFlowEnd(error); };
  const auto on_retry = [this](const RetryNotice& notice) {
    if (joined_ && flow_->has_abandoned()) no_forward_until_ = loop().Now() + timeout_ / 3;
    joined_ = false;
    ForgetUnowned();
    last_failure_ = notice.error;
    waits_->Note(MemberWaits::Kind::kJoin, {topic_, 0},
                 "no coordinator answers: " + notice.error.ToString(), loop().Now());
    if (options_.on_retry) options_.on_retry(notice);
  };
  waits_->Note(MemberWaits::Kind::kJoin, {topic_, 0}, "no coordinator answers", loop().Now());
  flow_ = std::make_shared<Flow>(client_, PartitionName{topic_, 0}, CallOptions{kTimeMax, on_retry},
                                 std::move(steps));
  flow_->Start();
}

void MemberCore::OnFlowEnd(const Error* error) {
  if (error != nullptr) return Stop(*error);
  if (leaving_) return Stop(std::nullopt);
  flow_ = nullptr;
  joined_ = false;
  ForgetUnowned();
  waits_->End(MemberWaits::Kind::kJoin, {topic_, 0}, loop().Now());
  lease_end_ = keep_tables_until_ = MonoTime::min();
  releases_.clear();
  for (auto& [partition, place] : partitions_) {
    Lose(partition);
    place.grant.reset();
    place.standby = false;
  }
  AdvanceAll();
  ReturnAfterHangs();
}

void MemberCore::Leave() {
  if (stopped_ || std::exchange(leaving_, true)) return;
  const auto is_owned = [](const auto& entry) { return entry.second.grant.has_value(); };
  const bool hands_over = loop().Now() < lease_end_.load() &&
                          std::any_of(partitions_.begin(), partitions_.end(), is_owned);
  if (!joined_ && !hands_over) return Stop(std::nullopt);
  Set(&limit_, timeout_, [this] { LimitLeave(); });
  if (working_ == 0) LimitLeave();
  if (joined_) SendLeave();
}

void MemberCore::LimitLeave() {
  if (stopped_ || std::exchange(is_leave_limited_, true)) return;
  Set(&limit_, options_.timeout, [this] { Stop(std::nullopt); });
}

void MemberCore::SendJoin() {
  joined_ = false;
  heartbeats_.clear();
  readies_.Clear();
  v1::LeadRequest request;
  v1::LeadRequest::Join& join = *request.mutable_join();
  join.set_topic(topic_);
  if (topic_id_.has_value()) join.set_topic_id(*topic_id_);
  join.set_name(options_.name);
  join.set_member(id_);
  join.set_instance(instance_);
  join.set_address(options_.address);
  join.set_no_forward(loop().Now() < no_forward_until_ && !flow_->IsRelayedToKnownLeader());
  for (const auto& [partition, place] : partitions_) {
    if (place.grant.has_value()) *join.add_claims() = HoldingOf(*place.grant);
  }
  // A new coordinator would wait a whole timeout for the owner of a partition that nobody claims.
  for (const auto& [partition, returned] : releases_) {
    if (!partitions_[partition].grant.has_value()) *join.add_claims() = returned;
  }
  flow_->Write(std::move(request));
  flow_->ExpectWithin(has_joined() ? std::max(ResponseTimeout(), kJoinPatienceMin)
                                   : client_.options.attempt_timeout);
}

void MemberCore::SendLeave() {
  v1::LeadRequest request;
  request.mutable_leave();
  flow_->Write(std::move(request));
}

Duration MemberCore::ResponseTimeout() const {
  return std::max(timeout_ / 3, 2 * heartbeat_interval_);
}

void MemberCore::SendHeartbeat() {
  if (!joined_) return;
  heartbeats_[++last_heartbeat_] = loop().Now();
  v1::LeadRequest request;
  request.mutable_heartbeat()->set_number(last_heartbeat_);
  flow_->Write(std::move(request));
  Set(&heartbeat_timer_, heartbeat_interval_, [this] { SendHeartbeat(); });
}

void MemberCore::OnMessage(const v1::LeadResponse& message) {
  if (message.has_joined()) OnJoined(message.joined());
  if (!joined_) return;
  if (message.has_standby()) OnStandby(message.standby());
  if (message.has_alive()) OnAlive(message.alive());
  for (const auto& granted : message.grant().partitions()) OnGrant(granted);
  for (const auto& held : message.revoke().partitions()) EndGrant(held, Shard::State::kRevoked);
  for (const auto& held : message.lost().partitions()) EndGrant(held, Shard::State::kLost);
}

void MemberCore::OnJoined(const v1::LeadResponse::Joined& joined) {
  if (!has_joined_.exchange(true)) loop().CancelTimer(limit_);
  joined_ = true;
  no_forward_until_ = MonoTime::min();
  if (joined.has_topic_id()) topic_id_ = joined.topic_id();
  timeout_ = CoordinatorsDuration(joined.timeout());
  heartbeat_interval_ = CoordinatorsDuration(joined.heartbeat_interval());
  flow_->MarkHealthy();
  flow_->ExpectWithin(ResponseTimeout());
  if (options_.tables && !tables_.has_value()) {
    tables_.emplace(client_, topic_, topic_id_, options_, *waits_,
                    ShardTables::Steps{[this](uint32_t partition) { Advance(partition); },
                                       [this](const Error& error) { Stop(error); },
                                       [this](uint32_t partition, const Error& error) {
                                         OnFailure(partition, error);
                                       }});
  }
  std::set<uint32_t> confirmed;
  for (const v1::Holding& claim : joined.claims()) {
    const std::optional<Grant>& grant = partitions_[claim.partition()].grant;
    if (grant.has_value() && grant->token == Offset(claim.token())) {
      confirmed.insert(claim.partition());
    }
  }
  for (auto& [partition, place] : partitions_) {
    place.standby = false;
    if (place.grant.has_value() && confirmed.count(partition) == 0) {
      Lose(partition);
      place.grant.reset();
    }
  }
  keep_tables_until_ = loop().Now() + timeout_;
  Set(&sweep_, timeout_, [this] { AdvanceAll(); });
  SendHeartbeat();
  FlushSoon();
  if (leaving_ || leaving_for_hang_) SendLeave();
}

void MemberCore::OnStandby(const v1::LeadResponse::Standby& standby) {
  for (const uint32_t partition : standby.remove()) {
    partitions_[partition].standby = false;
    Advance(partition);
  }
  for (const uint32_t partition : standby.add()) {
    partitions_[partition].standby = true;
    partitions_[partition].told_ready = false;
    Advance(partition);
  }
}

void MemberCore::OnGrant(const v1::LeadResponse::Grant::Partition& granted) {
  const uint32_t partition = granted.partition();
  Lose(partition);
  PartitionState& place = partitions_[partition];
  place.standby = false;
  place.grant = Grant{{topic_, partition},
                      Offset(granted.token()),
                      Epoch(granted.leader_epoch()),
                      Offset(granted.data_end()),
                      {granted.producer_id(), granted.producer_epoch(), std::nullopt, topic_id_},
                      id_};
  Advance(partition);
}

void MemberCore::OnAlive(const v1::LeadResponse::Alive& alive) {
  ForgetUnowned();
  if (alive.has_unowned()) NoteUnowned(alive.unowned());
  const auto beat = heartbeats_.find(alive.number());
  if (beat == heartbeats_.end()) return;
  waits_->End(MemberWaits::Kind::kJoin, {topic_, 0}, loop().Now());
  const bool had_lease = loop().Now() < lease_end_.load();
  LoseAllIfLeaseIsOver();
  lease_end_ = beat->second + timeout_ / 10 * 9;
  heartbeats_.erase(heartbeats_.begin(), std::next(beat));
  Set(&lease_, lease_end_.load() - loop().Now(), [this] {
    if (leaving_) {
      Stop(std::nullopt);
    } else {
      LoseAllIfLeaseIsOver();
    }
  });
  flow_->ExpectWithin(ResponseTimeout(), heartbeat_interval_);
  if (!had_lease) AdvanceAll();
}

void MemberCore::NoteUnowned(const v1::LeadResponse::Unowned& unowned) {
  unowned_ = PartitionName{topic_, unowned.partition()};
  waits_->Note(MemberWaits::Kind::kGrant, *unowned_,
               absl::StrCat("the partition stays unowned", unowned.reason().empty() ? "" : ": ",
                            unowned.reason()),
               loop().Now() - CoordinatorsDuration(unowned.duration()));
}

void MemberCore::ForgetUnowned() {
  if (unowned_.has_value()) waits_->End(MemberWaits::Kind::kGrant, *unowned_, loop().Now());
  unowned_.reset();
}

void MemberCore::EndGrant(const v1::Holding& holding, Shard::State state) {
  const uint32_t partition = holding.partition();
  PartitionState& place = partitions_[partition];
  if (!place.grant.has_value() || place.grant->token != Offset(holding.token())) return;
  if (state == Shard::State::kLost) {
    Lose(partition);
  } else if (place.RunsGrant()) {
    return place.running->End(state);
  } else {
    Release(partition);
  }
  place.grant.reset();
  Advance(partition);
}

// An append that waits for its outcome must not keep the function from returning.
void MemberCore::Lose(uint32_t partition) {
  const std::shared_ptr<OwnedShard>& running = partitions_[partition].running;
  if (running == nullptr) return;
  running->End(Shard::State::kLost);
  producer_.Drop(running->grant().partition);
}

void MemberCore::LoseAllIfLeaseIsOver() {
  if (loop().Now() < lease_end_.load()) return;
  for (const auto& [partition, place] : partitions_) Lose(partition);
}

void MemberCore::Advance(uint32_t partition) {
  if (stopped_) return;
  PartitionState& place = partitions_[partition];
  if (loop().Now() < place.failed_at + place.pause) return;
  if (place.grant.has_value() && place.running == nullptr && loop().Now() < lease_end_.load() &&
      (!tables_.has_value() || tables_->IsComplete(*place.grant))) {
    if (!Run(partition)) return;
  }
  if (tables_.has_value()) {
    if (place.grant.has_value() && !place.RunsGrant()) {
      tables_->Follow(partition, place.grant->token + 1);
    } else if (place.standby) {
      tables_->Follow(partition, Offset(0));
    } else if (loop().Now() >= keep_tables_until_) {
      tables_->Drop(partition);
    }
  }
  if (place.standby && !place.told_ready &&
      (!tables_.has_value() || tables_->HasCaughtUp(partition))) {
    place.told_ready = true;
    readies_.add_partitions(partition);
    FlushSoon();
  }
}

void MemberCore::AdvanceAll() {
  for (const auto& [partition, place] : partitions_) Advance(partition);
}

bool MemberCore::Run(uint32_t partition) {
  PartitionState& place = partitions_[partition];
  std::optional<TableState> table;
  if (tables_.has_value()) table = tables_->Take(partition);
  const bool follows = options_.follow && table.has_value();
  const TailSpec rest = follows ? RestOf(place.grant->partition, *table) : TailSpec();
  producer_.Adopt(place.grant->partition, place.grant->producer);
  const auto shard = std::make_shared<OwnedShard>(*place.grant, std::move(table), producer_,
                                                  lease_end_, shared_client_.lock(), *waits_);
  pthread_t thread = {};
  const auto body = [self = shared_from_this(), shard, follows] {
    self->RunFunction(shard, follows);
  };
  if (const auto error = StartPartitionThread(shard->grant().partition, body, &thread)) {
    LeaveFor(partition, *error);
    return false;
  }
  place.running = shard;
  ++working_;
  if (threads_.empty()) Set(&hangs_, timeout_, [this] { LookForHangs(); });
  threads_[shard.get()] = thread;
  if (follows) tables_->Feed(shard, rest);
  return true;
}

void MemberCore::RunFunction(const std::shared_ptr<OwnedShard>& shard, bool follows) {
  const std::shared_ptr<MemberCore> self = shared_from_this();
  const uint32_t partition = shard->grant().partition.index;
  const auto on_demand = [&self, partition](std::optional<Offset> awaited) {
    self->loop().Post(
        [self, partition, awaited] { self->tables_->NoteDemand(partition, awaited); });
  };
  if (follows) shard->Follow(options_, on_demand);
  work_(*shard);
  loop().Post([self] {
    if (--self->working_ == 0 && self->leaving_) self->LimitLeave();
  });
  shard->Shard::AwaitEnd();
  // The successor does not wait while a large table is freed, and neither does the loop.
  loop().Post([self, partition] { self->OnReturned(partition); });
  shard->DropTable();
  loop().Post([self, shard] {
    const int error = pthread_join(self->threads_.extract(shard.get()).mapped(), nullptr);
    CHECK_EQ(error, 0);
    self->EndIfIdle();
  });
}

void MemberCore::OnReturned(uint32_t partition) {
  PartitionState& place = partitions_[partition];
  if (place.RunsGrant()) Release(partition);
  if (tables_.has_value()) tables_->EndFeed(partition);
  const std::optional<Error> failure = std::exchange(place.running, nullptr)->failure();
  if (failure.has_value()) OnFailure(partition, *failure);
  Advance(partition);
  if (std::exchange(place.hangs, false)) ReturnAfterHangs();
}

void MemberCore::OnFailure(uint32_t partition, const Error& error) {
  if (!options_.restart_on_error) return LeaveFor(partition, error);
  PartitionState& place = partitions_[partition];
  const bool again = loop().Now() < place.failed_at + kFailureMemory;
  place.failed_at = loop().Now();
  place.pause = again ? std::min(2 * place.pause, kRestartPauseMax) : kRestartPauseMin;
  loop().RunAfter(place.pause, [weak = weak_from_this(), partition] {
    if (const std::shared_ptr<MemberCore> self = weak.lock()) self->Advance(partition);
  });
  if (options_.on_error) options_.on_error(partition, error);
}

void MemberCore::LeaveFor(uint32_t partition, const Error& error) {
  PartitionState& place = partitions_[partition];
  place.failed_at = loop().Now();
  place.pause = kTimeMax;
  if (!error_.has_value()) error_ = error;
  Leave();
}

void MemberCore::LookForLongWaits() {
  const Duration period =
      has_joined() ? std::min<Duration>(kLongWaitsLookMax, timeout_ / 4) : kLongWaitsLookMax;
  Set(&long_waits_, period, [this] { LookForLongWaits(); });
  for (const std::string& wait : waits_->TakeWarnings(loop().Now(), timeout_)) {
    const std::string warning = absl::StrCat("member ", id_, " of ", topic_, ": ", wait);
    if (options_.on_warning) {
      options_.on_warning(warning);
    } else {
      LOG(WARNING) << "quorum: " << warning;
    }
  }
}

void MemberCore::LookForHangs() {
  if (threads_.empty()) return;
  Set(&hangs_, timeout_ / 4, [this] { LookForHangs(); });
  for (auto& [partition, place] : partitions_) {
    if (place.running == nullptr || place.running->ended_at() > loop().Now() - timeout_) continue;
    if (std::exchange(place.hangs, true)) continue;
    const Error error = ClientError(
        google::rpc::DEADLINE_EXCEEDED,
        absl::StrCat("the function for ", place.running->grant().partition.ToString(),
                     " hangs: it has not returned within lead.timeout.ms after its shard ended"));
    if (options_.on_error) options_.on_error(partition, error);
    if (!options_.leave_on_hang || stopped_) continue;
    // `leave` comes first, so that the coordinator gives the partition to another member.
    if (!std::exchange(leaving_for_hang_, true) && joined_) SendLeave();
    Lose(partition);
    if (place.grant.has_value()) Release(partition);
  }
}

void MemberCore::ReturnAfterHangs() {
  const auto hangs = [](const auto& entry) { return entry.second.hangs; };
  if (stopped_ || flow_ != nullptr || std::any_of(partitions_.begin(), partitions_.end(), hangs))
    return;
  leaving_for_hang_ = false;
  OpenFlow();
}

void MemberCore::Release(uint32_t partition) {
  const Grant grant = *std::exchange(partitions_[partition].grant, std::nullopt);
  releases_[partition] = HoldingOf(grant);
  FlushSoon();
}

void MemberCore::FlushSoon() {
  if (!joined_) return;
  Set(&flush_, Duration(0), [this] {
    if (!joined_) return;
    v1::LeadRequest request;
    for (const auto& [partition, holding] : std::exchange(releases_, {})) {
      *request.mutable_release()->add_partitions() = holding;
    }
    if (request.release().partitions_size() > 0) flow_->Write(request);
    *request.mutable_ready() = std::exchange(readies_, {});
    if (request.ready().partitions_size() > 0) flow_->Write(request);
  });
}

void MemberCore::Set(EventLoop::TimerId* timer, Duration delay, EventLoop::Task task) {
  loop().CancelTimer(*timer);
  *timer = loop().RunAfter(delay, std::move(task));
}

void MemberCore::Stop(std::optional<Error> error) {
  if (std::exchange(stopped_, true)) return;
  joined_ = false;
  if (!error_.has_value()) error_ = std::move(error);
  for (const auto& timer : {limit_, heartbeat_timer_, lease_, sweep_, flush_})
    loop().CancelTimer(timer);
  for (const auto& [partition, place] : partitions_) Lose(partition);
  if (tables_.has_value()) tables_->Stop();
  if (flow_ != nullptr) flow_->Stop();
  ForgetUnowned();
  waits_->End(MemberWaits::Kind::kJoin, {topic_, 0}, loop().Now());
  // The caller may be a step of a flow, which goes on using this object.
  loop().Post([self = shared_from_this()] { self->EndIfIdle(); });
}

void MemberCore::EndIfIdle() {
  if (!stopped_ || !threads_.empty()) return;
  loop().CancelTimer(hangs_);
  loop().CancelTimer(long_waits_);
  MutexLock lock(&mutex_);
  ended_ = true;
  changed_.NotifyAll();
}

bool MemberCore::AwaitEnd(Duration time_max) {
  const MonoTime until = DeadlineAfter(loop().Now(), time_max);
  MutexLock lock(&mutex_);
  while (!ended_ && loop().Now() < until) changed_.WaitFor(&mutex_, until - loop().Now());
  return ended_;
}

}  // namespace quorum::client
