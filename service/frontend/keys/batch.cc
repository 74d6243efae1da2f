#include "service/frontend/keys/batch.h"

#include <grpcpp/support/slice.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/wire.h"
#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/batch_request.h"
#include "service/frontend/read/reading.h"
#include "service/rpc/carried_call.h"

namespace quorum::frontend {
namespace {

using WireResult = v1::BatchResponse::Result;

// About what the objects of an open operation take.
constexpr size_t kOpenOperationBytes = 4 << 10;
// Smaller results need no room, because gRPC holds about as much for each open call.
constexpr size_t kFreeResultBytesMax = 512;
// Smaller results are never dropped, because all of a batch fit the next limit.
constexpr size_t kSmallResultBytesMax = 16 << 10;
constexpr size_t kUnreadResultBytesMax = kBatchOperationsMax * kSmallResultBytesMax;
// A larger result gets a message of its own.
constexpr size_t kResultMessageBytes = size_t{1} << 20;
// A batch whose client takes longer to read a message is cancelled if others lack memory.
constexpr Duration kResultReadMax = std::chrono::seconds(1);

class BatchStream final : public Reactor {
 public:
  BatchStream(BatchParts& shared, ServerCall& call, const RequestReader& reader)
      : Reactor(call), shared_(shared), parts_(shared.parts), reader_(reader) {}

  // `self` owns this stream.
  void Start(std::shared_ptr<BatchStream> self) {
    self_ = std::move(self);
    server_call().Read(&wire_);
  }

  void OnReadDone(bool /*ok*/) override {
    if (server_call().IsCancelled()) return server_call().Close(nullptr, grpc::Status::CANCELLED);
    if (auto error = Admit()) return server_call().Finish(error->Refused().ToGrpc());
    began_ = parts_.clock.Now();
    const Duration left = server_call().remaining();
    deadline_ = left == Duration::max() ? kNever : began_ + left;
    running_.resize(operations_.size());
    for (size_t index = 0; index < operations_.size(); ++index) Run({index, 0});
  }

  // After a failed write the others fail too.
  void OnWriteDone(bool /*ok*/) override {
    shared_.requests.Settled(lingering_);
    unread_bytes_ -= std::exchange(writing_bytes_, 0);
    Advance();
  }

  void OnDone() override {
    shared_.requests.Settled(lingering_);
    self_.reset();
  }

 private:
  struct Attempt {
    size_t index = 0;
    // The size of the result that was dropped; 0 for the first attempt.
    size_t dropped_bytes = 0;
  };

  class Operation final : public CarriedCall {
   public:
    Operation(BatchStream& stream, Attempt its_attempt, MonoTime deadline,
              absl::string_view request)
        : CarriedCall(stream.server_call(), stream.parts_.clock, deadline,
                      grpc::Slice(request.data(), request.size(), grpc::Slice::STATIC_SLICE)),
          attempt(its_attempt),
          stream_(stream) {}

    bool IsPaidFor() const override { return attempt.dropped_bytes > 0; }

    const Attempt attempt;
    grpc::Slice response;
    grpc::Status status;

   private:
    void Answer(grpc::Slice its_response, const grpc::Status& its_status) override {
      response = std::move(its_response);
      status = its_status;
      stream_.OnAnswered(this);
    }
    void OnIdle() override { stream_.OnIdle(attempt.index); }

    BatchStream& stream_;
  };

  std::optional<CallError> Admit() {
    if (auto error = reader_.Take(&wire_, &request_)) return error;
    auto operations = SplitBatch(request_.bytes());
    if (!operations) return operations.error();
    operations_ = *std::move(operations);
    charge_ = TakeFrom(shared_.requests, BytesWith(operations_.size()));
    if (charge_) return std::nullopt;
    return Throttled(ThrottleCause::kCallMemory, "this node has no memory left for batches");
  }

  // A failure makes room for the retry.
  MemoryBudget::Charge TakeFrom(MemoryBudget& budget, size_t bytes) {
    MemoryBudget::Charge charge = budget.Take(MemoryUse::kRecords, bytes);
    if (!charge) shared_.requests.EndSlow(parts_.clock.Now() - kResultReadMax);
    return charge;
  }

  size_t BytesWith(size_t open) const {
    return kRequestCopies * request_.bytes().size() + kOpenOperationBytes * open +
           unread_free_bytes_;
  }

  void Run(Attempt attempt) {
    const BatchOperation& asked = operations_[attempt.index];
    const MonoTime deadline =
        asked.timeout == Duration::zero() ? deadline_ : std::min(deadline_, began_ + asked.timeout);
    ++open_;
    running_[attempt.index] = std::make_unique<Operation>(*this, attempt, deadline, asked.request);
    running_[attempt.index]->Start(asked.path, Admission::kAtOnce);
  }

  // On any thread. The poller first runs its other events, so that their results share a message.
  void OnAnswered(Operation* operation) {
    {
      MutexLock lock(&mutex_);
      answered_.push_back(operation);
      if (answered_.size() > 1) return;
    }
    server_call().host()->Post([this] { Collect(); });
  }

  void Collect() {
    std::vector<Operation*> answered;
    {
      MutexLock lock(&mutex_);
      answered.swap(answered_);
    }
    is_collecting_ = true;
    for (Operation* operation : answered) {
      TakeResult(*operation);
      operation->Release();
    }
    is_collecting_ = false;
    Advance();
  }

