#include "service/transport/runtime/core_call.h"

#include <grpc/slice.h>
#include <grpc/support/alloc.h>
#include <grpc/support/time.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "absl/strings/str_replace.h"
#include "base/check.h"
#include "base/grpc_version/connection_tls.h"
#include "service/rpc/messages.h"

namespace quorum::transport {
namespace {

// The trailer in which gRPC carries a google.rpc.Status.
constexpr char kStatusDetailsKey[] = "grpc-status-details-bin";

absl::string_view ViewOf(const grpc_slice& slice) {
  return {reinterpret_cast<const char*>(GRPC_SLICE_START_PTR(slice)), GRPC_SLICE_LENGTH(slice)};
}

grpc_slice SliceOf(const std::string& text) {
  return grpc_slice_from_copied_buffer(text.data(), text.size());
}

}  // namespace

// Operations that begin together, and end with one event.
class CoreCall::Batch {
 public:
  grpc_op& Add(grpc_op_type type) {
    grpc_op& added = operations_.at(count_++);
    added.op = type;
    return added;
  }

  // The event may destroy the call before this returns.
  void Start(grpc_call* call, Event& event) {
    CHECK_EQ(grpc_call_start_batch(call, operations_.data(), count_, event.tag(), nullptr),
             GRPC_CALL_OK);
  }

 private:
  std::array<grpc_op, 3> operations_{};
  size_t count_ = 0;
};

CoreCall::CoreCall(Host* host)
    : host_(*host), details_(), headers_(), status_text_(grpc_empty_slice()) {
  grpc_call_details_init(&details_);
  grpc_metadata_array_init(&headers_);
}

CoreCall::~CoreCall() {
  kept_.clear();
  if (call_ != nullptr) grpc_call_unref(call_);
  grpc_call_details_destroy(&details_);
  grpc_metadata_array_destroy(&headers_);
  for (const grpc_metadata& trailer : trailers_) grpc_slice_unref(trailer.value);
  grpc_slice_unref(status_text_);
  host_.OnGone(this);
}

void CoreCall::AwaitNext(grpc_server* server, Poller& poller, Host* host) {
  auto* next = new CoreCall(host);
  grpc_completion_queue* const queue = poller.queue()->cq();
  CHECK_EQ(grpc_server_request_call(server, &next->call_, &next->details_, &next->headers_, queue,
                                    queue, next->arrived_.tag()),
           GRPC_CALL_OK);
}

void CoreCall::OnArrived(bool ok) {
  if (!ok) {
    delete this;
    return;
  }
  Batch batch;
  batch.Add(GRPC_OP_RECV_CLOSE_ON_SERVER).data.recv_close_on_server.cancelled = &closed_by_cancel_;
  batch.Start(call_, closed_);
  host_.OnArrived(this, ViewOf(details_.method));
}

void CoreCall::ReadOrigin(Port port, const tls::PeerNames& peer_names) {
  grpc_version::ConnectionTlsInfo facts = grpc_version::GetConnectionTlsInfo(call_);
  origin_.port = port;
  origin_.tls = facts.tls;
  origin_.certificate = std::move(facts.certificate);
  if (port == Port::kPeer && origin_.certificate.has_value()) {
    origin_.node = peer_names.Match(*origin_.certificate);
  }
}

void CoreCall::Stop() {
  if (!stopping_.exchange(true) && reactor_ != nullptr) reactor_->OnStop();
}

Duration CoreCall::remaining() const {
  // Duration holds at most 292 years.
  constexpr int64_t kEndlessSeconds = int64_t{1} << 32;
  const gpr_timespec deadline = details_.deadline;
  if (gpr_time_cmp(deadline, gpr_inf_future(deadline.clock_type)) == 0) return Duration::max();
  const gpr_timespec left = gpr_time_sub(deadline, gpr_now(deadline.clock_type));
  if (left.tv_sec >= kEndlessSeconds) return Duration::max();
  return std::chrono::seconds(std::max<int64_t>(left.tv_sec, -1)) + Duration(left.tv_nsec);
}

std::optional<absl::string_view> CoreCall::Header(absl::string_view key) const {
  for (size_t i = 0; i < headers_.count; ++i) {
    if (ViewOf(headers_.metadata[i].key) == key) return ViewOf(headers_.metadata[i].value);
  }
  return std::nullopt;
}

size_t CoreCall::HeaderCount(absl::string_view key) const {
  size_t count = 0;
  for (size_t i = 0; i < headers_.count; ++i) count += ViewOf(headers_.metadata[i].key) == key;
  return count;
}

// gRPC gives a URI, such as ipv6:%5B::1%5D:7101.
std::string CoreCall::RemoteAddress() const {
  char* const uri = grpc_call_get_peer(call_);
  const absl::string_view view = uri;
  std::string address =
      absl::StrReplaceAll(view.substr(view.find(':') + 1), {{"%5B", "["}, {"%5D", "]"}});
  gpr_free(uri);
  return address;
}

void CoreCall::AddTrailer(const char* key, const std::string& value) {
  grpc_metadata& trailer = trailers_.emplace_back();
  trailer.key = grpc_slice_from_static_string(key);
  trailer.value = SliceOf(value);
}

void CoreCall::AddSend(grpc::ByteBuffer* message, Batch* batch) {
  if (!std::exchange(headers_sent_, true)) batch->Add(GRPC_OP_SEND_INITIAL_METADATA);
  if (message == nullptr) return;
  CHECK(message->Valid());
  written_.Swap(message);
  message->Clear();
  batch->Add(GRPC_OP_SEND_MESSAGE).data.send_message.send_message = CoreOf(written_);
}

void CoreCall::AddRead(grpc::ByteBuffer* into, Batch* batch) {
  into->Clear();
  read_into_ = into;
  batch->Add(GRPC_OP_RECV_MESSAGE).data.recv_message.recv_message = &CoreOf(*into);
}

void CoreCall::Read(grpc::ByteBuffer* into) {
  Batch batch;
  AddRead(into, &batch);
  ++open_;
  batch.Start(call_, read_);
}

void CoreCall::Write(grpc::ByteBuffer* message) {
  Batch batch;
  AddSend(message, &batch);
  ++open_;
  batch.Start(call_, write_);
}

void CoreCall::WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) {
  Batch batch;
  AddSend(message, &batch);
  AddRead(into, &batch);
  ++open_;
  batch.Start(call_, read_);
}

