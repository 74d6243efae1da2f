#include "service/frontend/write/init_producer.h"

#include <chrono>
#include <expected>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log/control_record.h"
#include "service/frontend/routing/catalog_change.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/frontend/write/append_result.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/shard_config.h"

namespace quorum::frontend {
namespace {

using InitCall = ClientCall<v1::InitProducerRequest, v1::InitProducerResponse>;

// How many ids a node asks for at once.
constexpr uint32_t kBlockSize = 1'000;
// A refill waits so long after a failure, and notices a shutdown within a tenth of that.
constexpr Duration kRefillPause = std::chrono::seconds(1);

v1::InitProducerResponse Given(int64_t id, int32_t epoch) {
  v1::InitProducerResponse response;
  response.set_producer_id(id);
  response.set_producer_epoch(epoch);
  EncodeDuration(shard::ProducerLimits{}.expiry, response.mutable_expiry());
  return response;
}

std::optional<CallError> CheckRequest(const v1::InitProducerRequest& request) {
  if (request.name().empty()) {
    if (request.has_partition() || !request.topic().empty() || request.has_topic_id()) {
      return InvalidField("name", "is required with a topic or a partition");
    }
    return std::nullopt;
  }
  if (request.name().size() > kProducerNameMax) {
    return InvalidField("name", absl::StrCat("at most ", kProducerNameMax, " bytes"));
  }
  if (request.topic().empty()) return InvalidField("topic", "is required with a name");
  if (!request.has_partition()) return InvalidField("partition", "is required with a name");
  return std::nullopt;
}

// InitProducer with a name. An attempt whose outcome is unknown is not repeated: the first attempt
// could be executed after the second one, and would then fence the producer that got the answer to
// the second.
class NamedInit : public RoutedCall {
 public:
  explicit NamedInit(const InitCall& call)
      : RoutedCall(call.parts, call.options, {/*may_wait=*/!call.options.forwarded}),
        request_(call.request),
        response_(*call.response),
        answer_(*call.answer) {}

 private:
  std::expected<FoundPartition, CallError> Find() const override {
    return FindToAppend(parts_, options(), request_.topic(), request_.partition(),
                        TopicIdIn(request_));
  }

  void TryHere() override {
    PostOrRefuse(shard::BindProducerCall{partition().id, request_.name(), options().deadline,
                                         Then(&NamedInit::OnBound)});
  }

  void OnBound(const shard::BindProducerResult& result) {
    Note(result.hint);
    if (result.outcome == shard::AppendResult::Outcome::kCommitted) {
      status_ = grpc::Status::OK;
      response_ = Given(result.producer_id, result.producer_epoch);
      response_.set_topic_id(partition().id.topic.value());
      return Ended(AttemptResult::kDone);
    }
    // The binding is a record in the log, so it fails in the same ways as an append.
    shard::AppendResult as_append;
    as_append.outcome = result.outcome;
    as_append.error = result.error;
    as_append.refusal = result.refusal;
    as_append.cause = result.cause;
    as_append.hint = result.hint;
    status_ = StatusOf(ErrorOf(parts_, as_append, parts_.clock.Now() >= options().deadline));
    Ended(ResultOf(as_append));
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    ForwardAttempt<v1::InitProducerResponse>(
        *channel, options().caller.get(), request_, options().deadline,
        [this, self = shared_from_this()](const grpc::Status& status,
                                          v1::InitProducerResponse response) {
          status_ = status;
          response_ = std::move(response);
          if (status.ok()) return Ended(AttemptResult::kDone);
          const google::rpc::Status error = RpcStatusOf(status);
          Ended(ResultOf(error, IsRefused(error)));
        });
  }

  void Answer() override { answer_.Finish(status_); }
  void Refuse(const CallError& error) override {
    answer_.Finish(CallError(error).Refused().ToGrpc());
  }

