#include "service/transport/peers/voter_service.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "service/base/check.h"
#include "service/transport/common/call_error.h"
#include "service/transport/peers/answer_codec.h"
#include "service/transport/peers/discover_brokers.h"
#include "service/transport/peers/leader_addresses.h"
#include "service/transport/peers/peer_refusal.h"
#include "service/transport/peers/request_codec.h"

namespace quorum::transport {
namespace {

grpc::ServerUnaryReactor* FinishWith(grpc::ServerUnaryReactor* reactor,
                                     const grpc::Status& status) {
  reactor->Finish(status);
  return reactor;
}

}  // namespace

template <typename Request, typename Response>
grpc::ServerUnaryReactor* VoterService::Serve(grpc::CallbackServerContext* context,
                                              const Request* request, Response* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  absl::StatusOr<shard::LaneRequest> decoded = Decode(*request, self_);
  if (!decoded.ok()) return FinishWith(reactor, RefusalOf(decoded.status(), self_));
  const shard::PeerIdentity& from = decoded->envelope.from;
  addresses_.Learn({from.key, from.incarnation.value_or(Incarnation(0)), decoded->sender_address});
  shard::ShardApi& owner = shards_.ForLane(decoded->envelope.lane);
  const bool taken = owner.Post(*std::move(decoded), [=](shard::LaneResponse answer) {
    if (const auto* refused = std::get_if<shard::RefusedRequest>(&answer.body)) {
      reactor->Finish(RefusalOf(refused->error, self_));
      return;
    }
    const auto* headers = std::get_if<shard::HeaderAnswer>(&answer.body);
    CHECK(headers != nullptr);
    const size_t entries = headers->entries.size();
    workers_.Run(entries, [=, shared = Share(std::move(answer))] {
      Encode(shared->responder, std::get<shard::HeaderAnswer>(shared->body), response);
      EncodeAddresses(LeaderAddresses(addresses_, *shared), response->mutable_node_endpoints());
      reactor->Finish(grpc::Status::OK);
    });
  });
  if (!taken) return FinishWith(reactor, RefusalOf(shard::EnvelopeError::kThrottled, self_));
  return reactor;
}

VoterService::VoterService(Receiver self, shard::ShardDirectory& shards, AddressBook& addresses,
                           size_t memory_max)
    : Service("quorum.v1.VoterService", memory_max),
      self_(std::move(self)),
      shards_(shards),
      addresses_(addresses) {
  AddUnary("Vote", this, &VoterService::Serve<v1::VoteRequest, v1::VoteResponse>);
  AddUnary("BeginQuorumEpoch", this,
           &VoterService::Serve<v1::BeginQuorumEpochRequest, v1::BeginQuorumEpochResponse>);
  AddUnary("EndQuorumEpoch", this,
           &VoterService::Serve<v1::EndQuorumEpochRequest, v1::EndQuorumEpochResponse>);
  AddUnary("UpdateVoter", this, &VoterService::UpdateVoter);
}

grpc::ServerUnaryReactor* VoterService::UpdateVoter(grpc::CallbackServerContext* context,
                                                    const v1::UpdateVoterRequest* request,
                                                    v1::UpdateVoterResponse* response) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  const absl::StatusOr<shard::Envelope> envelope =
      DecodeLanelessEnvelope(request->envelope(), self_);
  if (!envelope.ok()) return FinishWith(reactor, RefusalOf(envelope.status(), self_));
  const std::string address = PeerAddressOf(request->endpoints());
  if (address.empty()) {
    return FinishWith(reactor,
                      InvalidField("endpoints", "needs an address of 1 to 255 bytes").ToGrpc());
  }
  int entries = 0;
  const absl::Status named = DecodeEntries(*request, [&entries](PartitionId, const auto&) {
    if (++entries <= kUpdatedPartitionsMax) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("a request has at most ", kUpdatedPartitionsMax, " entries"));
  });
  if (!named.ok()) return FinishWith(reactor, RefusalOf(named, self_));
  const shard::PeerIdentity& from = envelope->from;
  const bool meant = envelope->to.key == self_.self;
  if (meant) addresses_.Learn({from.key, *from.incarnation, address, request->version()});
  shard::PeerIdentity responder{self_.self, std::nullopt};
  if (const auto own = addresses_.Describe(self_.self)) responder.incarnation = own->incarnation;
  EncodeIdentity(responder, response->mutable_responder());
  AnswerUpdates(*request, from.key, meant, shards_, reactor, response);
  return reactor;
}

}  // namespace quorum::transport
