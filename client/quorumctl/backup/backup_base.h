// BackupBase: an earlier backup, from which a new one takes the records that it need not read from
// the cluster again (docs/adr/0023-backups-with-a-base.md).
//
// Equal ids and offsets do not prove that the base and the log have the same history. A disaster
// recovery reuses offsets, and a cluster that an older release has bootstrapped again reuses all
// ids. So the content decides:
//
//   1. If the log begins with a snapshot, the base must begin with the same one.
//   2. The last record of the base must be in the log, with the same offset, epoch, time and bytes.
//      Two logs that agree in a record and its epoch agree in all records before it.
//
// The base is only read. Its large files are hard-linked into the new folder where that is
// possible, and its small ones are merged.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/backup/manifest.h"
#include "client/error.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class BackupBase {
 public:
  // Fails unless the folder holds a complete backup. Only the files of an incomplete one can still
  // change, so the new backup must not share those.
  static Result<BackupBase> Open(const std::string& folder);

  // Puts the usable records of a partition into `folder`, and notes them in `topic`, with the
  // position at which the copy continues. The partition must have no records yet. If the base has
  // records that cannot be used, standard error gets the reason. Errors are those of the cluster
  // and of `folder`.
  [[nodiscard]] std::optional<Error> Reuse(const std::string& folder, const std::string& cluster_id,
                                           BackupTopic& topic, uint32_t index,
                                           const Session& session) const;

 private:
  std::shared_ptr<const File> pin_;
  std::string folder_;
  std::string cluster_id_;
  std::map<std::string, BackupTopic> topics_;
};

}  // namespace quorum::client::quorumctl
