// The advice that ends a message of Consume (consume.h) about a partition that cannot go on: which
// position to write, and what that repeats.
//
// Thread: any, but FindFirstRetained blocks, and must not run in a callback of the client.

#pragma once

#include <optional>
#include <string>

#include "client/client_options.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "client/quorum_client.h"

namespace quorum::client {

// The position from which a group gets every record that the partition still has. In a compacted
// topic, that is the end of the snapshot. Empty if the partition does not answer.
std::optional<GroupPosition> FindFirstRetained(const QuorumClient& client,
                                               const PartitionName& input, bool is_compacted,
                                               const CallOptions& options);

struct PositionAdvice {
  // The group's partition, and the key and value there.
  PartitionName place;
  std::string input;
  std::optional<std::string> stored;

  // For a record on which the handler fails alone.
  std::string ToSkip(const GroupPosition& behind) const;
  // For a stored value that `error` has made unusable. `first` is the result of FindFirstRetained.
  std::string ToGoOn(const Error& error, const std::optional<GroupPosition>& first) const;

 private:
  std::string ToWrite(const std::string& purpose, const GroupPosition& position) const;
};

}  // namespace quorum::client
