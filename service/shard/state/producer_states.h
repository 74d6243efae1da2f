// ProducerStates: decides whether a batch of a producer may be appended to a log (KIP-98).
//
// The problem: a producer that gets no answer sends its batch again, perhaps to another replica
// that leads by now, or after a restart. The batch must still be in the log only once. So every
// replica must know the same about each producer.
//
// The idea: the states of the producers follow from the log alone. Each replica computes them from
// the batches that it appends, and reads no clock. So all replicas also forget a producer at the
// same batch.
//
// The states are kept in two layers. The lower one is the state at a *committed* offset, which is
// stored from time to time. The upper one, the overlay, holds the changes of each batch above that
// offset, so that a truncation can undo them. After a restart, the stored state is loaded and the
// batches above it are noted again (storage/layout/recover.h).
//
// Guarantees:
//   1. the states at a log end depend only on the batches below it. It makes no difference whether
//      the process was restarted or the log was truncated before;
//   2. at most limits.producers_max producers are known. If there is one more, the producer whose
//      newest batch or binding has the lowest offset is forgotten;
//   3. a producer is forgotten when the time of the log is limits.expiry after its newest batch or
//      binding. The time of the log is the highest base_timestamp_ms so far. It comes from the
//      clocks of the leaders, so records with wrong timestamps cannot change it;
//   4. the id of a named producer is accepted only while it is bound to a name. So a producer that
//      was fenced stays fenced, even after it was forgotten;
//   5. each generation (base/generation.h) binds names to epochs of its own, above those of
//      all earlier generations. So a binding that a recovery has lost is never made again, and the
//      next binding of the name fences its owner;
//   6. rules 2 and 3 do not apply to a producer whose newest binding is a grant, because an owner
//      may be idle for long. At most kGrantsMax of these are known; the lowest token goes first.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/producer.h"
#include "base/log/record_batch.h"
#include "service/shard/api/shard_config.h"
#include "storage/api/write_set.h"

namespace quorum::shard {

// Whether a batch of a producer may be appended.
struct ProducerVerdict {
  enum class Kind {
    kNew,
    // The batch is in the log already, at `base_offset`.
    kDuplicate,
    // The producer has a newer epoch: `epoch`.
    kFenced,
    // The batch does not continue the producer's last one: the next sequence number is
    // `expected_sequence`. A batch with a lower number is an old one that is no longer remembered.
    kOutOfOrder,
    // The log does not know the producer, or not in this epoch, and the batch cannot be its first
    // one.
    kUnknownProducer,
  };
  Kind kind = Kind::kNew;
  Offset base_offset;
  int32_t epoch = 0;
  int64_t expected_sequence = 0;
  // The verdict is final once everything below this offset is committed. A truncation could change
  // it before. For kNew, the offset is about one statement only: the batch is no duplicate.
  Offset rests_on;
};

class ProducerStates {
 public:
  // Continues from a stored state. A new log has none.
  explicit ProducerStates(const ProducerLimits& limits, StoredProducers stored = {});

  // Judges whether a batch of `record_count` records with this stamp may be appended at the end of
  // the log.
  ProducerVerdict Judge(const ProducerStamp& stamp, uint32_t record_count) const;

  // Checks the condition of an append: the log reaches `expected`, and no record of a client lies
  // at or above it. Returns nothing if the condition holds. Otherwise returns an offset. The caller
  // may report the failure only after everything below this offset is committed, because a
  // truncation could still make the condition true.
  std::optional<Offset> WhyNotExpected(Offset expected) const;

  // The same for the condition that a name is bound to `owner` at the end of the log.
  std::optional<Offset> WhyNotBound(const BoundProducer& owner) const;

  // The binding that a control record at `offset` should give to `name`: the same id and the next
  // epoch of `generation`. If the name is not known or has used the last such epoch, it gets a new
  // id.
  ProducerBinding NextBinding(const std::string& name, Offset offset, int64_t generation) const;

  // The holder of the name at the end of the log, as a leader of `epoch` tells it.
  std::optional<NameHolder> HolderOf(const std::string& name, Epoch epoch) const;
  // That answer is final once everything below this offset is committed.
  Offset HolderRestsOn(const std::string& name) const;

  // Notes a batch that was appended at the end of the log.
  void Note(const BatchHeader& batch);
  // Undoes the changes of all batches that a truncation to `end` has removed.
  void TruncateTo(Offset end);
  // Notes that everything below `offset` is committed and will never be truncated.
  void Commit(Offset offset);

  // The changes of the committed state since the last call. The caller stores them.
  storage::PutProducers TakeUnwritten(PartitionId partition);

  // The offset of the committed state, at which the overlay begins.
  Offset committed() const { return committed_.offset; }
  Offset end() const { return end_.offset; }
  const ProducerSummary& summary() const { return end_; }
  // At the end of the log: the offset after the last record of a client, and the time of the log.
  Offset data_end() const { return end_.data_end; }
  int64_t timestamp_ms() const { return end_.timestamp_ms; }
  // The offset after the last committed record of a client.
  Offset committed_data_end() const { return committed_.data_end; }
  // The state of a producer at the end of the log; null if it is not known.
  const ProducerState* Find(int64_t id) const;
  size_t size() const { return producers_.size(); }
  // Producers without a grant are forgotten by age. So while one that has last written below
  // `offset` remains, none that has written since is forgotten.
  bool RemembersAllSince(Offset offset) const {
    return !by_age_.empty() && by_age_.begin()->first < offset;
  }
  bool IsFull() const { return size() >= limits_.producers_max; }
  // All producers at the end of the log, by id.
  const std::map<int64_t, ProducerState>& producers() const { return producers_; }

 private:
  // The change of one producer by a batch. A value is absent if the producer is not known.
  struct Change {
    int64_t id = 0;
    std::optional<ProducerState> before;
    std::optional<ProducerState> after;
  };
  // The changes by one batch.
  struct Step {
    bool control = false;
    // The summary at the end of the batch.
    ProducerSummary after;
    std::vector<Change> changes;
  };

  void Apply(const ProducerStamp& stamp, const BatchHeader& batch, Step* step);
  void Apply(Offset offset, Epoch epoch, const ProducerBinding& binding, Step* step);
  // Forgets the producers that have expired, and those above the limit.
  void Forget(Step* step);
  // Sets or removes the state of a producer, and adds the change to `step`.
  void Replace(int64_t id, std::optional<ProducerState> after, Step* step);
  void Set(int64_t id, std::optional<ProducerState> state);
  // The end of the newest uncommitted batch that has changed the producer; 0 if there is none.
  Offset RestsOn(int64_t id) const;

  ProducerLimits limits_;
  int64_t expiry_ms_;
  ProducerSummary committed_;
  ProducerSummary end_;
  // At the end of the log.
  std::map<int64_t, ProducerState> producers_;
  std::map<std::string, int64_t> names_;
  // The newest offset and the id of each producer without a grant. The first one is forgotten next.
  std::set<std::pair<Offset, int64_t>> by_age_;
  // The same for the others, with their tokens.
  std::set<std::pair<Offset, int64_t>> by_token_;
  // One per uncommitted batch, in order.
  std::deque<Step> overlay_;
  // Committed changes that TakeUnwritten has not returned yet. A value is absent if the producer
  // was removed.
  std::map<int64_t, std::optional<ProducerState>> unwritten_;
};

}  // namespace quorum::shard
