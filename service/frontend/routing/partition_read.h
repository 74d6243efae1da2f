// PartitionRead answers questions about many partitions: ListOffsets and DescribeQuorum, whose
// messages have the same shape. The leader of each partition must answer, so each partition is
// routed by itself. If the request says `stale_ok`, any replica may answer, and this node's own
// replica is asked first. The answers have the order of the request.
//
// Lifecycle: ReadPartitions makes one for each partition; it lives until it is answered. Thread: as
// RoutedCall.

#pragma once

#include <algorithm>
#include <chrono>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/entry_forwarder.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/time_search.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_error.h"
#include "service/rpc/entry_countdown.h"

namespace quorum::frontend {

// `Traits` names the messages and says how an entry is filled:
//   using Request, Response;
//   // The request without its topics, as another node gets it.
//   static Request Forwarded(const Request&);
//   // True if topics have `topic_id`, and the request has `timestamp_ms` and `linearizable`.
//   static constexpr bool kForCursors;
//   // Completes the response after all partitions have been answered.
//   static void Finish(const ClientParts&, Response*);
//   // Returns false, and fills nothing, if the replica cannot answer, or not yet.
//   static bool Fill(const ClientParts&, const shard::PartitionDescription&, bool stale,
//                    Response::Partition*);
template <typename Traits>
class PartitionRead : public RoutedCall {
 public:
  using Request = typename Traits::Request;
  using Response = typename Traits::Response;
  using Partition = typename Response::Partition;
  using Forwarder = EntryForwarder<Request, Response>;

  // Shared by all partitions of one call.
  struct Shared {
    const std::shared_ptr<Forwarder> forwarder;
    const std::shared_ptr<EntryCountdown> countdown;
    const Request& request;
  };

  // A question that may not be forwarded does not wait for a leader. It is answered at once.
  PartitionRead(ClientParts& parts, const CallOptions& options, Shared shared, std::string topic,
                TopicId topic_id, Partition* answer)
      : RoutedCall(parts, options,
                   {/*may_wait=*/options.may_forward, MayRepeat<Request>(),
                    /*any_replica=*/shared.request.stale_ok()}),
        shared_(std::move(shared)),
        topic_(std::move(topic)),
        topic_id_(topic_id),
        answer_(answer) {
    shared_.countdown->Add();
  }

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return LookUp(parts_, options(), topic_, answer_->partition(), topic_id_);
  }

  void TryHere() override {
    shard::DescribeCall call{partition().id, Then(&PartitionRead::OnDescribed)};
    if constexpr (Traits::kForCursors) call.linearizable = shared_.request.linearizable();
    call.deadline = options().deadline;
    if (PostToShard(parts_, partition().id, std::move(call))) return;
    error_ = ShardQueueFull().ToRpc();
    Ended(AttemptResult::kUnknown);
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    quarantined_ = own.quarantine.has_value();
    if (own.error != raft::RaftError::kNone) return Ended(AttemptResult::kElsewhere);
    Note(own.hint);
    const bool leads = own.role == raft::RoleKind::kLeader;
    const bool filled =
        (leads || shared_.request.stale_ok()) && Traits::Fill(parts_, own, !leads, answer_);
    if (filled) error_.Clear();
    if constexpr (Traits::kForCursors) {
      if (filled && shared_.request.has_timestamp_ms()) return Search(own);
    }
    Ended(filled ? AttemptResult::kDone : AttemptResult::kElsewhere);
  }

  void Search(const shard::PartitionDescription& own) {
    const auto done = [this, self = shared_from_this()](std::optional<Offset> found) {
      if (found.has_value()) {
        answer_->set_timestamp_offset(found->value());
        return Ended(AttemptResult::kDone);
      }
      answer_->Clear();
      answer_->set_partition(partition().id.index);
      error_ =
          Throttled(ThrottleCause::kPendingReads, "this node cannot search the log now").ToRpc();
      Ended(AttemptResult::kUnknown);
    };
    SearchTime(parts_.shards.ForPartition(partition().id),
               {partition().id, shared_.request.timestamp_ms(), own.image.end, own.exposed})
        .Start(done);
  }

