#include "service/frontend/keys/write/stamp_slots.h"

#include <iterator>

#include "base/plant.h"

namespace quorum::frontend {
namespace {

// The controller may be the node that is down, so the stock of ids must last. A burst leaves ids
// for the reserves of other topics, and those leave ids for first slots, behind which writes can
// wait.
constexpr int64_t kSparedForReserves = 400;
constexpr int64_t kSparedForFirstSlots = 200;

}  // namespace

StampSlots::Offer StampSlots::Take(PartitionId partition, Kind kind, MonoTime now, Waiter waiter) {
  MutexLock lock(&mutex_);
  if (topics_.size() > 2 * live_topics_) ForgetDeletedTopics();
  Topic& topic = topics_[partition.topic];
  Writes& writes = topic.writes[partition.index];
  Offer offer;
  if (!writes.queues[kind].empty() ||
      !Admit(kind, /*answered=*/false, &topic, &writes, &offer.taken)) {
    offer.freed = topic.answers[partition.index].TimeAt(now) >= kPatience && kind != kThrottled &&
                  !Planted(Plant::kLiveLeaderKeepsWaiters);
    if (offer.freed) return offer;
    offer.ticket = ++last_ticket_;
    writes.queues[kind].emplace(last_ticket_, Waiting{std::move(waiter)});
  }
  if (writes.end == 0) topic.writes.erase(partition.index);
  return offer;
}

bool StampSlots::Admit(Kind kind, bool answered, Topic* topic, Writes* writes,
                       std::optional<Taken>* taken) {
  const bool is_reserved = writes->busy[kind] < reserve_;
  if (!is_reserved && writes->in_use() >= shared_) return false;
  const size_t slot = writes->free.empty() ? writes->end : *writes->free.begin();
  if (slot == topic->slots.size()) topic->slots.emplace_back();
  std::optional<ProducerStamp>& stamp = topic->slots[slot];
  int64_t spared = is_reserved ? kSparedForFirstSlots : kSparedForReserves;
  if (writes->in_use() == 0 || Planted(Plant::kBurstTakesAllProducerIds)) spared = 0;
  if (stamp.has_value() && stamp->epoch < counter_max_) {
    ++stamp->epoch;
  } else if (const std::optional<int64_t> id = new_id_(spared)) {
    stamp = ProducerStamp{*id, 0, 0};
  } else {
    // Beyond the reserve, the busy slots are enough to serve the queue.
    return is_reserved &&
           (answered || writes->in_use() == 0 || Planted(Plant::kWriteWithoutIdGoesAtOnce));
  }
  if (writes->free.erase(slot) == 0) ++writes->end;
  ++writes->busy[kind];
  *taken = {slot, kind, Planted(Plant::kSlotIsShared) ? topic->slots[0].value_or(*stamp) : *stamp};
  return true;
}

bool StampSlots::Withdraw(PartitionId partition, Kind kind, uint64_t ticket) {
  MutexLock lock(&mutex_);
  std::map<uint32_t, Writes>& all = topics_[partition.topic].writes;
  const auto writes = all.find(partition.index);
  return writes != all.end() && writes->second.queues[kind].erase(ticket) > 0;
}

void StampSlots::Release(PartitionId partition, const Taken& taken, Outcome outcome, MonoTime now,
                         Duration took) {
  const bool answered = outcome == Outcome::kAnswered;
  Served served;
  {
    MutexLock lock(&mutex_);
    Topic& topic = topics_.at(partition.topic);
    Writes& writes = topic.writes.at(partition.index);
    writes.free.insert(taken.slot);
    --writes.busy[taken.kind];
    if (answered) topic.answers[partition.index] = {took, now};
    const Duration patience = took >= kPatience ? Duration::zero() : kPatience;
    std::optional<ProducerStamp>& stamp = topic.slots[taken.slot];
    if (outcome == Outcome::kSpoiled && stamp.has_value() && stamp->id == taken.stamp.id)
      stamp.reset();
    for (const Kind kind : {kRenewal, taken.kind, kPlain, kConditional, kThrottled}) {
      Queue& queue = writes.queues[kind];
      const bool frees = answered && kind != kThrottled;
      for (std::optional<Taken> next; !queue.empty() && Admit(kind, frees, &topic, &writes, &next);
           next.reset()) {
        served.emplace_back(std::move(queue.extract(queue.begin()).mapped().waiter), next);
      }
      if (frees && !Planted(Plant::kLiveLeaderKeepsWaiters)) {
        FreeOverdue(now, patience, &queue, &served);
      }
    }
    if (writes.in_use() == 0) {
      topic.writes.erase(partition.index);
      if (Planted(Plant::kIdleSlotsForgetSlowLeader)) topic.answers.erase(partition.index);
    }
  }
  for (const auto& [waiter, slot] : served) waiter(slot);
}

void StampSlots::NoteThrottled(PartitionId partition, MonoTime now) {
  MutexLock lock(&mutex_);
  topics_[partition.topic].answers[partition.index].at = now;
}

Duration StampSlots::AnswerTime(PartitionId partition, MonoTime now) {
  MutexLock lock(&mutex_);
  return topics_[partition.topic].answers[partition.index].TimeAt(now);
}

void StampSlots::FreeOverdue(MonoTime now, Duration patience, Queue* queue, Served* served) {
  for (auto last = queue->rbegin(); last != queue->rend() && !last->second.passed_at; ++last) {
    last->second.passed_at = now;
  }
  while (!queue->empty() && now - *queue->begin()->second.passed_at >= patience) {
    served->emplace_back(std::move(queue->extract(queue->begin()).mapped().waiter), std::nullopt);
  }
}

void StampSlots::ForgetDeletedTopics() {
  for (auto next = topics_.begin(); next != topics_.end();) {
    const bool stays = !next->second.writes.empty() || exists_(next->first);
    next = stays ? std::next(next) : topics_.erase(next);
  }
  live_topics_ = topics_.size();
}

}  // namespace quorum::frontend
