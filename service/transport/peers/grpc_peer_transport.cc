#include "service/transport/peers/grpc_peer_transport.h"

#include <grpcpp/support/byte_buffer.h>

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "absl/status/statusor.h"
#include "base/overloaded.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"
#include "service/transport/peers/answer_codec.h"
#include "service/transport/peers/discover_brokers.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/peers/fetch_answer_codec.h"
#include "service/transport/peers/refusal_probe.h"
#include "service/transport/peers/request_codec.h"

namespace quorum::transport {
namespace {

ChannelUse UseOf(const shard::LaneRequestBody& body) {
  if (std::holds_alternative<shard::FetchBatch>(body)) return ChannelUse::kFetch;
  if (std::holds_alternative<shard::SnapshotBatch>(body)) return ChannelUse::kSnapshot;
  return ChannelUse::kControl;
}

// An error that the peer itself has sent has details with a reason. UNAVAILABLE without details
// comes from gRPC, because the connection broke.
raft::PeerFailure FailureOf(const grpc::Status& status) {
  const bool broke = status.error_code() == grpc::StatusCode::UNAVAILABLE;
  return broke && status.error_details().empty() ? raft::PeerFailure::kConnectionBroke
                                                 : raft::PeerFailure::kUnknown;
}

// A copy of a directory may announce a higher start than the original, and so get its messages.
bool IsFenced(KnownStarts* starts, const shard::PeerIdentity& peer) {
  if (starts == nullptr || !peer.incarnation.has_value()) return false;
  return starts->Hear(peer.key.directory, StartId{*peer.incarnation, peer.nonce}, peer.past,
                      peer.write) == KnownStarts::Verdict::kFenced;
}

}  // namespace

template <typename Response>
shard::PeerResult GrpcPeerTransport::ResultOf(const Asked& asked, const grpc::Status& status,
                                              const Response& response) const {
  if (asked.route != nullptr) {
    channels_.OnDone(asked.key.id, *asked.route, status, asked.answers_before);
  }
  if (!status.ok()) {
    const google::rpc::Status details = RpcStatusOf(status);
    if (founding_ != nullptr && HasReason(details, v1::ERROR_REASON_INCONSISTENT_FOUNDING)) {
      founding_->OnRefused(status.error_message());
    }
    if (!HasReason(details, v1::ERROR_REASON_FENCED_INCARNATION)) return FailureOf(status);
    return shard::LaneResponse{{}, shard::RefusedRequest{shard::EnvelopeError::kFencedStart}};
  }
  absl::StatusOr<shard::LaneResponse> answer;
  if constexpr (std::is_same_v<Response, grpc::ByteBuffer>) {
    answer = DecodeFetchAnswer(response);
  } else {
    answer = Decode(response);
  }
  if (!answer.ok()) return raft::PeerFailure::kUnknown;
  Note(asked.key, *asked.route, asked.answers_before, *answer);
  return *std::move(answer);
}

template <typename Request>
Request GrpcPeerTransport::Signed(Request request) const {
  const uint64_t founding = founding_ == nullptr ? 0 : founding_->id();
  if (founding != 0) request.mutable_envelope()->set_founding(founding);
  return request;
}

void GrpcPeerTransport::Note(const ReplicaKey& asked, const PeerRoute& route,
                             uint64_t answers_before, const shard::LaneResponse& answer) const {
  if (answer.responder.key.id != asked.id) {
    channels_.OnMisrouted(asked.id, route, answers_before);
    return;
  }
  if (answer.responder.key != asked || IsFenced(self_.starts, answer.responder)) {
    channels_.addresses().Misled(asked, route.address, answers_before);
    return;
  }
  channels_.addresses().Answered(asked, route.address);
  for (const KnownAddress& known : answer.addresses) channels_.addresses().Learn(known);
}

void GrpcPeerTransport::Fetch(const Asked& asked, const grpc::ByteBuffer& request, bool standing,
                              Duration timeout, shard::PeerDone done) {
  const bool is_retry = asked.route != nullptr && asked.route->failures > 0;
  auto then = [this, asked, is_retry, done = std::move(done)](const grpc::Status& status,
                                                              const grpc::ByteBuffer& answer,
                                                              const std::string& peer) {
    Explain(asked.key.id, peer, is_retry, ResultOf(asked, status, answer), done);
  };
  if (asked.route == nullptr) return then(NoAddressStatus(), {}, "");
  asked.route->fetches.Call(calls_, request, timeout, std::move(then),
                            standing ? &FetchAnswerHasMore : nullptr);
}

void GrpcPeerTransport::Explain(NodeId node, const std::string& peer, bool is_retry,
                                shard::PeerResult result, const shard::PeerDone& done) {
  const bool answered = result.response.has_value();
  if (answered ? result.response->responder.key.id != node
               : result.failure != raft::PeerFailure::kConnectionBroke) {
    return done(std::move(result));
  }
  if (!answered && !IsIpPeer(peer)) return ExplainRefusal(node, raft::PeerFailure::kUnknown, done);
  // An answer counts too, because the process may end while no Fetch is on its way.
  {
    MutexLock lock(&mutex_);
    fetched_at_[node] = peer;
  }
  // gRPC may have sent the retry on the connection that was closing, and so made no new one.
  if (!answered && is_retry) return ExplainRefusal(node, result.failure, done);
  done(std::move(result));
}

void GrpcPeerTransport::ExplainRefusal(NodeId node, raft::PeerFailure otherwise,
                                       const shard::PeerDone& done) {
  std::string peer;
  {
    MutexLock lock(&mutex_);
    const auto found = fetched_at_.find(node);
    if (found != fetched_at_.end()) peer = found->second;
  }
  // Represents the probe among the outstanding calls, so that Shutdown waits for it.
  const std::shared_ptr<void> probe = calls_.Add([] {});
  if (probe == nullptr) return done(otherwise);
  ProbeRefusal(peer, [probe, otherwise, done](bool refused) {
    done(refused ? raft::PeerFailure::kRefused : otherwise);
  });
}

void GrpcPeerTransport::DialBack(const ReplicaKey& voter, Duration timeout,
                                 std::function<void(bool)> done) {
  const shard::PeerIdentity from{self_.address.key, self_.address.incarnation};
  v1::DiscoverBrokersRequest request;
  EncodeEnvelope(shard::Envelope{self_.cluster_id, from, {voter, std::nullopt}, Lane(0)},
                 request.mutable_envelope());
  EncodeBroker(self_.address, request.mutable_self());
  request.set_dial_back(true);
  dial_backs_.Ask(voter, Signed(std::move(request)), timeout, std::move(done));
}

void GrpcPeerTransport::Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) {
  const shard::Envelope& envelope = request.envelope;
  const ReplicaKey& to = envelope.to.key;
  const Asked asked{to, channels_.Find(to, UseOf(request.body)),
                    channels_.addresses().Answers(to.id)};
  const auto own_address = [&] {
    return channels_.addresses().Find(envelope.from.key.id).value_or("");
  };
  // `response` only names the type of the answer.
  const auto send = [&](auto message, const auto& response) {
    using Response = std::decay_t<decltype(response)>;
    StartUnary<Response>(
        calls_, ChannelOf(asked.route), Signed(std::move(message)), timeout,
        [this, asked, done = std::move(done)](const grpc::Status& status, const Response& answer) {
          done(ResultOf(asked, status, answer));
        });
  };
  std::visit(
      Overloaded{
          [&](const shard::VoteBatch& batch) {
            send(EncodeVote(envelope, batch), v1::VoteResponse());
          },
          [&](const shard::StartQuestion&) {
            send(EncodeStartQuestion(envelope), v1::VoteResponse());
          },
          [&](const shard::BeginBatch& batch) {
            send(EncodeBegin(envelope, batch, own_address()), v1::BeginQuorumEpochResponse());
          },
          [&](const shard::EndBatch& batch) {
            send(EncodeEnd(envelope, batch, own_address()), v1::EndQuorumEpochResponse());
          },
          [&](const shard::FetchBatch& batch) {
            Fetch(asked, Serialized(Signed(EncodeFetch(envelope, batch))),
                  batch.session.has_value() && batch.session->standing, timeout, std::move(done));
          },
          [&](const shard::SnapshotBatch& batch) {
            send(EncodeFetchSnapshot(envelope, batch), v1::FetchSnapshotResponse());
          },
      },
      request.body);
}

}  // namespace quorum::transport
