#include "service/frontend/lead/lead_relay.h"

#include <chrono>
#include <utility>

#include "base/plant.h"
#include "quorum/v1/lead.pb.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

// A node that takes longer to acknowledge a stream, or to end it after `closed`, may hang.
constexpr Duration kCoordinatorSilenceMax = std::chrono::seconds(2);

void CancelIfSilent(LeadThread& thread, std::weak_ptr<PeerStream> peer,
                    std::shared_ptr<const bool> answered = nullptr) {
  thread.PostAfter(kCoordinatorSilenceMax,
                   [peer = std::move(peer), answered = std::move(answered)] {
                     const std::shared_ptr<PeerStream> open = peer.lock();
                     if (open != nullptr && (answered == nullptr || !*answered)) open->Cancel();
                   });
}

}  // namespace

void RelayStream(const std::shared_ptr<LeadThread>& thread,
                 const std::shared_ptr<ClientStream>& client,
                 const std::shared_ptr<PeerStream>& peer, const grpc::ByteBuffer& first,
                 const RelayEnded& ended) {
  const auto taken = std::make_shared<bool>(false);
  PeerStream::Hooks hooks;
  hooks.on_message = [thread, client, peer, taken](const grpc::ByteBuffer& message) {
    thread->Post([client, peer, taken, message] {
      *taken = true;
      if (message.Length() > 0) client->Send(message);
      peer->Read();
    });
  };
  hooks.on_end = [thread, ended, taken](const grpc::Status& status) {
    thread->Post([ended, taken, status] { ended(status, *taken); });
  };
  hooks.on_written = [thread, client] { thread->Post([client] { client->Resume(); }); };
  if (!peer->Start(std::move(hooks))) return ended(ShuttingDownStatus(), /*taken=*/false);

  const auto drop = [thread, peer, is_member = client->is_member()](Upstream::Cause cause) {
    if (Planted(Plant::kRelayInventsClose)) cause = Upstream::Cause::kClosedByMember;
    if (!is_member || cause != Upstream::Cause::kClosedByMember) return peer->Cancel();
    v1::LeadRequest closed;
    closed.mutable_closed();
    peer->Write(Serialized(closed));
    CancelIfSilent(*thread, peer);
  };
  client->Attach({[peer](const v1::LeadRequest& next) { peer->Write(Serialized(next)); }, drop});
  peer->Write(first);
  peer->Read();
  CancelIfSilent(*thread, peer, taken);
}

}  // namespace quorum::frontend
