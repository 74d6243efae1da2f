#include "service/frontend/keys/key_service.h"

#include <utility>

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/expiry.h"
#include "service/frontend/keys/get.h"
#include "service/frontend/keys/key_tables.h"
#include "service/frontend/keys/list.h"
#include "service/frontend/keys/txn_flow.h"
#include "service/frontend/keys/watch.h"

namespace quorum::transport {

// For Put and Delete.
template <typename Request, typename Response>
void KeyService::AddWrite(const char* name) {
  AddCall<Request, Response>(name, [this](const ClientCall<Request, Response>& call) {
    StartTxn(*tables_, *expiry_, call.options, Txn(call.request),
             [call](const grpc::Status& status, v1::TxnResponse done) {
               if (!done.entries().empty())
                 call.response->mutable_entry()->Swap(done.mutable_entries(0));
               call.response->set_topic_id(done.topic_id());
               call.Finish(status);
             });
  });
}

KeyService::KeyService(const std::shared_ptr<KeyTables>& tables)
    : ClientService("quorum.v1.KeyService", tables->parts()),
      tables_(tables),
      expiry_(std::make_shared<Expiry>(tables)),
      watchers_(std::make_shared<Watchers>(tables->readers())) {
  AddCall<v1::GetKeyRequest, v1::GetKeyResponse>(
      "Get", [this](const auto& call) { ServeGetKey(*tables_, call); });
  AddWrite<v1::PutRequest, v1::PutResponse>("Put");
  AddWrite<v1::DeleteRequest, v1::DeleteResponse>("Delete");
  AddCall<v1::TxnRequest, v1::TxnResponse>("Txn", [this](const auto& call) {
    StartTxn(*tables_, *expiry_, call.options, Txn(call.request), call.Reply());
  });
  AddCall<v1::ListRequest, v1::ListResponse>(
      "List", [this](const auto& call) { ServeList(*tables_, call); });
  AddStream<v1::WatchRequest>("Watch", [this](const auto& request, const CallOptions& options) {
    ServeWatch(*tables_, *watchers_, request, options);
  });
}

void KeyService::Start() { expiry_->Start(); }

KeyStats KeyService::stats() const {
  KeyStats stats = tables_->stats();
  expiry_->AddStats(&stats);
  watchers_->AddStats(&stats);
  return stats;
}

}  // namespace quorum::transport
