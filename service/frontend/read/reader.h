// Reader is the state machine that decides what a client reading a partition gets next from this
// node's replica. It serves Tail (a streaming read), each partition of a TailMany, and Read, which
// is a stream that ends after one page.
//
// Step takes the outcome of the last action, and returns the next one. PartitionTail carries them
// out, beginning with kDescribe:
//
//   kDescribe -> [kSearch] -> [reset -> kReadImage*] -> (kReadLog | kWait)* -> kEnd
//       ^                                                       |
//       +------------- the replica lacks something -------------+
//
// An image is a snapshot. A reset tells the client to start over, as records it needs are gone. The
// stream sends a progress message (a heartbeat with the position) at its beginning, before the
// records of a new epoch, when it has caught up, when a stall begins or ends, and after each
// interval without a message. A stalled replica is one that may be stale (shard::Stall). It sends
// what it has and reports the stall, and the stream fails over or ends.
//
// Thread: a plain value, without a clock or I/O.

#pragma once

#include <grpcpp/support/status.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include "base/time.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/read/tail_sink.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

// One read result, shared by all readers that made the same request. The first one that takes all
// its records checks and encodes them, and the others send the same message.
struct SharedRead {
  struct Taken {
    // Without its batches, which are in `message`.
    TailRecords records;
    // Null if there are no records, or if they cannot be turned into text.
    std::shared_ptr<const TailMessage> message;
  };

  shard::ReadResult result;
  // As batches, and as text.
  std::array<std::optional<Taken>, 2> whole = {};
};

class Reader {
 public:
  struct Described {
    const shard::PartitionDescription& replica;
    // The replica is no voter, because a reassignment is adding or removing it.
    bool outsider;
  };
  struct Searched {
    std::optional<Offset> found;
  };
  struct LogRead {
    SharedRead& read;
    // If false, the records are dropped and read again (TailSink::TakesRecords).
    bool takes_records;
  };
  struct ImageRead {
    shard::ReadImageResult& read;
  };
  // The client has taken the last message.
  struct Sent {};
  // A kWait has reached its deadline.
  struct WaitEnded {};
  // The request to the shard (the replica's event loop) has timed out.
  struct Unanswered {};
  using Event = std::variant<Described, Searched, LogRead, ImageRead, Sent, WaitEnded, Unanswered>;

  struct Action {
    enum Kind {
      kDescribe,
      // Describe after a pause, because a read has failed.
      kRetry,
      // Find the offset of the start time.
      kSearch,
      // Post NextRead, which is answered at once.
      kReadLog,
      // Post NextWait, and give up at WaitDeadline.
      kWait,
      kReadImage,
      kSend,
      // Fail over to another replica. If that is not allowed, the stream ends with `status`.
      kLeave,
      // The same for a replica that does not exist, or no longer.
      kNoReplica,
      kEnd,
    };
    Kind kind = kDescribe;
    std::shared_ptr<const TailMessage> message = nullptr;
    grpc::Status status = {};
    // With kLeave.
    shard::Stall stall = shard::Stall::kNone;
  };

  // Messages are charged to `memory`. Only a reader with `restored_offsets` needs `index`.
  Reader(const TailStart& start, MemoryBudget& memory, MonoTime now, RestoredIndex* index = nullptr)
      : plan_(start), memory_(memory), index_(index), last_message_(now) {}

  Action Step(const Event& event, MonoTime now);

  // The calls lack `done` and `max_bytes`.
  shard::ReadCall NextRead() const;
  // Whether a progress message must come before the records of the next read.
  bool HasEpochChanged() const { return !is_page() && told_epoch_ != replica_.hint.epoch; }
  shard::ReadCall NextWait() const;
  MonoTime WaitDeadline() const;

  const TailPlan& plan() const { return plan_; }
  // The last answer of the replica.
  const shard::ReplicaStatus& replica() const { return replica_; }
  bool has_sent() const { return has_sent_; }

 private:
  Action On(const Described& event);
  Action On(const Searched& event);
  Action On(const LogRead& event);
  Action On(const ImageRead& event);
  Action On(Sent);
  Action On(WaitEnded) const { return {awaits_replica_ ? Action::kDescribe : Action::kReadLog}; }
  Action On(Unanswered) const { return LeaveStalled(shard::Stall::kDiskStuck); }

  // For a stream that cannot begin, because the replica lacks a high watermark or `min_offset`.
  Action AwaitStart();
  Action Reset(const shard::PartitionDescription& replica);
  Action ReadImage();
  Action TakeSought(const std::string& bytes);
  Action ReadLog();
  Action TakeRecords(const LogRead& event);
  SharedRead::Taken Take(SharedRead& read);
  Action EndPage();

  // For a replica that cannot serve yet. Fails over if allowed. Otherwise the stream is on hold: it
  // reports the reason in a progress message, and does `then`.
  Action LeaveOrHold(const CallError& error, Action::Kind then);
  Action Hold(v1::ErrorReason reason, Action::Kind then);
  // For a stream that has nothing to send: reports a new stall, or fails over.
  std::optional<Action> HandleStall();
  Action LeaveStalled(shard::Stall stall) const;
  // Whether another node proxies this stream, and can still choose another replica.
  bool MayRefuse() const { return start().forwarded && !has_sent_; }

  bool IsProgressDue() const { return now_ - last_message_ >= start().progress_interval; }
  // Whether the stream has caught up, and the client does not know it yet.
  bool HasCaughtUp() const { return !told_caught_up_ && plan_.IsCaughtUp(replica_); }
  Action SendProgress(std::optional<v1::ErrorReason> hold = std::nullopt);
  // For a message without records.
  Action SendWithPosition(v1::TailResponse message);
  Action SendRecords(std::shared_ptr<const TailMessage> message);
  Action Send(std::shared_ptr<const TailMessage> message);

  const TailStart& start() const { return plan_.start(); }
  bool is_page() const { return start().page.has_value(); }
  bool is_one_message() const { return is_page() && !start().page->whole_log; }

  TailPlan plan_;
  MemoryBudget& memory_;
  RestoredIndex* index_;
  MonoTime now_;
  shard::ReplicaStatus replica_;
  // Whether `replica_` comes from a read, so that the replica has accepted the position.
  bool has_read_ = false;
  // The present kWait is for any change of the replica, not for records.
  bool awaits_replica_ = false;
  bool searched_ = false;
  // A page waits for `min_offset` while the replica advances: when it last did, and to where.
  MonoTime advanced_at_;
  std::optional<Offset> advanced_to_;

  MonoTime last_message_;
  bool has_sent_ = false;
  bool has_sent_records_ = false;
  // The content of the last progress message. The epoch is absent before the first one.
  std::optional<Epoch> told_epoch_;
  bool told_caught_up_ = false;
  shard::Stall told_stall_ = shard::Stall::kNone;
  std::optional<v1::ErrorReason> told_hold_;
};

}  // namespace quorum::frontend
