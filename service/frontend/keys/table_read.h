// TableRead: a read of one partition's table, at any replica.
//
// The call waits until this node's replica has reached `min_offset`, and then queues for a refresh.
// It waits first, because a refresh is shared. If that replica cannot serve it, the call is
// forwarded.
//
// Thread: as RoutedCall.

#pragma once

#include <grpcpp/support/status.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "service/frontend/keys/key_tables.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::transport {

using StatusDone = std::function<void(const grpc::Status&)>;

// Waits until this node's replica shows all records below `min_offset`. If the options allow
// forwarding, it fails early for a replica that does not advance.
void AwaitReplica(ReadParts& shared, const CallOptions& options, const std::string& topic,
                  PartitionId partition, Offset min_offset, StatusDone done);

class TableRead : public RoutedCall {
 public:
  struct Target {
    std::string topic;
    PartitionId partition;
    Offset min_offset;
    // See TableRequest. A read without it is heavy.
    std::optional<std::string> scan_key = std::nullopt;
  };

 protected:
  // `options.context` must be set. `done` gets the outcome.
  TableRead(KeyTables& tables, const CallOptions& options, Target target, StatusDone done);

  // Fills the response from this node's replica. Returns false if Reserve has failed.
  virtual bool Use(const Refreshed& refreshed) = 0;

  // Makes an attempt at another node. `take` is like Use.
  template <typename Response, typename Request, typename Take>
  void Forward(PeerChannel& channel, Request request, Take take) {
    request.set_partition(target_.partition.index);
    request.set_topic_id(target_.partition.topic.value());
    request.set_stale_ok(true);
    request.set_min_offset(target_.min_offset.value());
    // The first attempt is short, in case the node hangs. Later ones allow for a long load.
    const MonoTime deadline = std::min(options().deadline, parts_.clock.Now() + attempt_time_);
    ForwardCall<Response>(
        parts_, options().caller.get(), channel, std::move(request), deadline,
        [this, self = shared_from_this(), take](const grpc::Status& status, Response response) {
          if (!status.ok()) return EndAttempt(status, ScannedBytesIn(status));
          const uint64_t scanned = response.scanned_bytes();
          EndAttempt(take(std::move(response)) ? status : NoMemoryForReaders().ToGrpc(), scanned);
        });
  }

  // Charges a part of the response until the call ends. Returns false if there is no room.
  bool Reserve(size_t bytes);
  const Target& target() const { return target_; }

 private:
  static uint64_t ScannedBytesIn(const grpc::Status& status);

  std::variant<FoundPartition, CallError> Find() const override;
  void TryHere() override;
  void OnReplicaReady(const grpc::Status& status);
  void OnRefreshed(const Refreshed& refreshed);
  void EndAttempt(const grpc::Status& status, uint64_t scanned_bytes);
  void Answer() override;
  void Refuse(const CallError& error) override;

  KeyTables& tables_;
  const Target target_;
  const StatusDone done_;
  Duration attempt_time_ = 2 * kPageWaitMax;
  uint64_t scanned_bytes_ = 0;
};

}  // namespace quorum::transport
