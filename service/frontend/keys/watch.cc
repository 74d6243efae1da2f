// A *round* lasts from one ReadIndex to the next restart. Each completion names its round, and does
// nothing if that is over. Only Close is called on a tail under the lock, because other
// calls may answer at once.

#include "service/frontend/keys/watch.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/plant.h"
#include "service/frontend/keys/key_topic.h"
#include "service/frontend/keys/watch_plan.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/response_timer.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/read/tail_window.h"
#include "service/rpc/call_deadline.h"

namespace quorum::transport {
namespace {

constexpr Duration kWatchIntervalMin = std::chrono::milliseconds(100);
constexpr Duration kRestartPause = std::chrono::milliseconds(50);
// The memory of a tail that waits.
constexpr size_t kLaneBytes = 2 << 10;

struct WatchSpec {
  AskedTopic topic;
  KeyFilter filter;
  Duration interval;
  std::optional<WatchToken> token;
};

class WatchStream final : public Reactor, public std::enable_shared_from_this<WatchStream> {
 public:
  WatchStream(KeyTables& tables, WatchSpec spec, CallOptions options)
      : Reactor(*options.context),
        tables_(tables),
        parts_(tables.parts()),
        caller_(options.context->caller()),
        spec_(std::move(spec)),
        options_(std::move(options)),
        timer_(std::make_shared<ResponseTimer>(parts_.clock, parts_.scheduler)) {
    // Completions of the stream may outlive the call.
    options_.context = nullptr;
    options_.may_forward = true;
  }

  void Open() {
    self_ = shared_from_this();
    Begin(/*resumes=*/true);
  }

  void OnWriteDone(bool ok) override {
    if (!ok) return OnCancel();
    {
      MutexLock lock(&mutex_);
      writing_.reset();
    }
    Write(/*heartbeat=*/false);
  }
  void OnCancel() override {
    End(grpc::Status(grpc::StatusCode::CANCELLED, "the watcher has gone"));
  }
  void OnDone() override {
    const std::shared_ptr<WatchStream> self = std::move(self_);
    End(std::nullopt);
    MutexLock lock(&mutex_);
    writing_.reset();
  }

 private:
  struct Round {
    std::atomic<bool> over = false;
    // The members below are guarded by the stream's mutex, and are empty once the round is over.
    std::shared_ptr<const controller::TopicView> topic;
    std::optional<WatchPlan> plan;
    std::vector<std::shared_ptr<PartitionTail>> tails;
    // Bounds what the lanes read for a slow client.
    TailWindow window;
    MemoryBudget::Charge charge;
  };
  using RoundPointer = std::shared_ptr<Round>;

  class LaneSink final : public TailSink {
   public:
    LaneSink(std::shared_ptr<WatchStream> stream, RoundPointer round, size_t lane)
        : stream_(std::move(stream)), round_(std::move(round)), lane_(lane) {}

    void Send(std::shared_ptr<const TailMessage> message) override {
      stream_->OnTailMessage(round_, lane_, FlatBytes(message->bytes), tail.lock());
    }
    void End(const grpc::Status& status) override { stream_->Fail(round_, status); }
    bool HasEnded() override { return round_->over; }
    bool Filters() const override { return true; }
    void AwaitReservation(const std::function<void()>& read) override {
      stream_->UseWindow(round_,
                         [&](TailWindow& window) { window.Ask(lane_, kKeyPageBytes, read); });
    }
    void GiveUpReservation() override {
      stream_->UseWindow(round_, [&](TailWindow& window) { window.GiveUp(lane_); });
    }
    bool TakesRecords() override {
      MutexLock lock(&stream_->mutex_);
      return round_->window.TakesRecordsOf(lane_);
    }

    std::weak_ptr<PartitionTail> tail;

   private:
    const std::shared_ptr<WatchStream> stream_;
    const RoundPointer round_;
    const size_t lane_;
  };

  CallOptions OptionsFor(const RoundPointer& round) const {
    CallOptions options = options_;
    options.deadline = LongestWait(parts_, options);
    options.cancelled = [round] { return round->over.load(); };
    return options;
  }

