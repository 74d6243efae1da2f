// The Get of LogService, and that of KeyService: the last record of one key, from any replica. Both
// forward the former, with the leader's high watermark as its `min_offset`.
//
// Thread: a poller, and then any, one step at a time.

#pragma once

#include "quorum/v1/key.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

void ServeGet(KeyTables& tables, const ClientCall<v1::GetRequest, v1::GetResponse>& call);
void ServeGetKey(KeyTables& tables, const ClientCall<v1::GetKeyRequest, v1::GetKeyResponse>& call);

}  // namespace quorum::frontend
