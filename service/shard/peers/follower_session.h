// FollowerSession: the follower's end of a fetch session (KIP-227; docs/internals/protocol.md,
// "Batches and fetch sessions"). There is one for each leader node and set of lanes.
// leader_session.h explains why sessions exist.
//
// The session turns the Fetches of many partitions into few requests. A request names a partition
// only if its position has changed. To leave out a partition is a claim: "same epoch, same durable
// offset, still your follower". The leader's answers make such claims too. These rules keep the
// claims true:
//   1. when a replica changes its role or epoch, is quarantined or is removed, the very next
//      request withdraws its partition or names it again, even if that request is full;
//   2. an answer counts for a partition only if the leader had executed the request that has
//      named the partition. Answers are taken in the order in which the leader has sent them;
//   3. an answer that leaves out a partition shows that its leader still leads it, but only if
//      three things hold: the partition still waits for its answer, the leader has not withdrawn
//      it, and an answer has followed the request that has named it;
//   4. any error, timeout or gap, and a restart of the leader, ends the session. All Fetches that
//      wait fail, and the next request opens a new session, which knows no partitions yet.
//
// The session keeps one request at the leader. When the next arrives, the leader ends the earlier
// one. So a follower with news never has to wait for the end of a long poll. On a far link, each
// answer would leave the leader without a request for a round trip. There the requests *stand*:
// they get several answers, and so does the Fetch of a partition. The session echoes those answers,
// which returns their credit (send_credit.h).
//
// Thread: the shard thread of the lane.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

class FollowerSession {
 public:
  // The result of the Fetch of one partition.
  struct Delivery {
    PartitionId partition;
    raft::Correlation correlation;
    // Absent if the Fetch has failed.
    std::optional<FetchAnswerEntry> answer;
    // The leader has made the answer after this time.
    MonoTime answered_after = {};
  };

  // All sessions of the shard share `next_session_id`, so that each new session of this process
  // gets a higher id. A request names at most `entries_max` partitions, and withdrawals in
  // addition. For `linger`, see ShardConfig::fetch_linger.
  FollowerSession(uint64_t* next_session_id, uint32_t lane_count, size_t entries_max,
                  Duration linger = {});

  // Names the Fetch of a replica in the next request that has room. It replaces the earlier claim
  // about the partition. One that `continues` still takes the answers to the earlier ones.
  void Name(const FetchEntry& entry, const raft::Correlation& correlation);

  // Takes back the claim about the partition. Does nothing if there is none.
  void Withdraw(PartitionId partition);

  // Call this when a reader at this node begins to wait for the watermark of the partition. If the
  // waiting Fetch allows the leader to tell a new watermark later, the partition is named again at
  // the same position, without that permission.
  void HurryWatermark(PartitionId partition);
  // Names a waiting Fetch again at the same position, with a new report.
  void Report(PartitionId partition, const raft::ReplicaReport& report);

  // A leader without news may be silent for long. Ask makes the session send one more request, even
  // if nothing has changed. The leader then answers the one that waits, which shows that it is
  // alive.
  bool CanAsk() const { return open() && in_flight_ == 1 && !entries_.empty(); }
  void Ask() { asks_ = true; }

  // Ends the session as if a request had failed. Returns the Fetches that fail with it.
  std::vector<Delivery> GiveUp() { return End(); }
  // The Fetches that have no answer yet.
  std::vector<std::pair<FetchEntry, raft::Correlation>> Pending() const;

  // Once the leader sends ahead, requests leave this far apart, so that they last for a round trip.
  void SetSpacing(Duration spacing) { spacing_ = spacing; }
  // Returns the next request, if one is due and not too many are outstanding. The caller must send
  // it, and must pass each result to OnAnswer with the request's place in the session.
  std::optional<FetchBatch> NextRequest(MonoTime now = {});
  // When NextRequest has a request, unless something else happens first; may be kNever.
  MonoTime NextRequestTime() const;
  // The credit that all answers have used, since the leader sends ahead.
  uint64_t credit_used() const { return credit_used_; }

  // Takes the answer to the request at `place`. `response` is absent if the request has failed.
  std::vector<Delivery> OnAnswer(const SessionRequestPlace& place,
                                 const std::optional<LaneResponse>& response, MonoTime now);

