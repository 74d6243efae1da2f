// Tells Founding how far the metadata log has grown beyond a single founder.
//
// Thread: any.

#pragma once

#include <vector>

#include "base/ids.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/founding.h"

namespace quorum::server {

inline void TellGrowth(const controller::CatalogView& catalog, const ReplicaKey& self,
                       Founding* founding) {
  using Growth = Founding::Growth;
  const auto metadata = catalog.FindTopic(kMetadataPartition.topic);
  const std::vector<ReplicaKey>& voters = metadata->partitions.front().assignment;
  if (voters.empty()) return;
  if (voters != std::vector<ReplicaKey>{self} || !founding->founders().Contains(self)) {
    return founding->SetGrowth(Growth::kHasVoters);
  }
  founding->SetGrowth(catalog.Nodes().size() == 1 ? Growth::kAlone : Growth::kHasObservers);
}

}  // namespace quorum::server
