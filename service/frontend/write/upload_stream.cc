#include "service/frontend/write/upload_stream.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/mutex.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/write/upload_piece.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {

namespace {

using Header = v1::UploadSnapshotRequest::Header;

// The data is in memory three times: as it came, as a piece, and in the attempt to store the piece.
constexpr size_t kUploadBytes = 3 * kUploadPieceBytesMax;
constexpr uint64_t kSizeLimit = uint64_t{1} << 62;
constexpr Duration kWatchPause = std::chrono::milliseconds(250);

std::optional<CallError> CheckUploader(const Header& header) {
  if (header.last_epoch() < 0 || Epoch(header.last_epoch()) >= kEpochLimit) {
    return InvalidField("header.last_epoch", "must be in [0, 2^62)");
  }
  if (header.restore()) {
    if (header.last_epoch() > 0) {
      return InvalidField("header.last_epoch", "must be absent with restore");
    }
    if (!header.has_producer()) return std::nullopt;
    return InvalidField("header.producer", "must be absent with restore");
  }
  const v1::ProducerStamp& stamp = header.producer();
  if (!stamp.has_producer_id() || stamp.producer_id() < 0 || !stamp.has_producer_epoch() ||
      stamp.producer_epoch() < 0) {
    return InvalidField("header.producer",
                        "needs the producer_id and the producer_epoch that InitProducer has given");
  }
  return std::nullopt;
}

std::optional<CallError> CheckHeader(const Header& header) {
  if (header.topic().empty()) return InvalidField("header.topic", "is required");
  if (!header.has_partition()) return MissingIndex("header.partition");
  if (header.end_offset() < 1 || Offset(header.end_offset()) >= kOffsetLimit) {
    return InvalidField("header.end_offset", "is required, and must be in [1, 2^62)");
  }
  if (header.size_bytes() >= kSizeLimit || (!header.has_size_bytes() && !header.sha256().empty())) {
    return InvalidField("header.size_bytes", "is required with sha256, and must be below 2^62");
  }
  if (header.has_size_bytes() &&
      Digest::FromBytes(header.sha256()).value_or(Digest()) == Digest()) {
    return InvalidField(
        "header.sha256",
        "is required with size_bytes: the 32 bytes of the digest, not its hexadecimal digits");
  }
  if (header.position() > header.size_bytes()) {
    return InvalidField("header.position", "must not be above size_bytes");
  }
  return CheckUploader(header);
}

// At any time the stream either waits for a message or stores a piece. Other threads end it only
// while it waits, so a piece never outlives the context of its call.
class UploadStream final : public Reactor, public std::enable_shared_from_this<UploadStream> {
 public:
  UploadStream(ClientParts& parts, RestoreChecks& checks, ServerCall& context,
               const RequestReader& reader)
      : Reactor(context),
        parts_(parts),
        scheduler_(parts.scheduler),
        checks_(checks),
        reader_(reader) {}

  void Start() {
    self_ = shared_from_this();
    charge_ = parts_.memory.Take(MemoryUse::kRequests, kUploadBytes);
    if (!charge_)
      return Fail(
          Throttled(ThrottleCause::kCallMemory, "this node has no memory left for uploads"));
    ReadMessage();
    Watch();
  }

  void OnReadDone(bool ok) override {
    parts_.memory.Settled(lingering_);
    {
      MutexLock lock(&mutex_);
      if (!std::exchange(waiting_since_, std::nullopt).has_value()) return;
    }
    parts_.workers.Post(
        [self = shared_from_this(), ok] { ok ? self->OnMessage() : self->OnLastMessage(); });
  }

  void OnDone() override {
    charge_.Release();
    // The timer may hold this object a little longer than the charge.
    std::string().swap(data_);
    wire_.Clear();
    message_ = {};
    self_.reset();
  }

 private:
  void ReadMessage() {
    const MonoTime now = parts_.clock.Now();
    {
      MutexLock lock(&mutex_);
      waiting_since_ = now;
    }
    lingering_ = parts_.memory.Linger(now, [self = shared_from_this(), now] {
      self->EndWait(now, Throttled(ThrottleCause::kSlowClient,
                                   "the upload is slow, and other calls need its memory"));
    });
    server_call().Read(&wire_);
  }

  // Ends the call if it has been waiting for a message since `since` or longer.
  void EndWait(MonoTime since, const CallError& error) {
    {
      MutexLock lock(&mutex_);
      if (!waiting_since_.has_value() || *waiting_since_ > since) return;
      waiting_since_.reset();
    }
    Fail(error);
  }

  void Watch() {
    MonoTime since;
    {
      // `parts_` may be gone after the call has ended.
      MutexLock lock(&mutex_);
      if (ended_) return;
      since = parts_.clock.Now() - parts_.limits.wait_max;
    }
    EndWait(since, CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                             "the next message of the upload did not come in time: repeat the "
                             "upload, which resumes where it stopped"));
    scheduler_.RunAfter(kWatchPause, [self = shared_from_this()] { self->Watch(); });
  }

