// KeyOwners: named producers that take partitions from each other, and compare and set the keys
// that the users of KeyService also write. A stale Get stands for a shard's table. They send Txns
// with `if_owner`, like the libraries' shards, or conditional appends, like their producers.
//
// KeyOracle takes each append as a Txn with a condition on the value that its owner has read. So it
// notices an erased write, and a write of an owner that had been replaced.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/log.pb.h"
#include "service/controller/catalog/catalog.h"
#include "tests/sim/oracles/oracle_keys.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class KeyOwners {
 public:
  using DrawKey = std::function<std::string(const controller::Topic&)>;
  // Sends a Txn, with its retries, and shows the answer to the oracle.
  using SendTxn = std::function<void(const KeyOracle::Txn&)>;

  // Starts the owners. `oracle` must outlive them.
  KeyOwners(World* world, KeyOracle* oracle, size_t nodes, Prng prng, DrawKey draw_key,
            SendTxn send_txn);

  void Stop() { stopped_ = true; }
  size_t calls() const { return calls_; }

 private:
  struct Owner {
    std::string topic;
    PartitionId partition;
    std::string key;
    v1::ProducerStamp stamp;
  };
  struct Write {
    v1::AppendRequest request;
    KeyOracle::Txn txn;
    int attempts = 0;
    bool in_doubt = false;
  };

  void Later(std::function<void()> step);
  // Fences the partition's previous owner.
  void Take();
  void Read(const Owner& owner);
  void CompareAndSet(const Owner& owner, const v1::GetResponse& row);
  void SendFenced(const Owner& owner, KeyOracle::Txn txn);
  void Attempt(const Owner& owner, Write write);
  void OnAttempt(Owner owner, Write write, const grpc::Status& status,
                 const v1::AppendResponse& response);
  template <typename Response, typename Request, typename Done>
  void Call(const Request& request, Done done);

  World& world_;
  KeyOracle& oracle_;
  const size_t nodes_;
  Prng prng_;
  const DrawKey draw_key_;
  const SendTxn send_txn_;
  // The highest producer epoch that any owner has been given.
  std::map<PartitionId, int32_t> newest_epochs_;
  uint64_t values_ = 0;
  size_t calls_ = 0;
  bool stopped_ = false;
};

}  // namespace quorum::sim
