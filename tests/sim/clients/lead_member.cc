#include "tests/sim/clients/lead_member.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "service/rpc/call_error.h"
#include "tests/sim/clients/growers.h"

namespace quorum::sim {
namespace {

// The payload numbers of members lie above those of other producers.
constexpr uint64_t kMemberPayloads = kProducerPayloads + (uint64_t{1} << 62);
// How often a member appends to one of its partitions when it sends a heartbeat.
constexpr uint64_t kMemberAppendPpm = 150'000;

// For v1::Holding and the entry of a grant.
template <typename Message>
lead::Holding HoldingIn(const Message& message) {
  return {message.partition(), Offset(message.token()), Epoch(message.leader_epoch())};
}

void WriteHolding(const lead::Holding& holding, v1::Holding* message) {
  message->set_partition(holding.partition);
  message->set_token(holding.token.value());
  message->set_leader_epoch(holding.leader_epoch.value());
}

}  // namespace

SimNode* AnyLeaderOf(const std::vector<std::unique_ptr<SimNode>>& nodes, PartitionId partition,
                     Prng& prng) {
  std::vector<SimNode*> leaders;
  for (const auto& node : nodes) {
    const raft::Replica* replica = node->Find(partition);
    if (replica != nullptr && replica->role() == raft::RoleKind::kLeader) {
      leaders.push_back(node.get());
    }
  }
  return leaders.empty() ? nullptr : leaders[prng.Below(leaders.size())];
}

LeadMember::LeadMember(Surroundings* around, Identity identity, Prng prng)
    : around_(*around),
      world_(around->world),
      identity_(std::move(identity)),
      timeout_(world_.options.lead.settings.timeout),
      prng_(prng),
      clock_(&world_.queue),
      link_(&world_, &around->coordinators,
            {[this](lead::StreamId id, const v1::LeadResponse& message) { OnMessage(id, message); },
             [this](lead::StreamId id, const grpc::Status& status) { OnEnd(id, status); }}) {
  clock_.SetRate(prng_.Between(910'000, 1'090'000));
  lies_ = prng_.Chance(world_.options.lead.liar_ppm);
  answers_ = !prng_.Chance(world_.options.lead.stubborn_ppm);
  world_.queue.After(Duration::zero(), [this] { Tick(); });
}

LeadPlace LeadMember::PlaceOf(uint32_t partition) const {
  return {{identity_.topic, partition}, identity_.group};
}

void LeadMember::Exit(bool noticed) {
  world_.tracer.Note(NodeId(0), absl::StrCat(identity_.id, "/", identity_.instance, " ends"));
  around_.oracle.EndRest("a member has ended");
  alive_ = false;
  owns_.clear();
  for (lead::StreamId* stream : {&stream_, &attempt_}) {
    if (*stream != 0) link_.Close(std::exchange(*stream, 0), noticed);
  }
}

void LeadMember::Leave() {
  around_.oracle.EndRest("a member leaves");
  leaving_ = true;
  v1::LeadRequest request;
  request.mutable_leave();
  if (stream_ != 0) link_.Send(stream_, request);
}

void LeadMember::Pause(Duration length) {
  paused_until_ = std::max(paused_until_, Now() + length);
  link_.DeafenUntil(paused_until_);
}

void LeadMember::LoseLinks(Duration length) {
  const uint64_t direction = prng_.Below(4);
  if (direction != 0) link_.MuteUntil(Now() + length);
  if (direction != 1) link_.DeafenUntil(Now() + length);
}

void LeadMember::Interrupt() {
  // The node refuses a message without a kind.
  if (stream_ != 0) link_.Send(stream_, v1::LeadRequest());
}

void LeadMember::Heal() {
  healed_ = answers_ = true;
  lies_ = false;
  paused_until_ = WorldTime::zero();
  link_.Heal();
  AnswerSoon();
}

std::vector<lead::Holding> LeadMember::Holdings() const {
  std::vector<lead::Holding> holdings;
  for (const auto& [partition, owned] : owns_) holdings.push_back(owned.grant);
  return holdings;
}

std::optional<lead::StreamId> LeadMember::SteadyStream() const {
  if (stream_ == 0 || attempt_ != 0 || leaving_ || !HasLease()) return std::nullopt;
  return stream_;
}

void LeadMember::Tick() {
  if (!alive_) return;
  world_.queue.At(clock_.WorldTimeOf(clock_.Now() + timeout_ / 10), [this] { Tick(); });
  if (Now() < paused_until_) return;
  for (auto& [partition, owned] : owns_) Append(owned);
  if (stream_ != 0) Beat();
  if (clock_.Now() >= patient_until_) Join();
}

void LeadMember::Join() {
  v1::LeadRequest request;
  v1::LeadRequest::Join& join = *request.mutable_join();
  join.set_topic(identity_.topic_name);
  join.set_topic_id(identity_.topic.value());
  join.set_name(identity_.group);
  join.set_member(identity_.id);
  join.set_instance(identity_.instance);
  for (const lead::Holding& holding : Holdings()) WriteHolding(holding, join.add_claims());
  const controller::Topic* topic = world_.catalog.catalog().FindTopic(identity_.topic);
  for (uint32_t index = 0; lies_ && topic != nullptr && index < topic->partition_count; ++index) {
    if (owns_.count(index) > 0 || prng_.Chance(300'000)) continue;
    const std::vector<lead::Holding>& grants = around_.oracle.GrantsOf(PlaceOf(index));
    lead::Holding claim{index, Offset(0), Epoch(1)};
    if (!grants.empty()) {
      claim = prng_.Chance(700'000) ? grants.back() : grants[prng_.Below(grants.size())];
    }
    WriteHolding(claim, join.add_claims());
    world_.statistics.Add(Counter::kFalseClaims);
  }
  const lead::StreamId given_up = attempt_;
  attempt_ = link_.Open(around_.nodes[prng_.Below(around_.nodes.size())]->id(), std::move(request));
  attempt_at_ = clock_.Now();
  patient_until_ = attempt_at_ + timeout_ / 3;
  if (given_up != 0) link_.Close(given_up, true);
}

void LeadMember::Beat() {
  v1::LeadRequest request;
  request.mutable_heartbeat()->set_number(beats_.size());
  link_.Send(stream_, request);
  beats_.push_back(clock_.Now());
}

void LeadMember::Renew(MonoTime sent_at) {
  if (!HasLease()) around_.oracle.EndRest("the lease of a member has lapsed");
  acts_until_ = std::max(acts_until_, sent_at + timeout_ * 9 / 10);
  if (attempt_ == 0) patient_until_ = clock_.Now() + timeout_ / 3;
  around_.on_belief(*this);
}

void LeadMember::OnMessage(lead::StreamId stream, const v1::LeadResponse& message) {
  if ((stream == attempt_) != message.has_joined()) {
    return world_.failure.Report("lead", "joined is not the first message of its stream");
  }
  if (message.has_joined()) On(message.joined());
  if (message.has_standby()) On(message.standby());
  if (message.has_grant()) On(message.grant());
  if (message.has_alive()) Renew(beats_.at(message.alive().number()));
  for (const v1::Holding& holding : message.revoke().partitions()) {
    if (Owned* owned = Find(holding)) owned->revoked = true;
  }
  for (const v1::Holding& holding : message.lost().partitions()) {
    if (Find(holding) != nullptr) owns_.erase(holding.partition());
  }
  if (message.has_standby() || message.has_revoke()) AnswerSoon();
}

LeadMember::Owned* LeadMember::Find(const v1::Holding& holding) {
  const auto owned = owns_.find(holding.partition());
  return owned != owns_.end() && owned->second.grant == HoldingIn(holding) ? &owned->second
                                                                           : nullptr;
}

void LeadMember::OnEnd(lead::StreamId stream, const grpc::Status& status) {
  (stream == attempt_ ? attempt_ : stream_) = 0;
  if (HasReason(RpcStatusOf(status), v1::ERROR_REASON_MEMBER_REPLACED)) {
    world_.statistics.Add(Counter::kMembersReplaced);
    return Exit(true);
  }
  if (world_.options.grows() && DeniesPartition(RpcStatusOf(status))) {
    // Members name only committed partitions, but a recovery may have lost one.
    if (!world_.oracle.IsBeforeRecovery(kMetadataPartition, Epoch(1))) {
      world_.failure.Report("growth", identity_.id, " is told: ", status.error_message());
    }
    around_.coordinators.Disturb(Now());
    return Exit(true);
  }
  if (status.ok()) {
    world_.statistics.Add(Counter::kMembersLeft);
    if (!leaving_ || !owns_.empty()) {
      world_.failure.Report("lead", identity_.id, " is dismissed before it has handed over");
    }
    return Exit(true);
  }
  // The next tick joins again.
  if (attempt_ == 0) patient_until_ = clock_.Now();
}

void LeadMember::On(const v1::LeadResponse::Joined& joined) {
  if (stream_ != 0) link_.Close(stream_, true);
  stream_ = std::exchange(attempt_, 0);
  std::map<uint32_t, Owned> claimed = std::exchange(owns_, {});
  for (const v1::Holding& confirmed : joined.claims()) {
    const lead::Holding claim = HoldingIn(confirmed);
    auto kept = claimed.extract(claim.partition);
    if (!kept.empty() && kept.mapped().grant == claim) {
      // The coordinator repeats a revoke that still stands.
      kept.mapped().revoked = false;
      owns_.insert(std::move(kept));
    } else {
      Release(claim);
    }
  }
  to_read_.clear();
  reads_.clear();
  Renew(attempt_at_);
  Beat();
  if (leaving_) Leave();
}

void LeadMember::On(const v1::LeadResponse::Standby& standby) {
  for (const uint32_t partition : standby.add()) {
    if (reads_.insert(partition).second) to_read_.insert(partition);
  }
  for (const uint32_t partition : standby.remove()) {
    reads_.erase(partition);
    to_read_.erase(partition);
  }
}

void LeadMember::On(const v1::LeadResponse::Grant& grant) {
  for (const auto& granted : grant.partitions()) {
    const lead::Holding holding = HoldingIn(granted);
    const std::pair token(holding.leader_epoch, holding.token);
    if (std::exchange(newest_[holding.partition], token) >= token) {
      world_.failure.Report("L2", "the token of partition ", holding.partition, " does not rise");
    }
    if (reads_.erase(holding.partition) > 0 && to_read_.erase(holding.partition) == 0) {
      world_.statistics.Add(Counter::kWarmGrants);
    }
    owns_.insert_or_assign(holding.partition,
                           Owned{holding, {granted.producer_id(), granted.producer_epoch(), 0}});
  }
  around_.on_belief(*this);
}

void LeadMember::AnswerSoon() {
  if (!answers_) return;
  world_.queue.After(prng_.Between(Duration::zero(), timeout_ / 50), [this] {
    if (!alive_) return;
    if (Now() < paused_until_) return AnswerSoon();
    if (stream_ != 0 && !to_read_.empty()) {
      v1::LeadRequest request;
      request.mutable_ready()->mutable_partitions()->Add(to_read_.begin(), to_read_.end());
      link_.Send(stream_, request);
      to_read_.clear();
    }
    for (const lead::Holding& grant : Holdings()) {
      if (!owns_.at(grant.partition).revoked) continue;
      owns_.erase(grant.partition);
      Release(grant);
    }
  });
}

void LeadMember::Release(const lead::Holding& grant) {
  v1::LeadRequest request;
  WriteHolding(grant, request.mutable_release()->add_partitions());
  if (stream_ != 0) link_.Send(stream_, request);
}

void LeadMember::Append(Owned& owned) {
  const LeadPlace place = PlaceOf(owned.grant.partition);
  // A member without a lease may have been replaced, so its appends are the interesting ones.
  if (healed_ || owned.sending || (HasLease() && !prng_.Chance(kMemberAppendPpm))) return;
  SimNode* leader = AnyLeaderOf(around_.nodes, place.first, prng_);
  if (leader == nullptr) return;
  if (!owned.batch.has_value()) {
    const uint64_t payload = kMemberPayloads + ++around_.last_payload;
    owned.batch = MakeDraft(EncodePayload(payload, 16), 1, world_.options.snapshots.keys,
                            leader->clock().WallTimeMs(), prng_);
    owned.batch->producer = owned.stamp;
    around_.oracle.OnMade(payload, place, owned.grant);
    // The ProducerOracle checks the batch in the log, but no answers.
    world_.producers.OnMade(payload, place.first, owned.stamp, 1, {});
    world_.producers.OnLost(world_.producers.OnSent(payload));
  }
  shard::AppendCall call;
  call.partition = place.first;
  call.draft = *owned.batch;
  call.deadline = leader->clock().Now() + timeout_ / 2;
  owned.sending = true;
  around_.appends.Post<shard::AppendResult>(
      *leader, std::move(call),
      [this, grant = owned.grant](const auto* result) { OnAppended(grant, result); });
}

void LeadMember::OnAppended(const lead::Holding& grant, const shard::AppendResult* result) {
  const auto found = owns_.find(grant.partition);
  if (found == owns_.end() || !(found->second.grant == grant)) return;
  Owned& owned = found->second;
  owned.sending = false;
  if (result == nullptr) return;
  if (result->outcome == shard::AppendResult::Outcome::kCommitted) {
    world_.statistics.Add(Counter::kOwnerBatches);
    owned.batch.reset();
    ++owned.stamp.base_sequence;
  } else if (result->refusal == shard::AppendRefusal::kProducerFenced ||
             result->refusal == shard::AppendRefusal::kUnknownProducer ||
             result->refusal == shard::AppendRefusal::kOutOfOrderSequence) {
    world_.statistics.Add(Counter::kOwnersFenced);
    owns_.erase(found);
    Release(grant);
  }
}

}  // namespace quorum::sim
