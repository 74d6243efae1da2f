// KeyOracle: compares the results of KeyService with the committed log.
//
//   * A read shows a state that its key had at some moment of the call.
//   * The conditions of a committed Txn held just below its offset. A failed one was false at some
//     moment of the call, and a refused Txn is never in the log. No Txn is there twice.
//   * `if_owner` holds while its producer and epoch are those of the name's last binding. A Txn
//   with
//     it fails with a `log_end` that is committed, and at which the condition is false.
//   * A synced watcher has the fold of the log at its token.
//   * History returns a slice of the log, after the fold below an adopted image. It fails only for
//     a time that such an image covers.
//   * Only a lease expires, and not within 0.9 TTL of the sending of its Put. So two holders of a
//     lock never overlap.
//   * A record that is marked as a renewal changes neither value nor TTL.
//
// The keys of users contain a slash, and those of the plain workload do not.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log/record_codec.h"
#include "google/rpc/status.pb.h"
#include "quorum/v1/history.pb.h"
#include "quorum/v1/key.pb.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class KeyOracle {
 public:
  // The entries of a client, by partition and key.
  using Map = std::map<std::pair<uint32_t, std::string>, v1::KeyEntry>;

  explicit KeyOracle(World* world) : world_(*world) {}

  // A call that begins now must cover the records below this offset.
  Offset Acknowledged(PartitionId partition) const;
  // The committed entry of the key, if it has a value.
  std::optional<v1::KeyEntry> Latest(PartitionId partition, const std::string& key) const;
  // The committed leases of the partition, by offset, with their TTLs.
  std::map<Offset, Duration> Leases(PartitionId partition) const;

  // `entry` is null if the read has found no value. `from` is the result of Acknowledged.
  void CheckRead(PartitionId partition, const std::string& key, Offset from,
                 const v1::KeyEntry* entry);
  // Checks that a whole listing lacks no key that existed throughout.
  void CheckListed(PartitionId partition, const std::string& prefix, Offset from,
                   const Map& listed);
  // Checks the keys with this prefix against the fold at `end`.
  void CheckWatched(PartitionId partition, const std::string& prefix, Offset end,
                    const Map& watched);

  // Checks the entries of all pages. The result of Acknowledged before the first one is `from`.
  void CheckHistory(PartitionId partition, const v1::HistoryRequest& request, Offset from,
                    const std::vector<v1::KeyEntry>& entries);
  // Whether HISTORY_COMPACTED is a right answer.
  bool MayBeCompacted(PartitionId partition, const v1::HistoryRequest& request) const;

  struct Txn {
    PartitionId partition;
    v1::TxnRequest request;
    Offset from;
    WorldTime sent_at;
    bool refused = false;
    std::optional<Offset> stored_at = std::nullopt;
  };
  // If its first value begins with "unique", the Txn is recognised in the log, whatever its answer.
  void OnSent(const Txn& txn);
  void OnAnswer(const Txn& txn, const grpc::Status& status, const v1::TxnResponse& response);

  // Checks the records that were committed since the last call.
  void Advance();
  // Offsets may be used again from now on.
  void OnRecovered();

 private:
  // Null stands for a key without a value.
  using State = const DecodedRecord*;
  using Place = std::pair<PartitionId, Offset>;

  const std::vector<DecodedRecord>& Records(PartitionId partition) const;
  // The state of the key at `from`, and all later ones.
  std::vector<State> StatesOf(PartitionId partition, const std::string& key, Offset from) const;
  std::map<std::string, State> Fold(PartitionId partition, Offset end) const;
  std::string VersionOf(PartitionId partition, const DecodedRecord& record) const;
  bool Holds(PartitionId partition, const v1::TxnRequest::Condition& condition, State state) const;
  // Whether the condition holds for the records below `end`.
  bool HoldsAt(PartitionId partition, const v1::TxnRequest::Condition& condition, Offset end) const;
  void CheckLogEnd(const Txn& txn, const v1::TxnRequest::Condition& failed,
                   const google::rpc::Status& error);
  // The records that History returns if the image ends at `image_end`; absent if it must fail.
  std::optional<std::vector<State>> HistoryOf(PartitionId partition,
                                              const v1::HistoryRequest& request,
                                              Offset image_end) const;
  void CheckCommitted(const Txn& txn, Offset base);
  void CheckRecord(PartitionId partition, const DecodedRecord& record);
  void CheckExpiry(const Place& lease);

  World& world_;
  std::map<PartitionId, Offset> acknowledged_;
  std::map<std::string, Txn> unique_;
  // How many records of each log Advance has seen.
  std::map<PartitionId, size_t> checked_;
  // For the records of leases: until when their writers trust them, and when they had expired.
  std::map<Place, WorldTime> trusted_until_;
  std::map<Place, WorldTime> expired_by_;
};

}  // namespace quorum::sim
