// TailCursor: the position of a tail, over all the streams that serve it. It makes the request for
// each new stream, and turns the messages that arrive into events. Pure: no gRPC, no clock.
//
// A tail lasts longer than a stream: connections break and nodes restart. The next stream comes
// from a node that knows nothing about the earlier ones. If it got the same request again, it would
// repeat records, start "latest" at a later offset, and count `max_records` from the beginning. The
// cursor therefore keeps the position and the end condition itself, and adapts each request.
//
// Guarantees, wherever a stream breaks:
//   1. Each record is delivered once. Records that a new stream repeats are dropped.
//   2. No record is skipped. A new stream begins after the last delivered record.
//   3. The end is the same as on one unbroken stream: `max_records` counts the records of all
//      streams, and `until_high_watermark` means the high watermark that the first stream told.
//   4. TailReplayed comes once, after the last record below the end of the replay.
//   5. A snapshot is continued only by its resume token, never by an offset.
//   6. All streams read the same topic id.
//   7. A new stream names the epoch of the position, so its node can tell if records were lost.
//   8. A recovery that gives up only records of the system does not end the tail.
//   9. No event inside a snapshot has a position. Restored records that have positions follow an
//      empty snapshot, as records of the log.
//
// Thread: a plain value of one tail.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "client/error.h"
#include "client/tail_event.h"
#include "client/tail_spec.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

class TailCursor {
 public:
  explicit TailCursor(TailSpec spec);

  // Makes the request for the next stream.
  v1::TailRequest NextRequest();

  // Takes a message of the stream that was opened with the last NextRequest. Empty if it holds
  // nothing new.
  std::optional<TailEvent> Accept(v1::TailResponse response);
  // The events that precede the result of the last Accept. The reset of a restored topic comes this
  // way, because only the message after it shows where its snapshot ends.
  std::vector<TailEvent> TakePreceding() { return std::exchange(preceding_, {}); }

  // The stream has ended without an error. If done() is false after this call, a node has ended its
  // stream too early: open the next one.
  void StreamEnded();

  // A node has answered RECORDS_LOST. Goes back to the last delivered record, because the lost ones
  // may all lie behind it. False if the cursor is there already: the reader has then seen a lost
  // record.
  bool StepBack();

  // Applies the two functions above to the status of a stream, which may be OK. Returns nothing if
  // the tail is complete, and otherwise the error by which RetryPolicy decides on the next stream.
  std::optional<Error> AfterEnd(Error status);

  // Sets the end of the replay: the high watermark when the tail began. Only the first call counts.
  void NoteReplayEnd(Offset end);

  // Returns a value once, as soon as everything below the end of the replay was delivered.
  std::optional<TailReplayed> TakeReplayed();

  // A TailFailure at the present position, or a TailEnd if `error` is null.
  TailEvent LastEvent(const Error* error) const;

  // True if the message shows that its node serves the tail. A stalled node does so only for a
  // reader that accepts stale data.
  bool IsServedBy(const v1::TailResponse& response) const {
    return spec_.stale_ok || !response.progress().has_stalled();
  }

  // True when everything asked for was delivered.
  bool done() const { return done_; }

  // The next offset to read; empty while the tail has only "latest" or "earliest" as its start.
  std::optional<Offset> next_offset() const { return next_; }

  // The epoch that belongs to next_offset(); empty if it is not known.
  std::optional<Epoch> last_epoch() const {
    return snapshot_end_.has_value() ? std::nullopt : last_epoch_;
  }

  // Empty until the spec or a stream has told it.
  std::optional<uint64_t> topic_id() const { return topic_id_; }

 private:
  // Applies `held_reset_` if the message belongs to the content or the end of its snapshot.
  void ReleaseReset(const v1::TailResponse& next);
  std::optional<TailEvent> AcceptSnapshotEnd();
  std::optional<TailEvent> AcceptRecords(v1::TailResponse::Records message);
  std::optional<TailEvent> AcceptProgress(const v1::TailResponse::Progress& message);
  std::optional<TailReset> AcceptReset(const v1::TailResponse::Reset& message);
  // Moves the wanted records of one batch to `out`.
  void TakeBatch(v1::RecordBatch* batch, TailRecords* out);
  void NoteHighWatermark(std::optional<Offset> high_watermark);
  void AdvanceTo(Offset offset, std::optional<Epoch> epoch);

  const TailSpec spec_;
  std::optional<Offset> next_;
  // The epoch that belongs to `next_`; inside a snapshot, to its end.
  std::optional<Epoch> last_epoch_;
  // The position behind the last delivered record or snapshot; before that, the first position.
  std::optional<TailPosition> delivered_;
  // The `last_epoch` of the message that is being accepted.
  std::optional<Epoch> message_epoch_;
  std::optional<int64_t> records_left_;
  // With `until_high_watermark`: the offset at which the tail ends, once a stream has told it.
  std::optional<Offset> end_;
  // The last high watermark that the current stream has told.
  std::optional<Offset> stream_high_watermark_;
  std::optional<Offset> replay_end_;
  bool told_replayed_ = false;
  bool done_ = false;
  std::optional<uint64_t> topic_id_;
  // The first high watermark that any stream has told.
  std::optional<Offset> first_high_watermark_;
  // Inside a snapshot: its end, and the token of the last message.
  std::optional<Offset> snapshot_end_;
  std::string resume_token_;
  // The reset of a restored topic, until ReleaseReset. It has not changed the position yet.
  std::optional<v1::TailResponse> held_reset_;
  // While the current stream's snapshot is delivered as records of the log: the position after it.
  std::optional<TailPosition> restored_end_;
  std::vector<TailEvent> preceding_;
};

// Passes the events of a cursor to the tail's receiver. TailFlow and TailMux share it, so they
// differ only in how they carry streams. The last event is TailEnd or TailFailure.
class TailDelivery {
 public:
  // As ConsumerQueue::Push.
  using Deliver = std::function<bool(TailEvent event, size_t bytes, std::function<void()> on_room)>;

  TailDelivery(const TailSpec& spec, Deliver deliver)
      : cursor(spec), deliver_(std::move(deliver)) {}

  // Delivers the events of one message. Returns false if the stream must pause until `on_room`.
  bool Accept(v1::TailResponse response, std::function<void()> on_room);
  // Sets the end of the replay; see TailCursor.
  void NoteReplayEnd(Offset end);
  // Delivers the last event. `error` is null if the cursor is done.
  void Finish(const Error* error);
  bool over() const { return ended; }

  bool Give(TailEvent event, size_t bytes = 0, std::function<void()> on_room = nullptr) {
    return deliver_(std::move(event), bytes, std::move(on_room));
  }

  TailCursor cursor;
  bool ended = false;

 private:
  void TellReplayed();

  const Deliver deliver_;
};

// True if the node has more records for the tail after this message, and sends them at once.
bool IsBehindAfter(const v1::TailResponse& message);

// True if a tail's timeout starts again when its stream ends with this status. A tail outlasts any
// time without a leader, and the recovery that may end such a time.
bool RestartsTailTimeout(const Error& status);

// Moves the records out of a batch, and gives each its position. Returns none for a control batch,
// and for a batch without a valid offset.
std::vector<TailRecord> TakeRecords(v1::RecordBatch* batch);

}  // namespace quorum::client
