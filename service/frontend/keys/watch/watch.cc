// A *pass* lasts from one ReadIndex to the next restart. Each completion names its pass by number,
// and does nothing if that is over.

#include "service/frontend/keys/watch/watch.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/frontend/keys/table/key_topic.h"
#include "service/frontend/keys/watch/watch_sources.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/response_timer.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

constexpr Duration kWatchIntervalMin = std::chrono::milliseconds(100);
constexpr Duration kRestartPause = std::chrono::milliseconds(50);
// Under memory pressure, a write may be blocked for so long.
constexpr Duration kBlockedWriteMax = std::chrono::seconds(10);
constexpr Duration kPressureCheckPause = std::chrono::seconds(1);

struct WatchSpec {
  AskedTopic topic;
  KeyFilter filter;
  Duration interval;
  std::optional<WatchToken> token;
  bool binary = false;
};

class WatchStream final : public Reactor, public std::enable_shared_from_this<WatchStream> {
 public:
  WatchStream(KeyTables& tables, Watchers& watchers, WatchSpec spec, CallOptions options)
      : Reactor(*options.context),
        tables_(tables),
        watchers_(watchers),
        parts_(tables.parts()),
        caller_(options.context->caller()),
        spec_(std::move(spec)),
        options_(std::move(options)),
        timer_(std::make_shared<ResponseTimer>(parts_.clock, parts_.scheduler)) {
    // Completions of the stream may outlive the call.
    options_.context = nullptr;
    options_.cancelled = nullptr;
    options_.may_forward = true;
  }

  void Open() {
    self_ = shared_from_this();
    Begin(0, /*replays=*/false);
  }

  void OnWriteDone(bool ok) override {
    if (!ok) return OnCancel();
    {
      MutexLock lock(&mutex_);
      writing_.reset();
    }
    Write();
  }
  void OnCancel() override {
    End(grpc::Status(grpc::StatusCode::CANCELLED, "the watcher has gone"));
  }
  void OnStop() override { End(NodeShuttingDown().ToGrpc()); }
  void OnDone() override {
    const std::shared_ptr<WatchStream> self = std::move(self_);
    MutexLock lock(&mutex_);
    EndLocked(std::nullopt);
    timer_->Stop();
    writing_.reset();
  }

 private:
  void Begin(uint64_t pass, bool replays) {
    const auto self = shared_from_this();
    CallOptions options = options_;
    // The questions to the leaders go on for a moment after the stream has ended.
    std::shared_ptr<void> hold;
    {
      MutexLock lock(&mutex_);
      if (pass != pass_) return;
      hold = tables_.Hold();
    }
    if (hold == nullptr || parts_.shutting_down) return End(NodeShuttingDown().ToGrpc());
    options.deadline = LongestWait(parts_, options);
    options.cancelled = [hold, self, pass] { return pass != self->pass_; };
    FindKeyTopic(
        parts_, options, spec_.topic,
        [self, pass, replays](const KeyTopic& topic) { self->OnTopic(pass, topic, replays); },
        [self](const CallError& error) { self->End(error.ToGrpc()); });
  }

  void OnTopic(uint64_t pass, const KeyTopic& topic, bool replays) {
    const auto found = topic.PartitionsOf(spec_.filter);
    if (!found) return End(found.error().ToGrpc());
    const WatchSources::Spec spec{topic.view, *found,   spec_.filter, spec_.binary,
                                  replays,    options_, caller_};
    AskLeaderWatermarks(parts_, topic, spec.partitions,
                        [self = shared_from_this(), pass, spec](
                            const grpc::Status& status, const std::vector<Offset>& read_indexes) {
                          if (status.ok()) {
                            self->StartSources(pass, spec, read_indexes);
                          } else {
                            self->Fail(pass, status);
                          }
                        });
  }

  void StartSources(uint64_t pass, const WatchSources::Spec& spec,
                    const std::vector<Offset>& read_indexes) {
    const std::optional<WatchToken>& token = spec_.token;
    const bool resumes = pass == 0 && token.has_value() && token->topic == spec.topic->id &&
                         token->positions.size() == spec.partitions.size();
    std::vector<WatchPlan::Cursor> cursors;
    for (size_t i = 0; i < spec.partitions.size(); ++i) {
      cursors.push_back({read_indexes.at(i)});
      if (resumes) cursors.back().position = token->positions[i];
    }
    const auto self = shared_from_this();
    WatchSources::Hooks hooks{
        [self] { self->Write(); }, [self, pass](bool replays) { self->Restart(pass, replays); },
        [self, pass](const grpc::Status& status) { self->Fail(pass, status); }};
    std::shared_ptr<WatchSources> sources;
    {
      MutexLock lock(&mutex_);
      if (pass != pass_) return;
      sources = sources_ = std::make_shared<WatchSources>(tables_, watchers_, spec,
                                                          std::move(cursors), std::move(hooks));
      memory_ = sources->memory();
      if (!writing_.has_value()) written_at_ = parts_.clock.Now();
      SetTimer();
    }
    sources->Start();
  }

