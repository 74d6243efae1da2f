#include "client/cpp/keys/key_calls.h"

#include <grpcpp/generic/generic_stub.h>

#include <algorithm>
#include <chrono>
#include <span>

#include "base/check.h"
#include "client/append_spec.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/commit_slots.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/keys/gathered_call.h"
#include "client/partitioner.h"
#include "quorum/v1/commit.pb.h"

namespace quorum::client {
namespace {

constexpr char kGetKeyMethod[] = "/quorum.v1.KeyService/Get";
constexpr char kTxnMethod[] = "/quorum.v1.KeyService/Txn";
// A write gets a new stamp if its topic was replaced, or if somebody else has used its id.
constexpr int kStampsMax = 3;
// A node without producer ids waits so long for the controller, which a write does not need.
constexpr Duration kIdWaitMax = std::chrono::seconds(1);
// GetMany starts so many Gets together, and the next ones when all of these have ended.
constexpr size_t kGetsAtOnceMax = 256;

template <typename Request, typename Response>
typename UnaryCall<Request, Response>::Steps StepsOfMethod(
    const char* method, std::function<void(Request*, Duration)> set_timeout) {
  typename UnaryCall<Request, Response>::Steps steps;
  steps.prepare = [name = std::string(method)](NodeStubs& node, grpc::ClientContext* context,
                                               const Request& sent, grpc::CompletionQueue* queue) {
    return grpc::TemplatedGenericStub<Request, Response>(node.channel)
        .PrepareUnaryCall(context, name, sent, queue);
  };
  steps.set_timeout = std::move(set_timeout);
  return steps;
}

template <typename Response, typename Request, typename Flow = GatheredCall<Request, Response>>
Result<Response> CallKeyMethod(const std::shared_ptr<ClientCore>& core, const char* method,
                               CallSettings settings, Request request) {
  return Call<Request, Response, Flow>(
      core, std::move(settings), std::move(request),
      StepsOfMethod<Request, Response>(method, &SetTimeout<Request>));
}

CallSettings SettingsOfGet(const v1::GetKeyRequest& request, const CallOptions& options) {
  CallSettings settings{CallKind::kRead, std::nullopt, options};
  settings.may_transfer = true;
  settings.gathers = true;
  if (request.stale_ok()) return settings;
  settings.key = CalledKey{request.topic(), std::nullopt,
                           request.has_key() ? request.key() : request.binary_key()};
  if (request.has_partition()) settings.key->partition = request.partition();
  return settings;
}

// Runs the Gets concurrently, and moves from `requests`. Returns the first failure.
std::optional<Error> GetTogether(ClientCore& core, std::span<v1::GetKeyRequest> requests,
                                 const CallOptions& options,
                                 std::span<v1::GetKeyResponse> responses) {
  using GetCall = GatheredCall<v1::GetKeyRequest, v1::GetKeyResponse>;
  CHECK(!core.loop.OnLoopThread()) << "a callback may not block";
  // These two belong to the loop's thread.
  size_t open = requests.size();
  std::optional<Error> failure;
  Waiter<std::optional<Error>> ended;
  const auto start = [&](size_t index) {
    auto steps = StepsOfMethod<v1::GetKeyRequest, v1::GetKeyResponse>(
        kGetKeyMethod, &SetTimeout<v1::GetKeyRequest>);
    steps.done = [&, index](Result<v1::GetKeyResponse> result) {
      if (result.ok()) responses[index] = std::move(result.value());
      if (!result.ok() && !failure.has_value()) failure = result.error();
      if (--open == 0) ended.Give(std::move(failure));
    };
    CallSettings settings = SettingsOfGet(requests[index], options);
    std::make_shared<GetCall>(core, std::move(settings), std::move(requests[index]),
                              std::move(steps))
        ->Start();
  };
  // The task takes copies, because this function may return while the last Get is being started.
  const bool posted = core.loop.Post([start, count = requests.size()] {
    for (size_t index = 0; index < count; ++index) start(index);
  });
  CHECK(posted) << "a call on a client that was destroyed";
  return ended.Take();
}

// The error of a read that has kept a write from being sent.
Error AsUnwritten(Error error) {
  if (error.origin == Error::Origin::kTransport) error.origin = Error::Origin::kNotSent;
  error.metadata["outcome"] = "refused";
  error.earlier_unproven = false;
  return error;
}

// Whether a node has answered that it could get no producer id in time.
bool ShowsEmptyStock(const Error& error) {
  return error.origin == Error::Origin::kServer &&
         (error.reason == v1::ERROR_REASON_LEADER_NOT_AVAILABLE ||
          error.reason == v1::ERROR_REASON_REQUEST_TIMED_OUT ||
          error.reason == v1::ERROR_REASON_COMMIT_UNKNOWN);
}

std::optional<CommitSlots::Slot> TakeCommitSlot(const std::shared_ptr<ClientCore>& core,
                                                CallSettings settings, Duration time_max) {
  if (auto slot = core->commit_slots.Take()) return slot;
  if (core->commit_slots.IsStockEmpty(core->clock.Now())) return std::nullopt;
  const bool is_lease = time_max < KeyCalls::kNoStepMax;
  if (is_lease && core->commit_slots.HasShortage(core->clock.Now())) return std::nullopt;
  // The write can do without an id, so it keeps half of its time.
  settings.options.timeout = std::min<Duration>(settings.options.timeout / 2, time_max);
  auto steps = StepsOf<v1::InitProducerRequest, v1::InitProducerResponse>();
  steps.set_timeout = [](v1::InitProducerRequest* request, Duration timeout) {
    SetTimeout(request, std::min(timeout, kIdWaitMax));
  };
  settings.is_final = &ShowsEmptyStock;
  const auto result = Call<v1::InitProducerRequest, v1::InitProducerResponse>(
      core, std::move(settings), {}, std::move(steps));
  if (!result.ok() && ShowsEmptyStock(result.error())) {
    core->commit_slots.NoteEmptyStock(core->clock.Now());
  }
  if (!result.ok() || !result.value().has_producer_id()) {
    if (is_lease) core->commit_slots.NoteShortage(core->clock.Now());
    return std::nullopt;
  }
  return CommitSlots::Slot{result.value().producer_id(), 0};
}

// Sets `retried` if an attempt follows one whose outcome is unknown.
Result<v1::CommitResponse> CallCommit(const std::shared_ptr<ClientCore>& core,
                                      v1::CommitRequest request, CallSettings settings,
                                      bool* retried) {
  settings.transfers = request.ByteSizeLong() > kTransferBytesMin;
  settings.options.on_retry = [retried,
                               on_retry = settings.options.on_retry](const RetryNotice& notice) {
    if (!ProvesRefusal(notice.error)) *retried = true;
    if (on_retry) on_retry(notice);
  };
  const auto prepare_attempt = [retried](v1::CommitRequest* attempt, Duration timeout) {
    SetTimeout(attempt->mutable_txn(), timeout);
    attempt->set_retry(*retried);
  };
  using CommitCall = GatheredCall<v1::CommitRequest, v1::CommitResponse>;
  return Call<v1::CommitRequest, v1::CommitResponse, CommitCall>(
      core, std::move(settings), std::move(request),
      StepsOfMethod<v1::CommitRequest, v1::CommitResponse>("/quorum.v1.CommitService/Commit",
                                                           prepare_attempt));
}

const std::string& FirstKeyOf(const v1::TxnRequest& txn) {
  return txn.puts().empty() ? txn.deletes(0).binary_key() : txn.puts(0).binary_key();
}

uint32_t PartitionOfTxn(const v1::TxnRequest& txn, uint32_t partition_count) {
  if (txn.has_partition()) return txn.partition();
  return PartitionOfKey(FirstKeyOf(txn), partition_count);
}

Error EntriesAreMissing() {
  return ClientError(google::rpc::DATA_LOSS, "malformed response: entries are missing");
}

// Success would be unsafe: two clones of a process share an id, and would both win a condition.
Error StampWasStored() {
  Error error = ClientError(
      google::rpc::UNAVAILABLE,
      "the write's stamp was already stored, so a proxy has repeated the call, or another writer "
      "has this producer id; read the key, and turn off the proxy's retries");
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_COMMIT_UNKNOWN;
  error.reason_name = "COMMIT_UNKNOWN";
  error.metadata["final"] = "true";
  return error;
}

bool ShowsUsedStamp(const Result<v1::CommitResponse>& result) {
  if (result.ok()) return false;
  const v1::ErrorReason reason = result.error().reason;
  return ProvesRefusal(result.error()) && (reason == v1::ERROR_REASON_PRODUCER_FENCED ||
                                           reason == v1::ERROR_REASON_OUT_OF_ORDER_SEQUENCE ||
                                           reason == v1::ERROR_REASON_UNKNOWN_PRODUCER);
}

}  // namespace

const std::string& KeyOf(const v1::KeyEntry& entry) {
  return entry.has_key() ? entry.key() : entry.binary_key();
}

const std::string& ValueOf(const v1::KeyEntry& entry) {
  return entry.has_value() ? entry.value() : entry.binary_value();
}

void SetTtl(Duration ttl, v1::TxnRequest::Put* put) {
  put->mutable_ttl()->set_seconds(ttl / std::chrono::seconds(1));
  put->mutable_ttl()->set_nanos(static_cast<int32_t>((ttl % std::chrono::seconds(1)).count()));
}

// The calls of one write share its timeout.
struct KeyCalls::TimeLimit {
  const KeyCalls& calls;
  const CallOptions& options;
  Duration step_max;
  bool gathers = false;
  MonoTime deadline = DeadlineAfter(calls.core_->clock.Now(), options.timeout);

