// The member's thread for each partition runs ConsumePartition. The caller's thread watches the two
// topics, and decides when the member leaves.

#include "client/consume.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <set>
#include <utility>
#include <variant>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "client/admin.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/option_checks.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/cpp/calls/waiter.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/cpp/consume/group_advice.h"
#include "client/cpp/consume/partition_consumer.h"
#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/quorum_client.h"

namespace quorum::client {
namespace {

// How often the caller's thread looks for a reason to leave.
constexpr Duration kConsumeLook = std::chrono::milliseconds(50);
constexpr Duration kTopicsLookPeriod = std::chrono::seconds(4);
// A stop waits for a running look-up.
constexpr Duration kConsumeLookupTime = std::chrono::seconds(2);
constexpr Duration kOwnersLookPauseMax = std::chrono::seconds(1);
constexpr Duration kSurplusLook = std::chrono::milliseconds(500);

class ConsumeRun {
 public:
  explicit ConsumeRun(ConsumeCall& call) : call_(call), admin_(call.client) {}

  std::optional<Error> Run();

 private:
  MonoTime Now() const { return call_.client.core()->clock.Now(); }
  CallOptions CallOf(Duration timeout) const { return {timeout, call_.options.on_retry}; }
  LeadOptions MemberOptions() const;
  std::string Prefixed(const std::string& text) const {
    return absl::StrCat("consume ", call_.topic, " in group ", call_.group, ": ", text);
  }

  // Describes both topics, and returns why they cannot be used.
  std::optional<Error> LookAtTopics(Duration timeout);
  std::optional<Error> ListEnds();
  // Repeats LookAtTopics if that is due.
  void WatchTopics();
  // With `until_end`: whether the member has nothing left to do.
  bool IsFinished(const Member& member);
  bool ExpectsMore(const v1::Owners& owners, const std::string& id);
  bool GivesUpOnUnknownEnd();

  // These run on the threads of the shards.
  void Own(OwnedShard& shard);
  PartitionOutcome Work(OwnedShard& shard) const;
  void Report(uint32_t partition, const Error& error) const;
  // Counts a failed partition as finished, so that it starves no other one.
  void GiveUp(uint32_t partition, const Error& error);
  void End(Error error);

  ConsumeCall& call_;
  const Admin admin_;
  // Constant once the member exists.
  uint32_t first_partition_count_ = 0;
  TopicOffsets ends_;
  MonoTime ends_deadline_;

  std::atomic<uint32_t> partition_count_{0};
  Mutex mutex_;
  size_t working_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<uint32_t> finished_ ABSL_GUARDED_BY(mutex_);
  std::optional<Error> error_ ABSL_GUARDED_BY(mutex_);
  // With `until_end`: the partition that has failed first, and its error.
  std::optional<std::pair<uint32_t, Error>> first_failure_ ABSL_GUARDED_BY(mutex_);

