#include "client/consumer.h"

#include "base/check.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/option_checks.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/read/consumer_queue.h"
#include "client/cpp/read/tail_flow.h"
#include "client/cpp/read/tail_mux.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// The pause before the leader is asked again for the end of the replay.
constexpr Duration kAskAgain = std::chrono::seconds(1);

std::optional<Offset> LatestOffset(const Result<v1::ListOffsetsResponse>& result) {
  if (!result.ok() || result.value().topics_size() != 1) return std::nullopt;
  const auto& topic = result.value().topics(0);
  if (topic.has_error() || topic.partitions_size() != 1) return std::nullopt;
  const auto& entry = topic.partitions(0);
  if (entry.has_error() || entry.stale() || !entry.has_latest_offset()) return std::nullopt;
  if (entry.latest_offset() < 0 || Offset(entry.latest_offset()) >= kOffsetLimit) {
    return std::nullopt;
  }
  return Offset(entry.latest_offset());
}

// Asks the partition's leader for its high watermark, until the leader answers or the tail is over.
// Runs on the loop's thread.
template <typename Tail>
void AskReplayEnd(ClientCore& core, const CallSettings& settings,
                  const std::shared_ptr<Tail>& flow) {
  using Ask = UnaryCall<v1::ListOffsetsRequest, v1::ListOffsetsResponse>;
  if (core.closing || flow->over()) return;
  v1::ListOffsetsRequest request;
  auto* topic = request.add_topics();
  topic->set_topic(settings.partition->topic);
  topic->add_partitions(settings.partition->index);
  // Otherwise a leader that was replaced could name an older end, and the replay would lack records
  // that were acknowledged before it began.
  request.set_linearizable(true);
  auto steps = ListOffsetsSteps([&core, settings,
                                 flow](const Result<v1::ListOffsetsResponse>& result) {
    if (result.ok()) Learn(result.value(), &core.cache);
    const std::optional<Offset> end = LatestOffset(result);
    if (end.has_value()) return flow->NoteReplayEnd(*end);
    if (core.closing || flow->over()) return;
    core.loop.RunAfter(kAskAgain, [&core, settings, flow] { AskReplayEnd(core, settings, flow); });
  });
  std::make_shared<Ask>(core, settings, std::move(request), std::move(steps))->Start();
}

}  // namespace

struct Consumer::Reading {
  // One of these two is null.
  std::shared_ptr<TailFlow> flow;
  std::shared_ptr<MuxedTail> tail;
  ConsumerQueue::LanePointer lane;
};

Consumer::Consumer(const QuorumClient& client, ConsumerOptions options)
    : core_(client.core()),
      queue_(std::make_shared<ConsumerQueue>(options.buffer_bytes_max)),
      options_(std::move(options)),
      mux_(options_.one_stream
               ? std::make_shared<TailMux>(*core_, CallOptions{options_.timeout, options_.on_retry})
               : nullptr) {}

Consumer::~Consumer() {
  CHECK(!core_->loop.OnLoopThread()) << "a consumer cannot be destroyed in a callback";
  {
    MutexLock lock(&mutex_);
    for (const auto& [partition, reading] : readings_) End(*reading);
  }
  if (mux_ != nullptr) core_->loop.Post([mux = mux_] { mux->Stop(); });
  // Tasks that were posted earlier run before this one. So after it nothing calls `on_retry`, which
  // may use objects that the caller destroys next.
  Waiter<bool> ended;
  if (core_->loop.Post([&ended] { ended.Give(true); })) ended.Take();
}

void Consumer::Add(const TailSpec& spec) {
  Remove(spec.partition);
  auto reading = std::make_unique<Reading>();
  reading->lane = queue_->Open(spec.partition);
  CallOptions options;
  options.timeout = options_.timeout;
  CallSettings ask{CallKind::kRead, spec.partition, options};
  options.on_retry = options_.on_retry;
  if (mux_ == nullptr) {
    reading->flow =
        std::make_shared<TailFlow>(*core_, spec, std::move(options), queue_, reading->lane);
  } else {
    reading->tail = std::make_shared<MuxedTail>(spec, DeliverTo(queue_, reading->lane));
  }
  const bool posted = core_->loop.Post(
      [&core = *core_, mux = mux_, begun = *reading, ask = std::move(ask),
       tell = spec.tell_replayed, queue = queue_,
       bad = core_->bad_option.has_value() ? core_->bad_option : CheckOptions(options_)] {
        if (bad.has_value()) {
          (void)DeliverTo(queue, begun.lane)(TailFailure{*bad, std::nullopt}, 0, [] {});
          return;
        }
        mux == nullptr ? begun.flow->Start() : mux->Add(begun.tail);
        if (!tell) return;
        mux == nullptr ? AskReplayEnd(core, ask, begun.flow) : AskReplayEnd(core, ask, begun.tail);
      });
  CHECK(posted) << "a consumer of a client that was destroyed";
  MutexLock lock(&mutex_);
  std::unique_ptr<Reading>& here = readings_[spec.partition];
  // Another thread has added the partition in the meantime.
  if (here != nullptr) End(*here);
  here = std::move(reading);
}

void Consumer::Remove(const PartitionName& partition) {
  MutexLock lock(&mutex_);
  const auto found = readings_.find(partition);
  if (found == readings_.end()) return;
  End(*found->second);
  readings_.erase(found);
}

std::optional<ConsumerEvent> Consumer::Next(Duration time_max) {
  return queue_->Pop(time_max, core_->clock);
}

void Consumer::End(const Reading& reading) {
  queue_->Close(reading.lane);
  // If the client no longer exists, Post does nothing. The client's end has cancelled the flow.
  core_->loop.Post([mux = mux_, reading] {
    mux == nullptr ? reading.flow->Cancel() : mux->Remove(reading.tail);
  });
}

}  // namespace quorum::client
