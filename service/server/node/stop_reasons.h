// Texts for the log that tell what a stop waits for (stop_guard.h).
//
// Thread: any.

#pragma once

#include <string>

#include "service/controller/api/catalog_api.h"
#include "service/server/node/shard_pool.h"

namespace quorum::server {

// The partitions that have no known successor yet. Names some of them.
std::string DescribeLed(const ShardPool& shards, const controller::CatalogView& catalog);

// The calls of clients and peers that are not answered yet.
std::string DescribeCalls(const ShardPool& shards);

}  // namespace quorum::server
