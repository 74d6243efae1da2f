#include "service/frontend/routing/attempt_watch.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <vector>

#include "base/mutex.h"
#include "base/plant.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"

namespace quorum::frontend {
namespace {

// A leader that has handed over gets this time for its answer, which is certain.
constexpr Duration kHandOverGrace = std::chrono::milliseconds(100);
// A node that was not taken for the leader should refuse within this time, and answer a probe.
constexpr Duration kRefusalTime = std::chrono::seconds(1);
// Other replicas are asked about attempts of this age, and so often.
constexpr Duration kLeaderQuestionAge = std::chrono::milliseconds(500);
constexpr Duration kLeaderQuestionPause = std::chrono::milliseconds(200);
constexpr int kLeaderQuestionEntriesMax = 1'000;

void NoteLeaders(ClientParts& parts, const v1::ListOffsetsRequest& request,
                 const v1::ListOffsetsResponse& response) {
  for (int i = 0; i < std::min(request.topics_size(), response.topics_size()); ++i) {
    for (const auto& answer : response.topics(i).partitions()) {
      if (!answer.has_leader_id()) continue;
      parts.hints.Note(
          {TopicId(request.topics(i).topic_id()), answer.partition()},
          {KeyOfNode(parts.catalog, NodeId(answer.leader_id())), Epoch(answer.leader_epoch())});
    }
  }
}

}  // namespace

class AttemptWatch::Loop : public std::enable_shared_from_this<Loop> {
 public:
  Loop(ClientParts& parts, Duration pause) : parts_(parts), pause_(pause) {}

  void Add(const std::shared_ptr<Attempt>& attempt) {
    MutexLock lock(&mutex_);
    attempts_.push_back(attempt);
    if (!std::exchange(runs_, true)) LookLater();
  }

  void Stop() {
    MutexLock lock(&mutex_);
    stopped_ = true;
  }

 private:
  struct Questions {
    // The targets of attempts that are overdue, and not known to be replaced.
    std::map<PartitionId, NodeId> overdue;
    std::map<NodeId, std::vector<std::weak_ptr<Attempt>>> probes;
  };

  void LookLater() {
    parts_.scheduler.RunAfter(pause_, [weak = weak_from_this()] {
      if (const std::shared_ptr<Loop> self = weak.lock()) self->Look();
    });
  }

  void Look() {
    std::shared_ptr<void> hold;
    std::vector<std::shared_ptr<Attempt>> open;
    {
      MutexLock lock(&mutex_);
      for (const std::weak_ptr<Attempt>& weak : std::exchange(attempts_, {})) {
        if (std::shared_ptr<Attempt> attempt = weak.lock()) open.push_back(std::move(attempt));
      }
      for (const auto& attempt : open) {
        if (!attempt->decided_) attempts_.push_back(attempt);
      }
      if (!stopped_ && !attempts_.empty()) hold = parts_.peers.Hold();
      runs_ = hold != nullptr;
      if (!runs_) return;
    }
    const MonoTime now = parts_.clock.Now();
    Questions questions;
    for (const auto& attempt : open) Judge(attempt, now, &questions);
    if (!questions.overdue.empty() && now >= asks_at_) {
      asks_at_ = now + kLeaderQuestionPause;
      AskForLeaders(questions.overdue, hold);
    }
    for (auto& [node, attempts] : questions.probes) Probe(node, std::move(attempts), hold);
    LookLater();
  }

  // Ends the attempt, or adds what must be asked before that can be decided.
  void Judge(const std::shared_ptr<Attempt>& attempt, MonoTime now, Questions* questions) const {
    if (attempt->decided_) return;
    const bool is_own = attempt->target_ == parts_.self.self.id;
    const bool is_silent =
        is_own ? parts_.liveness.IsDiskStalled()
               : attempt->probe_failed_ || parts_.liveness.IsSuspected(attempt->target_);
    const bool may_give_up = is_silent || attempt->rule_ == GiveUp::kIfReplaced;
    const bool may_probe = !is_own && attempt->rule_ == GiveUp::kIfReplacedAndSilent &&
                           !Planted(Plant::kUnsuspectedLeaderKeepsWrite);
    if (!may_give_up && !may_probe) return;
    if (!IsReplaced(*attempt, now)) {
      if (now >= attempt->began_ + kLeaderQuestionAge) {
        questions->overdue[attempt->partition_] = attempt->target_;
      }
      return;
    }
    attempt->replaced_at_ = std::min(attempt->replaced_at_, now);
    if (may_give_up) {
      if (!is_silent && now < attempt->replaced_at_ + kHandOverGrace) return;
      if (const std::function<void()> on_replaced = attempt->Take()) on_replaced();
    } else if (now >= attempt->probes_at_) {
      attempt->probes_at_ = now + kRefusalTime;
      questions->probes[attempt->target_].push_back(attempt);
    }
  }