  // These belong to the caller's thread.
  bool keeps_standbys_ = false;
  bool has_seen_fault_ = false;
  MonoTime topics_look_at_ = Now() + kTopicsLookPeriod;
  MonoTime owners_look_at_ = Now();
  Duration owners_pause_ = kConsumeLook;
};

LeadOptions ConsumeRun::MemberOptions() const {
  LeadOptions lead;
  // With one name for all inputs of a group, each input would get only some of its partitions.
  lead.name = call_.topic;
  lead.member = call_.options.member;
  lead.timeout = call_.options.timeout;
  lead.append_timeout = kTimeMax;
  lead.on_retry = call_.options.on_retry;
  lead.on_warning = call_.options.on_warning;
  lead.restart_on_error = !call_.options.until_end;
  lead.on_error = [this](uint32_t partition, const Error& error) { Report(partition, error); };
  return lead;
}

std::optional<Error> ConsumeRun::LookAtTopics(Duration timeout) {
  const auto refuse = [this](const GroupFault& fault) {
    return ClientError(google::rpc::INVALID_ARGUMENT,
                       Prefixed(WithAdvice(fault.why, fault.advice)));
  };
  const Result<Topic> input = admin_.DescribeTopic(call_.topic, CallOf(timeout));
  if (!input.ok()) return input.error();
  partition_count_ = input.value().partition_count();
  call_.is_compacted = IsCompacted(input.value());
  if (const auto fault = FindInputFault(input.value(), call_.group)) return refuse(*fault);
  const Result<Topic> group = admin_.DescribeTopic(call_.group, CallOf(timeout));
  if (!group.ok()) {
    Error error = group.error();
    if (error.reason != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) return error;
    error.message =
        Prefixed(WithAdvice("the group's topic does not exist",
                            AdviceToCreate(call_.group, input.value().partition_count())));
    return error;
  }
  keeps_standbys_ = SettingOf(group.value(), "lead.standbys") == "1";
  if (const auto fault = FindGroupFault(group.value())) return refuse(*fault);
  if (const auto fault = FindCoverageFault(input.value(), group.value())) return refuse(*fault);
  return std::nullopt;
}

// The first call is short, because it waits for partitions without a leader. Each of those asks
// again on its own thread.
std::optional<Error> ConsumeRun::ListEnds() {
  const Duration timeout = call_.options.timeout;
  ends_deadline_ = DeadlineAfter(Now(), timeout);
  Result<TopicOffsets> listed =
      admin_.ListOffsets(call_.topic, {}, CallOf(std::min(timeout, kConsumeLookupTime)));
  if (!listed.ok() && timeout > kConsumeLookupTime &&
      RetryPolicy::MayRepeat(CallKind::kRead, listed.error())) {
    listed = admin_.ListOffsets(call_.topic, {}, CallOf(timeout));
  }
  if (!listed.ok()) return listed.error();
  ends_ = std::move(listed.value());
  return std::nullopt;
}

// Only the second fault in a row counts, because one node may not know a change yet.
void ConsumeRun::WatchTopics() {
  if (Now() < topics_look_at_) return;
  topics_look_at_ = Now() + kTopicsLookPeriod;
  const std::optional<Error> error = LookAtTopics(kConsumeLookupTime);
  const bool is_fault =
      error.has_value() && (error->code == google::rpc::INVALID_ARGUMENT ||
                            error->reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION);
  if (std::exchange(has_seen_fault_, is_fault) && is_fault) End(*error);
}

bool ConsumeRun::IsFinished(const Member& member) {
  {
    MutexLock lock(&mutex_);
    if (working_ > 0 || !member.has_joined()) {
      owners_pause_ = kConsumeLook;
      return false;
    }
  }
  if (Now() < owners_look_at_) return false;
  const Result<v1::Owners> owners =
      admin_.DescribeOwners(call_.group, call_.topic, CallOf(kConsumeLookupTime));
  owners_look_at_ = Now() + owners_pause_;
  owners_pause_ = std::min(2 * owners_pause_, kOwnersLookPauseMax);
  if (!owners.ok() && IsDenial(owners.error())) End(owners.error());
  if (!owners.ok() || ExpectsMore(owners.value(), member.id())) return false;
  return owners.value().unowned().empty() || GivesUpOnUnknownEnd();
}

// Grants come in several messages, and partitions may be on their way from another member, such as
// a killed predecessor. Without this look, the call could succeed although nobody has read them.
bool ConsumeRun::ExpectsMore(const v1::Owners& owners, const std::string& id) {
  MutexLock lock(&mutex_);
  bool is_listed = false;
  for (const v1::Owners::Member& member : owners.members()) {
    if (member.member() != id) {
      if (!member.partitions().empty() && (member.disconnected() || member.leaving())) return true;
      continue;
    }
    is_listed = true;
    if (!keeps_standbys_ && !member.standby().empty()) return true;
    for (const v1::Holding& holding : member.partitions()) {
      if (finished_.count(holding.partition()) == 0) return true;
    }
  }
  return !is_listed;
}

// The outage that hides the end of a partition may also leave it unowned, so that no thread of a
// shard ever reports it.
bool ConsumeRun::GivesUpOnUnknownEnd() {
  const auto failed = [](const PartitionOffsets& entry) { return entry.has_error(); };
  if (Now() < ends_deadline_ ||
      std::none_of(ends_.partitions().begin(), ends_.partitions().end(), failed)) {
    return false;
  }
  const Result<TopicOffsets> listed =
      admin_.ListOffsets(call_.topic, {}, CallOf(kConsumeLookupTime));
  if (!listed.ok()) return false;
  const auto& entries = listed.value().partitions();
  const auto entry = std::find_if(entries.begin(), entries.end(), failed);
  if (entry == entries.end()) return false;
  GiveUp(entry->partition(), ErrorFromStatus(entry->error()));
  return true;
}

void ConsumeRun::Own(OwnedShard& shard) {
  using Kind = PartitionOutcome::Kind;
  const uint32_t partition = shard.grant().partition.index;
  {
    MutexLock lock(&mutex_);
    ++working_;
  }
  const PartitionOutcome outcome = Work(shard);
  {
    MutexLock lock(&mutex_);
    --working_;
    if (outcome.kind == Kind::kFinished) finished_.insert(partition);
  }
  if (outcome.kind == Kind::kTopicFailed) End(outcome.error);
  if (outcome.kind != Kind::kPartitionFailed || shard.state() == Shard::State::kLost) return;
  // Lead ignores a failure after a revoke, and a stop must not turn into one.
  if (call_.stopping || shard.state() == Shard::State::kRevoked) {
    Report(partition, outcome.error);
  } else if (call_.options.until_end) {
    GiveUp(partition, outcome.error);
  } else {
    shard.Fail(outcome.error);
  }
}

PartitionOutcome ConsumeRun::Work(OwnedShard& shard) const {
  const uint32_t partition = shard.grant().partition.index;
  ConsumePlan plan{call_.options.start};
  if (call_.options.until_end) {
    for (const PartitionOffsets& entry : ends_.partitions()) {
      if (entry.partition() != partition) continue;
      if (entry.has_error()) {
        plan.end_deadline = ends_deadline_;
      } else {
        plan.end = Offset(entry.latest_offset());
      }
    }
    if (!plan.end.has_value() && !plan.end_deadline.has_value()) {
      return {PartitionOutcome::Kind::kFinished};
    }
    plan.topic_id = ends_.topic_id();
    return ConsumePartition(call_, plan, shard);
  }
  while (partition >= partition_count_) {
    if (shard.AwaitEnd(kSurplusLook)) return {};
  }
  // Writers may find a new partition before this member does.
  if (partition >= first_partition_count_ && std::holds_alternative<TailFromLatest>(plan.start)) {
    plan.start = TailFromEarliest{};
  }
  return ConsumePartition(call_, plan, shard);
}

void ConsumeRun::Report(uint32_t partition, const Error& error) const {
  if (call_.options.on_error) return call_.options.on_error(partition, error);
  LOG(WARNING) << "quorum: " << error.ToString();
}

void ConsumeRun::GiveUp(uint32_t partition, const Error& error) {
  bool is_first = false;
  {
    MutexLock lock(&mutex_);
    finished_.insert(partition);
    is_first = !first_failure_.has_value();
    if (is_first) first_failure_.emplace(partition, error);
  }
  if (!is_first) Report(partition, error);
}

void ConsumeRun::End(Error error) {
  MutexLock lock(&mutex_);
  if (!error_.has_value()) error_ = std::move(error);
  call_.stopping = true;
}

std::optional<Error> ConsumeRun::Run() {
  const ConsumeOptions& options = call_.options;
  if (auto error = LookAtTopics(options.timeout)) return error;
  first_partition_count_ = partition_count_;
  if (auto error = options.until_end ? ListEnds() : std::nullopt) return error;
  // A member makes no other kind of shard.
  Member member(call_.client, call_.group, MemberOptions(),
                [this](Shard& shard) { Own(static_cast<OwnedShard&>(shard)); });
  while (!call_.stopping && !member.AwaitEnd(kConsumeLook)) {
    if ((options.cancelled && options.cancelled()) || (options.until_end && IsFinished(member))) {
      break;
    }
    WatchTopics();
  }
  call_.stopping = true;
  member.Leave();
  std::optional<Error> result = member.Wait();
  MutexLock lock(&mutex_);
  if (error_.has_value()) result = error_;
  if (!first_failure_.has_value()) return result;
  if (!result.has_value()) return first_failure_->second;
  Report(first_failure_->first, first_failure_->second);
  return result;
}

}  // namespace

const Grant& Batch::grant() const { return shard_.grant(); }

Shard::State Batch::state() const { return shard_.state(); }

bool Batch::AwaitLoss(Duration time_max) const { return shard_.AwaitLoss(time_max); }

MonoTime Batch::lease_end() const { return shard_.lease_end(); }

void Batch::RestartClock() const {
  const MonoTime now = shard_.clock().Now();
  shard_.waits().End(MemberWaits::Kind::kBatch, input_, now);
  shard_.waits().Note(MemberWaits::Kind::kBatch, input_, "", now);
}

Error WithoutSkipAdvice(Error error) {
  error.metadata[kNoSkipAdviceDetail] = "true";
  return error;
}

std::optional<Error> Consume(const QuorumClient& client, const std::string& topic,
                             const std::string& group, const ConsumeOptions& options,
                             const BatchHandler& handler) {
  if (auto error = CheckOptions(options)) return error;
  if (!handler) return NotSentError(google::rpc::INVALID_ARGUMENT, "Consume needs a handler");
  ClientCore& core = *client.core();
  const auto mux = std::make_shared<TailMux>(core, CallOptions{kTimeMax, options.on_retry});
  ConsumeCall call{client, topic, group, options, handler, mux};
  std::optional<Error> error = ConsumeRun(call).Run();
  // After this task nothing calls `on_retry`, which may use objects that the caller destroys next.
  Waiter<bool> stopped;
  core.loop.Post([&stopped, mux] {
    mux->Stop();
    stopped.Give(true);
  });
  stopped.Take();
  return error;
}

}  // namespace quorum::client
