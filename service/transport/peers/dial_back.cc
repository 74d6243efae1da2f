#include "service/transport/peers/dial_back.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/call_error.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

bool IsFrom(const v1::PeerIdentity& responder, const ReplicaKey& key) {
  const auto identity = DecodeIdentity(responder);
  return identity.ok() && identity->key == key;
}

// Why the answer does not prove that the process is at its address; empty if it does. The text
// tells nothing about other programs, so that the call is of no use for scanning a network.
std::string FindFault(const KnownAddress& claimed, const grpc::Status& status,
                      const v1::MetadataResponse& answer) {
  if (!status.ok()) return absl::StrCat("no node of the cluster answers at ", claimed.address);
  if (!IsFrom(answer.responder(), claimed.key) ||
      Incarnation(answer.responder().incarnation()) != claimed.incarnation) {
    return absl::StrCat("another process answers at ", claimed.address);
  }
  return "";
}

}  // namespace

void DialBackClient::Ask(const ReplicaKey& voter, v1::DiscoverBrokersRequest request,
                         Duration timeout, std::function<void(bool)> done) {
  {
    MutexLock lock(&mutex_);
    waiting_[voter].push_back(std::move(done));
    if (waiting_[voter].size() > 1) return;
  }
  const std::shared_ptr<PeerRoute> route = channels_.Find(voter, ChannelUse::kControl);
  const uint64_t answers = channels_.addresses().Answers(voter.id);
  StartUnary<v1::DiscoverBrokersResponse>(
      calls_, ChannelOf(route), std::move(request), timeout,
      [this, voter, route, answers](const grpc::Status& status,
                                    const v1::DiscoverBrokersResponse& response) {
        if (route != nullptr) channels_.OnDone(voter.id, *route, status, answers);
        const bool answered = status.ok() && IsFrom(response.responder(), voter);
        if (status.ok() && !answered) channels_.addresses().Misled(voter, route->address, answers);
        if (answered && !response.dialed_back()) {
          LOG_FIRST_N(WARNING, 10)
              << "node " << voter.id << " cannot reach this node: " << response.dial_back_failure()
              << ". Check --advertised-address and the firewall";
        }
        Finish(voter, answered && response.dialed_back());
      });
}

void DialBackClient::Finish(const ReplicaKey& voter, bool reached) {
  std::vector<std::function<void(bool)>> waiting;
  {
    MutexLock lock(&mutex_);
    waiting = std::move(waiting_.extract(voter).mapped());
  }
  for (const std::function<void(bool)>& done : waiting) done(reached);
}

void DialBackServer::Answer(
    const ServedCall<v1::DiscoverBrokersRequest, v1::DiscoverBrokersResponse>& call,
    const shard::PeerIdentity& from) {
  const v1::DiscoverBrokersRequest& request = call.request;
  const KnownAddress claimed{from.key, from.incarnation.value_or(Incarnation(0)),
                             PeerAddressOf(request.self().endpoints()), request.self().version()};
  if (claimed.address.empty() || !request.known().empty() || !request.topics().empty()) {
    return call.Fail(
        InvalidField("dial_back", "needs an address in self, and neither known nor topics"));
  }
  if (!Begin(claimed.key))
    return call.Fail(
        Throttled(ThrottleCause::kPeerRequests, "too many addresses are being tested"));
  v1::MetadataRequest question;
  question.mutable_envelope()->set_cluster_id(cluster_id_);
  // With the scheme, the address cannot name a local socket or a list of hosts.
  const FreshChannels::Dial dial =
      dials_.Take(absl::StrCat("dns:///", claimed.address), claimed.key.id);
  StartUnary<v1::MetadataResponse>(
      calls_, dial.channel, std::move(question), kTimeout,
      [this, claimed, call, dial](const grpc::Status& status, const v1::MetadataResponse& answer) {
        dials_.OnDone(dial, status);
        call.response->set_dial_back_failure(FindFault(claimed, status, answer));
        call.response->set_dialed_back(call.response->dial_back_failure().empty());
        if (call.response->dialed_back()) addresses_.Learn(claimed);
        End(claimed.key);
        call.Finish(grpc::Status::OK);
      });
}

bool DialBackServer::Begin(const ReplicaKey& key) {
  MutexLock lock(&mutex_);
  return testing_.size() < kTestsMax && testing_.insert(key).second;
}

void DialBackServer::End(const ReplicaKey& key) {
  MutexLock lock(&mutex_);
  testing_.erase(key);
}

}  // namespace quorum::transport
