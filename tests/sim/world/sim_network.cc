#include "tests/sim/world/sim_network.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/transport/peers/leader_addresses.h"

namespace quorum::sim {
namespace {

// Numbers the methods that carry requests. A StartQuestion travels in a Vote, which has number 0.
size_t MethodOf(const shard::LaneRequestBody& body) {
  return std::holds_alternative<shard::StartQuestion>(body) ? 0 : body.index();
}

template <typename Answer>
bool KeepsCallOpen(const Answer& answer) {
  const auto* response = std::get_if<shard::LaneResponse>(&answer);
  return response != nullptr && shard::HasMore(*response);
}

}  // namespace

SimNetwork::SimNetwork(EventQueue* queue, const NetworkOptions& options, Prng prng, Prng lies,
                       Tracer* tracer, Statistics* statistics, NetworkObserver* observer)
    : queue_(*queue),
      options_(options),
      prng_(prng),
      lies_(lies),
      connections_(prng.Fork("connections")),
      tracer_(*tracer),
      statistics_(*statistics),
      observer_(*observer) {}

void SimNetwork::Listen(NodeId node, const std::string& address) {
  for (auto it = listeners_.begin(); it != listeners_.end();) {
    it = it->second == node ? listeners_.erase(it) : std::next(it);
  }
  listeners_[address] = node;
}

bool SimNetwork::IsCut(NodeId from, NodeId to) const {
  const auto found = cuts_.find({from, to});
  return found != cuts_.end() && found->second > 0;
}

bool SimNetwork::Refuses(NodeId from, NodeId to) const {
  const auto refused = refused_until_.find({from, to});
  return refused != refused_until_.end() && queue_.now() < refused->second;
}

void SimNetwork::Mend(NodeId from, NodeId to) {
  const auto found = cuts_.find({from, to});
  if (found != cuts_.end() && --found->second == 0) cuts_.erase(found);
}

void SimNetwork::Heal() {
  cuts_.clear();
  options_.slow_ppm = 0;
  options_.request_loss_ppm = 0;
  options_.answer_loss_ppm = 0;
  options_.duplicate_ppm = 0;
  options_.garble_ppm = 0;
  options_.misroute_ppm = 0;
  options_.reset_every = Duration::zero();
  options_.bytes_per_second = 0;
  line_free_at_.clear();
  refused_until_.clear();
}

bool SimNetwork::Route(Message* message) {
  if (options_.addresses && message->from != kOutside) {
    AddressBook* book = hosts_.at(message->from)->Addresses();
    const std::optional<std::string> address =
        book == nullptr ? std::nullopt : book->Choose(message->to);
    if (!address.has_value()) return false;
    message->address = *address;
    message->answers_before = book->Answers(message->to.id);
  }
  const bool lane = std::holds_alternative<shard::LaneRequest>(message->request);
  if (lane && options_.misroute_ppm > 0 && lies_.Chance(options_.misroute_ppm)) {
    auto chosen = hosts_.begin();
    std::advance(chosen, static_cast<int64_t>(lies_.Below(hosts_.size())));
    message->detour = chosen->first;
    if (chosen->first != message->to.id) statistics_.Add(Counter::kMisroutedRequests);
  }
  return true;
}

NodeId SimNetwork::DestinationOf(const Message& message) const {
  if (message.detour.has_value()) return *message.detour;
  return message.address.empty() ? message.to.id : NodeAt(message.address);
}

NodeId SimNetwork::NodeAt(const std::string& address) const {
  const auto found = listeners_.find(address);
  return found == listeners_.end() ? NodeId(0) : found->second;
}

// Does the same as GrpcPeerTransport.
void SimNetwork::NoteRoute(const Message& message, const std::optional<Answer>& answer) {
  if (message.address.empty()) return;
  AddressBook* book = hosts_.at(message.from)->Addresses();
  if (book == nullptr) return;
  const auto* response = answer.has_value() ? std::get_if<shard::LaneResponse>(&*answer) : nullptr;
  if (!answer.has_value() || (response != nullptr && response->responder.key.id != message.to.id)) {
    book->Failed(message.to.id, message.address, message.answers_before);
    return;
  }
  if (response != nullptr && response->responder.key != message.to) {
    book->Misled(message.to, message.address, message.answers_before);
    return;
  }
  book->Answered(message.to, message.address);
  if (response == nullptr) return;
  for (const KnownAddress& known : response->addresses) book->Learn(known);
}

// Does the same as VoterService.
void SimNetwork::NoteSender(NetworkHost& host, const shard::LaneRequest& request) const {
  if (host.Addresses() == nullptr || request.sender_address.empty()) return;
  const shard::PeerIdentity& from = request.envelope.from;
  host.Addresses()->Learn(
      {from.key, from.incarnation.value_or(Incarnation(0)), request.sender_address});
}

Duration SimNetwork::DrawDelay() {
  const bool slow = options_.slow_ppm > 0 && prng_.Chance(options_.slow_ppm);
  return prng_.Between(options_.delay_min, slow ? options_.slow_max : options_.delay_max);
}

Duration SimNetwork::Carry(NodeId to, const Answer& answer) {
  const auto* response = std::get_if<shard::LaneResponse>(&answer);
  if (response == nullptr) return Duration::zero();
  const auto* fetched = std::get_if<shard::FetchAnswer>(&response->body);
  if (fetched != nullptr && fetched->piece.has_value()) statistics_.Add(Counter::kBatchPieces);
  if (options_.bytes_per_second == 0) return Duration::zero();
  WorldTime& free_at = line_free_at_.try_emplace(to, queue_.now()).first->second;
  free_at =
      std::max(free_at, queue_.now()) + Duration(std::chrono::seconds(1)) *
                                            static_cast<int64_t>(shard::BytesOnLink(*response)) /
                                            static_cast<int64_t>(options_.bytes_per_second);
  return free_at - queue_.now();
}

void SimNetwork::Call(NodeId from, shard::LaneRequest request, Duration timeout,
                      shard::PeerDone done) {
  observer_.OnRequestLeaves(request);
  const ReplicaKey to = request.envelope.to.key;
  const bool announces = std::holds_alternative<shard::BeginBatch>(request.body) ||
                         std::holds_alternative<shard::EndBatch>(request.body);
  if (options_.addresses && announces) {
    request.sender_address = hosts_.at(from)->Addresses()->Find(from).value_or("");
  }
  Send(Message{0, from, to, std::move(request)}, timeout,
       [done = std::move(done)](Outcome outcome) {
         if (!outcome.answer.has_value()) return done(outcome.failure);
         done(std::get<shard::LaneResponse>(*std::move(outcome.answer)));
       });
}

void SimNetwork::CallController(NodeId from, const ReplicaKey& to,
                                const controller::NodeRequest& request, Duration timeout,
                                RegistrationDone done) {
  Send(Message{0, from, to, Registration{to, request, timeout}}, timeout,
       [done = std::move(done)](Outcome outcome) {
         if (!outcome.answer.has_value()) return done(std::nullopt);
         done(std::get<controller::ControllerResult>(*std::move(outcome.answer)));
       });
}

void SimNetwork::ConfirmCatalog(NodeId from, const ReplicaKey& to, Duration timeout,
                                std::function<void(std::optional<Offset>)> done) {
  Send(Message{0, from, to, Confirmation{to, timeout}}, timeout,
       [done = std::move(done)](const Outcome& outcome) {
         if (!outcome.answer.has_value()) return done(std::nullopt);
         done(std::get<std::optional<Offset>>(*outcome.answer));
       });
}

void SimNetwork::Report(NodeId from, const ReplicaKey& to, const controller::NodeReport& report,
                        Duration timeout) {
  Send(Message{0, from, to, Reporting{to, report}}, timeout, [](const Outcome&) {});
}

void SimNetwork::DialBack(NodeId from, const ReplicaKey& to, Duration timeout,
                          std::function<void(bool)> done) {
  Send(Message{0, from, to, Dialing{to}}, timeout,
       [done = std::move(done)](const Outcome& outcome) {
         done(outcome.answer.has_value() && std::get<bool>(*outcome.answer));
       });
}

void SimNetwork::Send(Message message, Duration timeout, std::function<void(Outcome)> done) {
  const uint64_t call = ++last_call_;
  message.call = call;
  tracer_.Mix(call);
  const auto* batch = std::get_if<shard::LaneRequest>(&message.request);
  tracer_.Mix(static_cast<uint64_t>(message.to.id.value()) << 8 |
              (batch != nullptr ? MethodOf(batch->body) : 0xff));
  const bool routed = Route(&message);
  const auto shared = std::make_shared<const Message>(std::move(message));
  waiting_.emplace(call, Waiting{shared->from, shared, std::move(done)});
  if (!routed) {
    queue_.After(Duration::zero(), [this, call] { Complete(call, Outcome{}); });
    return;
  }
  // Only the first completion of a call counts. So this one matters only if there is no answer in
  // time.
  queue_.After(timeout, [this, call] { Complete(call, Outcome{}); });
  if (Refuses(shared->from, DestinationOf(*shared))) {
    return Refuse(call, connections_.Between(options_.delay_min, options_.delay_max));
  }
  if (IsCut(shared->from, DestinationOf(*shared)) || prng_.Chance(options_.request_loss_ppm)) {
    statistics_.Add(Counter::kRequestsLost);
    return;
  }
  int copies = 1;
  if (prng_.Chance(options_.duplicate_ppm)) {
    statistics_.Add(Counter::kDuplicates);
    copies = 2;
  }
  for (int copy = 0; copy < copies; ++copy) {
    queue_.After(DrawDelay(), [this, shared] { Deliver(shared); });
  }
}

void SimNetwork::Deliver(const MessagePointer& message) {
  const auto host = hosts_.find(DestinationOf(*message));
  const bool taken =
      host != hosts_.end() &&
      std::visit([&](const auto& request) { return DeliverTo(*host->second, message, request); },
                 message->request);
  if (taken) return;
  // No process runs there. Its machine may refuse the connection; otherwise the call times out.
  if (prng_.Chance(options_.refuse_ppm)) Refuse(message->call, DrawDelay());
}

void SimNetwork::Refuse(uint64_t call, Duration delay) {
  statistics_.Add(Counter::kConnectionsRefused);
  queue_.After(delay, [this, call] {
    Complete(call, Outcome{std::nullopt, raft::PeerFailure::kRefused});
  });
}

bool SimNetwork::DeliverTo(NetworkHost& host, const MessagePointer& message,
                           const shard::LaneRequest& request) {
  shard::ShardApi* shard = host.ShardOf(request.envelope.lane);
  if (shard == nullptr) return false;
  tracer_.Mix(message->call);
  if (options_.addresses) NoteSender(host, request);
  const auto watch = host.Watch(request);
  const bool taken =
      shard->Post(request, [this, message, &host, watch](shard::LaneResponse response) {
        if (watch) watch(response);
        if (options_.addresses && host.Addresses() != nullptr) {
          response.addresses = transport::LeaderAddresses(*host.Addresses(), response);
        }
        observer_.OnAnswerLeaves(std::get<shard::LaneRequest>(message->request), response);
        if (auto* fetched = std::get_if<shard::FetchAnswer>(&response.body)) {
          for (shard::FetchAnswerEntry& entry : fetched->entries) Garble(&entry);
        }
        Return(message, std::move(response));
      });
  if (taken) return true;
  shard::LaneResponse refused;
  refused.body = shard::RefusedRequest{shard::EnvelopeError::kThrottled};
  refused.responder.key = request.envelope.to.key;
  queue_.After(DrawDelay(),
               [this, call = message->call, refused] { Complete(call, Outcome{Answer(refused)}); });
  return true;
}

bool SimNetwork::DeliverTo(NetworkHost& host, const MessagePointer& message,
                           const Registration& registration) {
  controller::ControllerApi* api = host.ControllerOf(registration.to);
  if (api == nullptr) return false;
  tracer_.Mix(message->call);
  controller::NodeRequest arrived = registration.request;
  controller::DeadlineOf(arrived) = host.HostClock().Now() + registration.timeout;
  api->ServeNode(std::move(arrived), [this, message](controller::ControllerResult result) {
    Return(message, std::move(result));
  });
  return true;
}

bool SimNetwork::DeliverTo(NetworkHost& host, const MessagePointer& message,
                           const Confirmation& confirmation) {
  if (host.ControllerOf(confirmation.to) == nullptr) return false;
  tracer_.Mix(message->call);
  host.ProveCatalog(confirmation.timeout,
                    [this, message](std::optional<Offset> end) { Return(message, end); });
  return true;
}

bool SimNetwork::DeliverTo(NetworkHost& host, const MessagePointer& message,
                           const Reporting& reporting) {
  controller::ControllerApi* api = host.ControllerOf(reporting.to);
  if (api == nullptr) return false;
  tracer_.Mix(message->call);
  api->TakeReport(reporting.report);
  Return(message, true);
  return true;
}

bool SimNetwork::DeliverTo(NetworkHost& host, const MessagePointer& message,
                           const Dialing& dialing) {
  if (host.Introduction() != dialing.to) return false;
  tracer_.Mix(message->call);
  const bool lost = IsCut(message->from, dialing.to.id) || prng_.Chance(options_.request_loss_ppm);
  Return(message, !lost && !Refuses(dialing.to.id, message->from));
  return true;
}

void SimNetwork::Garble(shard::FetchAnswerEntry* entry) {
  if (options_.garble_ppm == 0 || !lies_.Chance(options_.garble_ppm)) return;
  std::vector<RecordBatch>& batches = entry->batches;
  if (const auto point = std::exchange(entry->diverging, std::nullopt)) {
    // The leader would send this watermark to a follower whose log ends at that point.
    entry->span = raft::FetchSpan{*point, point->offset};
  } else if (entry->span.has_value() && !batches.empty()) {
    batches.erase(batches.begin() + static_cast<ptrdiff_t>(lies_.Below(batches.size())),
                  batches.end());
    entry->damaged = true;
  }
}

void SimNetwork::Return(const MessagePointer& message, Answer answer) {
  Waiting ended;
  const auto found = waiting_.find(message->call);
  Waiting& waiting = found == waiting_.end() ? ended : found->second;
  if (waiting.stream_lost || IsCut(DestinationOf(*message), message->from) ||
      prng_.Chance(options_.answer_loss_ppm)) {
    waiting.stream_lost = waiting.stream_lost || KeepsCallOpen(answer);
    statistics_.Add(Counter::kAnswersLost);
    return;
  }
  const Duration delay =
      std::max(DrawDelay() + Carry(message->from, answer), waiting.last_arrival - queue_.now());
  if (KeepsCallOpen(answer)) waiting.last_arrival = queue_.now() + delay;
  queue_.After(delay, [this, call = message->call, answer = std::move(answer)] {
    Complete(call, Outcome{answer});
  });
}

void SimNetwork::Complete(uint64_t call, Outcome outcome) {
  const auto found = waiting_.find(call);
  if (found == waiting_.end()) return;
  const bool more = outcome.answer.has_value() && KeepsCallOpen(*outcome.answer);
  const auto done = more ? found->second.done : std::move(found->second.done);
  if (options_.addresses) NoteRoute(*found->second.message, outcome.answer);
  if (!more) waiting_.erase(found);
  tracer_.Mix(call << 1 | (outcome.answer.has_value() ? 1 : 0));
  done(std::move(outcome));
}

std::optional<ReplicaKey> SimNetwork::Discover(NodeId from) {
  auto chosen = hosts_.begin();
  std::advance(chosen, static_cast<int64_t>(prng_.Below(hosts_.size())));
  const NodeId to = chosen->first;
  if (to == from || IsCut(from, to) || IsCut(to, from)) return std::nullopt;
  AddressBook* own = hosts_.at(from)->Addresses();
  AddressBook* other = chosen->second->Addresses();
  if (options_.addresses && own != nullptr && other != nullptr) {
    // Both nodes exchange their addresses, as the call DiscoverBrokers does.
    for (const KnownAddress& known : own->List()) other->Learn(known);
    for (const KnownAddress& known : other->List()) own->Learn(known);
  }
  return chosen->second->Introduction();
}

void SimNetwork::EndCallsOf(NodeId node, bool power_cut) {
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    it = it->second.from == node ? waiting_.erase(it) : std::next(it);
  }
  if (power_cut) return;
  for (const auto& [other, host] : hosts_) {
    if (other != node && !IsCut(node, other)) Break(other, node);
  }
}