  void Begin(bool resumes) {
    const auto round = std::make_shared<Round>();
    CallOptions options;
    {
      MutexLock lock(&mutex_);
      if (ended_) return;
      round_ = round;
      options = OptionsFor(round);
    }
    const auto self = shared_from_this();
    FindKeyTopic(
        parts_, options, spec_.topic,
        [self, round, resumes](const KeyTopic& topic) { self->OnTopic(round, topic, resumes); },
        [self, round](const CallError& error) {
          if (!round->over) self->End(error.ToGrpc());
        });
  }

  std::variant<std::vector<uint32_t>, CallError> PartitionsIn(const KeyTopic& topic) const {
    if (!spec_.filter.exact) return topic.Partitions();
    const auto found = topic.PlaceOf(spec_.filter.text);
    if (const auto* error = std::get_if<CallError>(&found)) return *error;
    return std::vector<uint32_t>{std::get<FoundPartition>(found).id.index};
  }

  void OnTopic(const RoundPointer& round, const KeyTopic& topic, bool resumes) {
    const auto found = PartitionsIn(topic);
    if (const auto* error = std::get_if<CallError>(&found)) return End(error->ToGrpc());
    const auto& partitions = std::get<std::vector<uint32_t>>(found);
    const std::optional<WatchToken>& token = spec_.token;
    resumes = resumes && token.has_value() && token->topic == topic.view->id &&
              token->positions.size() == partitions.size();
    // The questions to the leaders go on for a moment after the stream has ended.
    const std::shared_ptr<void> hold = tables_.Hold();
    if (hold == nullptr) return End(NodeShuttingDown().ToGrpc());
    const auto plan = [self = shared_from_this(), hold, round, view = topic.view, partitions,
                       resumes](const grpc::Status& status,
                                const std::vector<Offset>& read_indexes) {
      if (!status.ok()) return self->Fail(round, status);
      std::vector<WatchPlan::Lane> lanes;
      for (size_t i = 0; i < partitions.size(); ++i) {
        lanes.push_back(
            {{{view->id, partitions[i]}, view->policy.leases_keys}, read_indexes.at(i)});
        if (resumes) lanes.back().position = self->spec_.token->positions[i];
      }
      self->OnLanes(round, view, std::move(lanes));
    };
    AskLeaderWatermarks(parts_, topic, partitions, plan);
  }

  void OnLanes(const RoundPointer& round, std::shared_ptr<const controller::TopicView> topic,
               std::vector<WatchPlan::Lane> lanes) {
    bool has_memory = false;
    {
      MutexLock lock(&mutex_);
      if (round->over) return;
      round->charge = parts_.memory.Take(MemoryUse::kRecords, lanes.size() * kLaneBytes);
      has_memory = static_cast<bool>(round->charge);
      round->topic = std::move(topic);
      round->plan.emplace(spec_.filter, std::move(lanes), parts_.limits.key_page_entries_max);
      ExpectHeartbeat();
    }
    has_memory ? StartLanes(round, 0) : End(NoMemoryForReaders().ToGrpc());
  }

  // A lane that reads a page holds up the next ones until the stream has taken it, so that a slow
  // client has only one page in memory.
  void StartLanes(const RoundPointer& round, size_t first) {
    for (size_t index = first;; ++index) {
      WatchPlan::Lane lane;
      TableRequest request;
      bool reads_page = false;
      {
        MutexLock lock(&mutex_);
        if (round->over || index == round->plan->lanes().size()) return;
        lane = round->plan->lanes()[index];
        reads_page =
            !lane.has_begun && HasReplicaHere(parts_, *round->topic, lane.maker.partition.index);
        const CallOptions options = OptionsFor(round);
        request = {options.deadline, options.cancelled, nullptr, /*heavy=*/true};
      }
      if (!reads_page) {
        StartTail(round, index, lane.position);
        continue;
      }
      request.done = [self = shared_from_this(), round, index](const Refreshed& refreshed) {
        self->OnRefreshed(round, index, refreshed);
      };
      FoundPartition partition{lane.maker.partition, {}};
      partition.leases_keys = lane.maker.leases_keys;
      return tables_.Read(spec_.topic.name, partition, std::move(request));
    }
  }

