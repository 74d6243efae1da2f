// LogService: applications append and read with it. Each call is validated, its partition is looked
// up in this node's catalog, and it is executed here or forwarded to another node.
//
// The requests of Append and AppendBatch are large, so they are read only when there is memory for
// them (dispatch/exchange.h).
//
// Thread: gRPC's; answers are sent from the shard threads, the workers' and gRPC's.

#pragma once

#include <cstddef>
#include <memory>

#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/client_service.h"
#include "service/frontend/write/restore_checks.h"

namespace quorum::frontend {

class KeyTables;

class LogService : public ClientService {
 public:
  // `parts` must outlive the gRPC server. The budget of the Tails grows with the node's `shards`.
  explicit LogService(ClientParts& parts, size_t shards = 1);
  ~LogService();

  // KeyService shares them, and with them the parts of all readers.
  const std::shared_ptr<KeyTables>& tables() const { return tables_; }

 private:
  RestoreChecks restore_checks_{parts_.limits.memory_max / 8};
  const std::shared_ptr<KeyTables> tables_;
};

}  // namespace quorum::frontend
