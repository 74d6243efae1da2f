// TailPlan holds the position of one reader (reader.h), and selects its records.
//
// A replica is read in whole batches, but a stream may begin and end anywhere. So the plan skips
// and cuts batches: the client gets exactly the records that it asked for, each of them once.
//
// A reader that needs records which are gone is reset. It then gets the whole image, if there is
// one, and the log from the end of the image. Restored records are an image too, but none of them
// is missing. So a reader with `restored_offsets` may *enter* that image at its offset, without a
// reset.
//
// Thread: one at a time.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/time.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/image_cursor.h"
#include "service/frontend/read/restored_seek.h"
#include "service/rpc/call_error.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// The interval of a tail that wants no heartbeat.
inline constexpr Duration kNoHeartbeat = std::chrono::hours(24 * 365);

// The limits of a Read, which ends after one message with records and never waits for new ones.
struct PageLimits {
  size_t bytes_max = SIZE_MAX;
  // For the wait for `min_offset`.
  MonoTime deadline = kNever;
  bool may_forward = false;
  // The page has all that is exposed at its beginning, in as many messages as that takes.
  bool whole_log = false;
};

// The beginning and end of a Tail, from a request that CheckTail has accepted.
struct TailStart {
  // The topic is set by LocateReader.
  PartitionId partition;
  enum class From { kOffset, kEarliest, kLatest, kTime, kToken };
  From from = From::kEarliest;
  // Valid with kOffset. With kTime: the result of the search.
  Offset offset;
  // Valid with kTime.
  int64_t timestamp_ms = 0;
  // Valid with kToken.
  ImagePlace place;
  // With kOffset and kToken: the epoch of the reader's position; 0 if the request names none.
  Epoch last_epoch;
  // From the request or from its token.
  std::optional<TopicId> topic_id;
  // The stream begins only at a replica that has exposed all records below this offset.
  Offset min_offset;
  std::optional<int64_t> records_max;
  bool until_high_watermark = false;
  // Exclusive.
  std::optional<Offset> end;
  Duration progress_interval = std::chrono::seconds(5);
  // Records take more room in a message as text.
  bool as_text = false;
  // As in the request, but false where that field has no effect.
  bool restored_offsets = false;
  // These four are as in the request. `forwarded` stands for its `forwarded_by`.
  bool linearizable = false;
  bool stale_ok = false;
  bool no_forward = false;
  bool forwarded = false;
  std::optional<PageLimits> page;
};

// The end of the records that the replica knows to be committed.
Offset CommittedEnd(const shard::ReplicaStatus& replica);

// Whether a Read or Tail may begin at what a replica has. The node that has forwarded a call has
// asked the leader already.
template <typename Request>
bool AcceptsStale(const Request& request) {
  return request.stale_ok() || request.has_min_offset() || request.has_forwarded_by();
}

// Returns an error for a field that is missing or out of range.
std::expected<TailStart, CallError> CheckTail(const v1::TailRequest& request);

// A batch for the client: either the whole batch as it is stored, or a part of its records.
struct TailBatch {
  // Present when the batch is sent whole.
  std::optional<RecordBatch> whole;
  // Otherwise, a serialized v1::RecordBatch without the field `crc`.
  std::string cut;
};

struct TailRecords {
  std::vector<TailBatch> batches;
  // The number of their records.
  int64_t count = 0;
  Offset next;
  // The epoch that belongs to `next`; 0 if it is not known.
  Epoch last_epoch;
  // The offset of the next batch, if it holds a record that is malformed. `batches` is empty then,
  // because the batches before it are sent first.
  std::optional<Offset> unreadable;
};

class TailPlan {
 public:
  enum class Phase {
    // The stream has no position yet.
    kNew,
    // The reader must be reset before it gets anything else.
    kResetDue,
    // The reader's offset is being looked for in a restored image.
    kSeek,
    kImage,
    kLog,
  };

  explicit TailPlan(const TailStart& start) : start_(start), last_epoch_(start.last_epoch) {}

  // Must be called before Begin.
  void NoteSearch(Offset found) { start_.offset = found; }

  // Sets the first and the last offset of the stream. Returns false if one of them depends on the
  // high watermark and the replica does not know it yet, or if it has not reached `min_offset`.
  bool Begin(const shard::ReplicaStatus& replica);