  void OnRefreshed(const RoundPointer& round, size_t lane, const Refreshed& refreshed) {
    const auto next = [self = shared_from_this(), round, lane] {
      self->StartLanes(round, lane + 1);
    };
    bool has_page = false;
    {
      MutexLock lock(&mutex_);
      if (round->over) return;
      has_page = refreshed.status.ok() && refreshed.end.epoch > Epoch(0) &&
                 round->plan->AddPage(lane, *refreshed.table, refreshed.end, next);
      if (caller_ != nullptr) caller_->NoteScanned(refreshed.scanned_bytes);
    }
    StartTail(round, lane, has_page ? std::optional(refreshed.end) : std::nullopt);
    has_page ? Write(/*heartbeat=*/false) : next();
  }

  void StartTail(const RoundPointer& round, size_t lane, std::optional<OffsetAndEpoch> from) {
    std::shared_ptr<PartitionTail> tail;
    {
      MutexLock lock(&mutex_);
      if (round->over) return;
      const WatchPlan::Lane& planned = round->plan->lanes()[lane];
      v1::TailRequest request;
      request.set_topic(spec_.topic.name);
      request.set_topic_id(planned.maker.partition.topic.value());
      request.set_partition(planned.maker.partition.index);
      from.has_value() ? request.set_offset(from->offset.value()) : request.set_earliest(true);
      if (from.has_value() && from->epoch > Epoch(0)) request.set_last_epoch(from->epoch.value());
      if (Planted(Plant::kWatchSkipsAfterPage) && from.has_value() &&
          !planned.position.has_value()) {
        request.clear_last_epoch();
        request.set_latest(true);
      }
      const auto sink = std::make_shared<LaneSink>(shared_from_this(), round, lane);
      tail = std::make_shared<PartitionTail>(tables_.readers(), request, options_, sink);
      sink->tail = tail;
      round->tails.push_back(tail);
    }
    tail->Open();
  }

  void OnTailMessage(const RoundPointer& round, size_t lane, const std::string& message,
                     const std::shared_ptr<PartitionTail>& tail) {
    WatchPlan::Added added;
    {
      MutexLock lock(&mutex_);
      if (round->over) return;
      added = round->plan->AddTailMessage(lane, message, [round, tail] {
        if (!round->over) tail->OnSent();
      });
      if (added.bytes > 0) {
        tables_.readers().feeds->NoteMessages(round->plan->lanes()[lane].maker.partition, 1);
      }
      if (caller_ != nullptr && message.size() > added.bytes) {
        caller_->NoteScanned(message.size() - added.bytes);
        filtered_bytes_ += message.size() - added.bytes;
      }
      round->window.GiveUp(lane);
      added.restarts |= HasGrown(*round->topic);
    }
    if (added.error.has_value()) return End(added.error->ToGrpc());
    added.restarts ? Restart(round) : Write(/*heartbeat=*/false);
  }

  template <typename Change>
  void UseWindow(const RoundPointer& round, Change change) {
    std::vector<TailWindow::Work> reads;
    {
      MutexLock lock(&mutex_);
      if (round->over) return;
      change(round->window);
      reads = GiveReservations(round.get());
    }
    for (const TailWindow::Work& read : reads) read();
  }

  std::vector<TailWindow::Work> GiveReservations(Round* round)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    round->window.Dequeue(round->window.queued());
    round->window.Queue(round->plan->bytes());
    round->window.ExpireReservations(parts_.clock.Now());
    return round->window.Give(parts_.clock.Now());
  }

  bool HasGrown(const controller::TopicView& topic) const {
    if (topic.policy.hashes_keys || spec_.topic.partition.has_value()) return false;
    const auto now = parts_.catalog.FindTopic(topic.id);
    return now != nullptr && now->partitions.size() > topic.partitions.size();
  }

  void Write(bool heartbeat) {
    std::vector<WatchPlan::Then> used;
    {
      MutexLock lock(&mutex_);
      if (round_ == nullptr || !round_->plan.has_value()) return;
      WatchPlan& plan = *round_->plan;
      const auto message = writing_.has_value()
                               ? std::nullopt
                               : plan.Next(heartbeat || filtered_bytes_ >= kKeyPageBytes, &used);
      round_->charge.Resize(plan.lanes().size() * kLaneBytes + plan.bytes());
      if (message.has_value()) {
        writing_ = parts_.memory.Hold(MemoryUse::kRecords, message->size());
        grpc::Slice bytes(*message);
        grpc::ByteBuffer buffer(&bytes, 1);
        server_call().Write(&buffer);
        filtered_bytes_ = 0;
      }
      if (message.has_value() || heartbeat) ExpectHeartbeat();
      for (TailWindow::Work& read : GiveReservations(round_.get())) used.push_back(std::move(read));
    }
    for (const WatchPlan::Then& then : used) then();
  }