  // Any answer shows that the node lives. The question is about the metadata log, which every node
  // has, and it is valid, so that no metric counts an error.
  void Probe(NodeId node, std::vector<std::weak_ptr<Attempt>> attempts,
             const std::shared_ptr<void>& hold) {
    const std::shared_ptr<PeerChannel> channel = parts_.peers.Find(node, ChannelUse::kForward);
    if (channel == nullptr || !channel->IsReady()) return;
    const auto done = [hold, waiting = std::move(attempts)](const grpc::Status& status,
                                                            const v1::ListOffsetsResponse&) {
      if (status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) return;
      for (const std::weak_ptr<Attempt>& weak : waiting) {
        if (const std::shared_ptr<Attempt> attempt = weak.lock()) attempt->probe_failed_ = true;
      }
    };
    v1::ListOffsetsRequest request;
    request.set_stale_ok(true);
    request.add_topics()->set_topic("__metadata");
    ForwardCall<v1::ListOffsetsResponse>(parts_, /*caller=*/nullptr, *channel, request,
                                         parts_.clock.Now() + kRefusalTime - kHopSlack, done);
  }

  bool IsReplaced(const Attempt& attempt, MonoTime now) const {
    const shard::LeaderHint hint = parts_.hints.Find(attempt.partition_);
    if (!hint.leader.has_value() || hint.leader->id == attempt.target_) return false;
    return hint.leader != attempt.first_hint_.leader || now >= attempt.began_ + kRefusalTime;
  }

  // A node without a working replica sees no election, so it asks the other replicas in turn.
  void AskForLeaders(const std::map<PartitionId, NodeId>& targets,
                     const std::shared_ptr<void>& hold) {
    ++turn_;
    std::map<NodeId, v1::ListOffsetsRequest> requests;
    for (const auto& [id, target] : targets) {
      const auto topic = parts_.catalog.FindTopic(id.topic);
      if (topic == nullptr || id.index >= topic->partitions.size()) continue;
      std::vector<NodeId> others;
      for (const ReplicaKey& key : topic->partitions[id.index].assignment) {
        if (key.id != target && key.id != parts_.self.self.id) others.push_back(key.id);
      }
      if (others.empty()) continue;
      v1::ListOffsetsRequest& request = requests[others[turn_ % others.size()]];
      if (request.topics_size() == kLeaderQuestionEntriesMax) continue;
      v1::ListOffsetsRequest::Topic& asked = *request.add_topics();
      asked.set_topic(topic->name);
      asked.set_topic_id(id.topic.value());
      asked.add_partitions(id.index);
    }
    for (const auto& [node, request] : requests) {
      const std::shared_ptr<PeerChannel> channel = parts_.peers.Find(node, ChannelUse::kForward);
      if (channel == nullptr || !channel->IsReady()) continue;
      ForwardCall<v1::ListOffsetsResponse>(parts_, /*caller=*/nullptr, *channel, request,
                                           parts_.clock.Now() + kRefusalTime,
                                           [&parts = parts_, hold, asked = request](
                                               const grpc::Status& status, const auto& response) {
                                             if (status.ok()) NoteLeaders(parts, asked, response);
                                           });
    }
  }

  ClientParts& parts_;
  const Duration pause_;
  // Only the timer uses these two.
  MonoTime asks_at_ = MonoTime::min();
  size_t turn_ = 0;
  Mutex mutex_;
  std::vector<std::weak_ptr<Attempt>> attempts_ ABSL_GUARDED_BY(mutex_);
  bool runs_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

AttemptWatch::AttemptWatch(ClientParts& parts, Duration pause)
    : parts_(parts), loop_(std::make_shared<Loop>(parts, pause)) {}

AttemptWatch::~AttemptWatch() { loop_->Stop(); }

std::shared_ptr<AttemptWatch::Attempt> AttemptWatch::Add(PartitionId partition, NodeId target,
                                                         GiveUp rule,
                                                         std::function<void()> on_replaced) {
  const auto attempt = std::make_shared<Attempt>();
  attempt->partition_ = partition;
  attempt->target_ = target;
  attempt->rule_ = rule;
  attempt->first_hint_ = parts_.hints.Find(partition);
  attempt->began_ = parts_.clock.Now();
  attempt->on_replaced_ = std::move(on_replaced);
  loop_->Add(attempt);
  return attempt;
}

}  // namespace quorum::frontend
