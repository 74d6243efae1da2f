#include "tests/sim/world/sim_call.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "service/rpc/call_host.h"
#include "tests/sim/world/sim_calls.h"

namespace quorum::sim {

// Keeps the rules of ServerCall, and checks that the handler does.
class SimCall::Server final : public ServerCall, private CallHost {
 public:
  Server(SimCall* call, CallListener* listener)
      : call_(*call), listener_(*listener), scheduler_(listener->scheduler()) {}

  Duration remaining() const override {
    return call_.deadline_.has_value() ? *call_.deadline_ - call_.calls_.queue_.now()
                                       : Duration::max();
  }
  std::optional<absl::string_view> Header(absl::string_view /*key*/) const override {
    return std::nullopt;
  }
  size_t HeaderCount(absl::string_view /*key*/) const override { return 0; }
  const CallOrigin& origin() const override { return origin_; }
  std::string RemoteAddress() const override { return "simulated:0"; }
  bool IsCancelled() const override { return cancelled_; }
  bool IsStopping() const override { return stopping_; }
  CallHost* host() const override { return const_cast<Server*>(this); }
  void AddTrailer(const char* key, const std::string& value) override {
    call_.trailers_[key] = value;
  }
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }

  void Read(grpc::ByteBuffer* into) override {
    CHECK(read_into_ == nullptr && !ending_) << call_.path_;
    into->Clear();
    read_into_ = into;
    Poke();
  }
  void Write(grpc::ByteBuffer* message) override {
    CHECK(!writing_) << call_.path_;
    Send(message);
    writing_ = true;
    Poke();
  }
  void WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) override {
    Send(message);
    Read(into);
  }
  void Finish(const grpc::Status& status) override { Close(nullptr, status); }
  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override {
    if (last != nullptr) Send(last);
    CHECK(!std::exchange(ending_, true)) << call_.path_ << " was ended twice.";
    call_.status_ = status;
    call_.Send(call_.down_, Kind::kClose);
    call_.down_.muted = true;
    Poke();
  }
  void Cancel() override {
    call_.Send(call_.down_, Kind::kCancel);
    call_.LoseCaller();
  }
  void Hold() override { ++holds_; }
  void Release() override {
    --holds_;
    Poke();
  }

  void Poke() {
    if (std::exchange(poked_, true)) return;
    scheduler_.RunAfter(Duration::zero(), [call = call_.shared_from_this()] {
      if (call->server_ != nullptr && call->server_->Step()) call->DropServer();
    });
  }

  void Stop() {
    if (!std::exchange(stopping_, true) && reactor_ != nullptr) reactor_->OnStop();
  }

  void Done() {
    if (reactor_ != nullptr) reactor_->OnDone();
    kept_.clear();
  }

 private:
  void Serve(ServerCall& call, absl::string_view path, CallMeter::Timer* /*timer*/,
             Admission /*admission*/) override {
    listener_.Serve(std::string(path), call, call_.channel_->from() == kOutside);
  }
  void Post(std::function<void()> run) override { scheduler_.RunAfter({}, std::move(run)); }
  void OnStatus(const grpc::Status& /*status*/) override {}

  void Send(grpc::ByteBuffer* message) {
    CHECK(message->Valid() && !ending_) << call_.path_;
    call_.Send(call_.down_, Kind::kMessage, *message);
    message->Clear();
  }

  // Runs the hooks that are due. Returns true if only OnDone is left.
  bool Step() {
    poked_ = false;
    const bool lost = call_.caller_lost_;
    if (lost && !ending_ && !std::exchange(cancelled_, true) && reactor_ != nullptr) {
      reactor_->OnCancel();
    }
    if (writing_ && (lost || call_.down_.written <= call_.down_.taken + call_.window_)) {
      writing_ = false;
      reactor_->OnWriteDone(!lost);
    }
    Pipe& up = call_.up_;
    const bool ok = !lost && !ending_ && !up.inbox.empty();
    if (read_into_ != nullptr && (ok || lost || ending_ || up.closed)) {
      if (ok) {
        read_into_->Swap(&up.inbox.front());
        up.inbox.pop_front();
        ++up.taken;
        if (call_.confirmed_ < up.written) call_.PokeCaller();
      }
      read_into_ = nullptr;
      reactor_->OnReadDone(ok);
    }
    return ending_ && !writing_ && read_into_ == nullptr && holds_ == 0;
  }

  SimCall& call_;
  CallListener& listener_;
  SimScheduler& scheduler_;
  const CallOrigin origin_{};
  Reactor* reactor_ = nullptr;
  std::vector<std::shared_ptr<void>> kept_;
  grpc::ByteBuffer* read_into_ = nullptr;
  int holds_ = 0;
  bool poked_ = false;
  bool writing_ = false;
  bool cancelled_ = false;
  bool stopping_ = false;
  bool ending_ = false;
};

