#include "service/shard/calls/appends.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/generation.h"
#include "base/log/control_record.h"
#include "base/plant.h"
#include "service/shard/state/caller.h"

namespace quorum::shard {
namespace {

// Bytes of appends that may wait for their commit, as a multiple of
// ShardConfig::unsynced_bytes_max.
constexpr size_t kUnansweredFactor = 4;

AppendResult Refused(raft::RaftError error, AppendRefusal refusal = AppendRefusal::kNone) {
  AppendResult result;
  result.error = error;
  result.refusal = refusal;
  return result;
}

AppendResult Refused(AppendRefusal refusal) { return Refused(raft::RaftError::kNone, refusal); }

AppendResult Refused(ThrottleCause cause) {
  AppendResult result = Refused(raft::RaftError::kThrottled);
  result.cause = cause;
  return result;
}

AppendResult Unknown() {
  AppendResult result;
  result.outcome = AppendResult::Outcome::kUnknown;
  return result;
}

// ProducerStates::WhyNotExpected, and the planted bugs of it.
std::optional<Offset> WhyNotExpected(const ProducerStates& producers, Offset expected) {
  if (Planted(Plant::kConditionIsJudgedAtWatermark)) {
    const bool holds = producers.committed_data_end() <= expected;
    if (holds && expected <= producers.end()) return std::nullopt;
  }
  // Refuses even if the conflicting record is uncommitted.
  if (Planted(Plant::kConditionIsJudgedAtLogEnd) && expected < producers.end()) return Offset(0);
  return producers.WhyNotExpected(expected);
}

// Whether the log has not reached the batch's sequence number.
bool IsAbsent(const ProducerVerdict& verdict, const ProducerStamp& stamp) {
  return verdict.kind == ProducerVerdict::Kind::kNew ||
         (verdict.kind == ProducerVerdict::Kind::kOutOfOrder &&
          verdict.expected_sequence < stamp.base_sequence);
}

// One batch is always taken, however large it is. Otherwise it would be refused each time.
bool IsAbove(size_t held, size_t more, size_t max) { return held > 0 && held + more > max; }

BindProducerResult BoundResult(const ProducerBinding& binding, const AppendResult& appended) {
  BindProducerResult result{appended};
  if (appended.outcome == AppendResult::Outcome::kCommitted) {
    result.producer_id = binding.producer_id;
    result.producer_epoch = binding.producer_epoch;
  }
  return result;
}

StepWanted AppendStep(PartitionId partition, raft::Token token, BatchDraft draft,
                      std::optional<Epoch> leader_epoch) {
  const auto records = static_cast<int64_t>(draft.record_count);
  return StepWanted{partition, raft::AppendRequested{token, records, leader_epoch},
                    std::move(draft)};
}

}  // namespace

void Appends::OnCall(AppendCall call, MonoTime posted_at, Steps& steps) {
  if (context_.meter != nullptr) {
    context_.meter->OnStage(AppendStage::kQueue, context_.now - posted_at, 1);
  }
  const size_t bytes = call.draft.records.size();
  if (const auto refusal = WhyRefused(call.partition, bytes, call.deadline)) {
    return call.done(*refusal);
  }
  const HostedReplica& hosted = *replicas_.Find(call.partition);
  const raft::Token token =
      Await(call.partition, bytes, call.deadline, posted_at, std::move(call.done));
  if (Leads(hosted.replica) && IsRestoring(hosted)) {
    // A new leader may not know yet that the restore is committed.
    const bool certain = hosted.points().Newest()->adopted.image.IsAwaited();
    Settle(hosted, token,
           certain ? Refused(AppendRefusal::kRestoring) : Refused(ThrottleCause::kRestorePending));
    return;
  }
  // The batch is judged before the disk is asked for room, so that the retry of a batch in the log
  // succeeds even if the disk is full.
  std::optional<Judged> judged = Judge(hosted, call);
  if (judged.has_value()) {
    judged->token = token;
    Add(hosted, *std::move(judged));
  } else if (call.only_looks_up) {
    Settle(hosted, token,
           Refused(Leads(hosted.replica) ? raft::RaftError::kNone
                                         : raft::RaftError::kNotLeaderOrFollower));
  } else if (Leads(hosted.replica) && !rooms_.HasRoomForRecords(hosted)) {
    // A successor may take the batch.
    Settle(hosted, token,
           hosted.replica.hands_over() ? Refused(raft::RaftError::kNotLeaderOrFollower)
                                       : Refused(rooms_.RefusalOfRecords(hosted)));
  } else if (Leads(hosted.replica) && CallerOf(hosted.id) == Caller::kClient &&
             !pace_.Admit(hosted.id, token, bytes, call.useful_if_late ? kNever : call.deadline,
                          context_.now)) {
    Settle(hosted, token, Refused(ThrottleCause::kCommitPace));
  } else {
    steps.Add(AppendStep(call.partition, token, std::move(call.draft), call.leader_epoch));
  }
}

void Appends::OnCall(BindProducerCall call, Steps& steps) {
  if (const auto refusal = WhyRefused(call.partition, call.name.size(), call.deadline)) {
    return call.done(BoundResult({}, *refusal));
  }
  const HostedReplica& hosted = *replicas_.Find(call.partition);
  if (Leads(hosted.replica) && !rooms_.HasRoomForRecords(hosted)) {
    context_.seams.observer.OnAppendJudged(rooms_.RefusalOfRecords(hosted));
    call.done(BoundResult({}, Refused(rooms_.RefusalOfRecords(hosted))));
    return;
  }
  const ProducerBinding binding = hosted.log.derived.producers().NextBinding(
      call.name, hosted.replica.log().end(), GenerationOf(hosted.replica.election().epoch));
  const raft::Token token =
      Await(call.partition, call.name.size(), call.deadline, std::nullopt,
            [binding, done = std::move(call.done)](const AppendResult& appended) {
              done(BoundResult(binding, appended));
            });
  steps.Add(AppendStep(call.partition, token, EncodeControlBatch({binding}, 0), std::nullopt));
}

// Refusals carry no hint, because what the replica knows of its leader may not be synced yet.
std::optional<AppendResult> Appends::WhyRefused(PartitionId partition, size_t bytes,
                                                MonoTime deadline) const {
  if (replicas_.Find(partition) == nullptr)
    return Refused(raft::RaftError::kUnknownTopicOrPartition);
  std::optional<AppendResult> refusal;
  if (deadline <= context_.now) {
    // The caller no longer waits. If the batch were appended now, the caller could only be told
    // that its outcome is unknown.
    refusal = Refused(raft::RaftError::kRequestTimedOut);
  } else if (const auto cause = FindFullLimit(CallerOf(partition), bytes)) {
    refusal = Refused(*cause);
  }
  if (refusal.has_value()) context_.seams.observer.OnRefusal(refusal->error);
  return refusal;
}

// The limit for the bytes that wait for other nodes is higher than that for the bytes that wait for
// the disk, because they wait longer.
std::optional<ThrottleCause> Appends::FindFullLimit(Caller caller, size_t bytes) const {
  if (writer_.IsBehind(caller)) return ThrottleCause::kWriterBacklog;
  if (caller != Caller::kClient) return std::nullopt;
  const size_t max = context_.config.unsynced_bytes_max;
  if (IsAbove(writer_.appended_unsynced(), bytes, max)) return ThrottleCause::kUnsyncedBytes;
  if (IsAbove(unanswered_bytes_, bytes, kUnansweredFactor * max)) {
    return ThrottleCause::kUncommittedBytes;
  }
  return std::nullopt;
}

raft::Token Appends::Await(PartitionId partition, size_t bytes, MonoTime deadline,
                           std::optional<MonoTime> posted_at,
                           std::function<void(AppendResult)> done) {
  const raft::Token token = context_.tokens.Next();
  Waiting& waiting = waiting_[token];
  waiting.partition = partition;
  waiting.bytes = bytes;
  waiting.done = std::move(done);
  waiting.posted_at = posted_at;
  waiting.taken_at = context_.now;
  unanswered_bytes_ += bytes;
  deadlines_.Move(token, &waiting.deadline, deadline);
  return token;
}

void Appends::Settle(const HostedReplica& hosted, raft::Token token, AppendResult result) {
  const bool committed = result.outcome == AppendResult::Outcome::kCommitted;
  pace_.Settle(hosted.id, token, committed, context_.now);
  // A voter that has lost its files may have completed the majority, so that reads can go on.
  if (committed && hosted.id != kMetadataPartition && !rooms_.HasRoomForRecords(hosted) &&
      rooms_.RefusalOfRecords(hosted) == AppendRefusal::kFilesLost) {
    result = Unknown();
  }
  writer_.AfterWrite(hosted.election_write,
                     [this, token, result = std::move(result)] { Answer(token, result); });
}

void Appends::NoteAppended(PartitionId partition, const OffsetAndEpoch& base,
                           const BatchDraft& draft) {
  if (Planted(Plant::kPlainAppendSkipsKeyWindow) && !judged_same_keys_) return;
  key_windows_.NoteAppend(partition, base, draft, context_.now);
}

void Appends::Answer(raft::Token token, AppendResult result) {
  auto taken = waiting_.extract(token);
  if (taken.empty()) return;
  Waiting& waiting = taken.mapped();
  unanswered_bytes_ -= waiting.bytes;
  deadlines_.Move(token, &waiting.deadline, kNever);
  if (result.outcome == AppendResult::Outcome::kRefused) {
    context_.seams.observer.OnRefusal(result.error);
  }
  if (result.duplicate || result.refusal != AppendRefusal::kNone) {
    context_.seams.observer.OnAppendJudged(result.refusal);
  }
  Measure(waiting, result);
  waiting.done(std::move(result));
}

// Refusals are left out, because their speed would hide slow appends. An append that has timed out
// has no commit, but counts as a whole.
void Appends::Measure(const Waiting& waiting, const AppendResult& result) const {
  if (context_.meter == nullptr || !waiting.posted_at.has_value()) return;
  if (result.outcome == AppendResult::Outcome::kRefused) return;
  context_.meter->OnStage(AppendStage::kWhole, context_.now - *waiting.posted_at, 1);
  if (result.outcome != AppendResult::Outcome::kCommitted || result.duplicate) return;
  context_.meter->OnStage(AppendStage::kMajority, context_.now - waiting.taken_at, 1);
}

// Why the batch is not appended. Absent if the core decides: it judges leadership and the epoch
// that the call asks for, so a replica that does not lead judges nothing here.
std::optional<Appends::Judged> Appends::Judge(const HostedReplica& hosted, const AppendCall& call) {
  judged_same_keys_ = call.same_keys;
  if (!Leads(hosted.replica) || call.draft.record_count == 0) return std::nullopt;
  const ProducerStates& producers = hosted.log.derived.producers();
  std::optional<ProducerVerdict> verdict;
  if (call.draft.producer.has_value()) verdict = JudgeProducer(hosted, call.draft);
  if (Planted(Plant::kConditionIsJudgedBeforeRetry) && call.expected_offset.has_value()) {
    const std::optional<Offset> rests_on = WhyNotExpected(producers, *call.expected_offset);
    if (rests_on.has_value()) return Mismatch(hosted, *rests_on);
  }
  if (Planted(Plant::kOwnerIsJudgedBeforeRetry)) {
    if (auto replaced = JudgeOwner(hosted, call, Offset(0))) return replaced;
  }
  // Duplicates are looked for before the epoch and the condition are checked. Otherwise the success
  // of the first attempt would make its retry fail.
  if (verdict.has_value() && verdict->kind == ProducerVerdict::Kind::kDuplicate) {
    return Duplicate(hosted, *verdict);
  }
  const Epoch epoch = hosted.replica.election().epoch;
  // A full table may have evicted the producer, together with the batch. Offsets decide that,
  // because clocks differ. A recovery uses offsets again.
  const bool remembers = (GenerationOf(call.committed_before.epoch) == GenerationOf(epoch) &&
                          producers.RemembersAllSince(call.committed_before.offset)) ||
                         Planted(Plant::kEvictedStampCountsAsNew);
  const bool may_be_evicted = verdict.has_value() && producers.IsFull() && !remembers &&
                              producers.Find(call.draft.producer->id) == nullptr;
  if (may_be_evicted && call.retry) verdict->kind = ProducerVerdict::Kind::kUnknownProducer;
  if (call.leader_epoch.value_or(epoch) != epoch) {
    const bool absent =
        verdict.has_value() && !may_be_evicted && IsAbsent(*verdict, *call.draft.producer);
    if (*call.leader_epoch > epoch || !absent) return std::nullopt;
    return EpochIsOver(hosted, *verdict);
  }
  if (verdict.has_value() && verdict->kind != ProducerVerdict::Kind::kNew) {
    return RefusedBy(hosted, *verdict);
  }
  // A false condition also tells the producer that the batch itself is not in the log.
  const Offset new_since = verdict.has_value() ? verdict->rests_on : Offset(0);
  if (auto replaced = JudgeOwner(hosted, call, new_since)) return replaced;
  if (!call.expected_offset.has_value()) return std::nullopt;
  if (call.same_keys &&
      key_windows_.Holds(hosted.id, {hosted.replica.log().end(), epoch}, call.draft,
                         *call.expected_offset, context_.now, call.checked_keys)) {
    return std::nullopt;
  }
  const std::optional<Offset> rests_on = WhyNotExpected(producers, *call.expected_offset);
  if (!rests_on.has_value()) return std::nullopt;
  return Mismatch(hosted, std::max(*rests_on, new_since));
}

ProducerVerdict Appends::JudgeProducer(const HostedReplica& hosted, const BatchDraft& draft) const {
  const ProducerStates& producers = hosted.log.derived.producers();
  const ProducerStamp& stamp = *draft.producer;
  ProducerVerdict verdict = producers.Judge(stamp, draft.record_count);
  const ProducerState* producer = producers.Find(stamp.id);
  if (Planted(Plant::kProducersExpireByLocalClock) && producer != nullptr) {
    const int64_t silent = context_.seams.clock.WallTimeMs() - producer->last_timestamp_ms;
    if (std::chrono::milliseconds(silent) < context_.config.producers.expiry) return verdict;
    verdict.kind = stamp.base_sequence == 0 ? ProducerVerdict::Kind::kNew
                                            : ProducerVerdict::Kind::kUnknownProducer;
  }
  return verdict;
}

Appends::Judged Appends::JudgedAt(const HostedReplica& hosted, Offset rests_on,
                                  AppendRefusal refusal) {
  Judged judged;
  judged.epoch = hosted.replica.election().epoch;
  judged.rests_on = rests_on;
  judged.if_committed = Refused(refusal);
  return judged;
}

// The caller gets the outcome of the batch that is in the log.
Appends::Judged Appends::Duplicate(const HostedReplica& hosted, const ProducerVerdict& verdict) {
  Judged judged = JudgedAt(hosted, verdict.rests_on, AppendRefusal::kNone);
  judged.if_committed.outcome = AppendResult::Outcome::kCommitted;
  judged.if_committed.base_offset = verdict.base_offset;
  judged.if_committed.epoch =
      hosted.points().EpochOfBatch(verdict.base_offset, hosted.replica.log().epochs());
  judged.if_committed.duplicate = true;
  if (Planted(Plant::kDuplicateIsToldBeforeCommit)) judged.rests_on = Offset(0);
  return judged;
}

Appends::Judged Appends::RefusedBy(const HostedReplica& hosted, const ProducerVerdict& verdict) {
  using Kind = ProducerVerdict::Kind;
  CHECK(verdict.kind != Kind::kNew && verdict.kind != Kind::kDuplicate)
      << "a batch that may follow the log, or is in it, is not refused";
  AppendRefusal refusal = AppendRefusal::kUnknownProducer;
  if (verdict.kind == Kind::kFenced) refusal = AppendRefusal::kProducerFenced;
  if (verdict.kind == Kind::kOutOfOrder) refusal = AppendRefusal::kOutOfOrderSequence;
  Judged judged = JudgedAt(hosted, verdict.rests_on, refusal);
  judged.if_committed.producer_epoch = verdict.epoch;
  judged.if_committed.expected_sequence = verdict.expected_sequence;
  return judged;
}

// The answer names the end of the committed log. So it also waits until this leader knows that end.
Appends::Judged Appends::Mismatch(const HostedReplica& hosted, Offset rests_on) {
  if (!hosted.replica.is_ready_leader()) rests_on = hosted.replica.log().end();
  return JudgedAt(hosted, rests_on, AppendRefusal::kOffsetMismatch);
}

// An uncommitted binding counts, because the batch would follow it in the log. Once the binding is
// committed, no attempt of the batch can follow it in any log.
std::optional<Appends::Judged> Appends::JudgeOwner(const HostedReplica& hosted,
                                                   const AppendCall& call, Offset new_since) {
  if (!call.owner.has_value()) return std::nullopt;
  const std::optional<Offset> rests_on = hosted.log.derived.producers().WhyNotBound(*call.owner);
  if (!rests_on.has_value()) return std::nullopt;
  if (Planted(Plant::kOwnerIsJudgedAtWatermark) && *rests_on > hosted.replica.committed()) {
    return std::nullopt;
  }
  Judged judged = Mismatch(hosted, std::max(*rests_on, new_since));
  judged.if_committed.refusal = AppendRefusal::kNotOwner;
  return judged;
}

// The batch is for an older epoch, and this log lacks it. Another voter may still have it, win the
// next election and commit it (figure 8 of the Raft paper). That ends once this leader has
// committed a record of its own epoch.
Appends::Judged Appends::EpochIsOver(const HostedReplica& hosted, const ProducerVerdict& verdict) {
  Judged judged = Mismatch(hosted, verdict.rests_on);
  judged.if_committed = Refused(raft::RaftError::kFencedLeaderEpoch);
  judged.if_committed.refuses_all_attempts = true;
  return judged;
}

void Appends::Add(const HostedReplica& hosted, Judged judged) {
  const bool refusal = judged.if_committed.outcome == AppendResult::Outcome::kRefused;
  if (refusal) judged.round = BeginReadRound(sessions_, hosted);
  const bool hasty =
      Planted(Plant::kNewLeaderRefusesAllAttempts) && judged.if_committed.refuses_all_attempts;
  if (hasty || IsCertain(hosted, &judged)) {
    Tell(hosted, judged, false);
    return;
  }
  std::vector<Judged>& uncertain = judged_[hosted.id];
  if (uncertain.size() >= context_.config.raft.appends_in_flight_max) {
    Settle(hosted, judged.token, Refused(ThrottleCause::kAppendsInFlight));
    return;
  }
  waiting_.at(judged.token).refused = refusal;
  if (judged.round.has_value()) open_rounds_[hosted.id] = 0;
  uncertain.push_back(std::move(judged));
}

// Whether the judgement can no longer change, and was true when the call came in.
bool Appends::IsCertain(const HostedReplica& hosted, Judged* judged) const {
  if (judged->rests_on > hosted.replica.committed()) return false;
  if (!judged->round.has_value()) return true;
  FollowVoterChange(sessions_, hosted, &*judged->round);
  return IsProven(sessions_, context_.config.self, hosted, *judged->round);
}

void Appends::Tell(const HostedReplica& hosted, const Judged& judged, bool lost) {
  AppendResult result = lost ? Refused(raft::RaftError::kNotLeaderOrFollower) : judged.if_committed;
  // The next leader may still commit a batch that is in the log.
  if (lost && judged.if_committed.duplicate) result.outcome = AppendResult::Outcome::kUnknown;
  result.hint = HintOf(hosted.replica);
  result.committed_end = hosted.replica.committed();
  Settle(hosted, judged.token, std::move(result));
}

void Appends::Conclude(const HostedReplica& hosted) {
  if (judged_.empty()) return;
  const auto found = judged_.find(hosted.id);
  if (found == judged_.end()) return;
  const Epoch epoch = hosted.replica.election().epoch;
  const bool leads = Leads(hosted.replica);
  std::vector<Judged>& uncertain = found->second;
  for (Judged& judged : std::exchange(uncertain, {})) {
    if (!leads || judged.epoch != epoch) {
      Tell(hosted, judged, true);
    } else if (IsCertain(hosted, &judged)) {
      Tell(hosted, judged, false);
    } else {
      uncertain.push_back(std::move(judged));
    }
  }
  if (uncertain.empty()) judged_.erase(found);
}

void Appends::ConcludeProven() {
  for (auto it = open_rounds_.begin(); it != open_rounds_.end();) {
    // Without a new session request, no new proof is possible.
    if (it->second == sessions_.requests()) {
      ++it;
      continue;
    }
    it->second = sessions_.requests();
    const HostedReplica* hosted = replicas_.Find(it->first);
    if (hosted != nullptr) Conclude(*hosted);
    const bool open = hosted != nullptr && AskVotersOf(*hosted);
    it = open ? std::next(it) : open_rounds_.erase(it);
  }
}

// False if no judgement of the partition waits for a proof.
bool Appends::AskVotersOf(const HostedReplica& hosted) {
  const auto found = judged_.find(hosted.id);
  if (found == judged_.end()) return false;
  bool open = false;
  for (const Judged& judged : found->second) {
    if (!judged.round.has_value()) continue;
    AskVoters(&sessions_, hosted, *judged.round);
    open = true;
  }
  return open;
}

void Appends::Forget(PartitionId partition) {
  key_windows_.Forget(partition);
  pace_.Forget(partition);
  judged_.erase(partition);
  open_rounds_.erase(partition);
}

void Appends::Expire() {
  while (deadlines_.IsDue(context_.now)) (void)Fail(deadlines_.first());
}

bool Appends::Fail(raft::Token token) {
  const auto found = waiting_.find(token);
  if (found == waiting_.end()) return false;
  Answer(token, found->second.refused ? Refused(raft::RaftError::kNotLeaderOrFollower) : Unknown());
  return true;
}

}  // namespace quorum::shard