  std::optional<CallError> CheckMessage() const {
    if (message_.has_header() == header_.has_value()) {
      return InvalidField("header", "is required in the first message, and only there");
    }
    if (message_.data().size() > kUploadPieceBytesMax) {
      return InvalidField("data",
                          absl::StrCat("at most ", kUploadPieceBytesMax, " bytes in one message"));
    }
    if (message_.has_header()) return CheckHeader(message_.header());
    if (header_->has_size_bytes()) return std::nullopt;
    return InvalidField("header.size_bytes",
                        "is required, with sha256, for an upload of several messages");
  }

  void OnMessage() {
    std::optional<CallError> error = reader_.Parse(&wire_, &message_);
    if (!error.has_value()) error = CheckMessage();
    if (error.has_value()) return Fail(*error);
    const bool first = message_.has_header();
    if (first) header_ = message_.header();
    position_ = first ? header_->position() : position_ + data_.size();
    data_ = std::move(*message_.mutable_data());
    // Without a size, only the end of the stream proves that the snapshot is complete.
    if (!header_->has_size_bytes()) return ReadMessage();
    if (data_.size() > header_->size_bytes() - position_) {
      return Fail(InvalidField(
          "data", absl::StrCat("reaches beyond size_bytes, which is ", header_->size_bytes())));
    }
    first ? Begin() : GoOn();
  }

  void OnLastMessage() {
    if (server_call().IsCancelled()) return End(grpc::Status::CANCELLED);
    if (!header_.has_value()) return Fail(InvalidField("header", "is required"));
    if (header_->has_size_bytes()) return End(grpc::Status::OK);
    closed_ = true;
    header_->set_size_bytes(data_.size());
    header_->set_sha256(std::string(DigestOf(data_).bytes()));
    Begin();
  }

  // The first piece is empty. It makes this upload the leader's present one, and lets the leader
  // refuse it before any transfer. A node that forwards pieces has sent such a piece itself.
  void Begin() { header_->has_forwarded_by() ? Store(position_, data_) : Store(0, ""); }

  // Stores the part of the data that the leader lacks.
  void GoOn() {
    const uint64_t wanted = response_.position();
    if (wanted >= position_ + data_.size()) return closed_ ? End(grpc::Status::OK) : ReadMessage();
    // The leader needs earlier bytes, or has not taken the last piece. The client goes on from
    // there.
    if (wanted < position_ || (tried_at_.has_value() && wanted <= *tried_at_)) {
      return End(grpc::Status::OK);
    }
    tried_at_ = wanted;
    Store(wanted, data_.substr(wanted - position_));
  }

  void Store(uint64_t position, std::string data) {
    const auto options = ReadOptions(parts_, server_call(), *header_);
    if (!options) return Fail(options.error());
    v1::UploadSnapshotRequest piece;
    *piece.mutable_header() = *header_;
    piece.mutable_header()->set_position(position);
    piece.set_data(std::move(data));
    const PieceDone done = [self = shared_from_this()](const grpc::Status& status,
                                                       const v1::UploadSnapshotResponse& response) {
      self->parts_.workers.Post([self, status, response] { self->OnStored(status, response); });
    };
    UploadPiece(parts_, checks_, *options, std::move(piece), done);
  }

  void OnStored(const grpc::Status& status, const v1::UploadSnapshotResponse& response) {
    response_ = response;
    if (!status.ok() || response.adopted() || header_->has_forwarded_by()) return End(status);
    header_->set_topic_id(response.topic_id());
    GoOn();
  }

  void Fail(const CallError& error) { End(error.ToGrpc()); }

  void End(const grpc::Status& status) {
    {
      MutexLock lock(&mutex_);
      ended_ = true;
    }
    if (!status.ok()) return server_call().Finish(status);
    grpc::ByteBuffer answer = Serialized(response_);
    server_call().Close(&answer, status);
  }

  ClientParts& parts_;
  Scheduler& scheduler_;
  RestoreChecks& checks_;
  const RequestReader reader_;
  // The last answer of the leader.
  v1::UploadSnapshotResponse response_;
  std::shared_ptr<UploadStream> self_;
  MemoryBudget::Charge charge_;
  uint64_t lingering_ = 0;
  grpc::ByteBuffer wire_;
  v1::UploadSnapshotRequest message_;
  std::optional<Header> header_;
  // The data of the last message, and its position in the snapshot.
  std::string data_;
  uint64_t position_ = 0;
  // The position of the last piece that had data.
  std::optional<uint64_t> tried_at_;
  // The client has sent all its messages.
  bool closed_ = false;

  Mutex mutex_;
  // Present while the stream waits for a message. The thread that removes the value goes on.
  std::optional<MonoTime> waiting_since_ ABSL_GUARDED_BY(mutex_);
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace

void ServeUpload(ClientParts& parts, RestoreChecks& checks, ServerCall& context,
                 const RequestReader& reader) {
  std::make_shared<UploadStream>(parts, checks, context, reader)->Start();
}

}  // namespace quorum::frontend
