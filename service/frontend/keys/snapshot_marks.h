// SnapshotMarks lets a tenant's History continue inside a snapshot, although its page token holds
// only an offset.
//
// The resume token of a snapshot (read/image_cursor.h) names a byte, and a reader trusts that an
// entry begins there. A tenant could point it into a value of its own that looks like an entry, and
// so read its neighbours' records behind that value. So a tenant never sends such a token. The node
// remembers the ones that its own reads have reached. Without a mark, it reads the snapshot from
// its beginning, and leaves a mark at the end of each page. So a scan always advances.
//
// Thread: any.

#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"

namespace quorum::frontend {

class SnapshotMarks {
 public:
  // About a megabyte. The oldest marks go first.
  static constexpr size_t kMarksMax = 4096;

  struct Snapshot {
    PartitionId partition;
    // A recovery may make another snapshot with the same end.
    int64_t generation = 0;
    Offset end;

    auto operator<=>(const Snapshot&) const = default;
  };
  // A resume token, and an offset below which all records before that token lie.
  using Mark = std::pair<Offset, std::string>;

  void Add(const Snapshot& snapshot, Offset passed, const std::string& token);
  // The last mark that skips no record from `offset` on. Its token is empty if there is none.
  Mark Before(const Snapshot& snapshot, Offset offset) const;

 private:
  using Place = std::pair<Snapshot, Offset>;

  mutable Mutex mutex_;
  std::map<Place, std::string> tokens_ ABSL_GUARDED_BY(mutex_);
  std::deque<Place> by_age_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
