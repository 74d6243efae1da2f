#include "client/cpp/read/tail_mux.h"

#include <chrono>

#include "absl/strings/str_cat.h"

namespace quorum::client {
namespace {

constexpr int64_t kMuxHeartbeatSeconds = 2;
constexpr Duration kMuxHeartbeat = std::chrono::seconds(kMuxHeartbeatSeconds);
constexpr Duration kMuxSilenceMax = 3 * kMuxHeartbeat;
// Slower than for a call, because thousands of tails may fail together at a node that is too busy.
constexpr RetrySettings kMuxRetry{std::chrono::milliseconds(200), std::chrono::seconds(3), 0};
// A partition without a leader is stalled at every node, and must not keep the others from reading.
constexpr Duration kStayMin = std::chrono::seconds(2);
// A node refuses a request with more than 20,000 entries.
constexpr int kMuxRequestEntriesMax = 1000;

void TellTailTrouble(MuxedTail& tail, const std::string& cause) {
  const bool had_trouble = std::exchange(tail.has_trouble, !cause.empty());
  if (tail.on_trouble && (had_trouble || tail.has_trouble)) tail.on_trouble(cause);
}

// Empty unless the message says that its node is stalled.
std::string StallCauseIn(const v1::TailResponse& response) {
  if (!response.progress().has_stalled()) return "";
  const auto& stalled = response.progress().stalled();
  const auto detail = stalled.metadata().find("stalled");
  std::string cause = absl::StrCat("the node is stalled: ", stalled.reason());
  if (detail != stalled.metadata().end()) absl::StrAppend(&cause, " (", detail->second, ")");
  return cause;
}

}  // namespace

void TailMux::Add(const TailPointer& tail) {
  tails_.insert(tail);
  due_.insert(tail);
  if (flow_ == nullptr) {
    OpenStream();
  } else {
    FlushSoon();
  }
}

void TailMux::Remove(const TailPointer& tail) {
  if (!std::exchange(tail->ended, true)) Suspend(tail);
}

void TailMux::Suspend(const TailPointer& tail) {
  TellTailTrouble(*tail, "");
  TakeOffStream(tail.get());
  NoteRoom(tail);
  due_.erase(tail);
  tails_.erase(tail);
}

void TailMux::AwaitOffset(const TailPointer& tail, Offset min_offset) {
  if (tail->ended) return;
  tail->min_offset = min_offset;
  TakeOffStream(tail.get());
  Add(tail);
}

void TailMux::ProbeNode() {
  if (flow_ != nullptr) flow_->ProbeNode();
}

void TailMux::Stop() {
  for (const TailPointer& tail : std::set<TailPointer>(tails_)) Remove(tail);
  if (flush_.has_value()) core_.loop.CancelTimer(*std::exchange(flush_, std::nullopt));
  if (flow_ != nullptr) std::exchange(flow_, nullptr)->Stop();
}

void TailMux::TakeOffStream(MuxedTail* tail) {
  if (tail->id == 0) return;
  unsent_.add_remove(tail->id);
  behind_.erase(tail->id);
  by_id_.erase(std::exchange(tail->id, 0));
  FlushSoon();
}

void TailMux::FlushSoon() {
  if (flush_.has_value()) return;
  flush_ = core_.loop.RunAfter(Duration(0), [this] {
    flush_.reset();
    if (flow_ != nullptr) Flush();
  });
}

void TailMux::Flush() {
  v1::TailManyRequest request;
  const auto write_if_full = [&] {
    if (request.add_size() + request.remove_size() < kMuxRequestEntriesMax) return;
    flow_->Write(std::exchange(request, {}));
  };
  const v1::TailManyRequest removals = std::exchange(unsent_, {});
  for (const uint64_t id : removals.remove()) {
    request.add_remove(id);
    write_if_full();
  }
  for (const TailPointer& tail : std::exchange(due_, {})) {
    tail->id = ++last_id_;
    by_id_[tail->id] = tail;
    behind_.insert(tail->id);
    v1::TailManyRequest::Add* add = request.add_add();
    add->set_id(tail->id);
    *add->mutable_tail() = tail->cursor.NextRequest();
    add->mutable_tail()->clear_progress_interval();
    if (tail->min_offset) add->mutable_tail()->set_min_offset(tail->min_offset->value());
    write_if_full();
  }
  request.mutable_progress_interval()->set_seconds(kMuxHeartbeatSeconds);
  flow_->Write(std::move(request));
}

void TailMux::OpenStream() {
  Flow::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
    return node.log->PrepareAsyncTailMany(context, queue);
  };
  steps.on_open = [this] { OnOpen(); };
  steps.on_message = [this](v1::TailManyResponse& message) { OnMessage(message); };
  steps.on_finish = [this](const Error* error) {
    flow_.reset();
    for (const TailPointer& tail : std::set<TailPointer>(tails_)) Conclude(tail, error);
  };
  const auto on_retry = [this](const RetryNotice& notice) {
    const std::string cause = notice.error.ToString();
    for (const TailPointer& tail : tails_) TellTailTrouble(*tail, cause);
    if (options_.on_retry) options_.on_retry(notice);
  };
  const auto flow = std::make_shared<Flow>(
      core_, std::nullopt, CallOptions{options_.timeout, on_retry}, std::move(steps));
  flow_ = flow;
  flow->Start();
}

