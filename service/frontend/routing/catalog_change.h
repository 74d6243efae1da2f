// CatalogChange has the controller change the catalog, for example create a topic. The controller
// is on this node or on another one. If another node made the change, the client is answered only
// after this node's own copy of the catalog shows it, so that the client's next call to this node
// finds the new topic. For that, the controller names the position of its catalog. It travels in
// the trailing metadata of the call, so that it needs no field in each kind of response.
//
// Lifecycle: ChangeCatalog makes one, which lives until `done` has run. Thread: as RoutedCall.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/client_service.h"
#include "service/frontend/routing/controller_error.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// The value of this trailer is CatalogView::Position as a decimal number.
inline constexpr char kCatalogPositionKey[] = "quorum-catalog-position";

template <typename Response>
struct ChangeSteps {
  // The name of the topic, for error messages.
  std::string topic;
  // The request changes nothing, and only asks whether the change would be made.
  bool validate_only = false;
  // Asks this node's controller.
  std::function<void(controller::ControllerDone)> ask;
  // False for a change that no client can see in the catalog, so that no call waits for it.
  bool visible = true;
  // Fills the response after the change was made. May be empty.
  std::function<void(const controller::ControllerResult&, Response*)> encode;
  // Runs once. The response is valid only if the status is OK.
  std::function<void(const grpc::Status&, Response)> done;
};

template <typename Request, typename Response>
class CatalogChange : public RoutedCall {
 public:
  CatalogChange(ClientParts& parts, Request request, const CallOptions& options,
                ChangeSteps<Response> steps)
      : RoutedCall(parts, options,
                   {/*may_wait=*/!options.forwarded, MayRepeat<Request>(steps.validate_only)}),
        request_(std::move(request)),
        steps_(std::move(steps)) {}

 private:
  // Any node may know the controller, because all nodes replicate the catalog.
  std::expected<FoundPartition, CallError> Find() const override {
    FoundPartition catalog{kMetadataPartition, {}};
    for (const controller::NodeView& node : parts_.catalog.Nodes()) {
      catalog.replicas.push_back(node.key.id);
    }
    return catalog;
  }

  void TryHere() override { steps_.ask(Then(&CatalogChange::OnResult)); }

  void OnResult(const controller::ControllerResult& result) {
    Note(result.hint);
    if (result.error == controller::ControllerError::kNone) {
      status_ = grpc::Status::OK;
      if (steps_.encode) steps_.encode(result, &response_);
      if (steps_.visible && options().forwarded && options().context != nullptr) {
        options().context->AddTrailer(kCatalogPositionKey,
                                      absl::StrCat(parts_.catalog.Position().value()));
      }
      return Ended(AttemptResult::kDone);
    }
    status_ = ErrorOf(result, steps_.topic).ToGrpc();
    if (result.error == controller::ControllerError::kNotController) {
      return Ended(AttemptResult::kElsewhere);
    }
    Ended(result.error == controller::ControllerError::kOutcomeUnknown ? AttemptResult::kUnknown
                                                                       : AttemptResult::kRefused);
  }

  void TryAt(NodeId /*target*/, const std::shared_ptr<PeerChannel>& channel) override {
    ForwardAttempt<Response>(*channel, options().caller.get(), request_, options().deadline,
                             Then(&CatalogChange::OnForwarded), &trailers_);
  }

  void OnForwarded(const grpc::Status& status, Response response) {
    status_ = status;
    response_ = std::move(response);
    if (status.ok()) {
      return steps_.visible && !steps_.validate_only ? AwaitShown() : Ended(AttemptResult::kDone);
    }
    const google::rpc::Status error = RpcStatusOf(status);
    // The controller gives a reason with each change that it did not make. REQUEST_TIMED_OUT is the
    // exception: that change may have been made.
    const bool proven =
        ErrorInfoOf(error).has_value() && !HasReason(error, v1::ERROR_REASON_REQUEST_TIMED_OUT);
    Ended(ResultOf(error, proven));
  }

  // Waits a second at most, because this node's copy of the catalog may lag.
  void AwaitShown() {
    CallOptions shorter = options();
    shorter.deadline =
        std::min<MonoTime>(shorter.deadline, parts_.clock.Now() + std::chrono::seconds(1));
    const auto done = [this, self = shared_from_this()](const auto&) {
      this->Ended(AttemptResult::kDone);
    };
    int64_t position = 0;
    if (!absl::SimpleAtoi(trailers_[kCatalogPositionKey], &position)) position = 0;
    AwaitGoal(parts_, shorter, {Offset(position)}, done);
  }

  void Answer() override { steps_.done(status_, std::move(response_)); }
  void Refuse(const CallError& error) override { steps_.done(error.ToGrpc(), {}); }

  const Request request_;
  const ChangeSteps<Response> steps_;
  Response response_;
  Trailers trailers_;
};

template <typename Request, typename Response>
void ChangeCatalog(ClientParts& parts, const Request& request, const CallOptions& options,
                   ChangeSteps<Response> steps) {
  std::make_shared<CatalogChange<Request, Response>>(parts, request, options, std::move(steps))
      ->Start();
}

// The usual case: the controller makes `change`, and its outcome answers the call.
template <typename Request, typename Response, typename Change>
void ChangeCatalog(const ClientCall<Request, Response>& call, Change change,
                   ChangeSteps<Response> steps) {
  change.deadline = call.options.deadline;
  steps.ask = [&api = call.parts.controller, change = std::move(change)](auto done) {
    api.ServeClient(change, std::move(done));
  };
  steps.done = call.Reply();
  ChangeCatalog(call.parts, call.request, call.options, std::move(steps));
}

}  // namespace quorum::frontend
