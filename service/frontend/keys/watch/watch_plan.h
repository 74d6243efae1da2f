// WatchPlan decides the messages of a Watch, from one `reset` or resumption to the next. It has a
// *cursor* for each partition, queues their pieces, and knows when the client's map is complete.
//
// A token has only positions whose entries are in that message or an earlier one.
//
// Thread: a plain value, without a clock or I/O.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/watch/watch_pieces.h"

namespace quorum::frontend {

class WatchPlan {
 public:
  struct Cursor {
    // The map is complete once each cursor has reached this offset: a ReadIndex of the call, or the
    // position of the last page.
    Offset sync_offset;
    // The client has the entries below it. Absent inside a snapshot, and before the first one.
    std::optional<OffsetAndEpoch> position = std::nullopt;
    // A replica has accepted the position, so no recovery has taken records below it.
    bool confirmed = false;
    // The cursor has entries or a position, so a reset of its tail would leave a wrong map.
    bool has_begun = false;
    // A queued position has reached `sync_offset`.
    bool is_complete = false;
    // The position of the first page. Later pages are newer, and the log from here on covers the
    // difference.
    std::optional<OffsetAndEpoch> listed_at = std::nullopt;
    size_t queued_bytes = 0;
  };
  // What the caller does when the client's stream has taken its pieces.
  using Then = std::function<void()>;
  struct Message {
    // A serialized v1::WatchResponse, and what keeps it charged.
    grpc::ByteBuffer bytes;
    std::vector<std::shared_ptr<const WatchEntries>> entries;
  };

  // Resumes if the cursors have positions, and otherwise begins with a `reset`. `filter` must
  // outlive the plan.
  WatchPlan(TopicId topic, const KeyFilter& filter, std::vector<Cursor> cursors,
            size_t entries_max);

  // Both return false if a recovery has come between the pages and the rest. The watch needs a new
  // plan then. A page is from a table at `end`.
  bool AddPage(size_t index, WatchPiece piece, OffsetAndEpoch end, bool is_last, Then then);
  bool Add(size_t index, std::vector<WatchPiece> pieces, Then then);

  // Unless `heartbeat` is set, returns nothing if there is no news. Appends the `then` of all that
  // it has used.
  std::optional<Message> Next(bool heartbeat, std::vector<Then>* used);

  const Cursor& cursor(size_t index) const { return cursors_[index]; }
  // Of the entries that wait.
  size_t bytes() const { return bytes_; }

 private:
  struct Queued {
    size_t index = 0;
    WatchPiece piece;
    Then then = nullptr;
  };

  std::vector<std::shared_ptr<const WatchEntries>> TakePage(std::vector<Then>* used);

  const TopicId topic_;
  const KeyFilter& filter_;
  const size_t entries_max_;
  std::vector<Cursor> cursors_;
  std::deque<Queued> queue_;
  size_t bytes_ = 0;
  // The client has a whole map, perhaps an old one.
  bool resumable_;
  bool must_reset_;
  bool synced_ = false;
};

}  // namespace quorum::frontend
