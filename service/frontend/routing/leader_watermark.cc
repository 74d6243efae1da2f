#include "service/frontend/routing/leader_watermark.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/plant.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::frontend {

struct SharedQuestion {
  struct Reader {
    CallOptions options;
    WatermarkDone done;
  };

  std::string topic;
  PartitionId partition;
  std::vector<Reader> readers;
};

namespace {

// A leader that takes longer has lost its majority, and another one may exist by then.
constexpr Duration kAttemptMax = std::chrono::seconds(2);
// To move the answer to a poller takes two wakeups itself.
constexpr size_t kReadersOnShardMax = 2;

class WatermarkQuestion : public RoutedCall {
 public:
  WatermarkQuestion(ClientParts& parts, CallOptions options, std::string topic, PartitionId id,
                    WatermarkDone done)
      : RoutedCall(parts, std::move(options), {/*may_wait=*/true, /*may_repeat=*/true}),
        topic_(std::move(topic)),
        id_(id),
        done_(std::move(done)) {}

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return LookUp(parts_, options(), topic_, id_.index, id_.topic);
  }

  MonoTime AttemptDeadline() const {
    return std::min(options().deadline, parts_.clock.Now() + kAttemptMax);
  }

  void TryHere() override {
    PostOrRefuse(shard::DescribeCall{id_, Then(&WatermarkQuestion::OnDescribed),
                                     /*linearizable=*/true, AttemptDeadline()});
  }

  void OnDescribed(const shard::PartitionDescription& own) {
    if (options().cancelled()) return Refuse(Cancelled());
    Note(own.hint);
    if (own.error != raft::RaftError::kNone || !own.high_watermark.has_value()) {
      return Ended(AttemptResult::kElsewhere);
    }
    watermark_ = *own.high_watermark;
    Ended(AttemptResult::kDone);
  }

  // The node asks with its own rights, because most clients may not describe the catalog.
  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    v1::ListOffsetsRequest request;
    request.set_linearizable(true);
    v1::ListOffsetsRequest::Topic* topic = request.add_topics();
    topic->set_topic(topic_);
    topic->set_topic_id(id_.topic.value());
    topic->add_partitions(id_.index);
    ForwardAttempt<v1::ListOffsetsResponse>(*channel, /*caller=*/nullptr, std::move(request),
                                            AttemptDeadline(),
                                            Then(&WatermarkQuestion::OnForwarded));
  }

  // No failure is final here. If the topic is gone, this node's own catalog says so soon.
  void OnForwarded(const grpc::Status& status, const v1::ListOffsetsResponse& response) {
    if (!status.ok()) ResultOfRepeatable(RpcStatusOf(status));
    if (!status.ok() || response.topics_size() != 1 || response.topics(0).partitions_size() != 1) {
      return Ended(AttemptResult::kElsewhere);
    }
    const v1::ListOffsetsResponse::Partition& answer = response.topics(0).partitions(0);
    if (answer.has_error() || !answer.has_latest_offset()) {
      Note(HintIn(parts_, answer.error()).value_or(shard::LeaderHint{}));
      return Ended(AttemptResult::kElsewhere);
    }
    if (answer.has_leader_id())
      NoteAnswered(NodeId(answer.leader_id()), Epoch(answer.leader_epoch()));
    watermark_ = Offset(answer.latest_offset());
    parts_.hints.NoteCommitted(id_, {watermark_, Epoch(answer.leader_epoch())});
    Ended(AttemptResult::kDone);
  }

  void Answer() override { done_(grpc::Status::OK, watermark_); }
  void Refuse(const CallError& error) override { done_(error.ToGrpc(), Offset(0)); }

  const std::string topic_;
  const PartitionId id_;
  const WatermarkDone done_;
  Offset watermark_;
};

