#include "tests/sim/clients/consume_worker.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"

namespace quorum::sim {

ConsumeWorker::ConsumeWorker(World* world, ConsumerOracle* oracle, size_t nodes, std::string member,
                             Prng prng)
    : world_(*world), oracle_(*oracle), nodes_(nodes), prng_(prng) {
  first_.set_topic(kInputTopic);
  first_.set_group(kGroupTopic);
  first_.set_member(std::move(member));
  first_.set_max_records(static_cast<uint32_t>(prng_.Below(4)));
  if (!is_plain_) first_.set_window(static_cast<uint32_t>(prng_.Between(1, 8)));
  if (!is_plain_ && prng_.Chance(400'000)) {
    EncodeDuration(prng_.Between(timeout_ / 20, timeout_), first_.mutable_store_interval());
  }
  world_.queue.After(Duration::zero(), [this] { Tick(); });
}

void ConsumeWorker::Exit(bool noticed) {
  world_.tracer.Note(NodeId(0), first_.member() + " ends");
  alive_ = false;
  if (noticed && stream_ != nullptr) stream_->Cancel();
  // A keepalive finds it.
  if (!noticed && channel_ != nullptr) {
    world_.queue.After(3 * timeout_, [channel = channel_] { channel->Reset(); });
  }
}

void ConsumeWorker::Leave() {
  leaving_ = true;
  answers_.set_leave(true);
}

void ConsumeWorker::Stall(Duration length) {
  if (channel_ != nullptr) channel_->Stall(length);
}

void ConsumeWorker::Reset() {
  if (channel_ != nullptr) channel_->Reset();
}

void ConsumeWorker::Heal() {
  misbehaves_ = false;
  paused_until_ = WorldTime::zero();
}

size_t ConsumeWorker::Running() const {
  size_t running = 0;
  for (const auto& [partition, share] : shares_) running += share.batches.size();
  return running;
}

void ConsumeWorker::Tick() {
  if (!alive_) return;
  world_.queue.After(prng_.Between(timeout_ / 60, timeout_ / 30), [this] { Tick(); });
  if (is_paused()) return;
  CheckLease();
  if (const auto response = std::exchange(arrived_, std::nullopt)) OnResponse(*response);
  if (const auto status = std::exchange(ended_, std::nullopt)) OnEnd(*status);
  if (!alive_) return;
  for (auto& [partition, share] : shares_) Work(partition, share);
  // A plain worker looks at its stream only between two batches.
  if (is_plain_ && Running() > 0) return;
  if (stream_ == nullptr || Now() - heard_at_ > timeout_ / 3) return Open();
  const bool is_due = !is_plain_ && Now() - sent_at_.back() >= timeout_ / 10;
  if (is_due) answers_.set_number(sent_at_.size());
  if (answers_.ByteSizeLong() > 0) Send(std::exchange(answers_, {}));
}

void ConsumeWorker::Send(v1::ConsumeRequest request) {
  if (request.number() > 0) sent_at_.push_back(Now());
  request.set_leased(is_leased_);
  stream_->Write(Serialized(request));
}

void ConsumeWorker::Open() {
  if (stream_ != nullptr) stream_->Cancel();
  if (oracle_.rests()) world_.statistics.Add(Counter::kStreamsResumedAtRest);
  node_ = (node_ + 1) % nodes_;
  const NodeId node(static_cast<int32_t>(1 + node_));
  world_.tracer.Note(node, absl::StrCat(first_.member(), " consumes with ", token_));
  channel_ = world_.calls.Dial(node);
  stream_ = channel_->NewStream(PathOf<v1::ConsumeRequest>(), "");
  PeerStream::Hooks hooks;
  hooks.on_message = [this, stream = stream_.get()](const grpc::ByteBuffer& bytes) {
    if (stream != stream_.get() || !alive_) return;
    const grpc::Slice flat = Flattened(bytes);
    CHECK(arrived_.emplace().ParseFromArray(flat.begin(), static_cast<int>(flat.size())));
    if (is_paused()) return;
    CheckLease();
    OnResponse(*std::exchange(arrived_, std::nullopt));
  };
  hooks.on_end = [this, stream = stream_.get()](const grpc::Status& status) {
    if (stream == stream_.get()) ended_ = status;
  };
  CHECK(stream_->Start(std::move(hooks)));
  stream_->Read();
  heard_at_ = Now();
  is_leased_ = false;
  answers_.Clear();
  v1::ConsumeRequest request = first_;
  request.set_resume_token(token_);
  request.set_leave(leaving_);
  if (!is_plain_) request.set_number(sent_at_.size());
  for (const auto& [partition, share] : shares_) {
    if (!share.ack.empty()) request.add_acks(share.ack);
    if (!share.returned.empty()) request.add_returned(share.returned);
    if (!share.failed.empty()) request.add_failed()->set_ack(share.failed);
    for (const Batch& batch : share.batches) request.add_running(batch.ack());
  }
  Send(std::move(request));
}

void ConsumeWorker::OnEnd(const grpc::Status& status) {
  world_.tracer.Note(NodeId(0),
                     absl::StrCat(first_.member(), " is told: ", status.error_message()));
  stream_ = nullptr;
  const google::rpc::Status error = RpcStatusOf(status);
  if (HasReason(error, v1::ERROR_REASON_INVALID_REQUEST)) {
    world_.failure.Report("consume", "a valid request is refused: ", status.error_message());
  }
  if (HasReason(error, v1::ERROR_REASON_MEMBER_REPLACED) || (status.ok() && leaving_)) Exit(true);
}

void ConsumeWorker::OnResponse(const v1::ConsumeResponse& response) {
  heard_at_ = Now();
  stream_->Read();
  if (!response.resume_token().empty()) token_ = response.resume_token();
  for (const auto& problem : response.problems()) {
    if (problem.status().code() == grpc::StatusCode::ABORTED) continue;
    world_.tracer.Note(NodeId(0), problem.status().message());
    if (problem.status().code() != grpc::StatusCode::OUT_OF_RANGE) continue;
    world_.failure.Report("consume", "a position seems gone: ", problem.status().message());
  }
  const auto find = [this](const auto& grant) {
    const auto found = shares_.find(grant.partition());
    return found != shares_.end() && found->second.token == grant.token() ? found : shares_.end();
  };
  for (const auto& grant : response.lost()) {
    if (!is_plain_ && find(grant) != shares_.end()) shares_.erase(grant.partition());
  }
  for (const auto& grant : response.revoked()) {
    if (!is_plain_ && find(grant) != shares_.end()) find(grant)->second.is_revoked = true;
  }
  if (response.has_lease()) {
    is_leased_ = true;
    leased_at_ = sent_at_.at(response.lease().number());
    lease_end_ = std::max(lease_end_, leased_at_ + *DecodeDuration(response.lease().valid_for()));
    has_lease_ = HasLease();
  }
  for (const Batch& batch : response.batches()) {
    world_.tracer.Note(NodeId(0), absl::StrCat(first_.member(), " gets ", batch.ack()));
    if (find(batch) == shares_.end())
      shares_.insert_or_assign(batch.partition(), Share{batch.token()});
    Share& share = shares_.at(batch.partition());
    if (share.failed.empty() && share.returned.empty()) share.batches.push_back(batch);
  }
}

void ConsumeWorker::CheckLease() {
  if (HasLease() || !std::exchange(has_lease_, false)) return;
  for (auto& [partition, share] : shares_) GiveBack(share);
}

void ConsumeWorker::GiveBack(Share& share) {
  if (share.batches.empty()) return;
  share.returned = share.batches.front().ack();
  answers_.add_returned(share.returned);
  share.batches.clear();
  share.done_at.reset();
}

void ConsumeWorker::Work(uint32_t partition, Share& share) {
  if (share.batches.empty() || !HasLease()) return;
  const Batch& batch = share.batches.front();
  if (!is_plain_) oracle_.OnBelief(partition, share.token);
  if (!share.done_at.has_value()) {
    if (!is_plain_ && (share.is_revoked || leaving_)) return GiveBack(share);
    oracle_.OnBegun(batch);
    const bool is_slow = prng_.Chance(misbehaves_ ? 100'000 : 0);
    share.done_at = Now() + prng_.Between(Duration::zero(), is_slow ? 3 * timeout_ : timeout_ / 20);
  }
  if (Now() < *share.done_at) return;
  share.done_at.reset();
  if (misbehaves_ && prng_.Chance(50'000)) {
    answers_.add_failed()->set_ack(batch.ack());
    if (!is_plain_) share.failed = batch.ack();
    return share.batches.clear();
  }
  oracle_.OnHandled(batch);
  share.ack = batch.ack();
  answers_.add_acks(share.ack);
  share.batches.pop_front();
}

}  // namespace quorum::sim
