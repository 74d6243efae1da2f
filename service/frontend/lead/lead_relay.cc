#include "service/frontend/lead/lead_relay.h"

#include <chrono>
#include <utility>

#include "quorum/v1/lead.pb.h"
#include "service/frontend/routing/call_options.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/principal_header.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

// A node that takes longer to acknowledge a stream, or to end it after `closed`, may hang.
constexpr Duration kCoordinatorSilenceMax = std::chrono::seconds(2);

}  // namespace

LeadRelay::LeadRelay(OutstandingCalls& calls, std::shared_ptr<LeadThread> thread,
                     std::shared_ptr<ClientStream> client, OnEnd on_end)
    : calls_(calls),
      thread_(std::move(thread)),
      client_(std::move(client)),
      on_end_(std::move(on_end)) {}

void LeadRelay::Posted::OnEvent(bool ok) {
  const std::shared_ptr<LeadRelay> relay = relay_->shared_from_this();
  relay->thread_->Post([relay, handle = handle_, ok] { ((*relay).*handle)(ok); });
}

void LeadRelay::Start(const Target& target) {
  if (!calls_.Add(context_)) return on_end_(ShuttingDownStatus(), /*taken=*/false);
  self_ = shared_from_this();
  is_member_ = target.is_member;
  client_->Attach({[self = weak_from_this()](const v1::LeadRequest& request,
                                             const std::function<void()>& next) {
                     const std::shared_ptr<LeadRelay> relay = self.lock();
                     if (relay == nullptr) return;
                     relay->next_ = next;
                     relay->Write(Serialized(request));
                   },
                   [self = weak_from_this()](Upstream::Cause cause) {
                     if (const std::shared_ptr<LeadRelay> relay = self.lock()) relay->Drop(cause);
                   }});
  NamePrincipal(target.principal, context_.get());
  context_->AddMetadata(kFoundingHeader, target.founding);
  // Sends the headers together with the first message, so StartCall has no event of its own.
  context_->set_initial_metadata_corked(true);
  const std::string path =
      is_member_ ? PathOf<v1::LeadRequest>() : PathOf<v1::WatchOwnersRequest>();
  call_ =
      grpc::GenericStub(target.channel).PrepareCall(context_.get(), path, Poller::Near().queue());
  call_->StartCall(nullptr);
  Write(target.first);
  CancelAfter(kCoordinatorSilenceMax, /*unless_taken=*/true);
}

void LeadRelay::Drop(Upstream::Cause cause) {
  if (!is_member_ || cause != Upstream::Cause::kClosedByMember) return context_->TryCancel();
  v1::LeadRequest closed;
  closed.mutable_closed();
  Write(Serialized(closed));
  CancelAfter(kCoordinatorSilenceMax, /*unless_taken=*/false);
}

void LeadRelay::CancelAfter(Duration wait, bool unless_taken) {
  thread_->PostAfter(wait, [self = weak_from_this(), unless_taken] {
    const std::shared_ptr<LeadRelay> relay = self.lock();
    if (relay != nullptr && !(unless_taken && relay->taken_)) relay->context_->TryCancel();
  });
}

void LeadRelay::Write(const grpc::ByteBuffer& message) {
  unwritten_.push_back(message);
  WriteNext();
}

void LeadRelay::WriteNext() {
  if (writing_ || closing_ || unwritten_.empty()) return;
  writing_ = true;
  call_->Write(unwritten_.front(), written_.tag());
}

// After a failed write the read fails too, and leads to the status.
void LeadRelay::OnWritten(bool ok) {
  writing_ = false;
  unwritten_.pop_front();
  if (!std::exchange(reads_, true)) call_->Read(&message_, read_.tag());
  if (ok) WriteNext();
  if (const std::function<void()> next = std::exchange(next_, nullptr); next && ok) next();
  EndIfDone();
}

void LeadRelay::OnRead(bool ok) {
  if (!ok) {
    closing_ = true;
    return call_->Finish(&status_, finished_.tag());
  }
  taken_ = true;
  if (message_.Length() > 0) client_->Send(message_);
  message_.Clear();
  call_->Read(&message_, read_.tag());
}

void LeadRelay::OnFinished(bool /*ok*/) {
  has_status_ = true;
  EndIfDone();
}

void LeadRelay::EndIfDone() {
  if (!has_status_ || writing_) return;
  const std::shared_ptr<LeadRelay> self = std::move(self_);
  std::exchange(on_end_, nullptr)(status_, taken_);
  calls_.Remove(context_);
}

}  // namespace quorum::transport