void TailMux::OnOpen() {
  opened_ = core_.loop.Now();
  unsent_.Clear();
  by_id_.clear();
  behind_.clear();
  due_ = tails_;
  Flush();
  flow_->ExpectRecordsWithin(kMuxSilenceMax, Duration(0), /*behind=*/false);
}

void TailMux::OnMessage(v1::TailManyResponse& message) {
  flow_->MarkHealthy();
  for (const v1::TailManyResponse::Entry& entry : message.entries()) {
    if (by_id_.count(entry.id()) > 0 && entry.has_response() && IsBehindAfter(entry.response())) {
      behind_.insert(entry.id());
    } else {
      behind_.erase(entry.id());
    }
  }
  if (behind_.empty()) flow_->NoteCaughtUp();
  WatchSilence();
  for (v1::TailManyResponse::Entry& entry : *message.mutable_entries()) {
    const auto found = by_id_.find(entry.id());
    if (found == by_id_.end()) continue;
    const TailPointer tail = found->second;
    if (entry.has_response()) {
      OnResponse(tail, std::move(*entry.mutable_response()));
    } else if (entry.has_end()) {
      by_id_.erase(std::exchange(tail->id, 0));
      OnTailEnd(tail, entry.end());
    }
  }
}

void TailMux::WatchSilence() {
  flow_->ExpectRecordsWithin(kMuxSilenceMax, kMuxHeartbeat, /*behind=*/!behind_.empty());
}

void TailMux::OnResponse(const TailPointer& tail, v1::TailResponse response) {
  TellTailTrouble(*tail, StallCauseIn(response));
  if (tail->cursor.IsServedBy(response)) {
    tail->failing_since.reset();
    tail->retry.reset();
  }
  const auto on_room = [self = shared_from_this(), weak = std::weak_ptr(tail)] {
    self->core_.loop.Post([self, weak] { self->NoteRoom(weak.lock()); });
  };
  const bool room = tail->Accept(std::move(response), on_room);
  if (tail->cursor.done()) return Conclude(tail, nullptr);
  if (room || tail->ended) return;
  full_.insert(tail);
  flow_->SetPaused(true);
}

void TailMux::NoteRoom(const TailPointer& tail) {
  if (full_.erase(tail) == 0 || !full_.empty() || flow_ == nullptr) return;
  flow_->SetPaused(false);
  WatchSilence();
}

void TailMux::OnTailEnd(const TailPointer& tail, const google::rpc::Status& status) {
  const Error end = ErrorFromStatus(status);
  const std::optional<Error> failure = tail->cursor.AfterEnd(end);
  if (!failure.has_value()) return Conclude(tail, nullptr);
  const Error& error = *failure;
  const MonoTime now = core_.loop.Now();
  if (!tail->retry.has_value()) {
    tail->retry.emplace(CallKind::kRead, kMuxRetry, core_.prng.Fork("tail"));
  }
  if (RestartsTailTimeout(end) || !tail->failing_since.has_value()) tail->failing_since = now;
  const std::optional<Duration> delay =
      tail->retry->AfterFailure(error, options_.timeout - (now - *tail->failing_since));
  if (!delay.has_value()) return Conclude(tail, &error);
  TellTailTrouble(*tail, error.ToString());
  core_.loop.RunAfter(*delay, [self = shared_from_this(), tail] {
    if (!tail->ended && tail->id == 0) self->Add(tail);
  });
  if (IsStall(error) && now - opened_ >= kStayMin) flow_->Leave(error);
}

void TailMux::Conclude(const TailPointer& tail, const Error* error) {
  if (tail->ended) return;
  Remove(tail);
  tail->Finish(error);
}

}  // namespace quorum::client
