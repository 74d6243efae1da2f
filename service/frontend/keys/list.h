// Serves List. A page takes one ReadIndex of all partitions that are left. It then reads their
// tables one after the other, each at any replica, until it is full.
//
// Thread: a poller, and then any, one step at a time.

#pragma once

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

void ServeList(KeyTables& tables, const ClientCall<v1::ListRequest, v1::ListResponse>& call);

}  // namespace quorum::frontend
