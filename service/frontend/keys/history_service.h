// HistoryService: the past writes of keys. It is a filter over Reads.
//
// The leader names a partition's end, the offset of `since`, and the time from which the log is
// complete. Any replica then serves the records. Only the times of batches select them, because a
// writer can choose that of a record.
//
// Thread: a poller, and then any, one step at a time.

#pragma once

#include "service/frontend/keys/snapshot_marks.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

class KeyTables;

class HistoryService : public ClientService {
 public:
  // It shares the readers' parts with `tables`, which must outlive this.
  explicit HistoryService(KeyTables& tables);

 private:
  SnapshotMarks marks_;
};

}  // namespace quorum::frontend