SimCall::SimCall(SimCalls* calls, std::shared_ptr<SimChannel> channel, std::string path)
    : calls_(*calls), channel_(std::move(channel)), path_(std::move(path)) {}

SimCall::~SimCall() = default;

bool SimCall::Start(Hooks hooks) {
  const NodeId from = channel_->from();
  if (from != kOutside && calls_.ListenerOf(from) == 0) return false;
  hooks_ = std::move(hooks);
  calling_ = true;
  id_ = ++calls_.last_id_;
  calls_.calling_.emplace(id_, shared_from_this());
  window_ = 1 + calls_.prng_.Below(8);
  if (!calls_.network_.Refuses(from, channel_->to())) listener_ = calls_.ListenerOf(channel_->to());
  if (aborted_) {
    PokeCaller();
  } else {
    Send(up_, Kind::kOpen, {}, calls_.OnOpened(*channel_, path_));
  }
  return true;
}

void SimCall::Write(grpc::ByteBuffer message) {
  if (!calling_ || aborted_) return;
  CHECK(message.Valid() && !writes_closed_) << path_;
  Send(up_, Kind::kMessage, message);
  if (hooks_.on_written) PokeCaller();
}

void SimCall::CloseWrites() {
  if (calling_ && !std::exchange(writes_closed_, true)) Send(up_, Kind::kClose);
}

void SimCall::Read() {
  if (!calling_ || aborted_) return;
  CHECK(!std::exchange(reading_, true)) << path_;
  if (!down_.inbox.empty() || down_.closed || failure_.has_value()) PokeCaller();
}

void SimCall::Cancel() { Abort(grpc::Status::CANCELLED); }

void SimCall::SetTimeout(Duration timeout) {
  deadline_ = calls_.queue_.now() + timeout;
  calls_.queue_.After(timeout, [weak = weak_from_this()] {
    const std::shared_ptr<SimCall> self = weak.lock();
    if (self == nullptr || self->down_.closed) return;
    self->Abort(grpc::Status(grpc::StatusCode::DEADLINE_EXCEEDED, "Deadline Exceeded"));
    self->LoseCaller();
  });
}

void SimCall::Abort(const grpc::Status& status) {
  if (std::exchange(aborted_, true)) return;
  failure_ = status;
  if (calling_) Send(up_, Kind::kCancel);
  up_.muted = true;
  PokeCaller();
}

void SimCall::FailCaller(const grpc::Status& status) {
  if (down_.closed || failure_.has_value()) return;
  failure_ = status;
  PokeCaller();
}

void SimCall::LoseCaller() {
  caller_lost_ = true;
  down_.muted = true;
  PokeServer();
}

void SimCall::Break() {
  for (Pipe* pipe : {&up_, &down_}) {
    pipe->wire.clear();
    pipe->muted = true;
  }
  FailCaller(grpc::Status(grpc::StatusCode::UNAVAILABLE, "the connection broke"));
  LoseCaller();
}

void SimCall::OnCallerEnded(bool power_cut) {
  Send(up_, Kind::kCancel, {}, power_cut ? calls_.DrawKeepalive() : Duration::zero());
  up_.muted = true;
  Cancel();
}

void SimCall::OnServerEnded(bool power_cut) {
  Send(down_, Kind::kBreak, {}, power_cut ? calls_.DrawKeepalive() : Duration::zero());
  LoseCaller();
}

void SimCall::StopServer() {
  if (server_ != nullptr) server_->Stop();
}

void SimCall::DropCaller() {
  calling_ = false;
  hooks_ = {};
  calls_.calling_.erase(id_);
}

void SimCall::DropServer() {
  if (server_ == nullptr) return;
  server_->Done();
  server_.reset();
  calls_.served_.erase(id_);
}

