// The bootstrap list is only a list of addresses. An entry may be a node that is gone, a name that
// several nodes share, this node itself, or a node of a cluster with the same name but other
// founders. So an answer counts by the identity that it carries, not by the address that was asked.
// A refusal because of other founders is reported to `Founding`, which decides whether this node
// has a fault.

#include "service/transport/peers/discovery.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/cluster/key_message.h"
#include "service/rpc/call_error.h"
#include "service/transport/peers/discover_brokers.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {
namespace {

// After this time the next node is asked. The question stays open, because its handshake may be
// slow.
constexpr Duration kAnswerWait = std::chrono::milliseconds(1000);
// The limit for attempts to introduce this node to one address. Without it, a node that no longer
// exists would be asked endlessly, because it stays in the lists of the others.
constexpr int kIntroductionsMax = 40;
// The known addresses in one pass. Strangers can add any number of them, and must not keep the
// bootstrap nodes from being asked.
constexpr size_t kKnownPerPass = 8;
// After so many passes the pause has reached its maximum.
constexpr int kDoublings = 6;

void AddPeer(const std::optional<ReplicaKey>& key, std::vector<ReplicaKey>* peers) {
  if (!key.has_value() || std::count(peers->begin(), peers->end(), *key) > 0) return;
  peers->push_back(*key);
}

// The best address of each node, and then the older ones.
std::vector<std::string> BestFirst(const std::vector<KnownAddress>& known) {
  std::vector<std::string> best;
  std::vector<std::string> older;
  for (size_t i = 0; i < known.size(); ++i) {
    const bool is_best = i == 0 || known[i - 1].key.id != known[i].key.id;
    (is_best ? best : older).push_back(known[i].address);
  }
  best.insert(best.end(), older.begin(), older.end());
  return best;
}

}  // namespace

Discovered ReadDiscovered(const v1::DiscoverBrokersResponse& response, const std::string& asked) {
  Discovered found;
  for (const v1::DiscoverBrokersResponse::Topic& topic : response.topics()) {
    if (topic.topic_id() != kMetadataPartition.topic.value()) continue;
    for (const v1::DiscoverBrokersResponse::Partition& partition : topic.partitions()) {
      AddPeer(CheckedKey(partition.leader_id(), partition.leader_directory_id()), &found.peers);
    }
  }
  found.addresses = DecodeBrokers(response.known());
  const std::optional<ReplicaKey> key = LoadKey(response.responder());
  if (key.has_value()) found.addresses.push_back({*key, Incarnation(0), asked});
  if (!found.peers.empty()) return found;
  AddPeer(key, &found.peers);
  for (const KnownAddress& known : found.addresses) AddPeer(known.key, &found.peers);
  return found;
}

bool FindsItsWay(const shard::PartitionDescription& metadata) {
  return metadata.hears_leader && !metadata.voters.empty();
}

VoterSet FoundersIn(const VoterSet& first, Offset log_start) {
  return log_start == Offset(0) && first.plan_version() == Offset(0) ? first : VoterSet();
}

Discovery::Discovery(std::string cluster_id, KnownAddress self,
                     const std::vector<std::string>& bootstrap, uint64_t seed, Parts parts)
    : cluster_id_(std::move(cluster_id)),
      self_(std::move(self)),
      parts_(std::move(parts)),
      prng_(seed) {
  for (const std::string& address : bootstrap) {
    if (address != self_.address && unheard_.emplace(address, 0).second) {
      bootstrap_.push_back(address);
    }
  }
}

void Discovery::Observe(const shard::PartitionDescription& metadata) {
  parts_.founding.Learn(FoundersIn(metadata.first_voters, metadata.log_start));
  {
    MutexLock lock(&mutex_);
    // A quarantined replica learns of no later leader, so its knowledge does not count.
    const bool lost = metadata.quarantine.has_value() || !FindsItsWay(metadata);
    if (lost && !lost_) {
      passes_ = 0;
      pass_.clear();
      ask_at_ = MonoTime::min();
    }
    lost_ = lost;
    leader_ = lost ? std::nullopt : metadata.hint.leader;
  }
  parts_.wake();
}

v1::DiscoverBrokersRequest Discovery::MakeRequest() const {
  v1::DiscoverBrokersRequest request;
  request.mutable_envelope()->set_cluster_id(cluster_id_);
  EncodeIdentity({self_.key, self_.incarnation}, request.mutable_envelope()->mutable_from());
  const uint64_t founding = parts_.founding.id();
  if (founding != 0) request.mutable_envelope()->set_founding(founding);
  EncodeBroker(self_, request.mutable_self());
  for (const KnownAddress& known : parts_.addresses.List()) {
    if (known.key != self_.key) EncodeBroker(known, request.add_known());
  }
  v1::DiscoverBrokersRequest::Topic* topic = request.add_topics();
  topic->set_topic_id(kMetadataPartition.topic.value());
  topic->add_partitions(kMetadataPartition.index);
  return request;
}

std::optional<std::string> Discovery::NextOfPass() {
  if (pass_.empty()) {
    pass_.assign(bootstrap_.begin(), bootstrap_.end());
    const std::vector<std::string> known = BestFirst(parts_.addresses.ListOthers());
    for (size_t i = 0; i < std::min(known.size(), kKnownPerPass); ++i) {
      const std::string& address = known[next_known_++ % known.size()];
      if (std::find(pass_.begin(), pass_.end(), address) == pass_.end()) pass_.push_back(address);
    }
    if (pass_.empty()) return std::nullopt;
  }
  std::string address = std::move(pass_.front());
  pass_.pop_front();
  if (pass_.empty()) passes_ = std::min(passes_ + 1, kDoublings);
  return address;
}

