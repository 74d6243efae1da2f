// PointWriter: appends the LogPoint records of the partitions that are led here.
//
// A leader has at most one uncommitted LogPoint. So each decision rests on committed ones, and a
// leader without a majority does not fill its log.
//
// Thread: the shard thread.

#pragma once

#include <optional>

#include "base/log_point.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

class PointWriter {
 public:
  PointWriter(const ShardContext& context, const LeaderSessions& sessions)
      : context_(context), sessions_(sessions) {}

  // Whether the replica would take a LogPoint now.
  bool MayAppend(const HostedReplica& hosted) const;

  // Each of these asks for one record. Only if MayAppend holds.
  void Append(const HostedReplica& hosted, Steps& steps,
              const std::optional<ImageOffer>& offer = std::nullopt,
              const std::optional<Adoption>& adopt = std::nullopt) const;
  // Adopts the image with the highest start that it allows. Does nothing and returns false until a
  // majority agrees on the log below that start.
  bool Adopt(const HostedReplica& hosted, const ImageId& image, Offset start_max,
             Steps& steps) const;
  // Adopts the start and the image of this replica, if they are newer than the newest adoption of
  // its log. Otherwise does nothing and returns false.
  bool AdoptOwnStart(const HostedReplica& hosted, Steps& steps) const;

 private:
  const ShardContext& context_;
  const LeaderSessions& sessions_;
};

}  // namespace quorum::shard
