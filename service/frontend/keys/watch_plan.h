// WatchPlan decides the messages of a Watch, from one `reset` or resumption to the next. It filters
// the pages and tails of the partitions, each of which is a *lane*, and knows when the client's map
// is complete.
//
// A token has only positions whose entries are in that message or an earlier one.
//
// Thread: a plain value, without a clock or I/O.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorum/v1/key.pb.h"
#include "service/base/ids.h"
#include "service/frontend/keys/key_records.h"
#include "service/frontend/keys/key_table.h"
#include "service/frontend/keys/key_tokens.h"
#include "service/rpc/call_error.h"

namespace quorum::transport {

class WatchPlan {
 public:
  struct Lane {
    EntryMaker maker;
    // The map is complete once each lane has reached this offset.
    Offset read_index;
    // The client has the entries below it. Absent inside a snapshot, and before the first one.
    std::optional<OffsetAndEpoch> position = std::nullopt;
    // A replica has accepted the position, so no recovery has taken records below it.
    bool confirmed = false;
    // The lane has added entries or a position, so a reset of its tail would leave a wrong map.
    bool has_begun = false;
  };
  // What the caller does when the client's stream has taken a page or a tail's message.
  using Then = std::function<void()>;

  // Resumes if the lanes have positions, and otherwise begins with a `reset`. `filter` must outlive
  // the plan.
  WatchPlan(const KeyFilter& filter, std::vector<Lane> lanes, size_t entries_max);

  // Adds the matching rows of a table at `end`. Returns false if they are more than one page.
  bool AddPage(size_t lane, const KeyTable& table, OffsetAndEpoch end, Then then);

  struct Added {
    std::optional<CallError> error = std::nullopt;
    // The tail was reset, so the watch needs a new plan.
    bool restarts = false;
    // The bytes of the entries that the client will get.
    size_t bytes = 0;
  };
  // Adds a serialized v1::TailResponse.
  Added AddTailMessage(size_t lane, absl::string_view message, Then then);

  // Returns the next serialized v1::WatchResponse. Unless `heartbeat` is set, returns nothing if
  // there is no news. Appends the `then` of all that it has used.
  std::optional<std::string> Next(bool heartbeat, std::vector<Then>* used);

  const std::vector<Lane>& lanes() const { return lanes_; }
  // Of the entries that wait.
  size_t bytes() const { return bytes_; }

 private:
  struct Piece {
    size_t lane = 0;
    // A serialized v1::WatchResponse with only entries.
    std::string entries = {};
    size_t count = 0;
    // The lane's position after them, which is confirmed.
    std::optional<OffsetAndEpoch> position = std::nullopt;
    Then then = nullptr;
  };

  void Add(const RecordView& record, Piece* piece) const;
  void Queue(Piece piece);

  const KeyFilter& filter_;
  const size_t entries_max_;
  std::vector<Lane> lanes_;
  std::deque<Piece> pieces_;
  size_t bytes_ = 0;
  // The client has a whole map, perhaps an old one.
  bool resumable_;
  bool must_reset_;
  bool synced_ = false;
};

}  // namespace quorum::transport
