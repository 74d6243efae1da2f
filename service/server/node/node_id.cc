#include "service/server/node/node_id.h"

#include <grpc/support/time.h>
#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/format_level.h"
#include "quorum/v1/observer.grpc.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/server/process/exit.h"
#include "service/transport/peers/controller_codec.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/runtime/fresh_channels.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::server {
namespace {

using controller::ControllerError;

constexpr Duration kTimeout = std::chrono::seconds(2);
constexpr Duration kPauseMin = std::chrono::milliseconds(20);
constexpr Duration kPauseMax = std::chrono::seconds(1);
// So many different failures are logged.
constexpr size_t kReportsMax = 32;

struct Answer {
  controller::ControllerResult result;
  // The address of the controller, if the answer names it.
  std::optional<KnownAddress> controller;
};

v1::RegisterBrokerRequest MakeRequest(const storage::NodeIdentity& node) {
  v1::RegisterBrokerRequest request = transport::EncodeNodeRequest(
      controller::NodeIdRequest{node.directory, node.lanes, kFormatLevelMax});
  request.mutable_envelope()->set_cluster_id(node.cluster_id);
  return request;
}

Answer Ask(transport::FreshChannels& dials, const std::string& address, NodeId callee,
           const v1::RegisterBrokerRequest& request) {
  grpc::ClientContext context;
  transport::AddPrincipalHeader({}, &context);
  context.set_deadline(gpr_time_from_nanos(kTimeout.count(), GPR_TIMESPAN));
  v1::RegisterBrokerResponse response;
  const transport::FreshChannels::Dial dial = dials.Take(address, callee);
  const grpc::Status status =
      v1::ObserverService::NewStub(dial.channel)->RegisterBroker(&context, request, &response);
  dials.OnDone(dial, status);
  Answer answer;
  if (!status.ok()) {
    answer.result.error = ControllerError::kOutcomeUnknown;
    answer.result.message = status.error_message();
    return answer;
  }
  answer.result = transport::DecodeResult(response);
  if (answer.result.message.empty()) answer.result.message = v1::ErrorCode_Name(response.error());
  const std::vector<KnownAddress> named = transport::DecodeAddresses(response.node_endpoints());
  if (!named.empty()) answer.controller = named.front();
  return answer;
}

bool IsFinal(ControllerError error) {
  return error == ControllerError::kFencedIncarnation ||
         error == ControllerError::kInconsistentLaneCount ||
         error == ControllerError::kUnsupportedLevel;
}

}  // namespace

FatalOr<NodeId> ObtainNodeId(const std::vector<std::string>& bootstrap,
                             const std::function<void(Duration)>& pause,
                             const storage::NodeIdentity& node) {
  if (bootstrap.empty()) {
    return ConfigError(kBadConfig,
                       "The directory has no node id yet, and only its cluster can give "
                       "one. Name nodes of the cluster with --bootstrap.");
  }
  const v1::RegisterBrokerRequest request = MakeRequest(node);
  std::set<std::string> reported;
  transport::FreshChannels dials;
  Duration wait = kPauseMin;
  for (size_t turn = 0;; ++turn) {
    std::string address = bootstrap[turn % bootstrap.size()];
    Answer answer = Ask(dials, address, NodeId(0), request);
    if (answer.result.error == ControllerError::kNotController && answer.controller.has_value()) {
      address = answer.controller->address;
      answer = Ask(dials, address, answer.controller->key.id, request);
    }
    const controller::ControllerResult& result = answer.result;
    if (result.error == ControllerError::kNone && result.node >= NodeId(1)) {
      LOG(INFO) << "the cluster has given this node the id " << result.node;
      return result.node;
    }
    if (IsFinal(result.error)) {
      return IdentityError(
          kFenced, absl::StrCat("The cluster gives this directory no node id: ", result.message));
    }
    const std::string failure = absl::StrCat(address, ": ", result.message);
    LOG_IF(WARNING, reported.size() < kReportsMax && reported.insert(failure).second)
        << "this node has no id yet, and will ask again; " << failure;
    pause(std::exchange(wait, std::min(wait * 2, kPauseMax)));
  }
}

}  // namespace quorum::server