  void OnIdle(size_t index) {
    running_[index].reset();
    --open_;
    if (!is_collecting_) Advance();
  }

  bool HasRoomFor(size_t bytes) const {
    return unread_bytes_ == 0 || unread_bytes_ + bytes <= kUnreadResultBytesMax;
  }

  void TakeResult(const Operation& operation) {
    const auto [index, dropped_bytes] = operation.attempt;
    const int field = operations_[index].field;
    const size_t size = operation.response.size();
    const bool is_get = field == v1::BatchRequest::Operation::kGetFieldNumber;
    unread_bytes_ -= dropped_bytes;
    if (is_get && dropped_bytes == 0 && size > kSmallResultBytesMax && !HasRoomFor(size)) {
      return dropped_.push_back({index, size});
    }
    grpc::Status status = operation.status;
    const bool needs_room = is_get && size > kFreeResultBytesMax;
    if (needs_room && !TakeFrom(shared_.results, size)) {
      status = NoMemoryForReaders().ToGrpc();
    } else if (dropped_bytes > 0 && status.error_code() == grpc::StatusCode::CANCELLED) {
      status = CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                         "the client had not read the earlier results by this Get's deadline")
                   .ToGrpc();
    }
    std::string head;
    wire::AddVarint(WireResult::kIndexFieldNumber, index, &head);
    absl::string_view rest;
    if (status.ok()) {
      wire::AddBytesPrefix(static_cast<uint32_t>(field) + 1, size, &head);
      rest = {reinterpret_cast<const char*>(operation.response.begin()), size};
    } else {
      wire::AddBytes(WireResult::kErrorFieldNumber, RpcStatusOf(status).SerializeAsString(), &head);
    }
    if (unsent_.empty() || unsent_.back().size() + size > kResultMessageBytes)
      unsent_.emplace_back();
    std::string& message = unsent_.back();
    const size_t size_before = message.size();
    wire::AddBytesPrefix(v1::BatchResponse::kResultsFieldNumber, head.size() + rest.size(),
                         &message);
    message.append(head).append(rest);
    unread_bytes_ += message.size() - size_before;
    if (!needs_room || !status.ok()) unread_free_bytes_ += message.size() - size_before;
  }

  // Repeats the dropped Gets that fit now, and then writes or ends the stream.
  void Advance() {
    if (server_call().IsCancelled()) dropped_.clear();
    while (!dropped_.empty() && running_[dropped_.front().index] == nullptr &&
           HasRoomFor(dropped_.front().dropped_bytes)) {
      unread_bytes_ += dropped_.front().dropped_bytes;
      Run(dropped_.front());
      dropped_.pop_front();
    }
    unread_free_bytes_ = std::min(unread_free_bytes_, unread_bytes_);
    charge_.Resize(BytesWith(open_));
    unread_ = parts_.memory.Hold(MemoryUse::kRecords, unread_bytes_ - unread_free_bytes_);
    unread_share_ = shared_.results.Hold(MemoryUse::kRecords, unread_.bytes());
    if (writing_bytes_ > 0) return;
    const bool is_complete = open_ == 0 && dropped_.empty();
    if (unsent_.empty()) {
      if (is_complete) server_call().Close(nullptr, grpc::Status::OK);
      return;
    }
    const grpc::Slice bytes(unsent_.front());
    grpc::ByteBuffer message(&bytes, 1);
    unsent_.pop_front();
    AwaitReader();
    if (is_complete && unsent_.empty()) return server_call().Close(&message, grpc::Status::OK);
    writing_bytes_ = bytes.size();
    server_call().Write(&message);
  }

  void AwaitReader() {
    const auto cancel = [weak = std::weak_ptr(self_)] {
      if (const auto self = weak.lock()) self->server_call().Cancel();
    };
    lingering_ = shared_.requests.Linger(
        parts_.clock.Now(), [host = server_call().host(), cancel] { host->Post(cancel); });
  }

  std::shared_ptr<BatchStream> self_;
  BatchParts& shared_;
  ClientParts& parts_;
  const RequestReader reader_;
  grpc::ByteBuffer wire_;
  FlatMessage request_;
  std::vector<BatchOperation> operations_;
  MemoryBudget::Charge charge_;
  MonoTime began_;
  MonoTime deadline_;
  // By index. `open_` counts those that are not null.
  std::vector<std::unique_ptr<Operation>> running_;
  size_t open_ = 0;
  bool is_collecting_ = false;
  std::deque<Attempt> dropped_;
  // Encoded BatchResponse messages.
  std::deque<std::string> unsent_;
  size_t writing_bytes_ = 0;
  // The bytes of those two, and the room that repeated Gets have reserved.
  size_t unread_bytes_ = 0;
  // Those of them that needed no room. They count in `charge_`, so that Admit bounds them.
  size_t unread_free_bytes_ = 0;
  uint64_t lingering_ = 0;
  MemoryBudget::Charge unread_;
  MemoryBudget::Charge unread_share_;

  Mutex mutex_;
  // While there are any, Collect is due.
  std::vector<Operation*> answered_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void ServeBatch(BatchParts& shared, ServerCall& call, const RequestReader& reader) {
  const auto stream = std::make_shared<BatchStream>(shared, call, reader);
  stream->Start(stream);
}

}  // namespace quorum::frontend
