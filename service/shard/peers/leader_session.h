// LeaderSession: the leader's end of a fetch session (KIP-227; docs/internals/protocol.md, "Batches
// and fetch sessions"). There is one for each follower node and set of lanes.
//
// The problem: two nodes may share thousands of partitions. If each partition had its own Fetch,
// even idle partitions would cost thousands of messages a second, only to show that both nodes are
// alive.
//
// The idea: one request speaks for all partitions that the follower node follows here, and names
// only those whose position has changed. To leave out a partition is a claim: "nothing has changed,
// and I still follow you". An answer names only the partitions with news. To leave out a partition
// means "I still lead it, and there is nothing new". So the session remembers for which partitions
// the follower waits. It gathers the answers of the replicas, and sends them together when a
// request of the follower can carry them.
//
// The danger: if a partition is left out by mistake, the claim is false. A follower could stay with
// a leader that has been replaced, or a leader could count on a follower that has left it. These
// rules prevent that:
//   1. requests are executed in the order of their numbers. A request that has overtaken others
//      is held for a short time. A wider gap, or a repeated number, ends the session;
//   2. an executed request shows that the follower is alive, for each partition that neither end
//      has withdrawn. It acknowledges records only in the partitions that it names;
//   3. when a replica stops leading, the next answer withdraws the partition by name, even if that
//      answer is full. This answer leaves before anything that depends on the replica's new state;
//   4. an answer carries as many bytes of records as its request asks for, and more only to
//      complete a batch. It carries the ready records of at least one partition, except by rule 8;
//   5. a follower whose disk is full gets the records of the catalog, and at most
//      kBytesWithoutRoomMax of others per lane. That covers the first records of a new epoch.
//      The partitions stay in the session, so the follower still counts as alive;
//   6. a request names the newest answer that the follower has received. So it was sent after that
//      answer, and proves that the follower followed then (read_rounds.h). A request that names an
//      answer which was never sent ends the session;
//   7. while records wait for room, small ranges come first, and take up to half of an answer. So
//      a commit does not wait for the backlogs of other partitions. One backlog gets the rest;
//   8. while the follower grants credit (send_credit.h), an answer uses up neither the request nor
//      the Fetch of a partition. The request stays open until the next one comes, and the Fetch is
//      parked again at the position sent.
//
// The session decides nothing about a partition. The shard steps the replicas and brings their
// answers here.
//
// Thread: the shard thread of the lane.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/peers/send_credit.h"

namespace quorum::shard {

// An entry that says nothing of the replica's epoch, which may not be synced yet. Its receiver asks
// again.
FetchAnswerEntry ErrorEntry(PartitionId partition, raft::RaftError error);

class LeaderSession {
 public:
  // How many partitions of one session may have records that are being read from the disk, or were
  // read and are not sent yet.
  static constexpr size_t kDiskReadsMax = 8;

  // How the caller must treat a request.
  enum class Admission {
    kExecute,
    // The request has come too early. It must wait for those before it.
    kHold,
    // The request is wrong and ends the session.
    kRefuse,
  };

  // The answer of a replica, until a request can carry it. It names its records only by their
  // range. They are read when they are sent, so that an answer that waits costs no copy.
  struct Ready {
    FetchAnswerEntry entry;
    std::optional<raft::ServeRecords> range;
    // The role incarnation in which the replica has offered the range.
    uint64_t incarnation = 0;
    // The bytes of its only batch that have left in pieces.
    size_t sent = 0;
    // The range is known to be larger than this, which spares a look at the cache in each round.
    size_t exceeds = 0;
  };

  // Returns the batches of a range, if the cache holds its start: at most `max_bytes`, but always
  // the first batch. Otherwise the result is absent, and the records must be read from the disk. An
  // empty list means that the follower must not get records now. The answer then stays ready.
  using ReadCache = std::function<std::optional<std::vector<RecordBatch>>(
      PartitionId, const raft::ServeRecords&, size_t max_bytes)>;

  // All reads from the disk together take `read_bytes_max`, until their records are sent. This
  // budget has kDiskReadsMax equal slots, and the follower's sessions share it. `other_read_slots`
  // returns how many the other sessions use. Each session may always use one, so none starves.
  LeaderSession(PeerIdentity follower, uint64_t session_id, std::set<Lane> lanes = {Lane(0)},
                size_t read_bytes_max = size_t{8} << 20,
                std::function<size_t()> other_read_slots = nullptr);

  const PeerIdentity& follower() const { return follower_; }
  uint64_t session_id() const { return session_id_; }
  const std::set<Lane>& lanes() const { return lanes_; }
  bool Carries(Lane lane) const { return lanes_.count(lane) > 0; }

  Admission Admit(const SessionRequestPlace& place) const;
  // Keeps an early request until `deadline`. Call this only if Admit has returned kHold.
  void Hold(FetchBatch batch, PeerReply reply, MonoTime deadline);
  // Returns the held request when its turn has come.
  std::optional<std::pair<FetchBatch, PeerReply>> TakeHeld();

