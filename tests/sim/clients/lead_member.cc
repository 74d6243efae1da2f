#include "tests/sim/clients/lead_member.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorum::sim {
namespace {

// The payload numbers of members lie above those of other producers.
constexpr uint64_t kMemberPayloads = kProducerPayloads + (uint64_t{1} << 62);
// How often a member appends to one of its partitions when it sends a heartbeat.
constexpr uint64_t kMemberAppendPpm = 150'000;

}  // namespace

LeadMember::LeadMember(Surroundings* around, Identity identity, Prng prng)
    : around_(*around),
      world_(around->world),
      identity_(std::move(identity)),
      timeout_(world_.options.lead.settings.timeout),
      prng_(prng),
      clock_(&world_.queue) {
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
    if (*stream != 0) around_.desks.Close(std::exchange(*stream, 0), noticed);
  }
}

void LeadMember::Leave() {
  around_.oracle.EndRest("a member leaves");
  leaving_ = true;
  if (stream_ != 0) around_.desks.Send(stream_, lead::Leave{stream_});
}

void LeadMember::Pause(Duration length) { paused_until_ = Now() + length; }

void LeadMember::LoseLinks(Duration length) {
  const uint64_t direction = prng_.Below(4);
  if (direction != 0) mute_until_ = Now() + length;
  if (direction != 1) deaf_until_ = Now() + length;
}

void LeadMember::Interrupt() {
  if (stream_ != 0) around_.desks.Interrupt(stream_);
}

void LeadMember::Heal() {
  healed_ = answers_ = true;
  lies_ = false;
  paused_until_ = mute_until_ = deaf_until_ = WorldTime::zero();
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
  lead::Join join{0, identity_.group, identity_.id, identity_.instance, "", Holdings()};
  const controller::Topic* topic = world_.catalog.catalog().FindTopic(identity_.topic);
  for (uint32_t index = 0; lies_ && topic != nullptr && index < topic->partition_count; ++index) {
    if (owns_.count(index) > 0 || prng_.Chance(300'000)) continue;
    const std::vector<lead::Holding>& grants = around_.oracle.GrantsOf(PlaceOf(index));
    lead::Holding claim{index, Offset(0), Epoch(1)};
    if (!grants.empty()) {
      claim = prng_.Chance(700'000) ? grants.back() : grants[prng_.Below(grants.size())];
    }
    join.claims.push_back(claim);
    world_.statistics.Add(Counter::kFalseClaims);
  }
  const lead::StreamId given_up = attempt_;
  attempt_ = around_.desks.Open(this, identity_.topic, std::move(join));
  attempt_at_ = clock_.Now();
  patient_until_ = attempt_at_ + timeout_ / 3;
  if (given_up != 0) around_.desks.Close(given_up, true);
}

void LeadMember::Beat() {
  around_.desks.Send(stream_, lead::Heartbeat{stream_, beats_.size()});
  beats_.push_back(clock_.Now());
}

void LeadMember::Renew(MonoTime sent_at) {
  if (!HasLease()) around_.oracle.EndRest("the lease of a member has lapsed");
  acts_until_ = std::max(acts_until_, sent_at + timeout_ * 9 / 10);
  if (attempt_ == 0) patient_until_ = clock_.Now() + timeout_ / 3;
  around_.on_belief(*this);
}

void LeadMember::OnMessage(lead::StreamId stream, const lead::Message& message) {
  if ((stream == attempt_) != std::holds_alternative<lead::Joined>(message)) {
    return world_.failure.Report("lead", "joined is not the first message of its stream");
  }
  std::visit([this](const auto& kind) { On(kind); }, message);
}

void LeadMember::OnEnd(lead::StreamId stream, Ending ending) {
  (stream == attempt_ ? attempt_ : stream_) = 0;
  if (ending == lead::EndStream::Reason::kReplaced) {
    world_.statistics.Add(Counter::kMembersReplaced);
    return Exit(true);
  }
  if (ending == lead::EndStream::Reason::kLeft) {
    world_.statistics.Add(Counter::kMembersLeft);
    if (!leaving_ || !owns_.empty()) {
      world_.failure.Report("lead", identity_.id, " is dismissed before it has handed over");
    }
    return Exit(true);
  }
  // The next tick joins again.
  if (attempt_ == 0) patient_until_ = clock_.Now();
}

void LeadMember::On(const lead::Joined& joined) {
  if (stream_ != 0) around_.desks.Close(stream_, true);
  stream_ = std::exchange(attempt_, 0);
  std::map<uint32_t, Owned> claimed = std::exchange(owns_, {});
  for (const lead::Holding& claim : joined.claims) {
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

void LeadMember::On(const lead::Standby& standby) {
  for (const uint32_t partition : standby.add) {
    if (reads_.insert(partition).second) to_read_.insert(partition);
  }
  for (const uint32_t partition : standby.remove) {
    reads_.erase(partition);
    to_read_.erase(partition);
  }
  AnswerSoon();
}

void LeadMember::On(const lead::Granted& grant) {
  for (const lead::Granted::Partition& granted : grant.partitions) {
    const lead::Holding& holding = granted.holding;
    const std::pair token(holding.leader_epoch, holding.token);
    if (std::exchange(newest_[holding.partition], token) >= token) {
      world_.failure.Report("L2", "the token of partition ", holding.partition, " does not rise");
    }
    if (reads_.erase(holding.partition) > 0 && to_read_.erase(holding.partition) == 0) {
      world_.statistics.Add(Counter::kWarmGrants);
    }
    owns_.insert_or_assign(holding.partition,
                           Owned{holding, {granted.producer.id, granted.producer.epoch, 0}});
  }
  around_.on_belief(*this);
}

void LeadMember::On(const lead::Revoke& revoke) {
  for (const lead::Holding& holding : revoke.partitions) {
    const auto owned = owns_.find(holding.partition);
    if (owned != owns_.end() && owned->second.grant == holding) owned->second.revoked = true;
  }
  AnswerSoon();
}

void LeadMember::On(const lead::Lost& lost) {
  for (const lead::Holding& holding : lost.partitions) {
    const auto owned = owns_.find(holding.partition);
    if (owned != owns_.end() && owned->second.grant == holding) owns_.erase(owned);
  }
}

void LeadMember::On(const lead::Alive& alive) { Renew(beats_.at(alive.number)); }

void LeadMember::AnswerSoon() {
  if (!answers_) return;
  world_.queue.After(prng_.Between(Duration::zero(), timeout_ / 50), [this] {
    if (!alive_) return;
    if (Now() < paused_until_) return AnswerSoon();
    if (stream_ != 0 && !to_read_.empty()) {
      around_.desks.Send(stream_, lead::Ready{stream_, {to_read_.begin(), to_read_.end()}});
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
  if (stream_ != 0) around_.desks.Send(stream_, lead::Release{stream_, {grant}});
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
