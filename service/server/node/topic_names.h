// TopicNames: the names of the topics, read from this node's own copy of the catalog when the
// process starts. They are for the first log lines about a partition, such as `orders:0`, because
// the controller reads the catalog only after the shards run. The copy may be old, but not wrong: a
// topic id never gets another name.
//
// Thread: ReadTopicNames before the shards start; the result is a plain value.

#pragma once

#include <map>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"
#include "storage/api/recovery.h"

namespace quorum::server {

using TopicNames = std::map<TopicId, std::string>;

// Reads the names from the image and the committed records of `catalog`, the replica of
// `__metadata`. Skips records that cannot be read, because other code reports the damage. Takes
// half a second at most.
TopicNames ReadTopicNames(const storage::RecoveredReplica& catalog, const Clock& clock,
                          storage::LogReader* reader, storage::ImageStore* images);

}  // namespace quorum::server
