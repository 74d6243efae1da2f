// TableRead: a read of one partition's table, at any replica.
//
// The call reads this node's table. If that is below `min_offset`, it waits for the replica and
// reads again; the refresh does not wait, because it is shared. If that replica cannot serve it,
// the call is forwarded.
//
// Thread: as RoutedCall.

#pragma once

#include <grpcpp/support/status.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/routing/forward_call.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::frontend {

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
    // `min_offset` covers a ReadIndex of the call, so the table need not be any newer.
    bool has_read_index = false;
    // See TableRequest. A read without it is heavy.
    std::optional<std::string> scan_key = std::nullopt;
  };

 protected:
  // `done` gets the outcome.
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
    ForwardAttempt<Response>(
        channel, options().caller.get(), std::move(request), deadline,
        [this, self = shared_from_this(), take](const grpc::Status& status, Response response) {
          const bool lacks_memory = status.ok() && !take(std::move(response));
          OnForwarded(lacks_memory ? NoMemoryForReaders().ToGrpc() : status);
        },
        &trailers_);
  }

  // Charges a part of the response until the call ends. Returns false if there is no room. Without
  // `options.context`, the caller does that.
  bool Reserve(size_t bytes);
  const Target& target() const { return target_; }

 private:
  std::expected<FoundPartition, CallError> Find() const override;
  void TryHere() override;
  void ReadTable();
  void Wait();
  void OnReplicaReady(const grpc::Status& status);
  void OnRefreshed(const Refreshed& refreshed);
  void OnForwarded(const grpc::Status& status);
  void EndAttempt(const grpc::Status& status);
  void Answer() override;
  void Refuse(const CallError& error) override;

  KeyTables& tables_;
  const Target target_;
  const StatusDone done_;
  Duration attempt_time_ = 2 * kPageWaitMax;
  Trailers trailers_;
  // The bytes of the scans for this call, which its quota pays. A table serves all callers.
  uint64_t scanned_bytes_ = 0;
  // This attempt has waited for the replica.
  bool has_waited_ = false;
  bool has_met_full_node_ = false;
  // No attempt has failed yet.
  bool is_first_attempt_ = true;
};

}  // namespace quorum::frontend
