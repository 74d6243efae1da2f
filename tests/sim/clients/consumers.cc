#include "tests/sim/clients/consumers.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "absl/strings/str_cat.h"
#include "service/frontend/consume/consume_tokens.h"

namespace quorum::sim {

Consumers::Consumers(World* world, size_t nodes, Prng prng)
    : world_(*world),
      nodes_(nodes),
      prng_(prng),
      copies_(static_cast<size_t>(world->options.consume.workers)) {
  Supervise();
}

// A topic that has lost its majority is deleted and created again. The workers then stop.
bool Consumers::FindTopics() {
  const controller::Topic* input = world_.catalog.catalog().FindTopic(kInputTopic);
  const controller::Topic* group = world_.catalog.catalog().FindTopic(kGroupTopic);
  const bool exist = input != nullptr && group != nullptr;
  if (oracle_.has_value()) {
    if (!exist || input->id != input_ || group->id != group_) Stop();
    return !stopped_;
  }
  if (!exist || !world_.oracle.partitions().contains({group->id, group->partition_count - 1}) ||
      !world_.oracle.partitions().contains({input->id, input->partition_count - 1})) {
    return false;
  }
  input_ = input->id;
  group_ = group->id;
  input_partitions_ = input->partition_count;
  group_partitions_ = group->partition_count;
  oracle_.emplace(&world_, input_, group_);
  return true;
}

void Consumers::Supervise() {
  if (stopped_) return;
  world_.queue.After(timeout_ / 20, [this] { Supervise(); });
  if (!FindTopics()) return;
  bool are_leased = true;
  for (size_t copy = 0; copy < copies_.size(); ++copy) {
    ConsumeWorker*& worker = copies_[copy];
    if (worker == nullptr || (!worker->alive() && (healed_ || prng_.Chance(100'000)))) {
      // The pod of a Deployment returns under another name.
      const std::string member =
          absl::StrCat("worker-", prng_.Chance(500'000) ? copy : 10 + workers_.size());
      worker = &workers_.emplace_back(&world_, &*oracle_, nodes_, member,
                                      prng_.Fork(absl::StrCat(workers_.size())));
      if (healed_) worker->Heal();
    }
    if (!healed_ && worker->alive() && prng_.Chance(20'000)) Disturb(copy);
    if (healed_ && copy == 0 && worker->owes_answer() && !std::exchange(has_hung_worker_, true)) {
      worker->Pause(std::chrono::hours(1));
    }
    // A coordinator gives up a claim that it cannot verify within half a timeout.
    are_leased = are_leased && worker->lease_age() < timeout_ * 2 / 5;
  }
  const bool may_rest =
      world_.options.consume.calm && !world_.options.Has(FaultKind::kClock) && are_leased;
  if (!may_rest) oracle_->SetRest(false);
  for (uint32_t partition = 0; partition < group_partitions_; ++partition)
    oracle_->Follow(partition);
  if (oracle_->rests()) return;
  if (!may_rest || !IsSpreadEvenly()) astir_at_ = world_.queue.now();
  oracle_->SetRest(world_.queue.now() > astir_at_ + timeout_ * 5 / 4);
}

bool Consumers::IsSpreadEvenly() {
  const frontend::ConsumeTokens tokens(kInputTopic, kGroupTopic);
  std::multiset<size_t> counts;
  size_t claimed = 0;
  for (const ConsumeWorker* worker : copies_) {
    const std::optional<frontend::Resume> resume = tokens.ParseResume(worker->token());
    if (!resume.has_value()) return false;
    for (const frontend::Resume::Claim& claim : resume->claims) {
      if (claim.grant.token != oracle_->TokenOf(claim.grant.partition)) return false;
    }
    counts.insert(resume->claims.size());
    claimed += resume->claims.size();
  }
  return claimed == group_partitions_ && *counts.rbegin() - *counts.begin() <= 1;
}

void Consumers::Disturb(size_t copy) {
  ConsumeWorker& worker = *copies_[copy];
  const Duration length = prng_.Between(Duration::zero(), 3 * timeout_);
  const uint64_t kind = world_.options.consume.calm ? 0 : prng_.Below(7);
  world_.tracer.Note(NodeId(0), absl::StrCat("copy ", copy, " has fault ", kind));
  if (kind == 0) return worker.Reset();
  if (kind <= 2) return worker.Stall(length);
  if (kind <= 4) return worker.Pause(length);
  if (kind == 5) return worker.Leave();
  worker.Exit(prng_.Chance(600'000));
}

void Consumers::Heal() {
  healed_ = true;
  for (ConsumeWorker& worker : workers_) worker.Heal();
  for (uint32_t partition = 0; partition < input_partitions_; ++partition) {
    ends_.push_back(world_.oracle.Committed({input_, partition}).end());
  }
}

std::string Consumers::WhatIsMissing() {
  for (uint32_t partition = 0; !stopped_ && partition < ends_.size(); ++partition) {
    std::string missing = oracle_->WhatIsMissing(partition, ends_[partition]);
    if (!missing.empty()) return missing;
  }
  return "";
}

void Consumers::Stop() {
  stopped_ = true;
  for (ConsumeWorker& worker : workers_) {
    if (worker.alive()) worker.Exit(/*noticed=*/true);
  }
}

}  // namespace quorum::sim
