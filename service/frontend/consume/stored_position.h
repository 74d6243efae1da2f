// StoredPosition reads and writes the position of one granted partition in the group's topic.
//
// Guarantees:
//   1. A write needs the grant, so a replaced member stores nothing.
//   2. A write needs the version that it has compared with. So no ack moves the position back,
//      however late it arrives, and whichever nodes store acks of the same grant.
//   3. A first position replaces none. Otherwise a start at the end of the log would skip records.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/status.h>

#include <expected>
#include <optional>
#include <string>

#include "base/task.h"
#include "quorum/v1/key.pb.h"
#include "service/frontend/consume/consume_context.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

// The tasks outlast passing failures, and end with their `client`.
class StoredPosition {
 public:
  // Absent if the group has none.
  using Loaded = std::expected<std::optional<GroupPosition>, grpc::Status>;

  StoredPosition(ConsumeContext& context, const ConsumerGrant& grant)
      : context_(context), grant_(grant) {}

  // Fails unless the log has reached the position.
  Task<Loaded> Load(InnerClient& client);
  // Writes nothing if the position has been moved below `base_offset`, or deleted, because that is
  // a rewind. CONDITION_FAILED means that the grant has ended.
  Task<grpc::Status> Store(InnerClient& client, GroupPosition position,
                           std::optional<int64_t> base_offset);
  // After a Load that found none. ALREADY_EXISTS means that the group has a position by now.
  Task<grpc::Status> StoreFirst(InnerClient& client, GroupPosition position);

  // As last seen.
  int64_t offset() const { return position_.value_or(GroupPosition()).offset; }
  const Obstacle& obstacle() const { return obstacle_; }

 private:
  template <typename Response, typename Request>
  Task<Reply<Response>> Insist(InnerClient& client, Request request, IfCallerLeaves rule);
  template <typename Request>
  Request AboutGroup() const;
  Task<grpc::Status> Read(InnerClient& client, IfCallerLeaves rule);
  // ALREADY_EXISTS means that the key has changed since it was last seen.
  Task<grpc::Status> Write(InnerClient& client, GroupPosition position);
  Task<grpc::Status> CheckAgainstLog(InnerClient& client, GroupPosition position);

  ConsumeContext& context_;
  const ConsumerGrant grant_;
  Obstacle obstacle_;
  // As last seen. The version is empty if the key has no value, and absent before the first read.
  std::optional<std::string> version_;
  std::string value_;
  std::expected<GroupPosition, std::string> position_;
};

}  // namespace quorum::frontend