  void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) override {
    shared_.forwarder->Add(
        target, channel, topic_,
        [this](typename Request::Topic* topic) {
          if constexpr (Traits::kForCursors) topic->set_topic_id(topic_id_.value());
          topic->add_partitions(answer_->partition());
        },
        EntryAttempt<Partition>(Then(&PartitionRead::OnForwarded)));
  }

  void OnForwarded(const google::rpc::Status& status, const Partition& answer) {
    error_ = answer.has_error() ? answer.error() : status;
    if (error_.code() == static_cast<int>(grpc::StatusCode::OK)) {
      const uint32_t index = answer_->partition();
      *answer_ = answer;
      answer_->set_partition(index);
      NoteAnswered(NodeId(answer.leader_id()), Epoch(answer.leader_epoch()));
      return Ended(AttemptResult::kDone);
    }
    Ended(ResultOfRepeatable(error_));
  }

  void Answer() override {
    if (error_.code() != static_cast<int>(grpc::StatusCode::OK)) {
      *answer_->mutable_error() = std::move(error_);
    }
    shared_.countdown->End();
  }

  void Refuse(const CallError& error) override {
    const shard::LeaderHint hint = parts_.hints.Find(partition().id);
    if (hint.leader.has_value()) answer_->set_leader_id(hint.leader->id.value());
    if (hint.epoch > Epoch(0)) answer_->set_leader_epoch(hint.epoch.value());
    error_ = error.ToRpc();
    if (quarantined_ && !options().may_forward) {
      error_ = CallError(v1::ERROR_REASON_STORAGE_FAILED,
                         "this node's replica of the partition is quarantined: use another node")
                   .ToRpc();
    }
    Answer();
  }

  const Shared shared_;
  const std::string topic_;
  // The id that the answer names.
  const TopicId topic_id_;
  Partition* const answer_;
  // Whether this node's own replica is quarantined.
  bool quarantined_ = false;
  // How the last attempt failed.
  google::rpc::Status error_;
};

// Does the work of ReadPartitions after AwaitCatalog.
template <typename Traits>
void ReadKnownPartitions(ClientParts& parts, const typename Traits::Request& request,
                         CallOptions options, typename Traits::Response* response,
                         std::function<void()> done) {
  options = LeaveTimeToAnswer(options, parts.clock.Now());
  using Read = PartitionRead<Traits>;
  using Forwarder = typename Read::Forwarder;
  // The answer needs at most a few reads or one round trip, so a node that takes longer hangs.
  constexpr Duration kHopMax = std::chrono::seconds(2);
  const typename Read::Shared shared{
      std::make_shared<Forwarder>(parts, options, Traits::Forwarded(request), kHopMax),
      std::make_shared<EntryCountdown>([&parts, response, done = std::move(done)] {
        // The last entry may have been filled on the thread of a shard, which must not do the rest.
        parts.workers.Post([&parts, response, done] {
          Traits::Finish(parts, response);
          done();
        });
      }),
      request};
  // All entries are added to the response before the first one can be filled. Other threads fill
  // them, and a message must not grow meanwhile.
  std::vector<std::shared_ptr<Read>> reads;
  for (const auto& asked : request.topics()) {
    auto* topic = response->add_topics();
    topic->set_topic(asked.topic());
    const auto view = parts.catalog.FindTopic(asked.topic());
    if (view == nullptr) {
      *topic->mutable_error() = UnknownTopic(parts, asked.topic()).ToRpc();
      continue;
    }
    if (const auto replaced = CheckTopicId(options, *view, TopicIdIn(asked))) {
      *topic->mutable_error() = replaced->ToRpc();
      continue;
    }
    topic->set_topic_id(view->id.value());
    std::vector<uint32_t> indexes(asked.partitions().begin(), asked.partitions().end());
    for (uint32_t i = 0; asked.partitions().empty() && i < view->partitions.size(); ++i) {
      indexes.push_back(i);
    }
    for (const uint32_t index : indexes) {
      auto* answer = topic->add_partitions();
      answer->set_partition(index);
      reads.push_back(
          std::make_shared<Read>(parts, options, shared, asked.topic(), view->id, answer));
    }
  }
  for (const std::shared_ptr<Read>& read : reads) read->Start();
  shared.forwarder->Flush();
  shared.countdown->End();
}

// AwaitCatalog and ResolveTopics for `request`, which must live until `run` has run.
template <typename Request>
void AwaitTopics(ClientParts& parts, const Request& request, const CallOptions& options,
                 std::function<void(const CallOptions&)> run) {
  const auto known = [&parts, &request] {
    return std::all_of(request.topics().begin(), request.topics().end(), [&](const auto& topic) {
      return parts.catalog.FindTopic(topic.topic()) != nullptr;
    });
  };
  AwaitCatalog(parts, options, known, [&parts, &request, options, run = std::move(run)] {
    ResolveTopics(parts, options, request, run);
  });
}

// Fills `response`. `request` and `response` must live until `done` has run.
template <typename Traits>
void ReadPartitions(ClientParts& parts, const typename Traits::Request& request,
                    const CallOptions& options, typename Traits::Response* response,
                    std::function<void()> done) {
  const auto read = [&parts, &request, response, done = std::move(done)](const auto& resolved) {
    ReadKnownPartitions<Traits>(parts, request, resolved, response, done);
  };
  AwaitTopics(parts, request, options, read);
}

}  // namespace quorum::frontend
