#include "service/frontend/keys/key_service.h"

#include <type_traits>

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/get.h"
#include "service/frontend/keys/list.h"
#include "service/frontend/keys/lock.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/watch/watch.h"
#include "service/frontend/keys/write/expiry.h"
#include "service/frontend/keys/write/txn_flow.h"

namespace quorum::frontend {

template <typename Request, typename Response>
void KeyService::AddWrite(const char* name) {
  AddCall<Request, Response>(name, [this](const ClientCall<Request, Response>& call) {
    const auto done = [answer = call.answer, response = call.response](const grpc::Status& status,
                                                                       v1::CommitResponse result) {
      v1::TxnResponse& txn = *result.mutable_txn();
      response->set_topic_id(txn.topic_id());
      if constexpr (std::is_same_v<Response, v1::TxnResponse>) {
        response->mutable_entries()->Swap(txn.mutable_entries());
      } else if (!txn.entries().empty()) {
        response->mutable_entry()->Swap(txn.mutable_entries(0));
      }
      answer->Finish(status);
    };
    StartTxn(*writes_, call.options, {Txn(call.request), done});
  });
}

KeyService::KeyService(const std::shared_ptr<KeyTables>& tables)
    : ClientService("quorum.v1.KeyService", tables->parts()),
      tables_(tables),
      writes_(std::make_shared<TxnParts>(tables)),
      watchers_(std::make_shared<Watchers>(tables->readers())) {
  AddCall<v1::GetKeyRequest, v1::GetKeyResponse>(
      "Get", [this](const auto& call) { ServeGetKey(*tables_, call); });
  AddWrite<v1::PutRequest, v1::PutResponse>("Put");
  AddWrite<v1::DeleteRequest, v1::DeleteResponse>("Delete");
  AddWrite<v1::TxnRequest, v1::TxnResponse>("Txn");
  AddRequestStream<v1::BatchRequest>("Batch",
                                     [this](ServerCall& call, const RequestReader& reader) {
                                       ServeBatch(batches_, call, reader);
                                     });
  Add("Lock", ServeLock);
  AddCall<v1::ListRequest, v1::ListResponse>(
      "List", [this](const auto& call) { ServeList(*tables_, call); });
  AddStream<v1::WatchRequest>("Watch", [this](const auto& request, const CallOptions& options) {
    ServeWatch(*tables_, *watchers_, request, options);
  });
}

void KeyService::Start() { writes_->expiry->Start(); }

bool KeyService::IsLoaded(PartitionId partition) const { return tables_->IsLoaded(partition); }

bool KeyService::IsLoading(PartitionId partition) const { return tables_->IsLoading(partition); }

std::vector<TenantSize> KeyService::LargestTenants(PartitionId partition) const {
  return tables_->LargestTenants(partition);
}

KeyStats KeyService::stats() const {
  KeyStats stats = tables_->stats();
  stats.repeated_writes = writes_->repeated_writes;
  stats.unstamped_writes = writes_->unstamped_writes;
  stats.unknown_unstamped_writes = writes_->unknown_unstamped_writes;
  stats.lock_waiters = writes_->turns->waiters();
  writes_->expiry->AddStats(&stats);
  watchers_->AddStats(&stats);
  return stats;
}

}  // namespace quorum::frontend