// A question ends at the earliest deadline of its readers. So only readers with nearly the same
// time share one, and no hasty caller makes a patient one fail.
bool MayShare(const CallOptions& a, const CallOptions& b, MonoTime now) {
  return std::chrono::abs(a.deadline - b.deadline) <= (a.deadline - now) / 8 &&
         std::tie(a.forwarded, a.resolved, a.catalog_current) ==
             std::tie(b.forwarded, b.resolved, b.catalog_current);
}

void CloseToReaders(SharedQuestions& questions, const SharedQuestion& question) {
  MutexLock lock(&questions.mutex);
  const auto [first, end] = questions.unsent.equal_range(question.partition);
  questions.unsent.erase(
      std::find_if(first, end, [&](const auto& entry) { return entry.second.get() == &question; }));
}

// A reader that has a later deadline than the question asks again.
void AnswerReaders(ClientParts& parts, const SharedQuestion& question, MonoTime deadline,
                   const grpc::Status& status, Offset watermark) {
  for (const SharedQuestion::Reader& reader : question.readers) {
    if (status.ok() || reader.options.cancelled() || parts.clock.Now() < deadline ||
        parts.clock.Now() >= reader.options.deadline) {
      reader.done(status, watermark);
    } else {
      AskLeaderWatermark(parts, reader.options, question.topic, question.partition, reader.done);
    }
  }
}

void Send(ClientParts& parts, Scheduler& scheduler,
          const std::shared_ptr<SharedQuestions>& questions,
          const std::shared_ptr<SharedQuestion>& question) {
  if (!Planted(Plant::kReaderJoinsSentQuestion)) CloseToReaders(*questions, *question);
  CallOptions options = question->readers.front().options;
  for (const SharedQuestion::Reader& reader : question->readers) {
    options.deadline = std::min(options.deadline, reader.options.deadline);
  }
  options.cancelled = [question] {
    return std::all_of(question->readers.begin(), question->readers.end(),
                       [](const auto& reader) { return reader.options.cancelled(); });
  };
  auto done = [&parts, &scheduler, questions, question, deadline = options.deadline](
                  const grpc::Status& status, Offset watermark) {
    if (Planted(Plant::kReaderJoinsSentQuestion)) CloseToReaders(*questions, *question);
    auto answer = [&parts, question, deadline, status, watermark] {
      AnswerReaders(parts, *question, deadline, status, watermark);
    };
    // On a shard's thread, each reader's response would wake a poller.
    if (question->readers.size() <= kReadersOnShardMax) return answer();
    scheduler.RunAfter(Duration::zero(), std::move(answer));
  };
  if (options.cancelled()) return done(RoutedCall::Cancelled().ToGrpc(), Offset(0));
  std::make_shared<WatermarkQuestion>(parts, std::move(options), question->topic,
                                      question->partition, std::move(done))
      ->Start();
}

}  // namespace

void AskLeaderWatermark(ClientParts& parts, CallOptions options, std::string topic,
                        PartitionId partition, WatermarkDone done) {
  if (options.cancelled()) return done(RoutedCall::Cancelled().ToGrpc(), Offset(0));
  options.may_forward = true;
  const std::shared_ptr<SharedQuestions> questions = parts.questions;
  const MonoTime now = parts.clock.Now();
  MutexLock lock(&questions->mutex);
  for (auto [next, end] = questions->unsent.equal_range(partition); next != end; ++next) {
    std::vector<SharedQuestion::Reader>& readers = next->second->readers;
    if (MayShare(readers.front().options, options, now)) {
      return readers.push_back({std::move(options), std::move(done)});
    }
  }
  const auto question = Share(SharedQuestion{std::move(topic), partition, {}});
  question->readers.push_back({std::move(options), std::move(done)});
  questions->unsent.emplace(partition, question);
  parts.scheduler.RunAfter(Duration::zero(),
                           [&parts, &scheduler = parts.scheduler, questions, question] {
                             Send(parts, scheduler, questions, question);
                           });
}

}  // namespace quorum::frontend