  // Executes the next request: from now on it waits here and carries the next answer. An earlier
  // one gets its final answer, which the caller must send. So a follower with news never has to
  // wait for the end of a long poll. A standing request stays open for `grace` after its deadline.
  struct Released {
    PeerReply reply;
    FetchAnswer answer;
  };
  std::optional<Released> Execute(const FetchBatch& batch, PeerReply reply, MonoTime now,
                                  MonoTime deadline, const ReadCache& read_cache,
                                  Duration grace = {});

  // Notes that the follower waits for an answer about the partition, which the replica gives under
  // `token`. If the follower has waited under an earlier token, that token is returned, and the
  // caller must cancel it.
  std::optional<raft::Token> Await(PartitionId partition, Epoch epoch, raft::Token token);
  // Lets the awaited Fetch stand whenever there is credit. Only if raft::MayStand.
  void LetStand(const FetchEntry& fetch);
  // Takes an entry with `continues`, which leaves waiting records as they are. Returns false if
  // nothing was sent ahead. The entry is a plain Fetch then.
  [[nodiscard]] bool Continue(const FetchEntry& fetch);
  // The standing Fetches that must be parked again, each at the position sent. The caller gives
  // them to their replicas, after AwaitAgain. That is as Await, but keeps the position.
  std::vector<FetchEntry> TakeStanding();
  std::optional<raft::Token> AwaitAgain(PartitionId partition, raft::Token token);
  // Removes the partition, because the follower has withdrawn it. If the follower has waited, its
  // token is returned, and the caller must cancel it.
  std::optional<raft::Token> Remove(PartitionId partition);
  // Takes the replica's answer to `token`, when it may leave the node. Ignored if nobody waits
  // under this token any longer.
  void Answer(PartitionId partition, raft::Token token, Ready ready);
  // Notes that the replica has given its answer to `token`, which must wait for a sync. Until then
  // the silence of this session does not mean that the partition has no news.
  void NoteUnsynced(PartitionId partition, raft::Token token);
  // True while the follower waits under `token`.
  bool Awaits(PartitionId partition, raft::Token token) const;
  // Withdraws the partition, because the replica has left its role or epoch.
  void Withdraw(PartitionId partition);
  // Makes the follower ask again if its ready records lie below the new start. A follower without
  // room would otherwise wait for them, and never get the snapshot that frees its disk.
  void NoteTrim(PartitionId partition, Offset start);

  // Answers the waiting request, if an answer of a replica is ready, or if the request has waited
  // long enough. Repeat the call until it returns nothing, then call TakeUncached.
  std::optional<Released> Flush(MonoTime now, const ReadCache& read_cache);
  // True if a request before a held one has not come in time. It is lost then, and the caller
  // must end the session.
  bool HasGap(MonoTime now) const;
  // When Flush and HasGap must be called at the latest; kNever if no request waits or is held.
  MonoTime deadline() const;

  // When the first and the last request were executed.
  MonoTime opened_at() const { return opened_at_; }
  MonoTime executed_at() const { return executed_at_; }
  // When the last request was executed, if the follower follows the partition in this epoch.
  std::optional<MonoTime> LastSeen(PartitionId partition, Epoch epoch) const;

  // The room on the follower's disk, as its newest request says.
  DiskRoom disk_room() const { return disk_room_; }
  // The follower's clock, as the request of executed_at() has named it.
  std::optional<int64_t> wall_time_ms() const { return wall_time_ms_; }

  // The number of the newest answer that was sent; 0 if there is none.
  uint64_t last_answer() const { return last_answer_; }
  // True if the follower still followed the partition in this epoch after it had received an answer
  // with a higher number than `answer`.
  bool HasFollowedSince(PartitionId partition, Epoch epoch, uint64_t answer) const;
  // Makes Flush end the waiting request, even without news. If none waits, the next request is
  // answered in this way.
  void Hurry();
  // Brings about a request that names a later answer than `answer`, with as few empty answers as
  // possible. Call it again after each request. A proof of leadership needs it (read_rounds.h).
  void SolicitEcho(uint64_t answer);

  // Ends the session and answers all its requests with `error`. The caller must cancel the returned
  // tokens.
  struct Ending {
    std::vector<Released> answers;
    std::vector<std::pair<PartitionId, raft::Token>> cancelled;
  };
  Ending End(SessionError error);

  // An answer whose records are no longer in the cache. The shard reads them from the disk and
  // brings them to Answer, under the same token.
  struct Uncached {
    PartitionId partition;
    raft::Token token = 0;
    Ready ready;
    // The share of this read in the session's budget, and at most what the follower asks for.
    size_t max_bytes = 0;
  };
  std::vector<Uncached> TakeUncached();
  // A read takes at least one slot, because it returns a whole batch even above its limit.
  size_t UsedReadSlots() const;
  size_t entry_count() const { return entries_.size(); }

