// CommitService: Txns with the stamp of a client, or of the node that has forwarded them.
//
// Thread: as KeyService.

#pragma once

#include "service/frontend/keys/key_service.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

class CommitService : public ClientService {
 public:
  // `keys` must outlive this.
  explicit CommitService(KeyService& keys);
};

}  // namespace quorum::frontend
