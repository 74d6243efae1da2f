#include "service/shard/router.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/overloaded.h"
#include "base/plant.h"
#include "service/raft/on_timer.h"
#include "service/shard/peers/agreement.h"

namespace quorum::shard {
namespace {

// Notes the watermark in an answer of the leader, for ReadResult::as_of. An earlier one that is not
// reached yet stays. Otherwise a follower that is always a little behind would never reach any.
void NoteNamedWatermark(const StepWanted& wanted, HostedReplica* hosted) {
  const auto* answer = std::get_if<raft::FetchResponded>(&wanted.event);
  if (answer == nullptr || !wanted.answered_after.has_value()) return;
  const std::optional<Offset>& watermark = answer->response.high_watermark;
  if (!watermark.has_value() || hosted->replica.election().leader != answer->correlation.peer)
    return;
  if (hosted->unreached.has_value() && hosted->unreached->watermark < *watermark) return;
  hosted->unreached = NamedWatermark{*watermark, *wanted.answered_after};
}

AppendResult Unsettled(AppendResult::Outcome outcome, const raft::ResponseHeader& header) {
  AppendResult result;
  result.outcome = outcome;
  result.error = header.error;
  result.hint = LeaderHint{header.leader, header.epoch};
  return result;
}

}  // namespace

Router::Router(const ShardConfig& config, const ShardSeams& seams,
               const std::function<void()>& wake, ShardMeter* meter)
    : mailbox_(config.mailbox_max, wake),
      clients_(config.mailbox_max, wake),
      context_{config, seams, mailbox_, tokens_} {
  context_.meter = meter;
}

void Router::Step(HostedReplica& hosted, const raft::Event& event, StepWanted* wanted) {
  timers_.Wake(hosted);
  ++step_count_;
  const bool was_loading = hosted.replica.loading().has_value();
  effects_.clear();
  raft::StepContext context{context_.now, hosted.prng, writer_.number(), effects_};
  context.sync_time = writer_.sync_time();
  context.first_election_patience =
      raft::FirstElectionPatience(hosted.replica.state(), event, replicas_.size());
  hosted.stall_clock.BeforeStep(hosted.replica, context_.now);
  hosted.replica.Step(event, context);
  // Before the effects, because they answer readers.
  if (hosted.unreached.has_value() && hosted.unreached->watermark <= hosted.replica.exposed()) {
    hosted.confirmed_at =
        std::max(hosted.confirmed_at.value_or(MonoTime::min()), hosted.unreached->at);
    hosted.unreached.reset();
  }
  std::optional<Offset> unreached;
  if (hosted.unreached.has_value()) unreached = hosted.unreached->watermark;
  hosted.stall_clock.AfterStep(hosted.replica, event, unreached, context_.now);
  steps_.Close();
  for (const raft::Effect& effect : effects_) CarryOut(hosted, effect, wanted);
  steps_.Open();
  // Logs differ inside a batch only if two leaders of one epoch have contradicted each other. That
  // must never happen, so the replica is quarantined.
  if (std::exchange(cut_inside_batch_, false)) {
    Step(hosted, raft::Damaged{"the leader's log differs inside of a batch"});
  }
  log_.NoteStep(hosted);
  reads_.NoteStep(hosted);
  appends_.Conclude(hosted);
  PlanUpkeep(hosted);
  if (was_loading != hosted.replica.loading().has_value()) {
    agenda_.LookNow(hosted.id);
    reads_.Wake(hosted);
  }
}

void Router::Start(HostedReplica& hosted) {
  effects_.clear();
  raft::StepContext context{context_.now, hosted.prng, writer_.number(), effects_};
  hosted.replica.Start(context);
  steps_.Close();
  for (const raft::Effect& effect : effects_) CarryOut(hosted, effect, nullptr);
  steps_.Open();
  PlanUpkeep(hosted);
  // A replica that starts as a follower makes no transition, so the trace would not show its
  // leader.
  if (hosted.replica.role() != raft::RoleKind::kFollower) return;
  const ElectionState& election = hosted.replica.election();
  context_.seams.observer.OnTrace(
      hosted.id,
      raft::TraceEvent{raft::TraceKind::kTransition, election.epoch, raft::RoleKind::kFollower,
                       raft::RoleKind::kFollower, election.leader, std::nullopt,
                       hosted.replica.log().end(), "it has started"});
}

void Router::RunSteps() {
  while (!steps_.empty()) {
    Steps::Item item = steps_.Take();
    if (const auto* read = std::get_if<ReadEnded>(&item)) {
      OnReadEnded(*read);
      continue;
    }
    StepWanted& wanted = std::get<StepWanted>(item);
    HostedReplica* hosted = replicas_.Find(wanted.partition);
    if (hosted != nullptr) Run(*hosted, &wanted);
  }
}

void Router::Run(HostedReplica& hosted, StepWanted* wanted) {
  NoteNamedWatermark(*wanted, &hosted);
  const bool trims = std::holds_alternative<raft::StartMoved>(wanted->event);
  if (trims) log_.Trim(hosted, wanted->start);
  Step(hosted, wanted->event, wanted);
  if (trims) AnnounceStart(hosted, StartChange::kTrimmed);
}

void Router::CarryOut(HostedReplica& hosted, const raft::Effect& effect, StepWanted* wanted) {
  using Outcome = AppendResult::Outcome;
  const auto time_ms = [&](bool starts_epoch) {
    return TimeOfBatch(context_, leader_sessions_, links_.vote_clocks(), hosted, starts_epoch);
  };
  std::visit(
      Overloaded{
          [&](const raft::PersistElection& e) {
            // A new quorum state would hide the damage, and a restart would refill the replica.
            if (hosted.election_damaged) return;
            writer_.AddExact(storage::PutElectionState{hosted.id, e.election});
            writer_.TouchElection(hosted.id);
            if (!Planted(Plant::kVoteLeavesBeforeSync)) hosted.election_write = writer_.number();
          },
          [&](const raft::AppendClientBatch& e) {
            CHECK(wanted != nullptr);
            appends_.NoteAppended(hosted.id, {e.base_offset, e.epoch}, wanted->draft);
            log_.Append(hosted, e, time_ms(false), &wanted->draft);
          },
          [&](const raft::AppendControlBatch& e) {
            log_.Append(hosted, e, time_ms(e.starts_epoch));
          },
          [&](const raft::AppendFetchedBatches& e) { log_.Append(hosted, e, wanted->fetched); },
          [&](const raft::TruncateTo& e) {
            const std::optional<Offset> border = wanted == nullptr ? std::nullopt : wanted->border;
            if (!log_.TruncateTo(hosted, e.end, border)) cut_inside_batch_ = true;
          },
          [&](const raft::Send& e) { CarryOut(hosted, e); },
          [&](const raft::ReplyVote& e) {
            answers_.Answer(hosted, e.token, e.response.header, e.response.granted);
          },
          [&](const raft::ReplyBeginQuorumEpoch& e) {
            answers_.Answer(hosted, e.token, e.response.header, false);
          },
          [&](const raft::ReplyEndQuorumEpoch& e) {
            answers_.Answer(hosted, e.token, e.response.header, false);
          },
          [&](const raft::ReplyFetch& e) { fetches_.Answer(hosted, e); },
          // The session, or the loose request, keeps the deadline of a parked Fetch.
          [](const raft::ParkFetch&) {},
          [&](const raft::AppendCommitted& e) { CarryOut(hosted, e); },
          [&](const raft::AppendRefused& e) {
            appends_.Settle(hosted, e.token, Unsettled(Outcome::kRefused, e.header));
          },
          [&](const raft::AppendUnknown& e) {
            appends_.Settle(hosted, e.token, Unsettled(Outcome::kUnknown, e.header));
          },
          [&](const raft::CommitAdvanced&) { reads_.Wake(hosted); },
          [&](const raft::ArmTimer& e) { timers_.Arm(hosted, e.deadline); },
          [&](const raft::LeadershipChanged&) { reads_.Wake(hosted); },
          [&](const raft::WithdrawFromSessions&) {
            if (Planted(Plant::kLeftOutInsteadOfWithdrawn)) return;
            links_.Withdraw(hosted);
            leader_sessions_.Withdraw(hosted);
          },
          [&](const raft::Quarantined& e) { CarryOut(hosted, e); },
          [&](const raft::InstallSnapshot&) { Install(hosted, wanted->start); },
          [&](const raft::BeginRefill& e) { hosted.refill_with = e.election; },
          [&](const raft::Trace& e) { context_.seams.observer.OnTrace(hosted.id, e.event); },
      },
      effect);
}

void Router::CarryOut(HostedReplica& hosted, const raft::Send& send) {
  // The gates of effect.h: each message waits for the election state, and some also wait for the
  // log.
  const uint64_t write = send.gate == raft::Gate::kLog
                             ? std::max(hosted.election_write, hosted.log.write)
                             : hosted.election_write;
  writer_.AfterWrite(write, [this, id = hosted.id, send, waits = !writer_.IsDurable(write)] {
    const HostedReplica* sender = replicas_.Find(id);
    if (sender == nullptr || (waits && sender->replica.incarnation() != send.incarnation)) return;
    context_.seams.observer.OnMessageLeaves(id);
    links_.Send(*sender, send, reads_.HasReaders(id));
  });
}

void Router::CarryOut(HostedReplica& hosted, const raft::AppendCommitted& committed) {
  AppendResult result;
  result.outcome = AppendResult::Outcome::kCommitted;
  result.base_offset = committed.base_offset;
  result.epoch = committed.epoch;
  result.hint = LeaderHint{hosted.replica.election().leader, committed.epoch};
  appends_.Settle(hosted, committed.token, std::move(result));
}

void Router::CarryOut(HostedReplica& hosted, const raft::Quarantined& quarantined) {
  const std::string why = WhyQuarantined(hosted).value_or(quarantined.reason);
  context_.seams.observer.OnQuarantine(hosted.id, why);
  log_.DropBatches(hosted.id);
  reads_.Wake(hosted);
}

// Damage quarantines the replica at once. Other errors do so only if many reads fail in a row, and
// a busy disk never does.
void Router::OnReadEnded(const ReadEnded& read) {
  HostedReplica* hosted = replicas_.Find(read.partition);
  if (hosted == nullptr) return;
  if (hosted->replica.quarantine().has_value() || read.from < hosted->replica.log().start()) return;
  if (absl::IsResourceExhausted(read.status) || absl::IsCancelled(read.status)) return;
  hosted->failed_reads = read.status.ok() ? 0 : hosted->failed_reads + 1;
  const bool sound = !absl::IsDataLoss(read.status);
  if (sound && hosted->failed_reads < context_.config.failed_reads_max) return;
  hosted->damage = std::string(read.status.message());
  Step(*hosted, raft::Damaged{read.reason});
}

void Router::OnWriteDurable(uint64_t number) {
  // The replicas are stepped before the waiting messages are released (rule 4 in router.h).
  for (const PartitionId& id : writer_.OnDurable(number)) {
    HostedReplica* hosted = replicas_.Find(id);
    if (hosted == nullptr) continue;
    Step(*hosted, raft::WriteDurable{number});
    log_.NoteDurable(*hosted);
  }
  steps_.Close();
  writer_.Release();
  steps_.Open();
}

}  // namespace quorum::shard
