// KeyService: get, put, list and watch keys, on top of the log (docs/internals/keys.md).
//
// Thread: gRPC's; answers are sent from the shard threads, the workers' and gRPC's.

#pragma once

#include <memory>
#include <vector>

#include "service/frontend/keys/batch.h"
#include "service/frontend/keys/table/tenants.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/client_service.h"
#include "service/rpc/key_stats.h"

namespace quorum::frontend {

class KeyTables;
class Watchers;
struct TxnParts;

class KeyService : public ClientService {
 public:
  // `tables` are those of the node's LogService, which must outlive this.
  explicit KeyService(const std::shared_ptr<KeyTables>& tables);

  // Begins to expire keys. That ends when the node shuts down.
  void Start();
  KeyStats stats() const;
  // See KeyTables.
  bool IsLoaded(PartitionId partition) const;
  bool IsLoading(PartitionId partition) const;
  std::vector<TenantSize> LargestTenants(PartitionId partition) const;
  TxnParts& writes() { return *writes_; }

 private:
  template <typename Request, typename Response>
  void AddWrite(const char* name);

  const std::shared_ptr<KeyTables> tables_;
  const std::shared_ptr<TxnParts> writes_;
  const std::shared_ptr<Watchers> watchers_;
  BatchParts batches_{parts_};
};

}  // namespace quorum::frontend