void CoreCall::Finish(const grpc::Status& status) {
  host_.OnStatus(status);
  Close(nullptr, status);
}

void CoreCall::Close(grpc::ByteBuffer* last, const grpc::Status& status) {
  CHECK(!ending_.exchange(true)) << "A call was ended twice.";
  timer_.End(cancelled_ ? grpc::StatusCode::CANCELLED : status.error_code());
  if (!status.ok()) {
    const std::string details = status.error_details();
    if (!details.empty()) AddTrailer(kStatusDetailsKey, details);
    status_text_ = SliceOf(status.error_message());
  }
  Batch batch;
  AddSend(last, &batch);
  auto& sent = batch.Add(GRPC_OP_SEND_STATUS_FROM_SERVER).data.send_status_from_server;
  sent.status = static_cast<grpc_status_code>(status.error_code());
  sent.status_details = status.ok() ? nullptr : &status_text_;
  sent.trailing_metadata = trailers_.data();
  sent.trailing_metadata_count = trailers_.size();
  batch.Start(call_, ended_);
}

void CoreCall::Cancel() { grpc_call_cancel(call_, nullptr); }

void CoreCall::OnRead(bool ok) {
  reactor_->OnReadDone(ok && read_into_->Valid());
  Release();
}

void CoreCall::OnWritten(bool ok) {
  reactor_->OnWriteDone(ok);
  Release();
}

void CoreCall::OnClosed(bool ok) {
  if ((!ok || closed_by_cancel_ != 0) && !ending_) {
    cancelled_ = true;
    if (reactor_ != nullptr) reactor_->OnCancel();
  }
  Release();
}

void CoreCall::OnEnded(bool /*ok*/) { Release(); }

void CoreCall::Release() {
  if (--open_ > 0) return;
  if (reactor_ != nullptr) reactor_->OnDone();
  delete this;
}

}  // namespace quorum::transport
