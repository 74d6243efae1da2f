#include "tests/sim/world/sim_calls.h"

#include <algorithm>
#include <optional>

#include "quorum/v1/log.pb.h"
#include "tests/sim/world/sim_call.h"

namespace quorum::sim {

// A real channel learns late that its connection is lost, and needs time to make a new one.
bool SimChannel::IsReady() {
  const SimNetwork& network = calls_.network_;
  if (calls_.ListenerOf(to_) == 0 || network.Refuses(from_, to_))
    return calls_.prng_.Chance(50'000);
  if (network.IsCut(from_, to_) || network.IsCut(to_, from_)) return calls_.prng_.Chance(500'000);
  return !calls_.prng_.Chance(network.options().request_loss_ppm);
}

void SimChannel::Call(const std::string& path, absl::string_view /*principal*/,
                      const grpc::ByteBuffer& request, Duration timeout,
                      std::function<void(PeerAnswer)> done) {
  const auto call = std::make_shared<SimCall>(&calls_, shared_from_this(), path);
  const auto answer = std::make_shared<grpc::ByteBuffer>();
  const auto on_message = [call, answer](grpc::ByteBuffer message) {
    answer->Swap(&message);
    call->Read();
  };
  const auto on_end = [call, answer, done](const grpc::Status& status) {
    done({status, *answer, call->trailers()});
  };
  if (!call->Start({on_message, on_end})) return done({ShuttingDownStatus()});
  call->SetTimeout(timeout);
  call->Write(request);
  call->CloseWrites();
  call->Read();
}

std::shared_ptr<PeerStream> SimChannel::NewStream(const std::string& path,
                                                  absl::string_view /*principal*/) {
  return std::make_shared<SimCall>(&calls_, shared_from_this(), path);
}

void SimChannel::Stall(Duration length) {
  stalled_until_ = std::max(stalled_until_, calls_.queue_.now() + length);
}

void SimChannel::Reset() {
  calls_.Break([this](const SimChannel& channel) { return &channel == this; });
}

SimCalls::SimCalls(const SimOptions* options, EventQueue* queue, SimNetwork* network,
                   Tracer* tracer, Statistics* statistics)
    : options_(*options),
      queue_(*queue),
      network_(*network),
      tracer_(*tracer),
      statistics_(*statistics),
      prng_(Prng(options->seed).Fork("calls")),
      clients_(
          std::make_shared<SimScheduler>(queue, &clock_, &paused_until_, Duration::zero(), prng_)) {
  network_.WatchResets([this](NodeId from, NodeId to) {
    Break([=](const SimChannel& channel) { return channel.from() == from && channel.to() == to; });
  });
}

SimCalls::~SimCalls() {
  clients_->Stop();
  Drop(kOutside);
}

std::shared_ptr<SimChannel> SimCalls::Dial(NodeId node) {
  return std::make_shared<SimChannel>(this, clients_.get(), kOutside, node, "");
}

std::shared_ptr<SimChannel> SimCalls::Connect(NodeId from, SimScheduler* scheduler,
                                              const AddressBook& addresses, NodeId to) {
  if (!options_.network.addresses)
    return std::make_shared<SimChannel>(this, scheduler, from, to, "");
  const std::optional<std::string> address = addresses.Find(to);
  if (!address.has_value()) return nullptr;
  return std::make_shared<SimChannel>(this, scheduler, from, network_.NodeAt(*address), *address);
}

void SimCalls::OnStarted(NodeId node, std::function<CallListener&()> listener) {
  processes_[node] = Process{++last_id_, std::move(listener)};
}

void SimCalls::OnStopping(NodeId node) {
  for (const auto& call : CallsAt(node)) call->StopServer();
}

void SimCalls::OnEnded(NodeId node, bool power_cut) {
  processes_.erase(node);
  for (const auto& call : CallsAt(node)) call->OnServerEnded(power_cut);
  for (const auto& call : CallsFrom(node)) call->OnCallerEnded(power_cut);
}

void SimCalls::Drop(NodeId node) {
  for (const auto& call : CallsAt(node)) call->DropServer();
  for (const auto& call : CallsFrom(node)) call->DropCaller();
}

std::vector<std::shared_ptr<SimCall>> SimCalls::Select(
    const Calls& calls, const std::function<bool(const SimChannel&)>& wanted) {
  std::vector<std::shared_ptr<SimCall>> selected;
  for (const auto& [id, call] : calls) {
    if (wanted(call->channel())) selected.push_back(call);
  }
  return selected;
}

std::vector<std::shared_ptr<SimCall>> SimCalls::CallsFrom(NodeId node) const {
  return Select(calling_, [node](const SimChannel& channel) { return channel.from() == node; });
}

std::vector<std::shared_ptr<SimCall>> SimCalls::CallsAt(NodeId node) const {
  return Select(served_, [node](const SimChannel& channel) { return channel.to() == node; });
}

void SimCalls::Break(const std::function<bool(const SimChannel&)>& wanted) {
  for (const auto& call : Select(calling_, wanted)) call->Break();
  for (const auto& call : Select(served_, wanted)) call->Break();
}

uint64_t SimCalls::ListenerOf(NodeId node) const {
  const auto found = processes_.find(node);
  return found == processes_.end() ? 0 : found->second.id;
}

Duration SimCalls::OnOpened(const SimChannel& channel, const std::string& path) {
  if (channel.from() != kOutside && path == PathOf<v1::AppendBatchRequest>()) {
    statistics_.Add(Counter::kAppendsForwarded);
  }
  return delay_ ? delay_(channel.from(), channel.to(), path) : Duration::zero();
}

bool SimCalls::IsBlocked(const SimChannel& channel, bool up) const {
  if (queue_.now() < channel.stalled_until()) return true;
  return up ? network_.IsCut(channel.from(), channel.to())
            : network_.IsCut(channel.to(), channel.from());
}

SimCalls::Transit SimCalls::DrawTransit(const SimChannel& channel, bool up) {
  const NetworkOptions& network = network_.options();
  Transit transit{prng_.Between(network.delay_min, network.delay_max)};
  if (channel.from() == kOutside) return transit;
  // A unary call has five frames, where a request of a shard has two messages.
  if (prng_.Chance(network.slow_ppm / 2)) {
    transit.delay = prng_.Between(network.delay_min, network.slow_max);
  }
  if (prng_.Chance((up ? network.request_loss_ppm : network.answer_loss_ppm) / 2)) {
    transit.delay += prng_.Between(Duration::zero(), options_.raft.election_timeout / 2);
    transit.breaks = true;
  }
  return transit;
}

// A write must be acknowledged while a ReadIndex travels back, or a reader that joins it is right.
Duration SimCalls::DrawAnswerDelay(const SimChannel& channel, const std::string& path) {
  const bool is_late = options_.keys.users > 0 && channel.from() != kOutside &&
                       path == PathOf<v1::ListOffsetsRequest>() && prng_.Chance(250'000);
  if (!is_late) return Duration::zero();
  return prng_.Between(Duration::zero(), 6 * options_.network.delay_max + options_.disk.sync_max);
}

Duration SimCalls::DrawKeepalive() {
  return prng_.Between(options_.raft.fetch_timeout, 4 * options_.raft.fetch_timeout);
}

}  // namespace quorum::sim
