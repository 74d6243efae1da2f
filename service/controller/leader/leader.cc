#include "service/controller/leader/leader.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <variant>

#include "base/overloaded.h"

namespace quorum::controller {
namespace {

// Checks during one fetch timeout, so that a dead node is noticed soon.
constexpr int kLooksPerTimeout = 4;

void Answer(Change& change, ControllerResult result) {
  const ControllerDone done = std::exchange(change.done, nullptr);
  if (done) done(std::move(result));
}

}  // namespace

void CatalogLeader::FinishUnderWay(ControllerResult result) {
  Answer(under_way_->change, std::move(result));
  under_way_.reset();
}

void CatalogLeader::OnAppended(const shard::AppendResult& appended) {
  if (!under_way_.has_value()) return;
  switch (appended.outcome) {
    case shard::AppendResult::Outcome::kCommitted:
      under_way_->offset = appended.base_offset;
      return;
    case shard::AppendResult::Outcome::kRefused: {
      if (appended.refusal == shard::AppendRefusal::kFilesLost) {
        return FinishUnderWay(Refusal(ControllerError::kThrottled,
                                      "the controller has lost files of its data directory, so it "
                                      "stores no change; see quorumctl doctor"));
      }
      const bool throttled = appended.error == raft::RaftError::kThrottled;
      FinishUnderWay(
          Refusal(throttled ? ControllerError::kThrottled : ControllerError::kNotController));
      return;
    }
    case shard::AppendResult::Outcome::kUnknown:
      FinishUnderWay(Refusal(ControllerError::kOutcomeUnknown));
      return;
  }
}

// Gives an answer without records when a ReadIndex round has confirmed that this node still leads.
// Nobody else changes the catalog in its epoch, so the answer is still true then.
void CatalogLeader::ConfirmLeadershipAndFinish() {
  shard::DescribeCall call;
  call.partition = kMetadataPartition;
  call.linearizable = true;
  call.deadline = loop_.now + config_.request_timeout;
  const auto answered = [this,
                         epoch = follower_.lead_epoch()](const shard::PartitionDescription& found) {
    const bool proved = found.error == raft::RaftError::kNone && found.hint.epoch == epoch;
    FinishUnderWay(proved ? under_way_->result : Refusal(ControllerError::kNotController));
  };
  if (!loop_.Ask(std::move(call), answered)) {
    FinishUnderWay(Refusal(ControllerError::kThrottled));
  }
}

// Checks the current change, with a fresh list of live nodes, and appends its records.
void CatalogLeader::Decide(const shard::PartitionDescription& metadata) {
  if (!under_way_.has_value()) return;
  if (!CountLive(metadata)) {
    FinishUnderWay(Refusal(ControllerError::kNotController));
    return;
  }
  Judgement judgement = std::visit(
      Overloaded{
          [this](const Rearrangement&) { return planning_.JudgeRearrangement(); },
          [this](const ReassignmentCompletion&) { return planning_.JudgeSettlement(); },
          [facts = MakeFacts()](const auto& request) -> Judgement { return Judge(facts, request); },
      },
      under_way_->change.request);
  under_way_->result = std::move(judgement.result);
  if (judgement.records.empty()) {
    under_way_->result.hint = follower_.hint();
    under_way_->result.catalog_offset = catalog_.position();
    ConfirmLeadershipAndFinish();
    return;
  }
  under_way_->topic = judgement.topic;
  const auto appended = [this](const shard::AppendResult& result) { OnAppended(result); };
  if (!loop_.Append(judgement.records, follower_.lead_epoch(), appended)) {
    FinishUnderWay(Refusal(ControllerError::kThrottled));
  }
}

void CatalogLeader::Begin() {
  under_way_ = ChangeUnderWay{std::move(changes_.front()), std::nullopt, {}, TopicId(0)};
  changes_.pop_front();
  const auto described = [this](const shard::PartitionDescription& found) { Decide(found); };
  if (!loop_.Describe(kMetadataPartition, described)) {
    FinishUnderWay(Refusal(ControllerError::kThrottled));
  }
}

// Answers the current change if it was read back.
void CatalogLeader::Conclude() {
  if (!under_way_.has_value() || !under_way_->offset.has_value()) return;
  if (catalog_.position() <= *under_way_->offset) return;
  ControllerResult result = std::move(under_way_->result);
  result.hint = follower_.hint();
  result.catalog_offset = *under_way_->offset;
  if (const Topic* topic = catalog_.FindTopic(under_way_->topic)) {
    result.topic = MakeTopicView(catalog_, *topic);
  } else {
    result.deleted = under_way_->topic;
  }
  FinishUnderWay(std::move(result));
}

// Present while the change must wait, and lets others pass: its answer if it waits in vain.
std::optional<ControllerResult> CatalogLeader::FindHold(const Change& change) const {
  const auto* creation = std::get_if<TopicCreation>(&change.request);
  const Facts facts = MakeFacts();
  std::optional<Judgement> held = HoldForRaise(facts, change.request);
  if (!held.has_value() && creation != nullptr) held = HoldForFounders(facts, *creation);
  if (!held.has_value()) return std::nullopt;
  held->result.hint = follower_.hint();
  return std::move(held->result);
}

// Answers the callers whose deadline has passed. A change that was already started continues.
void CatalogLeader::Expire() {
  if (under_way_.has_value() && under_way_->change.deadline <= loop_.now) {
    Answer(under_way_->change, Refusal(ControllerError::kOutcomeUnknown));
  }
  for (auto change = changes_.begin(); change != changes_.end();) {
    if (change->deadline > loop_.now) {
      ++change;
      continue;
    }
    Answer(*change,
           FindHold(*change).value_or(Refusal(ControllerError::kThrottled,
                                              "the request timed out in the controller's queue")));
    change = changes_.erase(change);
  }
}

// A repair goes before all other changes, which could give out an id a second time.
void CatalogLeader::RepairIfDue() {
  if (!follower_.leads() || under_way_.has_value() || loop_.now < repair_at_) return;
  if (!MustSkipIds(MakeFacts())) {
    if (repaired_at_ == catalog_.position()) return;
    if (!HasOldPlans(catalog_)) {
      repaired_at_ = catalog_.position();
      return;
    }
  }
  repair_at_ = loop_.now + config_.retry;
  changes_.push_front(Change{CatalogRepair(), kNever, nullptr});
  Begin();
}

// The bootstrap goes before all other changes too, because it sets the first ids. So does the raise
// of an old cluster, for which they wait.
void CatalogLeader::BootstrapIfDue() {
  if (!follower_.leads() || under_way_.has_value() || loop_.now < bootstrap_at_) return;
  const bool bootstraps = AwaitsBootstrap(MakeFacts());
  // Decide checks the raise again, with a fresh list of voters and live nodes.
  if (!bootstraps && (MustSkipIds(MakeFacts()) || !IsRaiseDue(MakeFacts()))) return;
  bootstrap_at_ = loop_.now + config_.retry;
  const ChangeRequest request = bootstraps ? ChangeRequest(ClusterBootstrap()) : LevelRaise();
  changes_.push_front(Change{request, kNever, nullptr});
  Begin();
}

void CatalogLeader::SweepIfIdle() {
  if (!follower_.leads() || under_way_.has_value() || !changes_.empty()) return;
  if (catalog_.kept_deletions().empty()) return;
  if (loop_.now < sweep_at_) return;
  sweep_at_ = loop_.now + config_.retry;
  changes_.push_back(Change{DeletionSweep(), kNever, nullptr});
}

ControllerResult CatalogLeader::Refusal(ControllerError error, std::string message) const {
  ControllerResult result = Refuse(error, std::move(message)).result;
  result.hint = follower_.hint();
  return result;
}

// Registrations go before all other changes and have a limit of their own. A node does not serve
// before it has registered, so it must not wait until the topics of clients are created.
void CatalogLeader::AddChange(Change change) {
  if (!follower_.leads()) {
    Answer(change, Refusal(ControllerError::kNotController));
    return;
  }
  const auto is_registration = [](const Change& waiting) {
    return std::holds_alternative<NodeRequest>(waiting.request);
  };
  const auto behind = std::find_if_not(changes_.begin(), changes_.end(), is_registration);
  const auto registrations = static_cast<size_t>(behind - changes_.begin());
  const bool registers = is_registration(change);
  const size_t waiting = registers ? registrations : changes_.size() - registrations;
  if (waiting >= config_.changes_max) {
    Answer(change, Refusal(ControllerError::kThrottled));
    return;
  }
  changes_.insert(registers ? behind : changes_.end(), std::move(change));
}

void CatalogLeader::RunChanges() {
  Conclude();
  Expire();
  RepairIfDue();
  BootstrapIfDue();
  if (follower_.leads() && (MustSkipIds(MakeFacts()) || AwaitsBootstrap(MakeFacts()))) return;
  SweepIfIdle();
  while (follower_.leads() && !under_way_.has_value()) {
    const auto next = std::find_if(changes_.begin(), changes_.end(), [this](const Change& change) {
      return !FindHold(change).has_value();
    });
    if (next == changes_.end()) return;
    std::rotate(changes_.begin(), next, std::next(next));
    Begin();
  }
}

void CatalogLeader::OnLeadEnded() {
  liveness_.OnLeadEnded();
  while (!changes_.empty()) {
    Answer(changes_.front(), Refusal(ControllerError::kNotController));
    changes_.pop_front();
  }
  creations_.OnLeadEnded();
  planning_.OnLeadEnded();
}

MonoTime CatalogLeader::NextDeadline() const {
  MonoTime next = kNever;
  if (under_way_.has_value() && under_way_->change.done != nullptr) {
    next = under_way_->change.deadline;
  }
  for (const Change& change : changes_) next = std::min(next, change.deadline);
  if (!follower_.leads()) return next;
  next = std::min(next, std::max(creations_.next_check(), loop_.now));
  return looking_ ? next : std::min(next, std::max(look_at_, loop_.now));
}

Facts CatalogLeader::MakeFacts() const {
  const uint32_t level = std::max(stored_level_, settings_.told_level());
  return Facts{catalog_,
               config_,
               loop_.seams.starts,
               liveness_.nodes(),
               planning_.IsLivenessKnown(),
               loop_.seams.clock.WallTimeMs(),
               follower_.lead_epoch(),
               founding_level_,
               level};
}

bool CatalogLeader::CountLive(const shard::PartitionDescription& metadata) {
  if (!liveness_.CountLive(metadata)) return false;
  planning_.NotePresence();
  return true;
}

void CatalogLeader::WatchLive() {
  if (!follower_.leads() || looking_ || loop_.now < look_at_) return;
  look_at_ = loop_.now + config_.fetch_timeout / kLooksPerTimeout;
  looking_ = loop_.Describe(kMetadataPartition, [this](const shard::PartitionDescription& found) {
    looking_ = false;
    CountLive(found);
  });
}

void CatalogLeader::Run() {
  planning_.RunPlanning();
  RunChanges();
  WatchLive();
  creations_.WatchCreations(under_way_.has_value());
}

}  // namespace quorum::controller
