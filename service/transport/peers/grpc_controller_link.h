// GrpcControllerLink registers this node with the active controller of the cluster, and stores the
// addresses that the catalog names (controller/api/controller_link.h).
//
// Thread: called on the controller's thread; completions run on gRPC's.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "service/controller/api/controller_link.h"
#include "service/rpc/address_book.h"
#include "service/transport/peers/envelope_codec.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {

class GrpcControllerLink : public controller::ControllerLink {
 public:
  struct Parts {
    PeerChannels& channels;
    AddressBook& addresses;
    // Called if this node can no longer read the catalog.
    std::function<void(const std::string& reason)> on_catalog_failure;
    // Called if this process must end, because a newer one is registered for the same data
    // directory. `for_good` means that the directory must never be started again.
    std::function<void(const std::string& reason, bool for_good)> on_fenced;
  };

  // The objects that `parts` refer to must outlive this object.
  GrpcControllerLink(Receiver self, Parts parts)
      : self_(std::move(self)), parts_(std::move(parts)) {}

  void AskController(
      const ReplicaKey& leader, const controller::NodeRequest& asked, Duration timeout,
      std::function<void(std::optional<controller::ControllerResult>)> done) override;
  // Asks by a linearizable ListOffsets.
  void ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                      std::function<void(std::optional<Offset>)> done) override;
  void Report(const ReplicaKey& to, const controller::NodeReport& report,
              Duration timeout) override;
  void OnNode(const controller::NodeView& node) override;
  void OnRetired(const ReplicaKey& key) override { parts_.addresses.Retire(key); }
  void OnRegistrationRefused(const std::string& reason) override {
    LOG(WARNING) << "the cluster refuses to register this node, which will ask again: " << reason;
  }
  void OnCatalogFailure(const std::string& reason) override { parts_.on_catalog_failure(reason); }
  void OnFenced(const std::string& reason, bool for_good) override {
    parts_.on_fenced(reason, for_good);
  }

  void Shutdown() { calls_.CancelAndWait(); }

 private:
  const Receiver self_;
  const Parts parts_;
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