void SimNetwork::Break(NodeId from, NodeId to) {
  const Duration delay = connections_.Between(options_.delay_min, options_.delay_max);
  for (const auto& [call, waiting] : waiting_) {
    if (waiting.from != from || DestinationOf(*waiting.message) != to) continue;
    statistics_.Add(Counter::kConnectionsBroken);
    queue_.After(delay, [this, call = call] {
      Complete(call, Outcome{std::nullopt, raft::PeerFailure::kConnectionBroke});
    });
  }
}

void SimNetwork::StartResets() {
  if (options_.reset_every == Duration::zero()) return;
  queue_.After(connections_.Between(Duration::zero(), 2 * options_.reset_every), [this] {
    // Heal was called in the meantime.
    if (options_.reset_every == Duration::zero()) return;
    ResetOne();
    StartResets();
  });
}

void SimNetwork::ResetOne() {
  const auto any = [this] {
    return std::next(hosts_.begin(), static_cast<int64_t>(connections_.Below(hosts_.size())))
        ->first;
  };
  const NodeId from = any();
  const NodeId to = any();
  if (from == to) return;
  tracer_.Note(from, absl::StrCat("its connection to node ", to.value(), " breaks"));
  Break(from, to);
  if (on_reset_) on_reset_(from, to);
  if (!connections_.Chance(500'000)) return;
  refused_until_[{from, to}] =
      queue_.now() + connections_.Between(Duration::zero(), options_.refused_max);
}

}  // namespace quorum::sim