  void Write() {
    std::vector<WatchPlan::Then> then;
    {
      MutexLock lock(&mutex_);
      if (sources_ == nullptr || writing_.has_value()) return;
      const MonoTime now = parts_.clock.Now();
      writing_ = sources_->Next(/*heartbeat=*/now >= written_at_ + spec_.interval, &then);
      if (writing_.has_value()) {
        server_call().Write(&writing_->bytes);
        written_at_ = now;
      }
    }
    for (const WatchPlan::Then& step : then) step();
  }

  // For the next heartbeat, and for a write that blocks. Messages only postpone both.
  void SetTimer() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    const MonoTime now = parts_.clock.Now();
    MonoTime due = std::min(written_at_ + spec_.interval, now + kBlockedWriteMax / 2);
    if (due <= now && writing_.has_value())
      due = now + std::min(spec_.interval, kPressureCheckPause);
    timer_->Expect(due, [weak = weak_from_this()] {
      if (const std::shared_ptr<WatchStream> self = weak.lock()) self->OnTimer();
    });
  }

  void OnTimer() {
    Write();
    MutexLock lock(&mutex_);
    // A stream that has ended may still hold its last message.
    if (sources_ == nullptr && !writing_.has_value()) return;
    const bool is_blocked =
        writing_.has_value() && parts_.clock.Now() >= written_at_ + kBlockedWriteMax;
    if (!is_blocked || !memory_->IsUnderPressure()) return SetTimer();
    watchers_.NoteStalled();
    EndLocked(Throttled(ThrottleCause::kSlowClient,
                        "the watcher has stopped reading, and others need its memory: resume with "
                        "the last token")
                  .WithCode(grpc::StatusCode::UNAVAILABLE)
                  .ToGrpc());
    // The status waits behind the blocked message, which would stay in memory.
    server_call().Cancel();
  }

  void Fail(uint64_t pass, const grpc::Status& status) {
    const google::rpc::Status error = RpcStatusOf(status);
    if (HasReason(error, v1::ERROR_REASON_RECORDS_LOST) ||
        HasReason(error, v1::ERROR_REASON_TOPIC_REPLACED)) {
      return Restart(pass, /*replays=*/false);
    }
    MutexLock lock(&mutex_);
    if (pass == pass_) EndLocked(status);
  }

  void Restart(uint64_t pass, bool replays) {
    MutexLock lock(&mutex_);
    if (pass != pass_) return;
    EndPass();
    parts_.scheduler.RunAfter(kRestartPause, [self = shared_from_this(), pass, replays] {
      self->Begin(pass + 1, replays);
    });
  }

  void End(const grpc::Status& status) {
    MutexLock lock(&mutex_);
    EndLocked(status);
  }

  // Without a status, the call is over already.
  void EndLocked(const std::optional<grpc::Status>& status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (std::exchange(ended_, true)) return;
    EndPass();
    if (status.has_value()) server_call().Finish(*status);
  }

  void EndPass() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    ++pass_;
    if (sources_ != nullptr) std::exchange(sources_, nullptr)->Close();
  }

  KeyTables& tables_;
  Watchers& watchers_;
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
  // Changes only under the lock.
  std::atomic<uint64_t> pass_ = 0;
  // Null until the ReadIndex of a pass.
  std::shared_ptr<WatchSources> sources_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const WatchMemory> memory_ ABSL_GUARDED_BY(mutex_);
  // The message that is being written, and when the last write began.
  std::optional<WatchPlan::Message> writing_ ABSL_GUARDED_BY(mutex_);
  MonoTime written_at_ ABSL_GUARDED_BY(mutex_);
};

std::expected<WatchSpec, CallError> CheckWatch(const v1::WatchRequest& request) {
  const KeyFilter filter = FilterAskedBy(request);
  WatchSpec spec{TopicAskedBy(request, /*needs_all=*/!filter.exact), filter,
                 TailStart().progress_interval, std::nullopt, request.binary()};
  if (request.has_progress_interval()) {
    spec.interval = DecodeDuration(request.progress_interval()).value_or(Duration::zero());
    if (spec.interval < kWatchIntervalMin)
      return std::unexpected(InvalidField("progress_interval", "must be at least 0.1s"));
    spec.interval = std::min(spec.interval, kNoHeartbeat);
  }
  spec.token = ParseWatchToken(request.resume_token(), spec.filter);
  if (!spec.token.has_value() && !request.resume_token().empty()) {
    return std::unexpected(
        InvalidField("resume_token", "is not from a Watch with these keys and this partition"));
  }
  return spec;
}

}  // namespace

void ServeWatch(KeyTables& tables, Watchers& watchers, const v1::WatchRequest& request,
                const CallOptions& options) {
  auto spec = CheckWatch(request);
  if (!spec) return options.context->Finish(spec.error().ToGrpc());
  std::make_shared<WatchStream>(tables, watchers, *std::move(spec), options)->Open();
}

}  // namespace quorum::frontend
