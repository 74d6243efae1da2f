// PartitionTail follows one partition for one reader, from this node's replica, even if that
// replica does not lead. If this node has no replica, a quarantined one, or one that is joining or
// leaving the partition, the messages come from another node (tail_relay.h). The messages go to a
// TailOutlet, so this class does not know the call that carries them.
//
//   Describe -> [ Read -> Send ]* -> End
//       |          |
//       +----------+--> relay, if this node's replica cannot serve the stream, or no longer can
//
// A replica may be unable to vouch for being current (shard::Stall). The stream then sends what the
// replica has, says so, and leaves it: for a relay, or with an error that makes the client go to
// another node.
//
// Read ends on the thread of the shard, which has no time to encode records. The workers do that.
// At the end of the log the read goes through TailFeeds, which shares it with other tails.
//
// Back-pressure: the next message is read only after the client has taken the one before it, so one
// message at a time is in memory.
//
// Lifecycle: owned by shared_ptr. Open, then OnSent after each message, and Close when the outlet
// has ended. Completions of the shard hold a reference: a late one finds that the stream has ended,
// and does nothing. Thread: any, one step at a time; Close at any time.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <variant>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/log.pb.h"
#include "service/base/mutex.h"
#include "service/frontend/read/answer_watch.h"
#include "service/frontend/read/shared_read.h"
#include "service/frontend/read/tail_feeds.h"
#include "service/frontend/read/tail_outlet.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/read/tail_relay.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/transport/entrance/memory_budget.h"

namespace quorum::transport {

class PartitionTail : public std::enable_shared_from_this<PartitionTail> {
 public:
  // `parts` and `feeds` must live until Close.
  PartitionTail(ClientParts& parts, TailFeeds& feeds, v1::TailRequest request, CallOptions options,
                std::shared_ptr<TailOutlet> outlet);

  void Open();
  // The client has taken the last message.
  void OnSent();
  // Gives back what the tail holds of the node.
  void Close();

 private:
  std::variant<FoundPartition, CallError> Find(const CallOptions& options) const;
  // For the waits before the stream begins.
  CallOptions Options();
  void SettleTopicId();
  void Begin(const CallOptions& options);
  // Leaves the replica unless the returned ticket of `watch_` is claimed in time.
  uint64_t ExpectAnswer();
  // Ends the stream if the shard does not take the call, and leaves the replica if the answer does
  // not come.
  template <typename Call>
  void Post(Call call);
  // Asks this node's replica for its state and its offsets.
  void Describe();
  void OnDescribed(const shard::PartitionDescription& description);
  void DescribeLater();
  // Gives the plan its position. If that needs a search or a wait, starts it and returns false.
  bool FindStart(const shard::PartitionDescription& description);
  // For a replica that is loading, that lacks its image, or that is no voter.
  void RelayOrStall(const shard::PartitionDescription& description, const CallError& error);
  // Tells the client why nothing comes, and asks the replica again later.
  void Stall(const shard::PartitionDescription& description, v1::ErrorReason reason);
  // For a stream that has nothing to send. If the replica is stalled, tells the client or leaves
  // the replica, and returns true.
  bool HandleStall(const shard::ReadResult& standing);
  void Leave(shard::Stall stall);
  // Whether another node relays this stream, and can still choose another replica.
  bool MayRefuse() const { return request_.has_forwarded_by() && !has_sent_; }
  bool IsProgressDue() const;
  MonoTime ReadDeadline() const;
  void ReadImage();
  void PostImageRead();
  void OnImageRead(shard::ReadImageResult read);
  // Sets the memory that the stream is charged for. Returns false if the stream has ended.
  bool Hold(size_t bytes);
  void Read();
  void PostRead();
  // Returns false if the stream has ended.
  bool JoinFeed();
  // Returns true if the replica has refused the position of the reader.
  bool EndIfPositionIsRefused(const shard::ReadResult& read);
  void OnRead(SharedRead& shared);
  void GoOn(SharedRead& shared);
  // Continues with the replica of another node. If that is forbidden, ends with `error`.
  void RelayOr(const CallError& error, shard::Stall stall = shard::Stall::kNone);
  // Ends the stream with the status of the relay, or goes on with the rest that the status names.
  void OnRelayEnded(const grpc::Status& status);
  // For a replica that does not exist, or no longer.
  void RelayWithoutReplica();
  CallError NoReplica() const;

  // Sends a message with records of this node's replica. Null stands for records that could not be
  // turned into text.
  void SendRecords(std::shared_ptr<const TailMessage> message);
  // Sends one message. OnSent continues the stream.
  void Send(std::shared_ptr<const TailMessage> message);
  void Send(const grpc::ByteBuffer& bytes);
  // Sends a message without records, with the token and the epoch of the plan's position.
  void SendWithPosition(v1::TailResponse message);
  void SendProgress(const shard::ReadResult& read,
                    std::optional<v1::ErrorReason> stall = std::nullopt);
  void End(const grpc::Status& status) { outlet_->End(status); }
  bool HasEnded() { return outlet_->HasEnded(); }
  // As HasEnded, but first ends the stream if the node is shutting down.
  bool MustEnd();
  // Returns true if the topic was deleted or replaced.
  bool EndIfTopicIsGone();
  std::shared_ptr<TailRelay> GetRelay();

  ClientParts& parts_;
  TailFeeds& feeds_;
  const std::shared_ptr<AnswerWatch> watch_;
  const std::shared_ptr<TailOutlet> outlet_;
  // The options of the call, without the parts that refer to gRPC's context.
  CallOptions entered_;
  v1::TailRequest request_;
  PartitionId partition_;
  std::optional<TailPlan> plan_;
  // The last answer of the replica, without its records. The next read waits until something in it
  // has changed.
  std::optional<shard::ReadResult> seen_;
  MonoTime last_message_;
  bool has_sent_ = false;
  // Whether the offset of the start time has been found.
  bool searched_ = false;
  // The stall that the last progress message has named.
  std::optional<v1::ErrorReason> told_stall_;
  // The same for the stall of the replica itself.
  shard::Stall told_cause_ = shard::Stall::kNone;
  // From the last answer of the replica; see shard::Currency.
  MonoTime stalls_at_ = kNever;
  // From the same answer. A read below this offset brings records at once.
  Offset exposed_;

  Mutex mutex_;
  std::shared_ptr<TailRelay> relay_ ABSL_GUARDED_BY(mutex_);
  // The memory of the bytes that are read from an image.
  MemoryBudget::Charge charge_ ABSL_GUARDED_BY(mutex_);
  bool joined_feed_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::transport