  const v1::InitProducerRequest& request_;
  v1::InitProducerResponse& response_;
  UnaryResponder& answer_;
};

void Allocate(ClientParts& parts, const v1::AllocateProducerIdsRequest& request,
              const CallOptions& options, UnaryDone<v1::AllocateProducerIdsResponse> done) {
  const controller::ProducerIdAllocation allocation{request.count(), options.deadline};
  ChangeSteps<v1::AllocateProducerIdsResponse> steps;
  steps.visible = false;
  steps.ask = [&parts, allocation](controller::ControllerDone then) {
    parts.controller.ServeClient(allocation, std::move(then));
  };
  steps.encode = [allocation](const controller::ControllerResult& result,
                              v1::AllocateProducerIdsResponse* given) {
    given->set_first_producer_id(result.first_producer_id);
    given->set_count(allocation.count);
  };
  steps.done = std::move(done);
  ChangeCatalog(parts, request, options, std::move(steps));
}

// `hold` delays the shutdown, and so keeps `parts` alive.
void RefillIds(ClientParts& parts, const std::shared_ptr<void>& hold, MonoTime from) {
  if (parts.shutting_down) return;
  const auto retry = [&parts, hold](MonoTime at) {
    parts.scheduler.RunAfter(kRefillPause / 10, [&parts, hold, at] { RefillIds(parts, hold, at); });
  };
  if (parts.clock.Now() < from || !parts.catalog.CaughtUp()) return retry(from);
  v1::AllocateProducerIdsRequest block;
  block.set_count(kBlockSize);
  CallOptions own;
  own.deadline = parts.clock.Now() + 2 * kRefillPause;
  own.cancelled = [&parts, hold] { return parts.shutting_down.load(); };
  Allocate(parts, block, own, [&parts, retry](const grpc::Status& status, const auto& given) {
    if (!status.ok()) return retry(parts.clock.Now() + kRefillPause);
    parts.producer_ids.Add(given.first_producer_id(), given.count());
    parts.producer_ids.EndRefill();
  });
}

grpc::Status NoProducerIds(const grpc::Status& status) {
  google::rpc::Status error = RpcStatusOf(status);
  // The controller has not answered. Without a reason, the client would blame this node for that.
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED && !ErrorInfoOf(error)) {
    return CallError(
               v1::ERROR_REASON_REQUEST_TIMED_OUT,
               "this node has no producer ids left, and the controller, which allocates them, "
               "has not answered in time: retry, or use another node")
        .ToGrpc();
  }
  if (!HasReason(error, v1::ERROR_REASON_LEADER_NOT_AVAILABLE)) return status;
  error.set_message(
      "this node has no producer ids left, and the metadata log, which allocates them, has no "
      "leader: use another node or a named producer");
  return StatusOf(error);
}

void InitAnonymous(const InitCall& call) {
  if (const std::optional<int64_t> id = call.parts.producer_ids.Take()) {
    StockProducerIds(call.parts);
    return call.Reply()(grpc::Status::OK, Given(*id, 0));
  }
  v1::AllocateProducerIdsRequest block;
  block.set_count(kBlockSize);
  block.set_no_forward(call.request.no_forward());
  // The block belongs to the node, so the client needs no right to allocate one.
  CallOptions own = call.options;
  own.caller = nullptr;
  Allocate(call.parts, block, own, [call](const grpc::Status& status, const auto& given) {
    if (!status.ok()) return call.Finish(NoProducerIds(status));
    if (given.count() == 0) {
      return call.Fail(
          CallError(v1::ERROR_REASON_INTERNAL, "the controller has allocated no producer ids"));
    }
    call.parts.producer_ids.Add(given.first_producer_id() + 1, given.count() - 1);
    call.Reply()(grpc::Status::OK, Given(given.first_producer_id(), 0));
  });
}

}  // namespace

void ServeInitProducer(const InitCall& call) {
  if (auto error = CheckRequest(call.request)) return call.Fail(error->Refused());
  call.request.name().empty() ? InitAnonymous(call) : std::make_shared<NamedInit>(call)->Start();
}

void StockProducerIds(ClientParts& parts) {
  if (!parts.producer_ids.BeginRefill(kBlockSize / 2)) return;
  if (const std::shared_ptr<void> hold = parts.peers.Hold())
    RefillIds(parts, hold, MonoTime::min());
}

void ServeAllocateProducerIds(
    const ClientCall<v1::AllocateProducerIdsRequest, v1::AllocateProducerIdsResponse>& call) {
  Allocate(call.parts, call.request, call.options, call.Reply());
}

}  // namespace quorum::frontend