  // When the last answer was taken.
  MonoTime answered_at() const { return answered_at_; }
  // When the leader has last shown that it leads the partition. Absent if no Fetch of this role
  // incarnation of the replica waits, or if its request was not answered yet.
  std::optional<MonoTime> LastSeen(PartitionId partition, uint64_t incarnation) const;

  // Whether the Fetch with this number is the newest that the session has of the partition.
  bool HasFetch(PartitionId partition, uint64_t number) const;
  // When the newest request was sent whose answer has shown that the leader has no news for the
  // partition. Absent if there is none.
  std::optional<MonoTime> ConfirmedAt(PartitionId partition, uint64_t incarnation) const;
  // The incarnation of the leader's process. Absent until an answer has named it.
  const std::optional<Incarnation>& leader_incarnation() const { return leader_incarnation_; }
  bool open() const { return session_id_ != 0; }
  // Whether it has no other partition.
  bool HasOnly(PartitionId partition) const { return entries_.size() == entries_.count(partition); }
  // True if the session makes no claim, has nothing to send, and waits for no answer. It can be
  // removed then.
  bool idle() const { return entries_.empty() && to_withdraw_.empty() && in_flight_ == 0; }

 private:
  // The last Fetch of a partition.
  struct Entry {
    raft::Correlation correlation;
    FetchEntry position;
    // The answer has not come yet. After a withdrawal it still follows.
    bool waiting = true;
    // False if the leader has withdrawn the partition, or has answered.
    bool vouched = true;
    // The number of the request that has named this entry first; 0 if none has yet.
    uint64_t named_in = 0;
    // The same for the plain Fetch that it continues. Answers to earlier requests do not count.
    uint64_t started_in = 0;
    // The leader makes its next answer for the partition after this time.
    MonoTime answered_after = {};
    // The last answer had a span, so more may follow without another Fetch.
    bool standing = false;
    // The pieces of a large batch so far, and whether they are complete.
    std::string pieces = {};
    bool has_all_pieces = false;
  };

  bool TakesAnswer(const SessionRequestPlace& place, const LaneResponse& response,
                   FetchAnswer* answer) const;
  void Deliver(const FetchAnswer& answer, MonoTime now, std::vector<Delivery>* deliveries);
  // Null unless an answer that was made after that request belongs to the present Fetch of the
  // partition.
  Entry* FindAwaited(PartitionId partition, uint64_t request_number);
  void AddPiece(const BatchPiece& piece, uint64_t request_number);
  void DeliverEntry(const FetchAnswerEntry& answered, uint64_t request_number,
                    std::vector<Delivery>* deliveries);
  std::vector<Delivery> End();

  uint64_t* const next_session_id_;
  const uint32_t lane_count_;
  const size_t entries_max_;
  const Duration linger_;

  uint64_t session_id_ = 0;
  uint64_t last_request_ = 0;
  size_t in_flight_ = 0;
  bool asks_ = false;
  // An answer had `more`. Stays set without credit, because earlier requests are still in flight.
  bool has_stood_ = false;
  Duration spacing_ = {};
  MonoTime requested_at_;
  uint64_t credit_used_ = 0;
  // The leader waits for a request that names the newest answer.
  bool owes_echo_ = false;
  MonoTime lingers_until_ = MonoTime::min();
  std::map<PartitionId, Entry> entries_;
  std::set<PartitionId> to_name_;
  std::set<PartitionId> to_withdraw_;

  std::optional<Incarnation> leader_incarnation_;
  uint64_t last_answer_ = 0;
  // Answers that have arrived before an earlier one.
  std::map<uint64_t, FetchAnswer> early_answers_;
  // The newest request that the leader had executed before an answer.
  uint64_t answered_request_ = 0;
  MonoTime answered_at_;
  // When the requests from answered_request_ on were sent, by number.
  std::map<uint64_t, MonoTime> sent_at_;
  // The newest request whose answer carried all news of the leader, and when it was sent.
  uint64_t complete_request_ = 0;
  MonoTime complete_at_ = MonoTime::min();
};

}  // namespace quorum::shard