void SimCall::Send(Pipe& pipe, Kind kind, const grpc::ByteBuffer& message, Duration extra) {
  if (kind == Kind::kMessage) ++pipe.written;
  if (pipe.muted) return;
  const bool up = &pipe == &up_;
  const SimCalls::Transit transit = calls_.DrawTransit(*channel_, up);
  // A call that breaks at its very end leaves the caller in doubt.
  if (transit.breaks && !up && kind == Kind::kClose) kind = Kind::kBreak;
  if (!up && kind == Kind::kMessage) extra += calls_.DrawAnswerDelay(*channel_, path_);
  WorldTime at = calls_.queue_.now() + transit.delay + extra;
  if (!pipe.wire.empty()) at = std::max(at, pipe.wire.back().at);
  // Frames of the same time share one event.
  const bool has_event = !pipe.wire.empty() && pipe.wire.back().at == at;
  pipe.wire.push_back({at, kind, message});
  if (has_event) return;
  calls_.queue_.At(at, [self = shared_from_this(), &pipe] { self->Pump(pipe, false); });
}

void SimCall::Pump(Pipe& pipe, bool is_retry) {
  if (pipe.wire.empty() || (pipe.breaks_at.has_value() && !is_retry)) return;
  const WorldTime now = calls_.queue_.now();
  const bool up = &pipe == &up_;
  if (calls_.IsBlocked(*channel_, up)) {
    if (!pipe.breaks_at.has_value()) pipe.breaks_at = now + calls_.DrawKeepalive();
    if (now >= *pipe.breaks_at) return Break();
    return calls_.queue_.After(calls_.options_.raft.election_timeout / 2,
                               [self = shared_from_this(), &pipe] { self->Pump(pipe, true); });
  }
  pipe.breaks_at.reset();
  while (!pipe.wire.empty() && pipe.wire.front().at <= now) {
    const Frame frame = pipe.wire.front();
    pipe.wire.pop_front();
    calls_.tracer_.Mix(id_ << 3 | static_cast<uint64_t>(frame.kind));
    if (up) {
      ArriveAtServer(frame);
    } else {
      ArriveAtCaller(frame);
    }
  }
}

void SimCall::ArriveAtServer(const Frame& frame) {
  if (frame.kind == Kind::kOpen) return Open();
  if (frame.kind == Kind::kCancel) return LoseCaller();
  if (frame.kind == Kind::kMessage) up_.inbox.push_back(frame.message);
  if (frame.kind == Kind::kClose) up_.closed = true;
  PokeServer();
}

void SimCall::ArriveAtCaller(const Frame& frame) {
  if (frame.kind == Kind::kBreak) return Break();
  if (frame.kind == Kind::kCancel) return FailCaller(grpc::Status::CANCELLED);
  if (frame.kind == Kind::kMessage) down_.inbox.push_back(frame.message);
  if (frame.kind == Kind::kClose) down_.closed = true;
  if (reading_) PokeCaller();
}

void SimCall::Open() {
  if (listener_ == 0 || listener_ != calls_.ListenerOf(channel_->to())) return Break();
  CallListener& listener = calls_.processes_.at(channel_->to()).listener();
  server_ = std::make_unique<Server>(this, &listener);
  calls_.served_.emplace(id_, shared_from_this());
  listener.scheduler().RunAfter(Duration::zero(), [self = shared_from_this(), &listener] {
    listener.Serve(self->path_, *self->server_, self->channel_->from() == kOutside);
  });
  PokeServer();
}

void SimCall::PokeServer() {
  if (server_ != nullptr) server_->Poke();
}

void SimCall::PokeCaller() {
  if (!calling_ || std::exchange(poked_, true)) return;
  channel_->scheduler().RunAfter(Duration::zero(),
                                 [self = shared_from_this()] { self->StepCaller(); });
}

void SimCall::StepCaller() {
  poked_ = false;
  if (!calling_) return;
  while (!failure_.has_value() && confirmed_ < std::min(up_.written, up_.taken + window_)) {
    ++confirmed_;
    if (hooks_.on_written) hooks_.on_written();
  }
  if (!reading_ && !aborted_) return;
  if (!failure_.has_value() && !down_.inbox.empty()) {
    const grpc::ByteBuffer message = down_.inbox.front();
    down_.inbox.pop_front();
    ++down_.taken;
    reading_ = false;
    PokeServer();
    return hooks_.on_message(message);
  }
  if (!failure_.has_value() && !down_.closed) return;
  calling_ = false;
  hooks_.on_end(failure_.value_or(status_));
  DropCaller();
}

}  // namespace quorum::sim