  const TailStart& start() const { return start_; }
  Phase phase() const { return phase_; }
  // See ReadCall::continues.
  bool continues() const { return continues_; }
  // The offset from which to read next.
  Offset next() const { return next_; }
  // False inside an image that began with a reset, and while only the start in the request
  // describes the position.
  bool has_offset() const { return has_offset_; }
  // The epoch that belongs to the offset or the token of the stream; 0 if it is not known.
  Epoch last_epoch() const { return last_epoch_; }
  // See ReadCall::position. Valid before Begin, and in kLog.
  OffsetAndEpoch position() const;
  // Takes the epoch of the position from a read that has accepted it.
  void NoteEpoch(const shard::ReadResult& read) {
    if (read.last_epoch > Epoch(0)) last_epoch_ = read.last_epoch;
  }
  // Whether all records that the client asked for have been taken.
  bool ended() const;
  // Whether the stream has read up to the high watermark.
  bool IsCaughtUp(const shard::ReplicaStatus& replica) const;

  // Whether the stream will have to wait for the replica, because `read` has nothing more to send.
  bool MustWaitAfter(const shard::ReadResult& read) const;

  // Selects the records of `read` that belong to the stream and fit into one message, and moves the
  // position behind them. The result may be empty even if the position has moved, for example after
  // a batch of control records.
  TailRecords Take(const shard::ReadResult& read);
  // Whether `read` has batches, and neither the start time nor the end of the stream touches them.
  // Take then gives the same to all plans that have this position and the same `as_text`.
  bool WantsAllOf(const shard::ReadResult& read) const;
  // Does the work of Take with the result of another such plan.
  void Follow(const TailRecords& taken);
  // Changes `request` so that it asks another node for the rest of the stream.
  void Resume(v1::TailRequest* request) const;

  // The replica lacks the records or the image at the position.
  void NeedReset() { phase_ = Phase::kResetDue; }
  // Moves the position into `image`, or behind it if its records were deleted. Returns the message
  // that says so. `epoch` belongs to the end of the image.
  v1::TailResponse::Reset Reset(const ImageId& image, Epoch epoch);
  // Takes NeedReset back and returns true if the reader is inside `adopted`. Its replica then has
  // no other image to offer, and will load this one again.
  bool StayIn(const ImageId& adopted);
  // Instead of Reset: begins to look for the offset in `image`. Returns false if the reader cannot
  // enter it.
  bool Seek(RestoredIndex* index, const ImageId& image, Epoch epoch);
  // Valid in kSeek. After kFound the phase is kImage, and after kNeedsReset it is kResetDue.
  RestoredSeek::Result TakeSought(const std::string& bytes);
  // These two are valid in kSeek and kImage. The call lacks `done`.
  shard::ReadImageCall NextImageRead(size_t max_bytes) const;
  size_t pending_image_bytes() const;
  // The position behind the last restored record that was taken, if the reader may use it.
  std::optional<OffsetAndEpoch> restored_position() const { return restored_position_; }
  // These three are valid in kImage. LeaveImage goes on with the log when the cursor is done.
  const ImageCursor& cursor() const { return *cursor_; }
  ImagePage TakeImage(std::string bytes);
  void LeaveImage();
  // Empty while the stream has an offset.
  std::string ResumeToken() const;

 private:
  void EnterLog(Offset offset);
  int64_t RecordsLeft() const { return start_.records_max.value_or(INT64_MAX) - records_sent_; }

  TailStart start_;
  Epoch last_epoch_;
  Phase phase_ = Phase::kNew;
  // Present while the reader has a part of an image.
  std::optional<ImageCursor> cursor_;
  // Present from Seek to its result. A reader seeks only once, and never after a reset.
  std::optional<RestoredSeek> seek_;
  bool may_seek_ = true;
  // The epoch that belongs to the end of the image that the reader has entered.
  Epoch image_epoch_;
  std::optional<OffsetAndEpoch> restored_position_;
  bool has_offset_ = false;
  bool continues_ = false;
  // True while batches before TailStart::timestamp_ms are left out.
  bool skips_older_ = false;
  Offset next_;
  // Exclusive. Empty if the stream does not end at an offset.
  std::optional<Offset> end_;
  int64_t records_sent_ = 0;
};

}  // namespace quorum::frontend
