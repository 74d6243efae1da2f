#include "service/transport/peers/voter_service.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/call_error.h"
#include "service/transport/peers/answer_codec.h"
#include "service/transport/peers/discover_brokers.h"
#include "service/transport/peers/leader_addresses.h"
#include "service/transport/peers/peer_refusal.h"
#include "service/transport/peers/request_codec.h"

namespace quorum::transport {

template <typename Request, typename Response>
void VoterService::Serve(const ServedCall<Request, Response>& call) {
  absl::StatusOr<shard::LaneRequest> decoded = Decode(call.request, self_);
  if (!decoded.ok()) return call.Finish(RefusalOf(decoded.status(), self_));
  const shard::PeerIdentity& from = decoded->envelope.from;
  addresses_.Learn({from.key, from.incarnation.value_or(Incarnation(0)), decoded->sender_address});
  PostToLane(shards_, *std::move(decoded), self_, call.answer, [this, call](auto answer) {
    workers_->Run(std::get<shard::HeaderAnswer>(answer->body).entries.size(), [this, call, answer] {
      Encode(answer->responder, std::get<shard::HeaderAnswer>(answer->body), call.response);
      if constexpr (kGrants<Response>) {
        const std::optional<int64_t> time_ms = answer->wall_time_ms;
        if (time_ms.has_value()) call.response->set_wall_time_ms(*time_ms);
      }
      EncodeAddresses(LeaderAddresses(addresses_, *answer),
                      call.response->mutable_node_endpoints());
      call.Finish(grpc::Status::OK);
    });
  });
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

void VoterService::UpdateVoter(
    const ServedCall<v1::UpdateVoterRequest, v1::UpdateVoterResponse>& call) {
  const absl::StatusOr<shard::Envelope> envelope =
      DecodeLanelessEnvelope(call.request.envelope(), self_);
  if (!envelope.ok()) return call.Finish(RefusalOf(envelope.status(), self_));
  const std::string address = PeerAddressOf(call.request.endpoints());
  if (address.empty()) {
    return call.Fail(InvalidField("endpoints", "needs an address of 1 to 255 bytes"));
  }
  int entries = 0;
  const absl::Status named = DecodeEntries(call.request, [&entries](PartitionId, const auto&) {
    if (++entries <= kUpdatedPartitionsMax) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("a request has at most ", kUpdatedPartitionsMax, " entries"));
  });
  if (!named.ok()) return call.Finish(RefusalOf(named, self_));
  const shard::PeerIdentity& from = envelope->from;
  const bool meant = envelope->to.key == self_.self;
  if (meant) addresses_.Learn({from.key, *from.incarnation, address, call.request.version()});
  shard::PeerIdentity responder{self_.self, std::nullopt};
  if (const auto own = addresses_.Describe(self_.self)) responder.incarnation = own->incarnation;
  EncodeIdentity(responder, call.response->mutable_responder());
  AnswerUpdates(call, from.key, meant, shards_);
}

}  // namespace quorum::transport
