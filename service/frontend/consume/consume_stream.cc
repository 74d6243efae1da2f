#include "service/frontend/consume/consume_stream.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/frontend/consume/consume_context.h"
#include "service/frontend/consume/consume_errors.h"
#include "service/frontend/consume/consumer.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/call_options.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_host.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {
namespace {

constexpr Duration kFirstConsumeWaitMax = std::chrono::seconds(10);
constexpr Duration kResponseIntervalMax = std::chrono::seconds(1);
// A client leaves a node that is silent for 3 s.
constexpr Duration kTopicCheckMax = std::chrono::seconds(2);
// It outlasts an election.
constexpr Duration kLastStoreWaitMax = std::chrono::seconds(8);
// Without the batches, which wait in their feeds.
constexpr size_t kUnreadNewsBytesMax = size_t{2} << 20;

class ConsumeStream final : public Reactor, public std::enable_shared_from_this<ConsumeStream> {
 public:
  ConsumeStream(ClientParts& parts, ServerCall& call, const RequestReader& reader)
      : Reactor(call), parts_(parts), reader_(reader), calls_(call, parts.clock, parts.scheduler) {}

  void Start() {
    server_call().Read(&wire_);
    After(kFirstConsumeWaitMax, [this] {
      if (requests_ > 0) return;
      Finish(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                       "no message has come in time: send topic and group directly after opening")
                 .ToGrpc());
    });
  }

 private:
  void OnReadDone(bool ok) override {
    if (is_finished_) return;
    if (!ok) return OnClientGone();
    v1::ConsumeRequest request;
    std::optional<CallError> error = reader_.Parse(&wire_, &request);
    if (!error.has_value()) error = CheckConsumeRequest(request, requests_ == 0);
    if (error.has_value()) return Finish(error->ToGrpc());
    if (requests_++ == 0) return OnFirstRequest(std::move(request));
    consumer_->OnRequest(request);
    server_call().Read(&wire_);
    Wake();
  }

  void OnWriteDone(bool /*ok*/) override {
    writing_ = {};
    if (is_finished_) return;
    consumer_->OnTokenSent();
    Wake();
  }

  void OnCancel() override { OnClientGone(); }
  void OnStop() override { Finish(NodeShuttingDown().ToGrpc()); }
  void OnDone() override { is_finished_ = true; }

  void OnClientGone() {
    if (is_finished_) return;
    if (!consumer_.has_value() || server_call().IsInterrupted()) return Close();
    closes_at_ = std::min(closes_at_, parts_.clock.Now() + kLastStoreWaitMax);
    Wake();
  }

  void Close() {
    if (consumer_.has_value() && !server_call().IsInterrupted()) consumer_->OnClosed();
    if (requests_ > 1 || server_call().IsCancelled()) return Finish(grpc::Status::OK);
    Finish(InvalidField("acks",
                        "the client has closed its side, so it could answer no batch: keep the "
                        "stream of requests open")
               .ToGrpc());
  }

  void OnFirstRequest(v1::ConsumeRequest request) {
    const auto options = ReadOptions(parts_, server_call(), request);
    if (!options) return Finish(options.error().ToGrpc());
    context_.emplace(parts_, calls_, [this] { Wake(); }, std::move(request));
    CheckTopics();
  }

  // This node may lag. So only a current catalog can prove a fault, or tell a new member how many
  // partitions there are.
  void CheckTopics() {
    const bool is_known = consumer_.has_value() || !context_->first.resume_token().empty();
    if (is_known && CheckConsumeTopics(parts_, context_->first).ok()) {
      if (!consumer_.has_value()) Begin();
      return;
    }
    if (std::exchange(awaits_catalog_, true)) return;
    CallOptions options;
    options.deadline = parts_.clock.Now() + kTopicCheckMax;
    options.cancelled = [&parts = parts_] { return parts.shutting_down.load(); };
    server_call().Hold();
    AwaitCurrentCatalog(parts_, options, [this](const CallOptions& resolved) {
      server_call().host()->Post([this, is_current = resolved.catalog_current] {
        awaits_catalog_ = false;
        if (!is_finished_) OnTopicsChecked(is_current);
        server_call().Release();
      });
    });
  }

  void OnTopicsChecked(bool is_current) {
    const grpc::Status status = CheckConsumeTopics(parts_, context_->first);
    if (status.ok() && !consumer_.has_value()) Begin();
    if (status.ok() || (!is_current && consumer_.has_value())) return;
    context_->End(is_current ? status : CatalogNotRead().ToGrpc());
  }