 private:
  // What the follower will have once all answers have reached it.
  struct Position {
    OffsetAndEpoch end;
    Offset high_watermark;
    raft::KnownHighWatermark known_high_watermark = raft::KnownHighWatermark::kNotAsked;
    bool watermark_may_wait = false;
    // An answer has named its span, so all later ones must.
    bool sent_ahead = false;
  };
  // The follower's claim to follow a partition.
  struct Entry {
    Epoch epoch;
    raft::Token token = 0;
    // The replica has not given its answer yet, or its records are being read.
    bool waiting = true;
    // The session no longer vouches for the partition.
    bool withdrawn = false;
    // Absent if the Fetch cannot stand.
    std::optional<Position> position = std::nullopt;
  };
  // A request that waits here until it can carry an answer.
  struct Parked {
    uint64_t request_number = 0;
    MonoTime deadline;
    PeerReply reply;
    // Zero once it has extended the deadline.
    Duration grace;
  };

  // A request that has come too early.
  struct Held {
    FetchBatch batch;
    PeerReply reply;
    MonoTime deadline;
  };

  // An answer that is being filled.
  struct Gathering {
    size_t bytes_left = 0;
    // A larger batch leaves in pieces; 0 if the follower takes none.
    size_t piece_bytes = 0;
    // The records of a partition are cut to this size on the link; 0 if they are not.
    size_t cut_bytes = 0;
    // The bytes on the link so far. `bytes_left` counts plain bytes.
    size_t on_link = 0;
    bool has_records = false;
    // The bytes that leave on credit.
    size_t ahead_bytes = 0;
    // The answer leaves out a standing Fetch that its replica does not hold.
    bool unparked = false;
    // The last partition waits until the records of other reads have left. It must not take the
    // next turn from them.
    bool lacks_read_budget = false;
    std::vector<FetchAnswerEntry> entries;
    std::optional<BatchPiece> piece;
  };

  // The entry in which the follower claims to follow the partition in this epoch; null if there is
  // none.
  const Entry* FindClaim(PartitionId partition, Epoch epoch) const;
  size_t LinkBytesMax() const;
  Gathering GatherReady(const ReadCache& read_cache);
  void GatherSmall(const ReadCache& read_cache, Gathering* gathering);
  // Puts a ready answer into `gathering`, or has its records read from the disk. Returns false if
  // the answer must wait for a later request.
  bool Gather(PartitionId partition, Ready* ready, const ReadCache& read_cache,
              Gathering* gathering);
  // Adds the next piece of the first batch of `ready`. True if it was the last one.
  bool GatherPiece(PartitionId partition, Ready* ready, Gathering* gathering) const;
  // Has the records of a ready answer read from the disk. Returns false if too many reads are open.
  bool ReadLater(PartitionId partition, const Ready& ready, Gathering* gathering);
  // `end` is that of the last batch that leaves with the entry, if any does.
  void NoteSent(FetchAnswerEntry* sent, const std::optional<OffsetAndEpoch>& end);
  size_t AllowedReadSlots() const;
  size_t UnusedReadBytes(size_t slots) const;
  Released AnswerParked(Gathering gathered, bool more);

  const PeerIdentity follower_;
  const uint64_t session_id_;
  const std::set<Lane> lanes_;
  const size_t read_bytes_max_;
  const std::function<size_t()> other_read_slots_;
  uint64_t executed_request_ = 0;
  uint64_t last_answer_ = 0;
  // The newest answer that an executed request has named.
  uint64_t newest_answer_seen_ = 0;
  DiskRoom disk_room_ = DiskRoom::kPlenty;
  std::optional<int64_t> wall_time_ms_;
  // Bytes of records that were sent since the follower has reported a full disk, those of the
  // catalog not counted.
  size_t bytes_without_room_ = 0;
  bool hurried_ = false;
  MonoTime opened_at_;
  MonoTime executed_at_;
  std::map<PartitionId, Entry> entries_;
  std::map<PartitionId, Ready> ready_;
  std::vector<Uncached> uncached_;
  // The partitions that kDiskReadsMax counts, and the bytes that each has read or may read.
  std::map<PartitionId, size_t> from_disk_;
  // See NoteUnsynced.
  std::set<PartitionId> unsynced_;
  // The partition with which the next answer begins. It is the first one that had no room in the
  // last answer, so that no partition waits forever behind others.
  PartitionId gather_from_;
  // A partition had no room in the last answer.
  bool crowded_ = false;
  // The limits of the newest executed request.
  size_t max_bytes_ = 0;
  size_t piece_bytes_ = 0;
  // Fixed by the first request, so that all pieces of a batch have one form.
  bool accepts_compressed_ = false;
  SendCredit credit_;
  // See TakeStanding.
  std::set<PartitionId> to_park_;
  std::optional<Parked> parked_;
  // By request number.
  std::map<uint64_t, Held> held_;
};

}  // namespace quorum::shard
