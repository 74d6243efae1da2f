// ServeTailMany serves the gRPC call of a TailMany. Each of its tails is a PartitionTail, as the
// one of a Tail is. The call opens and closes them, checks the right on their topics, lets them
// reserve memory before they read (tail_window.h), and writes their messages in the order in which
// they came.
//
// Tails send and end on any thread, also in the middle of one of their steps. So these calls only
// change the queue and the reservations, under the lock. The stream calls a tail only without the
// lock: the workers run the reads, and the poller of the call does everything else.

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/handlers.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/read/tail_sink.h"
#include "service/frontend/read/tail_window.h"
#include "service/frontend/routing/call_options.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

// How often the stream looks at its rights, its reservations and its heartbeat. No heartbeat is
// shorter.
constexpr Duration kManyTick = std::chrono::milliseconds(100);
// The memory of an open tail without its messages.
constexpr size_t kOpenTailBytes = 4 << 10;
// Tails need a reservation to begin too, so that thousands of them do not fill the mailbox of a
// shard.
constexpr size_t kOpeningBytes = TailWindow::kWindowBytes / 256;
// An entry without its message and its error.
constexpr size_t kEntryHeadBytes = 300;
// The same in memory, where the entry may keep the slot of a closed tail.
constexpr size_t kEntryMemory = 700;
// No topic has a longer name.
constexpr size_t kEchoedTopicBytesMax = 255;
// A message with a single entry may be larger.
constexpr size_t kManyMessageBytesMax = size_t{1} << 20;
// A relay does not drop the records of a stream of its own, so its tail ends if so much waits for
// the client.
constexpr size_t kQueuedBytesMax = 4 * TailWindow::kWindowBytes;

class ManyTails final : public Reactor, public std::enable_shared_from_this<ManyTails> {
 public:
  ManyTails(ReadParts& shared, ServerCall& call, const RequestReader& reader)
      : Reactor(call), shared_(shared), parts_(shared.parts), reader_(reader) {}

  void Start();
  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnCancel() override { Finish({grpc::StatusCode::CANCELLED, "the reader has gone"}); }
  void OnDone() override { self_.reset(); }

 private:
  class Slot;
  using SlotPtr = std::shared_ptr<Slot>;
  // A message of a tail, or else its end.
  struct Entry {
    SlotPtr slot;
    std::shared_ptr<const TailMessage> message;
    google::rpc::Status end;
    size_t bytes = 0;
    // For the entry and its slot. A message has a charge of its own.
    MemoryBudget::Charge charge = {};
  };

  std::optional<CallError> Apply(v1::TailManyRequest* request);
  std::optional<CallError> Add(v1::TailManyRequest::Add* add);
  // Returns the reason why the tail cannot begin.
  std::expected<CallOptions, CallError> Admit(const v1::TailRequest& request, Slot* slot);
  void Remove(uint64_t id);
  void Close(Slot& slot);
  void Tick();
  void EndDeniedTails();
  // Reads the next request or ends the stream, if the time for that has come.
  void GoOn();
  void Finish(const grpc::Status& status);