  void ExpectHeartbeat() {
    timer_->Expect(parts_.clock.Now() + spec_.interval, [weak = weak_from_this()] {
      if (const std::shared_ptr<WatchStream> self = weak.lock()) self->Write(/*heartbeat=*/true);
    });
  }

  void Fail(const RoundPointer& round, const grpc::Status& status) {
    if (round->over) return;
    const google::rpc::Status error = RpcStatusOf(status);
    if (HasReason(error, v1::ERROR_REASON_RECORDS_LOST) ||
        HasReason(error, v1::ERROR_REASON_TOPIC_REPLACED)) {
      return Restart(round);
    }
    End(status.ok() ? NodeShuttingDown().ToGrpc() : status);
  }

  void Restart(const RoundPointer& round) {
    MutexLock lock(&mutex_);
    if (round->over) return;
    EndRound();
    parts_.scheduler.RunAfter(kRestartPause,
                              [self = shared_from_this()] { self->Begin(/*resumes=*/false); });
  }

  // Without a status, the call is over already.
  void End(const std::optional<grpc::Status>& status) {
    MutexLock lock(&mutex_);
    if (std::exchange(ended_, true)) return;
    timer_->Stop();
    EndRound();
    if (status.has_value()) server_call().Finish(*status);
  }

  void EndRound() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const RoundPointer round = std::exchange(round_, nullptr);
    if (round == nullptr) return;
    round->over = true;
    for (const auto& tail : std::exchange(round->tails, {})) tail->Close();
    round->plan.reset();
    round->window = TailWindow();
    round->charge.Release();
  }

  KeyTables& tables_;
  ClientParts& parts_;
  // Null without TLS.
  const std::shared_ptr<Caller> caller_;
  const WatchSpec spec_;
  CallOptions options_;
  const std::shared_ptr<ResponseTimer> timer_;
  // Keeps the stream alive until OnDone. Only the poller uses it.
  std::shared_ptr<WatchStream> self_;

  Mutex mutex_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  // Since the last message. A quota slows a stream only at its messages, so many force a heartbeat.
  size_t filtered_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  // Null during the pause of a restart, and after the end.
  RoundPointer round_ ABSL_GUARDED_BY(mutex_);
  // The memory of the message that is being written.
  std::optional<MemoryBudget::Charge> writing_ ABSL_GUARDED_BY(mutex_);
};

std::variant<WatchSpec, CallError> CheckWatch(const v1::WatchRequest& request) {
  const bool exact = request.has_key() || request.has_binary_key();
  const std::string& prefix = request.has_prefix() ? request.prefix() : request.binary_prefix();
  WatchSpec spec{TopicAskedBy(request, /*needs_all=*/!exact),
                 {exact ? KeyIn(request) : prefix, exact},
                 TailStart().progress_interval,
                 std::nullopt};
  spec.filter.partition = spec.topic.partition;
  if (request.has_progress_interval()) {
    spec.interval = DecodeDuration(request.progress_interval()).value_or(Duration::zero());
    if (spec.interval < kWatchIntervalMin)
      return InvalidField("progress_interval", "must be at least 0.1s");
    spec.interval = std::min(spec.interval, kNoHeartbeat);
  }
  spec.token = ParseWatchToken(request.resume_token(), spec.filter);
  if (!spec.token.has_value() && !request.resume_token().empty()) {
    return InvalidField("resume_token", "is not from a Watch with these keys and this partition");
  }
  return spec;
}

}  // namespace

void ServeWatch(KeyTables& tables, const v1::WatchRequest& request, const CallOptions& options) {
  auto spec = CheckWatch(request);
  if (const auto* error = std::get_if<CallError>(&spec))
    return options.context->Finish(error->ToGrpc());
  std::make_shared<WatchStream>(tables, std::get<WatchSpec>(std::move(spec)), options)->Open();
}

}  // namespace quorum::transport