// Each bootstrap node is asked after the start in any case. It learns this node's address, and this
// node learns whether other voters founded it.
std::optional<std::string> Discovery::NextIntroduction() {
  const auto least =
      std::min_element(unheard_.begin(), unheard_.end(),
                       [](const auto& a, const auto& b) { return a.second < b.second; });
  if (least == unheard_.end() || least->second >= kIntroductionsMax) return std::nullopt;
  passes_ = std::max(passes_, std::min(least->second, kDoublings));
  return least->first;
}

// A bootstrap node may belong to another cluster of the same name. So a follower believes only the
// leader whose log it holds, and the leader only the nodes that have registered in that log.
std::vector<ReplicaKey> Discovery::Witnesses(const ReplicaKey& leader) const {
  if (leader != self_.key) return {leader};
  std::vector<ReplicaKey> others = parts_.registered();
  others.erase(std::remove(others.begin(), others.end(), self_.key), others.end());
  return others;
}

std::optional<std::string> Discovery::Next() {
  if (lost_) return NextOfPass();
  // The other reasons get their turn too, because no witness may know the founders either.
  if (parts_.founding.id() == 0 && leader_.has_value() && prng_.Below(2) == 0) {
    const std::vector<ReplicaKey> witnesses = Witnesses(*leader_);
    if (!witnesses.empty()) {
      passes_ = std::min(passes_ + 1, kDoublings);
      return parts_.addresses.Choose(witnesses[prng_.Below(witnesses.size())]);
    }
  }
  if (parts_.addresses.TakeMiss()) return NextOfPass();
  return NextIntroduction();
}

MonoTime Discovery::Round() {
  std::optional<std::string> address;
  uint64_t question = 0;
  MonoTime next = kNever;
  {
    MutexLock lock(&mutex_);
    const MonoTime now = parts_.clock.Now();
    if (now < ask_at_) return ask_at_;
    // Calls to a dead node fail about once a second, which must not count as a new search.
    if (ask_at_ < now - 4 * kPauseMax) passes_ = 0;
    address = Next();
    if (!address.has_value()) return kNever;
    question = ++question_;
    next = ask_at_ = now + kAnswerWait + NextPause();
    const auto unheard = unheard_.find(*address);
    if (unheard != unheard_.end() && unheard->second < kIntroductionsMax) ++unheard->second;
  }
  // A new connection, because the name may lead to another machine by now.
  StartUnary<v1::DiscoverBrokersResponse>(
      calls_, ConnectPatiently(*address), MakeRequest(), kPatientConnectTime,
      [this, question, asked = *address](const grpc::Status& status,
                                         const v1::DiscoverBrokersResponse& response) {
        OnStatus(status, asked);
        if (status.ok()) OnAnswer(response, asked);
        EndQuestion(question);
      });
  return next;
}

Duration Discovery::NextPause() {
  const Duration pause = std::min(kPauseMin * (1 << passes_), kPauseMax);
  return prng_.Between(pause / 2, pause);
}

void Discovery::EndQuestion(uint64_t question) {
  {
    MutexLock lock(&mutex_);
    if (question == question_) ask_at_ = parts_.clock.Now() + NextPause();
  }
  parts_.wake();
}

void Discovery::OnStatus(const grpc::Status& status, const std::string& asked) {
  const google::rpc::Status details = RpcStatusOf(status);
  const bool refused = HasReason(details, v1::ERROR_REASON_INCONSISTENT_FOUNDING);
  if (refused)
    parts_.founding.OnRefused(status.error_message(), MetadataText(details, "voters").value_or(""));
  MutexLock lock(&mutex_);
  const auto unheard = unheard_.find(asked);
  if (unheard == unheard_.end()) return;
  if (status.ok() || refused) {
    unheard_.erase(unheard);
    return;
  }
  LOG_FIRST_N(WARNING, 10) << "the bootstrap node at " << asked
                           << " does not answer: " << status.error_message();
}

void Discovery::OnAnswer(const v1::DiscoverBrokersResponse& response, const std::string& asked) {
  const Discovered found = ReadDiscovered(response, asked);
  const v1::PeerIdentity& responder = response.responder();
  // The address may also lead to this node itself.
  if (NodeId(responder.node_id()) != self_.key.id) parts_.founding.OnServed();
  for (const KnownAddress& known : found.addresses) parts_.addresses.Learn(known);
  std::optional<ReplicaKey> leader;
  {
    MutexLock lock(&mutex_);
    leader = leader_;
  }
  if (leader.has_value()) {
    const std::vector<ReplicaKey> witnesses = Witnesses(*leader);
    const std::optional<ReplicaKey> key = LoadKey(responder);
    if (std::find(witnesses.begin(), witnesses.end(), key) != witnesses.end()) {
      parts_.founding.Learn(DecodeFounders(response.founders()));
    }
    return;
  }
  std::vector<ReplicaKey> peers;
  for (const ReplicaKey& peer : found.peers) {
    if (peer.id != self_.key.id) peers.push_back(peer);
  }
  if (!peers.empty()) parts_.introduce(std::move(peers));
}

}  // namespace quorum::transport
