// TurnService: takes the waiters of a lock to its queue on the leader (turns.h).
//
// Thread: as KeyService.

#pragma once

#include "service/frontend/keys/key_service.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

class TurnService : public ClientService {
 public:
  // `keys` must outlive this.
  explicit TurnService(KeyService& keys);
};

}  // namespace quorum::frontend
