// The stream of LogService.Consume. The node joins the group, keeps the positions and cuts the
// batches, and ConsumeLanes runs them.

#include "client/consume.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/duplex_flow.h"
#include "client/cpp/calls/duration_message.h"
#include "client/cpp/calls/option_checks.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/consume/consume_lanes.h"
#include "client/cpp/lead/member_basics.h"
#include "client/cpp/lead/member_waits.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// How often the caller's thread looks at ConsumeOptions::cancelled.
constexpr Duration kConsumeLook = std::chrono::milliseconds(50);
// These two are shorter in a group with a short timeout.
constexpr Duration kConsumeBeatMax = std::chrono::seconds(1);
constexpr Duration kConsumeSilenceMax = std::chrono::seconds(3);
// It counts until a node has told the group's lead.timeout.ms.
constexpr Duration kAssumedGroupTimeout = std::chrono::seconds(10);
// After so many moves from a silent node, the next stream is a transfer.
constexpr int kConsumeMovesMax = 2;
constexpr uint32_t kConsumeCountMax = std::numeric_limits<int32_t>::max();

v1::ConsumeRequest OpeningRequest(const std::string& topic, const std::string& group,
                                  const ConsumeOptions& options) {
  v1::ConsumeRequest request;
  request.set_topic(topic);
  request.set_group(group);
  request.set_member(options.member.empty() ? MadeMemberId(RandomInstance()) : options.member);
  if (std::holds_alternative<TailFromLatest>(options.start)) request.set_latest(true);
  if (const auto* time = std::get_if<TailFromTime>(&options.start)) {
    request.set_timestamp_ms(time->timestamp_ms);
  }
  request.set_max_records(
      static_cast<uint32_t>(std::min<size_t>(options.batch_records_max, kConsumeCountMax)));
  request.set_window(kConsumeCountMax);
  if (options.store_interval > Duration(0)) {
    *request.mutable_store_interval() = EncodeDuration(options.store_interval);
  }
  if (options.batch_time_max.has_value()) {
    *request.mutable_batch_time_max() = EncodeDuration(*options.batch_time_max);
  }
  request.set_until_end(options.until_end);
  return request;
}

// All but Run and Report belong to the event loop's thread.
class ConsumeRun {
 public:
  ConsumeRun(ClientCore& core, v1::ConsumeRequest opening, const ConsumeOptions& options,
             const BatchHandler& handler)
      : core_(core),
        options_(options),
        opening_(std::move(opening)),
        lanes_(core.clock, waits_,
               {opening_.topic(), opening_.group(), opening_.member(), std::cref(handler),
                [this] { core_.loop.Post([this] { SendAnswers(); }); },
                [this](uint32_t partition, const Error& error) { Report(partition, error); }}) {}

  std::optional<Error> Run();

 private:
  using Flow = DuplexFlow<v1::ConsumeRequest, v1::ConsumeResponse>;

  MonoTime Now() const { return core_.loop.Now(); }
  Duration BeatInterval() const { return std::min(kConsumeBeatMax, timeout_ / 10); }
  PartitionName GroupName() const { return {opening_.group(), 0}; }

  void Start();
  void OnOpen();
  void OnRetry(const RetryNotice& notice);
  void OnMessage(v1::ConsumeResponse& response);
  // Returns the end of the lease, unless its number is unknown.
  std::optional<MonoTime> OnLease(const v1::ConsumeResponse::Lease& lease);
  void OnProblem(uint32_t partition, const Error& error);
  void OnFinish(const Error* error);

  void Send(v1::ConsumeRequest request, bool is_numbered);
  void SendAnswers();
  void WatchSilence();
  // Runs periodically until the last handler has returned.
  void Beat();
  void BeatAfter(Duration delay);
  void Leave();
  // Whether a member that leaves has nothing to gain from its stream any more.
  bool MayGiveUp();
  void End(std::optional<Error> error);

  void Report(uint32_t partition, const Error& error) const;
  void Warn(const std::string& warning) const;

  ClientCore& core_;
  const ConsumeOptions& options_;
  // With the last resume token.
  v1::ConsumeRequest opening_;
  MemberWaits waits_;
  ConsumeLanes lanes_;
  // Null after the end.
  std::shared_ptr<Flow> flow_;
  EventLoop::TimerId beat_, first_answer_limit_;
  Duration timeout_ = kAssumedGroupTimeout;
  uint64_t last_number_ = 0;

  // These describe the current stream. `sent_at_` has the numbers of one timeout without a lease.
  std::map<uint64_t, MonoTime> sent_at_;
  bool has_stream_ = false;
  bool has_answered_ = false;
  bool is_leased_ = false;

  bool is_leaving_ = false;
  // Set when the last handler of a leaving member has returned.
  MonoTime leave_by_ = kNever;
  std::optional<Error> last_failure_;
  std::optional<Error> error_;
  // With `until_end`: the partition that has failed first, and its error.
  std::optional<std::pair<uint32_t, Error>> first_problem_;
};

