#include "service/shard/state/producer_states.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "base/check.h"
#include "base/generation.h"
#include "base/plant.h"
#include "base/prng.h"

namespace quorum::shard {
namespace {

bool IsNamed(int64_t id) { return id >= kNamedProducerIds; }

// The lowest producer epoch that a generation binds. Few partitions are recovered ten times, so the
// first ten generations get most of the epochs.
constexpr int64_t FirstProducerEpoch(int64_t generation) {
  const int64_t early = std::min<int64_t>(generation, 10);
  return early * 100'000'000 + (generation - early) * 200'000;
}
static_assert(FirstProducerEpoch(GenerationOf(kEpochLimit) + 1) <=
              std::numeric_limits<int32_t>::max());

// Continues the running digest and the count of bytes. The first point of a log sets both, so
// that no replica has to read older batches again. The digest is a part of the format.
void Measure(const BatchHeader& batch, ProducerSummary* summary) {
  if (batch.point != nullptr && !summary->digest.has_value()) {
    summary->digest = 0;
    summary->bytes_estimated |= summary->bytes != batch.point->bytes_before;
    summary->bytes = batch.point->bytes_before;
  }
  summary->bytes += batch.size;
  if (!summary->digest.has_value()) return;
  const uint64_t placed =
      Prng(*summary->digest ^ static_cast<uint64_t>(batch.base_offset.value())).Next();
  summary->digest = Prng(placed ^ batch.crc).Next();
}

ProducerVerdict Duplicate(const ProducerBatch& batch) {
  ProducerVerdict verdict;
  verdict.kind = ProducerVerdict::Kind::kDuplicate;
  verdict.base_offset = batch.base_offset;
  verdict.rests_on = batch.base_offset + batch.record_count;
  return verdict;
}

}  // namespace

ProducerStates::ProducerStates(const ProducerLimits& limits, StoredProducers stored)
    : limits_(limits),
      expiry_ms_(std::chrono::duration_cast<std::chrono::milliseconds>(limits.expiry).count()),
      committed_(stored.summary),
      end_(stored.summary) {
  CHECK_GE(limits_.producers_max, 1u);
  CHECK_GE(expiry_ms_, 1);
  for (ProducerState& producer : stored.producers) {
    const int64_t id = producer.id;
    Set(id, std::move(producer));
  }
}

ProducerVerdict ProducerStates::Judge(const ProducerStamp& stamp, uint32_t record_count) const {
  using Kind = ProducerVerdict::Kind;
  ProducerVerdict verdict;
  const ProducerState* producer = Find(stamp.id);
  if (producer == nullptr) {
    // The producer may be unknown only because an uncommitted batch has made the log forget it.
    verdict.rests_on = RestsOn(stamp.id);
    const bool begins = stamp.base_sequence == 0 && !IsNamed(stamp.id);
    verdict.kind = begins ? Kind::kNew : Kind::kUnknownProducer;
    return verdict;
  }
  // Duplicates are looked for first, and in all epochs: "your batch is in the log" is true even for
  // a producer that has been fenced since.
  for (const ProducerBatch& batch : producer->batches) {
    if (batch.epoch == stamp.epoch && batch.base_sequence == stamp.base_sequence &&
        batch.record_count == record_count) {
      return Duplicate(batch);
    }
  }
  verdict.epoch = producer->epoch;
  verdict.expected_sequence = stamp.epoch == producer->epoch ? producer->next_sequence : 0;
  if (stamp.epoch < producer->epoch) {
    verdict.kind = Kind::kFenced;
  } else if (stamp.epoch > producer->epoch && !producer->name.empty()) {
    // Only a binding raises the epoch of a named producer, so no producer was ever given this
    // epoch.
    verdict.kind = Kind::kUnknownProducer;
  } else if (stamp.base_sequence != verdict.expected_sequence) {
    verdict.kind = Kind::kOutOfOrder;
  } else {
    return verdict;
  }
  verdict.rests_on = RestsOn(stamp.id);
  return verdict;
}

std::optional<Offset> ProducerStates::WhyNotExpected(Offset expected) const {
  if (expected > end_.offset) return end_.offset;
  if (end_.data_end <= expected) return std::nullopt;
  if (committed_.data_end > expected) return committed_.data_end;
  // The first uncommitted batch that breaks the condition is reason enough.
  for (const Step& step : overlay_) {
    if (!step.control && step.after.offset > expected) return step.after.offset;
  }
  return end_.offset;
}

std::optional<Offset> ProducerStates::WhyNotBound(const BoundProducer& owner) const {
  const ProducerState* producer = Find(owner.id);
  if (producer == nullptr || producer->name.empty()) return RestsOn(owner.id);
  if (producer->epoch == owner.epoch) return std::nullopt;
  return HolderRestsOn(producer->name);
}

ProducerBinding ProducerStates::NextBinding(const std::string& name, Offset offset,
                                            int64_t generation) const {
  if (Planted(Plant::kRecoveryRepeatsProducerEpochs)) generation = 0;
  const auto first = static_cast<int32_t>(FirstProducerEpoch(generation));
  const auto known = names_.find(name);
  if (known != names_.end()) {
    const ProducerState& producer = producers_.at(known->second);
    if (producer.epoch < FirstProducerEpoch(generation + 1) - 1) {
      return ProducerBinding{name, producer.id, std::max(producer.epoch + 1, first)};
    }
  }
  return ProducerBinding{name, kNamedProducerIds + offset.value(), first};
}

std::optional<NameHolder> ProducerStates::HolderOf(const std::string& name, Epoch epoch) const {
  const auto known = names_.find(name);
  if (known == names_.end()) return std::nullopt;
  const ProducerState& producer = producers_.at(known->second);
  NameHolder holder{BoundProducer{producer.id, producer.epoch}, producer.grant};
  // The recovery may have lost records of this owner, or a later grant.
  if (holder.grant.has_value() && IsLaterGeneration(holder.grant->leader_epoch, epoch)) {
    holder.grant.reset();
  }
  return holder;
}

// The batches of a producer change nothing that HolderOf tells, so a busy owner delays no answer.
Offset ProducerStates::HolderRestsOn(const std::string& name) const {
  for (auto step = overlay_.rbegin(); step != overlay_.rend(); ++step) {
    for (const Change& change : step->changes) {
      if (change.after.has_value() && !step->control) continue;
      const std::optional<ProducerState>& state =
          change.after.has_value() ? change.after : change.before;
      if (state.has_value() && state->name == name) return step->after.offset;
    }
  }
  return Offset(0);
}

void ProducerStates::Note(const BatchHeader& batch) {
  CHECK_GE(batch.base_offset, end_.offset);
  end_.offset = batch.next_offset;
  end_.timestamp_ms = std::max(end_.timestamp_ms, batch.base_timestamp_ms);
  if (!batch.control) end_.data_end = batch.next_offset;
  Measure(batch, &end_);
  Step step{batch.control, end_, {}};
  if (batch.producer.has_value()) Apply(*batch.producer, batch, &step);
  for (const auto& [offset, binding] : batch.bindings) {
    Apply(offset, batch.leader_epoch, binding, &step);
  }
  Forget(&step);
  overlay_.push_back(std::move(step));
}

void ProducerStates::Apply(const ProducerStamp& stamp, const BatchHeader& batch, Step* step) {
  const ProducerState* known = Find(stamp.id);
  ProducerState producer = known == nullptr ? ProducerState{} : *known;
  producer.id = stamp.id;
  producer.epoch = std::max(producer.epoch, stamp.epoch);
  producer.next_sequence = stamp.base_sequence + batch.record_count();
  producer.last_offset = batch.base_offset;
  producer.last_timestamp_ms = end_.timestamp_ms;
  if (producer.batches.size() == kProducerBatchesMax) {
    producer.batches.erase(producer.batches.begin());
  }
  producer.batches.push_back(
      ProducerBatch{stamp.epoch, stamp.base_sequence, batch.record_count(), batch.base_offset});
  Replace(stamp.id, std::move(producer), step);
}

void ProducerStates::Apply(Offset offset, Epoch epoch, const ProducerBinding& binding, Step* step) {
  const auto bound = names_.find(binding.name);
  if (bound != names_.end() && bound->second != binding.producer_id) {
    // The name has used all epochs of its old id. Nobody may use that id from now on.
    Replace(bound->second, std::nullopt, step);
  }
  const ProducerState* known = Find(binding.producer_id);
  // The last batches are kept. If a fenced producer repeats one of them, it learns that the batch
  // is in the log.
  ProducerState producer = known == nullptr ? ProducerState{} : *known;
  producer.id = binding.producer_id;
  producer.epoch = binding.producer_epoch;
  producer.next_sequence = 0;
  producer.name = binding.name;
  producer.grant.reset();
  if (binding.instance.has_value())
    producer.grant = OwnershipGrant{offset, epoch, *binding.instance};
  producer.last_offset = offset;
  producer.last_timestamp_ms = end_.timestamp_ms;
  Replace(binding.producer_id, std::move(producer), step);
}

void ProducerStates::Forget(Step* step) {
  while (by_token_.size() > kGrantsMax) Replace(by_token_.begin()->second, std::nullopt, step);
  // The time of the log never goes back. So the producer with the lowest offset is also the one
  // that expires first.
  while (!by_age_.empty()) {
    const int64_t id = by_age_.begin()->second;
    const ProducerState& oldest = producers_.at(id);
    const bool expired = end_.timestamp_ms - oldest.last_timestamp_ms >= expiry_ms_;
    if (!expired && by_age_.size() <= limits_.producers_max) return;
    Replace(id, std::nullopt, step);
  }
}

void ProducerStates::Replace(int64_t id, std::optional<ProducerState> after, Step* step) {
  const ProducerState* before = Find(id);
  Change change{id, std::nullopt, after};
  if (before != nullptr) change.before = *before;
  step->changes.push_back(std::move(change));
  Set(id, std::move(after));
}

void ProducerStates::Set(int64_t id, std::optional<ProducerState> state) {
  const auto known = producers_.find(id);
  if (known != producers_.end()) {
    by_age_.erase({known->second.last_offset, id});
    if (known->second.grant.has_value()) by_token_.erase({known->second.grant->token, id});
    const auto name = names_.find(known->second.name);
    if (name != names_.end() && name->second == id) names_.erase(name);
  }
  if (!state.has_value()) {
    if (known != producers_.end()) producers_.erase(known);
    return;
  }
  if (state->grant.has_value()) {
    by_token_.emplace(state->grant->token, id);
  } else {
    by_age_.emplace(state->last_offset, id);
  }
  if (!state->name.empty()) names_[state->name] = id;
  producers_.insert_or_assign(known, id, *std::move(state));
}

void ProducerStates::TruncateTo(Offset end) {
  while (!overlay_.empty() && overlay_.back().after.offset > end) {
    Step& step = overlay_.back();
    for (auto change = step.changes.rbegin(); change != step.changes.rend(); ++change) {
      if (!Planted(Plant::kProducersOutliveTruncation)) Set(change->id, std::move(change->before));
    }
    overlay_.pop_back();
  }
  // Committed records are never truncated. If it happens all the same, the end must not lie above
  // the log.
  end_ = overlay_.empty() ? committed_ : overlay_.back().after;
  end_.offset = std::min(end_.offset, end);
}

void ProducerStates::Commit(Offset offset) {
  while (!overlay_.empty() && overlay_.front().after.offset <= offset) {
    for (Change& change : overlay_.front().changes) {
      unwritten_[change.id] = std::move(change.after);
    }
    committed_ = overlay_.front().after;
    overlay_.pop_front();
  }
}

storage::PutProducers ProducerStates::TakeUnwritten(PartitionId partition) {
  storage::PutProducers unwritten{partition, committed_, {}, {}};
  for (auto& [id, state] : unwritten_) {
    if (state.has_value()) {
      unwritten.changed.push_back(*std::move(state));
    } else {
      unwritten.removed.push_back(id);
    }
  }
  unwritten_.clear();
  return unwritten;
}

const ProducerState* ProducerStates::Find(int64_t id) const {
  const auto found = producers_.find(id);
  return found == producers_.end() ? nullptr : &found->second;
}

Offset ProducerStates::RestsOn(int64_t id) const {
  for (auto step = overlay_.rbegin(); step != overlay_.rend(); ++step) {
    for (const Change& change : step->changes) {
      if (change.id == id) return step->after.offset;
    }
  }
  return Offset(0);
}

}  // namespace quorum::shard
