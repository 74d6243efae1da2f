// ElectLeader makes the leader of one partition hand its leadership over to a wanted node, and
// waits until a new leader is known. To ask twice is harmless, because nothing happens if the
// wanted node leads already.
//
// Lifecycle: Run makes one, which lives until `done` has run. Thread: as RoutedCall.

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/client_parts.h"
#include "service/transport/routing/entry_forwarder.h"
#include "service/transport/routing/partition_lookup.h"
#include "service/transport/routing/routed_call.h"

namespace quorum::transport {

class ElectLeader : public RoutedCall {
 public:
  using Asked = v1::ElectLeaderRequest::Partition;
  using Outcome = v1::ElectLeaderResponse::Partition;
  using Forwarder = EntryForwarder<v1::ElectLeaderRequest, v1::ElectLeaderResponse>;
  using Done = std::function<void()>;

  // Fills `outcome`. `asked` and `outcome` must live until `done` has run. The entries of one call
  // share the forwarder.
  static void Run(ClientParts& parts, const std::string& topic, const Asked& asked,
                  const CallOptions& options, std::shared_ptr<Forwarder> forwarder,
                  Outcome* outcome, Done done);

 private:
  ElectLeader(ClientParts& parts, std::string topic, const Asked& asked, const CallOptions& options,
              std::shared_ptr<Forwarder> forwarder, Outcome* outcome, Done done);

  std::variant<FoundPartition, CallError> Find() const override;
  void TryHere() override;
  void TryAt(NodeId target, const std::shared_ptr<grpc::Channel>& channel) override;
  void Answer() override;
  void Refuse(const CallError& error) override;

  // Asks this node's own replica.
  void Describe(std::function<void(const shard::PartitionDescription&)> done);
  void HandOver(const shard::PartitionDescription& own);
  // Waits until a node leads in a later epoch than `resigned`.
  void AwaitSuccessor(Epoch resigned);
  void Settle(const shard::LeaderHint& hint);
  NodeId Wanted() const;

  const std::string topic_;
  const Asked& asked_;
  const std::shared_ptr<Forwarder> forwarder_;
  Outcome* const outcome_;
  const Done done_;
};

}  // namespace quorum::transport