std::optional<Error> ConsumeRun::Run() {
  CHECK(!core_.loop.OnLoopThread()) << "a callback may not block";
  core_.loop.Post([this] { Start(); });
  for (bool is_cancelled = false; !lanes_.AwaitEnd(kConsumeLook);) {
    if (is_cancelled || !options_.cancelled || !options_.cancelled()) continue;
    is_cancelled = true;
    core_.loop.Post([this] { Leave(); });
    lanes_.Stop();
  }
  const std::map<uint32_t, Error> unreported = lanes_.Join();
  // This is the last task that refers to the object.
  Waiter<bool> ended;
  core_.loop.Post([this, &ended] {
    core_.loop.CancelTimer(beat_);
    ended.Give(true);
  });
  ended.Take();
  for (const auto& [partition, error] : unreported) OnProblem(partition, error);
  if (!first_problem_.has_value()) return error_;
  if (!error_.has_value()) return first_problem_->second;
  Report(first_problem_->first, first_problem_->second);
  return error_;
}

void ConsumeRun::Start() {
  Flow::Steps steps;
  steps.prepare = [](NodeStubs& node, grpc::ClientContext* context, grpc::CompletionQueue* queue) {
    return node.log->PrepareAsyncConsume(context, queue);
  };
  steps.on_open = [this] { OnOpen(); };
  steps.on_message = [this](v1::ConsumeResponse& response) { OnMessage(response); };
  steps.may_end = [this] { return is_leaving_ || options_.until_end; };
  steps.on_finish = [this](const Error* error) { OnFinish(error); };
  const CallOptions call{kTimeMax, [this](const RetryNotice& notice) { OnRetry(notice); }};
  const auto flow = std::make_shared<Flow>(core_, std::nullopt, call, std::move(steps));
  flow_ = flow;
  flow->LimitBackoff(timeout_ / 20);
  first_answer_limit_ = core_.loop.RunAfter(std::min(options_.timeout, kTimeMax), [this] {
    End(last_failure_.value_or(
        ClientError(google::rpc::DEADLINE_EXCEEDED, "timed out waiting for a node's answer")));
  });
  BeatAfter(BeatInterval());
  flow->Start();
}

void ConsumeRun::OnOpen() {
  has_stream_ = true;
  // Without a token, the node of an abandoned stream could still join as another instance.
  if (flow_->has_abandoned() && opening_.resume_token().empty()) flow_->MarkHealthy();
  v1::ConsumeRequest request = opening_;
  lanes_.TakeAnswers(/*is_first=*/true, &request);
  Send(std::move(request), /*is_numbered=*/true);
  WatchSilence();
}

void ConsumeRun::OnRetry(const RetryNotice& notice) {
  has_stream_ = has_answered_ = is_leased_ = false;
  sent_at_.clear();
  last_failure_ = notice.error;
  waits_.Note(MemberWaits::Kind::kJoin, GroupName(), "no node answers: " + notice.error.ToString(),
              Now());
  // The flow cannot be stopped from within this callback.
  if (is_leaving_) BeatAfter(Duration(0));
  if (options_.on_retry) options_.on_retry(notice);
}

void ConsumeRun::OnMessage(v1::ConsumeResponse& response) {
  has_answered_ = true;
  core_.loop.CancelTimer(first_answer_limit_);
  if (response.has_timeout()) {
    const Duration interval = BeatInterval();
    timeout_ = std::max<Duration>(DecodeDuration(response.timeout()), kConsumeLook);
    flow_->LimitBackoff(timeout_ / 20);
    if (BeatInterval() < interval) BeatAfter(Duration(0));
  }
  if (!response.resume_token().empty()) opening_.set_resume_token(response.resume_token());
  const bool was_leased = is_leased_;
  const std::optional<MonoTime> lease_end =
      response.has_lease() ? OnLease(response.lease()) : std::nullopt;
  if (was_leased && response.has_lease() && response.batches().empty()) flow_->NoteCaughtUp();
  WatchSilence();
  for (const std::string& warning : response.warnings()) Warn(warning);
  for (const v1::ConsumeResponse::Problem& problem : response.problems()) {
    OnProblem(problem.partition(), lanes_.ErrorOf(problem));
  }
  if (std::optional<Error> error = lanes_.Accept(response, lease_end)) {
    if (!error_.has_value()) error_ = std::move(error);
    lanes_.Stop();
    return Leave();
  }
  if (is_leased_ && !was_leased) Send({}, /*is_numbered=*/false);
}

std::optional<MonoTime> ConsumeRun::OnLease(const v1::ConsumeResponse::Lease& lease) {
  if (!std::exchange(is_leased_, true)) {
    flow_->MarkHealthy();
    waits_.End(MemberWaits::Kind::kJoin, GroupName(), Now());
  }
  const auto sent = sent_at_.find(lease.number());
  if (sent == sent_at_.end()) return std::nullopt;
  const MonoTime end = sent->second + DecodeDuration(lease.valid_for());
  sent_at_.erase(sent_at_.begin(), sent);
  return end;
}

void ConsumeRun::OnProblem(uint32_t partition, const Error& error) {
  if (!options_.until_end || first_problem_.has_value()) return Report(partition, error);
  first_problem_.emplace(partition, error);
}

