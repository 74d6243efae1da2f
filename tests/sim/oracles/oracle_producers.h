// ProducerOracle: checks that producers may send a batch again without harm. A producer has an id
// and an epoch, and numbers its records (ProducerStamp). If it gets no answer, it sends the same
// batch again with the same numbers. The log must then hold the batch once, and the answers must be
// true, although leaders change and crash in between.
//
// The oracle replays each committed log with rules of its own. They lead to the same result as
// service/shard/state/producer_states.h, but are simpler, because they see committed records only.
// It checks:
//
//   * Each batch of a producer follows its previous one, in its newest epoch. So each batch is in
//     the log once and in order, and no batch comes after a fence: the binding of its producer's
//     name to a newer epoch.
//   * An acknowledged batch is committed at the offset that the answer names, whether the answer
//     calls it new or a duplicate. A batch is never in the log if all its attempts were refused.
//   * The conditions of a batch hold where it is in the log. If the batch is there, its retry is
//     told so, even if the conditions no longer hold.
//   * An acknowledged binding is committed, and no binding is given out twice, also if a
//     recovery has lost it.
//   * The answers "fenced", "unknown producer" and "out of order" are true, even if they come from
//     a leader that was replaced without knowing it. If an answer names the committed end of the
//     log, that end is not older than the call.
//   * Every id is given out once.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/control_record.h"
#include "base/log/producer.h"
#include "base/log/record_batch.h"
#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/clients/conditions.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

// The payload numbers of producers begin here, so that they differ from those of other clients.
inline constexpr uint64_t kProducerPayloads = uint64_t{1} << 63;

class ProducerOracle {
 public:
  // `expiry` is the time after which the product forgets a silent producer.
  ProducerOracle(Failure* failure, Statistics* statistics, Oracle* oracle, Duration expiry);

  // The controller has given out the `count` ids from `first` on.
  void OnIds(int64_t first, uint32_t count);
  // A producer has made a batch of `records` records. It sends the same batch in every attempt.
  void OnMade(uint64_t payload, PartitionId partition, const ProducerStamp& stamp, uint32_t records,
              const AppendConditions& conditions);
  // The batch is sent once more. Returns the number of this attempt.
  uint64_t OnSent(uint64_t payload);
  // The attempt was answered. The answer must be true even if the producer no longer waits for it.
  void OnAnswer(uint64_t attempt, const shard::AppendResult& result);
  // The attempt will never be answered.
  void OnLost(uint64_t attempt);
  void OnBound(PartitionId partition, const ProducerBinding& binding);
  // A recovery has given up the committed records from `from` on. No attempt is open.
  void OnRecovered(PartitionId partition, Offset from);

  // A round of a shard is over. Compares the answers of this round with the committed logs.
  void AfterRound();
  // The run is over, and the committed logs no longer change.
  void Finish();

 private:
  // A producer as the committed log shows it.
  struct Known {
    int32_t epoch = 0;
    int64_t next_sequence = 0;
    int64_t last_timestamp_ms = 0;
    std::string name;
    // A grant of Lead does not expire.
    bool granted = false;
  };
  // The state of one partition's producers after its committed records.
  struct Model {
    // How many batches of the committed log have been replayed.
    size_t taken = 0;
    // The highest timestamp so far. Producers expire by it, and not by a clock.
    int64_t timestamp_ms = 0;
    // The highest committed end that any answer has named.
    Offset told_end;
    std::map<int64_t, Known> producers;
    // Every binding (name, producer id, epoch), and how many times each producer was forgotten.
    std::set<std::tuple<std::string, int64_t, int32_t>> bindings;
    std::map<int64_t, int> forgotten;
  };
  // A batch that a producer has made.
  struct Made {
    PartitionId partition;
    ProducerStamp stamp;
    uint32_t records = 0;
    AppendConditions conditions;
    // How many times its producer had been forgotten when the batch was made.
    int forgotten_before = 0;
    // The number of attempts that were not refused.
    int open = 0;
    // An answer said that another client has written first.
    bool too_late = false;
    // The offset at which the batch is committed.
    std::optional<Offset> found;
  };
  // One sending of a batch, and the state of the committed log at that moment.
  struct Attempt {
    uint64_t payload = 0;
    // The log already held the batch.
    bool found = false;
    // The batch was the next one that the log expected of its producer.
    bool follows = false;
    // How many times its producer had been forgotten.
    int forgotten = 0;
    // The highest committed end that any answer had named.
    Offset told_end;
  };
  struct Answer {
    Attempt attempt;
    shard::AppendResult result;
  };

  // Replays the records of the partition that were committed since the last call.
  Model& Advance(PartitionId partition);
  void Take(PartitionId partition, Model& model, const RecordBatch& batch);
  void TakeStamp(PartitionId partition, Model& model, const BatchHeader& batch);
  void TakeBinding(PartitionId partition, Model& model, Offset offset, Epoch epoch,
                   const ProducerBinding& binding);
  // Checks that a producer has made this batch, and that its conditions hold where it is.
  void CheckMade(PartitionId partition, const RecordBatch& batch);
  // Whether the log of `model` expects a batch with this stamp next.
  static bool Follows(const Model& model, const ProducerStamp& stamp);
  void CheckAnswer(const Answer& answer);
  void CheckCommitted(const Made& made, uint64_t payload, const shard::AppendResult& result);
  void CheckRefused(const Attempt& attempt, Made& made, const shard::AppendResult& result);
  void CheckMismatch(const Attempt& attempt, Made& made, const shard::AppendResult& result);
  void CheckFencedEpoch(const Attempt& attempt, const Made& made,
                        const shard::AppendResult& result);
  // Whether so many batches of the producer may follow this one in the log that the product no
  // longer remembers it. The product remembers the last kProducerBatchesMax batches of a producer.
  // The producer has no more batches than that without an outcome, but newer ones may be committed
  // and replaced by others while this one is still open.
  bool IsFarBehind(const Made& made) const;
  // Whether the leader that gave this answer had been replaced. A newer leader may then have
  // committed a batch that the old one did not know.
  bool IsDeposed(PartitionId partition, const shard::AppendResult& result) const;
  // Whether an uncommitted record in some log binds a newer epoch of the batch's producer.
  bool IsBeingFenced(const Made& made) const;

  Failure& failure_;
  Statistics& statistics_;
  Oracle& oracle_;
  const int64_t expiry_ms_;
  std::map<PartitionId, Model> models_;
  std::map<uint64_t, Made> made_;
  // Attempts that are not answered yet.
  std::map<uint64_t, Attempt> attempts_;
  uint64_t last_attempt_ = 0;
  // The base sequences of all batches, by producer id and epoch.
  std::map<std::pair<int64_t, int32_t>, std::set<int64_t>> sequences_;
  // The ranges of ids that were given out: the first id, and the first one behind the range.
  std::map<int64_t, int64_t> ids_;
  std::set<std::tuple<PartitionId, int64_t, int32_t>> bound_;
  std::vector<Answer> answers_;
  std::vector<std::pair<PartitionId, ProducerBinding>> bindings_;
};

}  // namespace quorum::sim