  // For a call that gets the rest of the time.
  CallSettings Rest(CallKind kind) const {
    CallSettings settings{
        kind, std::nullopt, {deadline - calls.core_->clock.Now(), options.on_retry}};
    settings.abandoned = calls.abandoned_;
    settings.gathers = gathers;
    return settings;
  }
};

Result<v1::GetKeyResponse> KeyCalls::Get(v1::GetKeyRequest request,
                                         const CallOptions& options) const {
  request = Addressed(std::move(request));
  CallSettings settings = SettingsOfGet(request, options);
  return CallKeyMethod<v1::GetKeyResponse>(core_, kGetKeyMethod, std::move(settings),
                                           std::move(request));
}

Result<std::vector<v1::GetKeyResponse>> KeyCalls::GetMany(std::vector<v1::GetKeyRequest> requests,
                                                          const CallOptions& options) const {
  for (v1::GetKeyRequest& request : requests) request = Addressed(std::move(request));
  std::vector<v1::GetKeyResponse> responses(requests.size());
  for (size_t first = 0; first < requests.size(); first += kGetsAtOnceMax) {
    const size_t count = std::min(kGetsAtOnceMax, requests.size() - first);
    std::optional<Error> failure = GetTogether(*core_, std::span(requests).subspan(first, count),
                                               options, std::span(responses).subspan(first, count));
    if (failure.has_value()) return *std::move(failure);
  }
  return responses;
}

template <typename Request, typename Response>
std::optional<Error> KeyCalls::ReadPages(const char* method, Request request,
                                         const CallOptions& options,
                                         const std::function<bool(const Response&)>& take) const {
  CallSettings settings{CallKind::kRead, std::nullopt, options};
  // Behind one address, only a timeout leads away from a frozen node.
  settings.may_transfer = core_->options.direct && core_->options.bootstrap.size() == 1;
  settings.transfers = !settings.may_transfer;
  do {
    const auto page = CallKeyMethod<Response, Request, UnaryCall<Request, Response>>(
        core_, method, settings, Addressed(request));
    if (!page.ok()) return page.error();
    if (!take(page.value())) break;
    request.set_page_token(page.value().next_page_token());
  } while (!request.page_token().empty());
  return std::nullopt;
}

std::optional<Error> KeyCalls::List(
    v1::ListRequest request, const CallOptions& options,
    const std::function<bool(const v1::ListResponse&)>& take) const {
  return ReadPages("/quorum.v1.KeyService/List", std::move(request), options, take);
}

std::optional<Error> KeyCalls::History(
    v1::HistoryRequest request, const CallOptions& options,
    const std::function<bool(const v1::HistoryResponse&)>& take) const {
  return ReadPages("/quorum.v1.HistoryService/History", std::move(request), options, take);
}

Result<v1::TxnResponse> KeyCalls::Write(v1::TxnRequest request, Stamper stamper,
                                        const CallOptions& options, Duration step_max,
                                        bool gathers) {
  v1::TxnRequest txn = Addressed(std::move(request));
  const int writes = txn.puts_size() + txn.deletes_size();
  if (writes == 0) {
    return NotSentError(google::rpc::INVALID_ARGUMENT, "a Txn needs at least one put or delete");
  }
  // gRPC would fail such a message too, but its error would not prove that nothing was sent.
  if (txn.ByteSizeLong() > kAppendBytesMax) {
    return NotSentError(google::rpc::INVALID_ARGUMENT, "a write of keys may have at most 2 MiB");
  }
  const TimeLimit limit{*this, options, step_max, gathers};
  std::optional<Result<v1::TxnResponse>> result;
  if (stamper == Stamper::kClient) {
    result = Commit(txn, limit, CalledKey{topic_, partition_, FirstKeyOf(txn)});
  }
  if (!result.has_value()) result = SendOnce(std::move(txn), limit);
  if (result->ok() && result->value().entries_size() != writes) {
    return EntriesAreMissing();
  }
  return *std::move(result);
}

std::optional<Result<v1::TxnResponse>> KeyCalls::WriteStamped(v1::TxnRequest request,
                                                              const CallOptions& options,
                                                              Duration step_max) {
  return Commit(Addressed(std::move(request)), {*this, options, step_max}, std::nullopt);
}

void KeyCalls::Abandon() {
  if (abandoned_->exchange(true)) return;
  core_->loop.Post([core = core_.get()] { core->CancelAbandoned(); });
}

Result<KeyCalls::KnownTopic> KeyCalls::Describe(const TimeLimit& limit) {
  {
    MutexLock lock(&mutex_);
    if (known_.has_value()) return *known_;
  }
  v1::DescribeTopicRequest request;
  request.set_name(topic_);
  const auto result = Call<v1::DescribeTopicRequest, v1::DescribeTopicResponse>(
      core_, limit.Rest(CallKind::kRead), std::move(request),
      StepsOf<v1::DescribeTopicRequest, v1::DescribeTopicResponse>());
  if (!result.ok()) return result.error();
  const auto& topic = result.value().topic();
  MutexLock lock(&mutex_);
  known_ = KnownTopic{topic.topic_id(), std::max<uint32_t>(topic.partition_count(), 1)};
  return *known_;
}

std::optional<Result<v1::TxnResponse>> KeyCalls::Commit(const v1::TxnRequest& txn,
                                                        const TimeLimit& limit,
                                                        const std::optional<CalledKey>& key) {
  using Outcome = Result<v1::TxnResponse>;
  for (int stamps = 0; stamps < kStampsMax; ++stamps) {
    v1::CommitRequest request;
    *request.mutable_txn() = txn;
    if (!txn.has_topic_id()) {
      const Result<KnownTopic> topic = Describe(limit);
      if (!topic.ok() && !RetryPolicy::MayRepeat(CallKind::kRead, topic.error())) break;
      if (!topic.ok()) return Outcome(AsUnwritten(topic.error()));
      request.mutable_txn()->set_topic_id(topic.value().id);
    }
    const std::optional<CommitSlots::Slot> slot =
        TakeCommitSlot(core_, limit.Rest(CallKind::kIdempotent), limit.step_max);
    if (!slot.has_value()) break;
    request.mutable_producer()->set_producer_id(slot->producer_id);
    request.mutable_producer()->set_producer_epoch(slot->counter);
    request.mutable_producer()->set_base_sequence(0);
    const uint64_t topic_id = request.txn().topic_id();
    const v1::KeyEntry earlier = FindLastWrite(request.txn());
    request.set_committed_offset(earlier.offset());
    request.set_committed_epoch(earlier.leader_epoch());
    CallSettings settings = limit.Rest(CallKind::kIdempotent);
    settings.attempt_time_max = limit.step_max;
    // A tenant's Commit that a failed leader leaves in doubt would rule out the plain Txn.
    if (HasCommitted()) settings.key = key;
    bool retried = false;
    const auto result = CallCommit(core_, std::move(request), std::move(settings), &retried);
    if (!retried && result.ok() && result.value().duplicate()) return Outcome(StampWasStored());
    if (!retried && ShowsUsedStamp(result)) continue;
    core_->commit_slots.Return(*slot);
    if (result.ok()) {
      NoteWrite(topic_id, result.value().txn());
      return Outcome(result.value().txn());
    }
    Error error = result.error();
    if (!retried && error.code == google::rpc::UNIMPLEMENTED) break;
    if (error.reason == v1::ERROR_REASON_TOPIC_REPLACED && !txn.has_topic_id()) {
      MutexLock lock(&mutex_);
      known_.reset();
      written_.clear();
      if (!retried && ProvesRefusal(error)) continue;
    }
    // The node gives this answer to a retry only if no attempt can commit.
    if (error.reason == v1::ERROR_REASON_CONDITION_FAILED) error.earlier_unproven = false;
    return Outcome(std::move(error));
  }
  return std::nullopt;
}

v1::KeyEntry KeyCalls::FindLastWrite(const v1::TxnRequest& txn) {
  MutexLock lock(&mutex_);
  const bool is_known = known_.has_value() && known_->id == txn.topic_id();
  if (!is_known && !txn.has_partition()) return v1::KeyEntry();
  const uint32_t partition = PartitionOfTxn(txn, is_known ? known_->partition_count : 1);
  const auto found = written_.find({txn.topic_id(), partition});
  return found == written_.end() ? v1::KeyEntry() : found->second;
}

bool KeyCalls::HasCommitted() {
  MutexLock lock(&mutex_);
  return !written_.empty();
}

void KeyCalls::NoteWrite(uint64_t topic_id, const v1::TxnResponse& response) {
  if (response.entries().empty()) return;
  MutexLock lock(&mutex_);
  written_[{topic_id, response.entries(0).partition()}] = response.entries(0);
}

Result<v1::TxnResponse> KeyCalls::SendOnce(v1::TxnRequest request, const TimeLimit& limit) {
  // The partition only chooses the node. So the Txn itself reports a missing topic or role.
  std::optional<PartitionName> partition;
  if (request.has_partition()) {
    partition = PartitionName{topic_, request.partition()};
  } else if (const Result<KnownTopic> topic = Describe(limit); topic.ok()) {
    partition = PartitionName{topic_, PartitionOfTxn(request, topic.value().partition_count)};
  } else if (RetryPolicy::MayRepeat(CallKind::kRead, topic.error())) {
    return AsUnwritten(topic.error());
  }
  CallSettings settings = limit.Rest(CallKind::kChange);
  settings.partition = std::move(partition);
  settings.transfers = request.ByteSizeLong() > kTransferBytesMin;
  // A node that has repeated the write may fail with a transient error that is no refusal.
  settings.repeats_only_refusals = true;
  return CallKeyMethod<v1::TxnResponse>(core_, kTxnMethod, std::move(settings), std::move(request));
}

}  // namespace quorum::client
