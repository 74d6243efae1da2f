// ClientOracle: compares the answers that clients get with the committed log (I9, I14 and I18 of
// docs/internals/protocol.md, "Invariants").
//
// Every append carries a payload that no other append has, so its records can be found in the log.
// It is sent once, and gets one of three answers:
//
//   committed  It is in the log exactly once, at the offset that the answer names, and it was
//              committed before the answer.
//   refused    It is never in the log.
//   unknown    It is in the log at most once.
//
// If the append has a condition, the condition holds where the append is in the log. If the append
// is refused because of its condition, the condition really does not hold. Readers see committed
// records only, and no gaps between them. The answer to a linearizable question covers every append
// that was acknowledged before the question.
//
// Producers, which send an append again after an unknown answer, have an oracle of their own
// (oracle_producers.h).
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/control_record.h"
#include "base/log/record_batch.h"
#include "base/log/record_codec.h"
#include "base/prng.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/clients/conditions.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

// The payload of a record: the number of the append, as 16 hexadecimal digits, and dots up to
// `size`.
std::string EncodePayload(uint64_t attempt, size_t size);
// Returns the number of the append; 0 if the bytes are not a payload.
uint64_t DecodePayload(const std::string& payload);

// The records of an append, with random ones of `keys` keys. Some are tombstones, but the first one
// always has the payload.
std::vector<RecordFields> MakeRecords(const std::string& payload, int64_t records, uint64_t keys,
                                      Prng& prng);
BatchDraft MakeDraft(const std::string& payload, int64_t records, uint64_t keys, int64_t now_ms,
                     Prng& prng);

// The producer ids with which AppendClient stamps single appends begin here. The controller never
// reaches them.
inline constexpr int64_t kOneShotIds = kNamedProducerIds / 2;
inline bool IsOneShot(const ProducerStamp& stamp) {
  return stamp.id >= kOneShotIds && stamp.id < kOneShotIds + 1'000;
}
// Those of KeyService and its users begin here. The KeyOracle checks their batches.
inline constexpr int64_t kKeyStampIds = kOneShotIds + 1'000;
inline bool IsKeyStamp(const ProducerStamp& stamp) {
  return stamp.id >= kKeyStampIds && stamp.id < kNamedProducerIds;
}

class ClientOracle {
 public:
  ClientOracle(Failure* failure, Statistics* statistics, Oracle* oracle)
      : failure_(*failure), statistics_(*statistics), oracle_(*oracle) {}

  // A client sends append `attempt` with `records` records. It may have conditions.
  void OnAppendSent(uint64_t attempt, PartitionId partition, int records,
                    const AppendConditions& conditions);
  void OnAppendDone(uint64_t attempt, const shard::AppendResult& result);
  // The process that was asked has ended without an answer, so the outcome is unknown.
  void OnAppendLost(uint64_t attempt);
  // A recovery has given up the committed records from `from` on.
  void OnRecovered(PartitionId partition, Offset from);

  void OnRead(NodeId node, PartitionId partition, Offset from, const shard::ReadResult& result);
  void OnDescribe(NodeId node, const shard::PartitionDescription& description);
  // The end of the newest append that a client knows to be committed.
  Offset AcknowledgedEnd(PartitionId partition) const;
  // The answer to a linearizable question. `acknowledged` was the end when the question was asked.
  void OnNewest(NodeId node, Offset acknowledged, const shard::PartitionDescription& description);

  // A round of a shard is over. Compares the answers of this round with the committed logs.
  void AfterRound();
  // The run is over. Looks for every append in the committed logs, which no longer change.
  void Finish();

 private:
  enum class Outcome { kPending, kCommitted, kRefused, kUnknown };
  struct Attempt {
    PartitionId partition;
    int records = 0;
    AppendConditions conditions;
    Outcome outcome = Outcome::kPending;
    Offset base_offset;
    Epoch epoch;
    // The end of the committed log when the append was sent. The append cannot be below it.
    Offset sent_at;
    // How many times the append is in the committed log.
    int found = 0;
  };
  struct Shown {
    NodeId node;
    PartitionId partition;
    Offset from;
    shard::ReadResult result;
  };

  void CheckAcknowledged(uint64_t id, const Attempt& attempt);
  // Checks that the conditions of an append hold where it is in the log.
  void CheckConditions(uint64_t id, const Attempt& attempt);
  // Checks that the condition of a refused append really does not hold.
  void CheckMismatch(const Attempt& attempt, const shard::AppendResult& result);
  void CheckShown(const Shown& shown);
  void Account(PartitionId partition, const RecordBatch& batch);
  void CheckOutcome(uint64_t id, const Attempt& attempt);

  Failure& failure_;
  Statistics& statistics_;
  Oracle& oracle_;
  std::map<uint64_t, Attempt> attempts_;
  std::vector<uint64_t> acknowledged_;
  std::map<PartitionId, Offset> acknowledged_ends_;
  // Appends of this round that were refused because of their condition.
  std::vector<std::pair<uint64_t, shard::AppendResult>> mismatched_;
  std::vector<Shown> shown_;
};

}  // namespace quorum::sim
