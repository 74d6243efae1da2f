#include "service/frontend/keys/commit_service.h"

#include <cstddef>
#include <optional>

#include "base/log/control_record.h"
#include "quorum/v1/commit.pb.h"
#include "service/frontend/keys/write/txn_flow.h"
#include "service/rpc/dispatch/caller.h"

namespace quorum::frontend {
namespace {

std::optional<CallError> CheckCommit(const v1::CommitRequest& request) {
  if (!request.txn().has_topic_id()) {
    return InvalidField("txn.topic_id", "is required: take it from any response about the topic");
  }
  const v1::ProducerStamp& stamp = request.producer();
  // Otherwise a writer could act as the owner of a name without the role `fence`.
  if (!stamp.has_producer_id() || stamp.producer_id() < 0 ||
      stamp.producer_id() >= kNamedProducerIds) {
    return InvalidField("producer.producer_id", "must be from InitProducer without a name");
  }
  if (!stamp.has_producer_epoch() || stamp.producer_epoch() < 0) {
    return InvalidField("producer.producer_epoch",
                        "is required: begin with 0, and raise it for each new write");
  }
  if (!stamp.has_base_sequence() || stamp.base_sequence() != 0) {
    return InvalidField("producer.base_sequence", "is required, and must be 0");
  }
  if (request.committed_offset() < 0)
    return InvalidField("committed_offset", "must not be negative");
  if (request.committed_epoch() < 0) return InvalidField("committed_epoch", "must not be negative");
  return std::nullopt;
}

// Producer ids are consecutive, and a duplicate compares no body. So a tenant that chose its stamps
// could have a neighbour's write acknowledged and lost. The status has no reason, like that of a
// proxy, because the libraries then send a Txn.
grpc::Status NoStampsForTenants() {
  return grpc::Status(grpc::StatusCode::UNIMPLEMENTED,
                      "Commit needs the role write on the whole topic: send a KeyService.Txn");
}

}  // namespace

CommitService::CommitService(KeyService& keys)
    : ClientService("quorum.v1.CommitService", keys.writes().tables.parts()) {
  using Served = ServedCall<v1::CommitRequest, v1::CommitResponse>;
  const auto serve = [this, &writes = keys.writes()](const Served& served, size_t parsed_bytes) {
    if (IsConfined(served.context.caller().get())) return served.Finish(NoStampsForTenants());
    const v1::CommitRequest& request = served.request;
    auto options = Enter(served.context, request.txn(), parsed_bytes);
    if (!options) return served.Fail(options.error());
    if (auto error = CheckCommit(request)) return served.Fail(error->Refused());
    const ClientCall<v1::CommitRequest, v1::CommitResponse> call{served, parts_,
                                                                 *std::move(options)};
    const ProducerStamp stamp{request.producer().producer_id(), request.producer().producer_epoch(),
                              0};
    StartTxn(writes, call.options,
             {Txn(request.txn()),
              call.Reply(),
              stamp,
              request.retry(),
              {Offset(request.committed_offset()), Epoch(request.committed_epoch())}});
  };
  AddUnary<v1::CommitRequest, v1::CommitResponse>("Commit", serve);
}

}  // namespace quorum::frontend
