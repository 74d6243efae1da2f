#include "service/transport/runtime/grpc_peers.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/format_level.h"
#include "base/system_clock.h"
#include "service/rpc/call_error.h"
#include "service/transport/runtime/forward_methods.h"
#include "service/transport/runtime/grpc_stream.h"
#include "service/transport/runtime/principal_header.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

bool IsNewestAddress(const AddressBook& book, NodeId node, const std::string& address) {
  const std::vector<KnownAddress> newest = book.List();
  return std::any_of(newest.begin(), newest.end(), [&](const KnownAddress& known) {
    return known.key.id == node && known.address == address;
  });
}

const grpc::Status& NoStreamInTime() {
  static const auto* const refusal =
      new FrequentRefusal(ThrottleCause::kForwardQueue,
                          "more calls arrive at this node than their leader answers in time");
  return refusal->Refuse();
}

}  // namespace

class GrpcPeers::Channel final : public PeerChannel {
 public:
  Channel(GrpcPeers& peers, std::shared_ptr<PeerRoute> route)
      : peers_(peers), route_(std::move(route)) {}

  const std::string& address() const override { return route_->address; }

  bool IsReady() override {
    return route_->channel->GetState(/*try_to_connect=*/true) == GRPC_CHANNEL_READY;
  }

  void Call(const std::string& path, absl::string_view principal, const grpc::ByteBuffer& request,
            Duration timeout, std::function<void(PeerAnswer)> done) override {
    if (ForwardSender::Carries(path, request) && peers_.format_level_() >= kFormatLevelForward) {
      return route_->small_forwards.Call(
          [this](Poller& poller) { return StreamOn(poller, kForwardPath, /*principal=*/""); }, path,
          principal, request, timeout, std::move(done));
    }
    const MonoTime began = SystemClock().Now();
    const std::optional<size_t> before = route_->forwards.Enter(timeout, began);
    if (!before.has_value()) return done({NoStreamInTime()});
    auto leave = [route = route_, before, began, done = std::move(done)](PeerAnswer answer) {
      // The errors of gRPC itself have no details.
      const bool answered = answer.status.ok() || !answer.status.error_details().empty();
      route->forwards.Leave(*before, began, answered, SystemClock().Now());
      done(std::move(answer));
    };
    const auto context = std::make_shared<grpc::ClientContext>();
    context->AddMetadata(kFoundingHeader, FoundingTextOf(peers_.founding_));
    StartUnaryBytes(peers_.calls_, route_->channel, path, request, timeout, std::move(leave),
                    context, principal);
  }

  std::shared_ptr<PeerStream> NewStream(const std::string& path,
                                        absl::string_view principal) override {
    return StreamOn(Poller::Near(), path, principal);
  }

 private:
  std::shared_ptr<PeerStream> StreamOn(Poller& poller, const std::string& path,
                                       absl::string_view principal) {
    auto stream = std::make_shared<GrpcStream>(peers_.calls_, route_->channel, path, poller);
    stream->context().AddMetadata(kFoundingHeader, FoundingTextOf(peers_.founding_));
    AddPrincipalHeader(principal, &stream->context());
    return stream;
  }

  GrpcPeers& peers_;
  const std::shared_ptr<PeerRoute> route_;
};

std::shared_ptr<PeerChannel> GrpcPeers::Find(NodeId node, ChannelUse use) {
  std::shared_ptr<PeerRoute> route = channels_.Find(node, use);
  // A failed call of a shard may have turned the book to an old address. Handlers send nothing
  // without a connection, so no call of theirs fails there, and the shard may never call again.
  AddressBook& book = channels_.addresses();
  if (route != nullptr &&
      route->channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_TRANSIENT_FAILURE &&
      !IsNewestAddress(book, node, route->address)) {
    book.Failed(node, route->address, book.Answers(node));
    route = channels_.Find(node, use);
  }
  return route == nullptr ? nullptr : std::make_shared<Channel>(*this, std::move(route));
}

std::shared_ptr<void> GrpcPeers::Hold() {
  return calls_.Add([] {});
}

}  // namespace quorum::transport