void ConsumeRun::OnFinish(const Error* error) {
  if (error == nullptr) return End(std::nullopt);
  Error told = *error;
  if (told.code == google::rpc::UNIMPLEMENTED) {
    told.message =
        "a consumer group needs LogService.Consume, which is not served here; upgrade the nodes "
        "before their clients, and let proxies pass that method";
  } else if (told.origin == Error::Origin::kServer &&
             (told.code == google::rpc::INVALID_ARGUMENT || told.code == google::rpc::NOT_FOUND)) {
    told.message = absl::StrCat("consume ", opening_.topic(), " in group ", opening_.group(), ": ",
                                told.message);
  }
  End(std::move(told));
}

void ConsumeRun::Send(v1::ConsumeRequest request, bool is_numbered) {
  if (!has_stream_) return;
  request.set_leave(is_leaving_);
  request.set_leased(is_leased_);
  if (is_numbered) {
    request.set_number(++last_number_);
    while (!sent_at_.empty() && sent_at_.begin()->second < Now() - timeout_) {
      sent_at_.erase(sent_at_.begin());
    }
    sent_at_[last_number_] = Now();
  }
  flow_->Write(std::move(request));
}

// Between two streams the answers wait for the next first request.
void ConsumeRun::SendAnswers() {
  v1::ConsumeRequest request;
  lanes_.TakeAnswers(/*is_first=*/false, &request);
  if (request.ByteSizeLong() > 0) Send(std::move(request), /*is_numbered=*/false);
}

void ConsumeRun::WatchSilence() {
  const Duration limit = std::min(kConsumeSilenceMax, timeout_ / 3);
  // On a slow link, probes and even a first response wait behind a large batch. So each node looks
  // silent in turn.
  const bool behind = flow_->moves() >= kConsumeMovesMax;
  if (!has_answered_ && !behind) return flow_->ExpectWithin(limit);
  flow_->ExpectRecordsWithin(limit, BeatInterval(), behind);
}

void ConsumeRun::Beat() {
  BeatAfter(BeatInterval());
  Send({}, /*is_numbered=*/true);
  for (const std::string& warning : waits_.TakeWarnings(Now(), timeout_)) Warn(warning);
  lanes_.ReportHangs(timeout_);
  if (is_leaving_ && MayGiveUp()) End(std::nullopt);
}

void ConsumeRun::BeatAfter(Duration delay) {
  core_.loop.CancelTimer(beat_);
  beat_ = core_.loop.RunAfter(delay, [this] { Beat(); });
}

void ConsumeRun::Leave() {
  if (!std::exchange(is_leaving_, true)) Beat();
}

bool ConsumeRun::MayGiveUp() {
  if (leave_by_ == kNever && !lanes_.HasRunningHandler()) {
    leave_by_ = DeadlineAfter(Now(), options_.timeout);
  }
  const MonoTime lease_end = lanes_.lease_end();
  if (Now() >= leave_by_ || (lease_end != MonoTime::min() && Now() >= lease_end)) return true;
  return !has_answered_ && !lanes_.HasGrant();
}

void ConsumeRun::End(std::optional<Error> error) {
  if (flow_ == nullptr) return;
  if (!error_.has_value()) error_ = std::move(error);
  has_stream_ = false;
  std::exchange(flow_, nullptr)->Stop();
  core_.loop.CancelTimer(first_answer_limit_);
  waits_.End(MemberWaits::Kind::kJoin, GroupName(), Now());
  lanes_.Close();
}

void ConsumeRun::Report(uint32_t partition, const Error& error) const {
  if (options_.on_error) return options_.on_error(partition, error);
  LOG(WARNING) << "quorum: " << error.ToString();
}

void ConsumeRun::Warn(const std::string& warning) const {
  const std::string line =
      absl::StrCat("member ", opening_.member(), " of ", opening_.group(), ": ", warning);
  if (options_.on_warning) return options_.on_warning(line);
  LOG(WARNING) << "quorum: " << line;
}

}  // namespace

Shard::State Batch::state() const { return lanes_.AwaitLoss(partition(), Duration(0)); }

bool Batch::AwaitLoss(Duration time_max) const {
  return lanes_.AwaitLoss(partition(), time_max) == Shard::State::kLost;
}

MonoTime Batch::lease_end() const { return lanes_.lease_end(); }

void Batch::RestartClock() const { lanes_.RestartClock(partition()); }

Error WithoutSkipAdvice(Error error) {
  error.metadata[kNoSkipAdviceDetail] = "true";
  return error;
}

std::optional<Error> Consume(const QuorumClient& client, const std::string& topic,
                             const std::string& group, const ConsumeOptions& options,
                             const BatchHandler& handler) {
  if (auto error = CheckOptions(options)) return error;
  if (!handler) return NotSentError(google::rpc::INVALID_ARGUMENT, "Consume needs a handler");
  v1::ConsumeRequest opening = OpeningRequest(topic, group, options);
  if (auto error = CheckNamesAreUtf8({topic, group, opening.member()})) return error;
  return ConsumeRun(*client.core(), std::move(opening), options, handler).Run();
}

}  // namespace quorum::client