  void Queue(Entry entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void QueueEnd(const SlotPtr& slot, const grpc::Status& status)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void GiveReservations() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WriteEntries() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void WriteProgress() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Write(grpc::ByteBuffer message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ReadParts& shared_;
  ClientParts& parts_;
  const RequestReader reader_;

  // Only the poller uses these.
  std::shared_ptr<ManyTails> self_;
  grpc::ByteBuffer wire_;
  bool reading_ = false;
  bool has_last_request_ = false;
  Duration progress_interval_ = TailStart().progress_interval;
  TailWindow::Tail last_number_ = 0;
  // The tails that are not closed, by topic and number. Those whose end waits are among them.
  std::map<std::string, std::map<TailWindow::Tail, SlotPtr>> by_topic_;

  // Held while an operation of the call begins, so that none begins after its end.
  Mutex mutex_;
  bool finished_ ABSL_GUARDED_BY(mutex_) = false;
  // The tails that have not ended, by id. Bounded by ClientLimits::entries_max.
  std::map<uint64_t, SlotPtr> open_ ABSL_GUARDED_BY(mutex_);
  TailWindow window_ ABSL_GUARDED_BY(mutex_);
  // No request is read while these take kQueuedBytesMax, so that ends cannot pile up either.
  std::deque<Entry> queue_ ABSL_GUARDED_BY(mutex_);
  std::vector<Entry> written_ ABSL_GUARDED_BY(mutex_);
  bool writing_ ABSL_GUARDED_BY(mutex_) = false;
  MonoTime last_write_ ABSL_GUARDED_BY(mutex_);
};

// The place of one tail in the stream. The slot and the tail own each other until Close.
class ManyTails::Slot final : public TailSink, public std::enable_shared_from_this<Slot> {
 public:
  Slot(std::shared_ptr<ManyTails> stream, TailWindow::Tail its_number)
      : number(its_number), stream_(std::move(stream)) {}

  void Send(std::shared_ptr<const TailMessage> message) override {
    MutexLock lock(&stream_->mutex_);
    if (HasEnded()) return;
    const size_t bytes = message->bytes.Length();
    if (bytes > kOpenTailBytes && stream_->window_.queued() >= kQueuedBytesMax &&
        !stream_->window_.HasReservation(number)) {
      return stream_->QueueEnd(shared_from_this(),
                               Throttled(ThrottleCause::kSlowClient,
                                         "the reader is too slow for the partitions that this node "
                                         "relays: add the tail again at its last position")
                                   .ToGrpc());
    }
    stream_->Queue({shared_from_this(), std::move(message), {}, kEntryHeadBytes + bytes});
  }
  void End(const grpc::Status& status) override {
    MutexLock lock(&stream_->mutex_);
    if (!HasEnded()) stream_->QueueEnd(shared_from_this(), status);
  }
  bool HasEnded() override { return ended.load(); }
  void AwaitReservation(const std::function<void()>& read) override {
    Ask(kManyMessageBytesMax, read);
  }
  void Ask(size_t bytes, const std::function<void()>& work) {
    MutexLock lock(&stream_->mutex_);
    if (HasEnded()) return;
    stream_->window_.Ask(number, bytes, [self = shared_from_this(), work] {
      if (!self->HasEnded()) work();
    });
    stream_->GiveReservations();
  }
  void GiveUpReservation() override {
    MutexLock lock(&stream_->mutex_);
    if (HasEnded()) return;
    stream_->window_.GiveUp(number);
    stream_->GiveReservations();
  }
  bool TakesRecords() override {
    MutexLock lock(&stream_->mutex_);
    return stream_->window_.TakesRecordsOf(number);
  }

  const TailWindow::Tail number;
  // The fields that each entry of the tail has. Constant once the tail is open.
  v1::TailManyResponse::Entry head;
  // Set under the stream's lock.
  std::atomic<bool> ended{false};
  // Only the poller uses these two. Both are empty if the tail was refused, or is closed.
  std::shared_ptr<PartitionTail> tail;
  MemoryBudget::Charge charge;

 private:
  const std::shared_ptr<ManyTails> stream_;
};

void ManyTails::Start() {
  self_ = shared_from_this();
  if (const auto error = RefuseCall(parts_, "")) return Finish(error->ToGrpc());
  {
    MutexLock lock(&mutex_);
    WriteProgress();
  }
  GoOn();
  parts_.scheduler.RunAfter(kManyTick, [self = self_] { self->Tick(); });
}

void ManyTails::OnReadDone(bool ok) {
  reading_ = false;
  has_last_request_ = !ok;
  {
    MutexLock lock(&mutex_);
    if (finished_) return;
  }
  if (ok) {
    v1::TailManyRequest request;
    std::optional<CallError> error = reader_.Parse(&wire_, &request);
    if (!error.has_value()) error = Apply(&request);
    if (error.has_value()) return Finish(error->ToGrpc());
  }
  GoOn();
}

std::optional<CallError> ManyTails::Apply(v1::TailManyRequest* request) {
  if (request->has_progress_interval()) {
    progress_interval_ = DecodeDuration(request->progress_interval()).value_or(Duration::zero());
    if (progress_interval_ < kManyTick) {
      return InvalidField("progress_interval", "must be at least 0.1s");
    }
  }
  for (const auto& [field, size] :
       {std::pair("add", request->add_size()), std::pair("remove", request->remove_size())}) {
    if (static_cast<size_t>(size) <= parts_.limits.entries_max) continue;
    return InvalidField(field, absl::StrCat("at most ", parts_.limits.entries_max, " entries"));
  }
  for (const uint64_t id : request->remove()) Remove(id);
  for (v1::TailManyRequest::Add& add : *request->mutable_add()) {
    if (auto error = Add(&add)) return error;
  }
  return std::nullopt;
}

std::optional<CallError> ManyTails::Add(v1::TailManyRequest::Add* add) {
  v1::TailRequest& request = *add->mutable_tail();
  const auto slot = std::make_shared<Slot>(self_, ++last_number_);
  slot->head.set_id(add->id());
  if (request.topic().size() <= kEchoedTopicBytesMax) slot->head.set_topic(request.topic());
  if (request.has_partition()) slot->head.set_partition(request.partition());
  {
    MutexLock lock(&mutex_);
    if (!open_.emplace(add->id(), slot).second) {
      return InvalidField("add.id", absl::StrCat("an open tail has the id ", add->id(),
                                                 " already: give each tail its own"));
    }
  }
  const auto options = Admit(request, slot.get());
  if (!options) {
    // A refusal takes memory too, until the client reads it. So it must not go on without a limit.
    const size_t share = parts_.memory.ShareOf(MemoryUse::kRecords);
    if (parts_.memory.Held(MemoryUse::kRecords) > share + share / 4) return NoMemoryForReaders();
    slot->End(options.error().ToGrpc());
    return std::nullopt;
  }
  if (!request.has_progress_interval()) {
    EncodeDuration(kNoHeartbeat, request.mutable_progress_interval());
  }
  slot->tail = std::make_shared<PartitionTail>(shared_, std::move(request), *options, slot);
  by_topic_[slot->head.topic()].emplace(slot->number, slot);
  ++parts_.many_tails;
  slot->Ask(kOpeningBytes, [tail = slot->tail] { tail->Open(); });
  return std::nullopt;
}

std::expected<CallOptions, CallError> ManyTails::Admit(const v1::TailRequest& request, Slot* slot) {
  if (request.topic().size() > kEchoedTopicBytesMax)
    return std::unexpected(InvalidField("topic", "is too long"));
  if (const std::shared_ptr<Caller>& caller = server_call().caller()) {
    if (auto denial = caller->AuthorizeTopic(request.topic())) return std::unexpected(*denial);
  }
  auto options = ReadOptions(parts_, server_call(), request);
  if (!options) return options;
  {
    MutexLock lock(&mutex_);
    if (open_.size() > parts_.limits.entries_max) {
      return std::unexpected(
          Throttled(ThrottleCause::kStreamTails,
                    absl::StrCat("a stream has at most ", parts_.limits.entries_max,
                                 " tails: open another stream")));
    }
  }
  slot->charge = parts_.memory.Take(MemoryUse::kRecords, kOpenTailBytes + request.ByteSizeLong());
  if (!slot->charge) return std::unexpected(NoMemoryForReaders());
  return options;
}

void ManyTails::Remove(uint64_t id) {
  SlotPtr slot;
  {
    MutexLock lock(&mutex_);
    const auto found = open_.extract(id);
    if (found.empty()) return;
    slot = found.mapped();
    slot->ended = true;
    window_.GiveUp(slot->number);
    GiveReservations();
  }
  Close(*slot);
}

void ManyTails::Close(Slot& slot) {
  if (slot.tail == nullptr) return;
  std::exchange(slot.tail, nullptr)->Close();
  slot.charge.Release();
  --parts_.many_tails;
  const auto topic = by_topic_.find(slot.head.topic());
  topic->second.erase(slot.number);
  if (topic->second.empty()) by_topic_.erase(topic);
}

void ManyTails::Tick() {
  {
    MutexLock lock(&mutex_);
    if (finished_) return;
    const MonoTime now = parts_.clock.Now();
    window_.ExpireReservations(now);
    GiveReservations();
    // Half a tick early, because the next tick would be later than that.
    if (!writing_ && now - last_write_ + kManyTick / 2 >= progress_interval_) WriteProgress();
  }
  if (const auto error = RefuseCall(parts_, "")) return Finish(error->ToGrpc());
  EndDeniedTails();
  parts_.scheduler.RunAfter(kManyTick, [self = self_] { self->Tick(); });
}

void ManyTails::EndDeniedTails() {
  const std::shared_ptr<Caller>& caller = server_call().caller();
  if (caller == nullptr) return;
  std::vector<SlotPtr> denied;
  for (const auto& [topic, slots] : by_topic_) {
    const std::optional<CallError> denial = caller->AuthorizeTopic(topic);
    if (!denial.has_value()) continue;
    const grpc::Status status = denial->ToGrpc();
    for (const auto& [number, slot] : slots) {
      slot->End(status);
      denied.push_back(slot);
    }
  }
  for (const SlotPtr& slot : denied) Close(*slot);
}

void ManyTails::OnWriteDone(bool ok) {
  std::vector<Entry> taken;
  {
    MutexLock lock(&mutex_);
    writing_ = false;
    taken.swap(written_);
    if (finished_) return;
    for (const Entry& entry : taken) window_.Dequeue(entry.bytes);
    if (ok) WriteEntries();
    GiveReservations();
  }
  if (!ok) return OnCancel();
  for (Entry& entry : taken) {
    if (std::exchange(entry.message, nullptr) == nullptr) {
      Close(*entry.slot);
    } else if (!entry.slot->HasEnded()) {
      entry.slot->tail->OnSent();
    }
  }
  GoOn();
}

void ManyTails::GoOn() {
  {
    MutexLock lock(&mutex_);
    if (finished_) return;
    if (!has_last_request_ && !reading_ && window_.queued() < kQueuedBytesMax) {
      reading_ = true;
      server_call().Read(&wire_);
    }
    if (!has_last_request_ || !open_.empty() || writing_) return;
  }
  Finish(grpc::Status::OK);
}

// The tails are closed at once, because the status may wait long for a client that does not read.
void ManyTails::Finish(const grpc::Status& status) {
  {
    MutexLock lock(&mutex_);
    if (std::exchange(finished_, true)) return;
    for (const auto& [id, slot] : open_) slot->ended = true;
    open_.clear();
    queue_.clear();
    window_ = TailWindow();
  }
  while (!by_topic_.empty()) {
    const SlotPtr slot = by_topic_.begin()->second.begin()->second;
    Close(*slot);
  }
  server_call().Finish(status);
}

void ManyTails::QueueEnd(const SlotPtr& slot, const grpc::Status& status) {
  slot->ended = true;
  open_.erase(slot->head.id());
  Entry entry{slot, nullptr, RpcStatusOf(status)};
  entry.bytes = kEntryHeadBytes + entry.end.ByteSizeLong();
  Queue(std::move(entry));
}

void ManyTails::Queue(Entry entry) {
  window_.GiveUp(entry.slot->number);
  window_.Queue(entry.bytes);
  entry.charge = parts_.memory.Hold(MemoryUse::kRecords, kEntryMemory + entry.end.ByteSizeLong());
  queue_.push_back(std::move(entry));
  WriteEntries();
  GiveReservations();
}

void ManyTails::GiveReservations() {
  for (TailWindow::Work& work : window_.Give(parts_.clock.Now()))
    parts_.workers.Post(std::move(work));
}

void ManyTails::WriteEntries() {
  if (writing_ || queue_.empty()) return;
  std::vector<grpc::Slice> slices;
  size_t bytes = 0;
  while (!queue_.empty() && (bytes == 0 || bytes + queue_.front().bytes <= kManyMessageBytesMax)) {
    const Entry& entry = written_.emplace_back(std::move(queue_.front()));
    queue_.pop_front();
    bytes += entry.bytes;
    if (entry.message != nullptr) {
      AddTailEntry(entry.slot->head, &entry.message->bytes, &slices);
    } else {
      v1::TailManyResponse::Entry whole = entry.slot->head;
      *whole.mutable_end() = entry.end;
      AddTailEntry(whole, nullptr, &slices);
    }
  }
  Write(grpc::ByteBuffer(slices.data(), slices.size()));
}

void ManyTails::WriteProgress() {
  v1::TailManyResponse response;
  response.mutable_progress()->set_open_tails(static_cast<uint32_t>(open_.size()));
  Write(Serialized(response));
}

void ManyTails::Write(grpc::ByteBuffer message) {
  writing_ = true;
  last_write_ = parts_.clock.Now();
  server_call().Write(&message);
}

}  // namespace

void ServeTailMany(ReadParts& shared, ServerCall& call, const RequestReader& reader) {
  std::make_shared<ManyTails>(shared, call, reader)->Start();
}

}  // namespace quorum::frontend