  void Begin() {
    ConsumeContext& context = *context_;
    const auto input = parts_.catalog.FindTopic(context.first.topic());
    const auto group = parts_.catalog.FindTopic(context.first.group());
    if (input == nullptr || group == nullptr) return Finish(CatalogNotRead().ToGrpc());
    std::optional<Resume> resume =
        Resume{static_cast<int64_t>(parts_.draw() >> 1 | 1), group->id.value(), input->id.value(),
               static_cast<uint32_t>(input->partitions.size()),
               std::max<int64_t>(parts_.clock.WallTimeMs(), 0)};
    if (!context.first.resume_token().empty()) {
      resume = context.tokens.ParseResume(context.first.resume_token());
    }
    if (!resume.has_value() || resume->partition_count > parts_.limits.entries_max) {
      return Finish(
          InvalidField("resume_token", "must be that of a stream with the same topic and group")
              .ToGrpc());
    }
    const std::vector<Resume::Claim> claims = std::exchange(resume->claims, {});
    context.resume = *std::move(resume);
    context.timeout = std::chrono::milliseconds(group->policy.lead.timeout_ms);
    EncodeDuration(context.timeout, context.response.mutable_timeout());
    consumer_.emplace(context, claims);
    server_call().Read(&wire_);
    Wake();
  }

  void After(Duration wait, std::function<void()> run) {
    parts_.scheduler.RunAfter(wait, [weak = weak_from_this(), run = std::move(run)] {
      if (const auto self = weak.lock(); self != nullptr && !self->is_finished_) run();
    });
  }

  // The poller first runs its other events, so that their news share a message.
  void Wake() {
    if (is_finished_ || std::exchange(is_woken_, true)) return;
    After(Duration::zero(), [this] { Look(); });
  }

  void Look() {
    is_woken_ = false;
    ConsumeContext& context = *context_;
    if (!consumer_.has_value()) return Finish(context.end.value());
    context.alarm = kNever;
    const MonoTime now = context.Now();
    if (closes_at_ != kNever)
      return consumer_->Flush() || now >= closes_at_ ? Close() : SetAlarm(closes_at_);
    if (now >= check_due_) {
      check_due_ = now + kResponseIntervalMax;
      CheckTopics();
    }
    if (!context.end.has_value()) consumer_->Advance(static_cast<bool>(writing_));
    if (!writing_) Respond();
    if (context.response.ByteSizeLong() > kUnreadNewsBytesMax) {
      context.End(ConsumerNotReading());
    }
    // The last problems must reach the client, but an error must not wait for one that hangs.
    if (context.end.has_value() && (!context.end->ok() || !HasNews())) return Finish(*context.end);
    consumer_->Fetch();
    SetAlarm(std::min(context.alarm, writing_ ? check_due_ : ResponseDue()));
  }

  bool HasNews() const { return context_->response.ByteSizeLong() > 0; }

  MonoTime ResponseDue() const {
    return responded_at_ + std::min(kResponseIntervalMax, context_->timeout / 10);
  }

  void Respond() {
    ConsumeContext& context = *context_;
    EncodedFields wire =
        context.end.has_value() || HasLargeNews() ? EncodedFields() : consumer_->TakeBatches();
    if (std::exchange(context.is_token_due, false))
      context.response.set_resume_token(consumer_->Token());
    if (wire.bytes == 0 && !HasNews() && context.Now() < ResponseDue()) return;
    wire.Add(grpc::Slice(std::exchange(context.response, {}).SerializeAsString()));
    responded_at_ = context.Now();
    writing_ = parts_.memory.Hold(MemoryUse::kRecords, wire.bytes);
    grpc::ByteBuffer message(wire.slices.data(), wire.slices.size());
    server_call().Write(&message);
  }

  bool HasLargeNews() const { return context_->response.ByteSizeLong() > kConsumeBatchBytes; }

  // A timer cannot be cancelled, so only an earlier time sets another.
  void SetAlarm(MonoTime due) {
    if (due >= alarm_) return;
    alarm_ = due;
    After(due - parts_.clock.Now(), [this, due] {
      if (alarm_ != due) return;
      alarm_ = kNever;
      Wake();
    });
  }

  void Finish(const grpc::Status& status) {
    if (std::exchange(is_finished_, true)) return;
    if (consumer_.has_value()) consumer_->Flush();
    consumer_.reset();
    server_call().Finish(status);
  }

  ClientParts& parts_;
  const RequestReader reader_;
  grpc::ByteBuffer wire_;
  int64_t requests_ = 0;
  // The memory of the message that is being written.
  MemoryBudget::Charge writing_;
  MonoTime responded_at_;
  MonoTime check_due_;
  MonoTime alarm_ = kNever;
  // The client has gone, and the stream only stores its last acks.
  MonoTime closes_at_ = kNever;
  bool awaits_catalog_ = false;
  bool is_woken_ = false;
  bool is_finished_ = false;

  InnerCalls calls_;
  std::optional<ConsumeContext> context_;
  std::optional<Consumer> consumer_;
};

}  // namespace

void ServeConsume(ClientParts& parts, ServerCall& call, const RequestReader& reader) {
  const auto stream = std::make_shared<ConsumeStream>(parts, call, reader);
  call.Keep(stream);
  stream->Start();
}

}  // namespace quorum::frontend
