// KeyUsers: clients that get, list, write and watch a few keys through the real KeyService, at any
// node. They contend for the same keys, and renew, overwrite and abandon each other's leases.
// KeyOracle checks each result.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/commit.pb.h"
#include "quorum/v1/key.pb.h"
#include "service/controller/catalog/catalog.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/clients/key_owners.h"
#include "tests/sim/clients/key_watcher.h"
#include "tests/sim/clients/lockers.h"
#include "tests/sim/oracles/oracle_keys.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class KeyUsers {
 public:
  // Starts the users.
  KeyUsers(World* world, size_t nodes, Prng prng);

  // The faults have ended, and each partition commits. From now on no lease is written, and the
  // present ones must expire in time.
  void AbandonLeases();
  // Empty if each sound locker has had its lock since then. The lockers stop at that point.
  std::string WhoLacksLock();
  // Empty if no lease is left.
  std::string WhatHasNotExpired();
  // The longest time until a leader has expired a lease with this TTL.
  Duration LifeOf(Duration ttl) const;
  // No new calls from now on. The watchers go on.
  void Stop() { stopped_ = true; }
  // Empty if each call is answered, and each watcher has the end of its logs.
  std::string WhatIsMissing();

  void OnRecovered();
  // The most calls that may wait on one node.
  size_t pending() const;

 private:
  struct Destination {
    NodeId node;
    Duration timeout;
  };
  struct Listing {
    v1::ListRequest request;
    std::vector<Offset> from;
    KeyOracle::Map entries;
  };

  // By partition.
  struct Past {
    v1::HistoryRequest request;
    std::vector<Offset> from;
    std::map<uint32_t, std::vector<v1::KeyEntry>> entries;
  };

  struct Stamped {
    KeyOracle::Txn txn;
    ProducerStamp stamp;
    // Only the answer to the last attempt counts. Zero once the write is over.
    int attempts = 0;
    bool in_doubt = false;
  };

  void Poll();
  void Think();
  void Act();
  std::string DrawKey(const controller::Topic& topic, std::optional<uint32_t> partition);
  void Get(const controller::Topic& topic);
  void Get(const Destination& to, PartitionId partition, const v1::GetKeyRequest& request);
  // Reads the key at one node, in quick succession, while a write of it is under way.
  void Chase(const controller::Topic& topic, const std::string& key);
  void List(const controller::Topic& topic);
  void ListNext(const std::shared_ptr<Listing>& listing);
  void History(const controller::Topic& topic);
  void HistoryNext(const std::shared_ptr<Past>& past);
  void Write(const controller::Topic& topic);
  void Send(const KeyOracle::Txn& txn);
  void SendPlain(const KeyOracle::Txn& txn);
  void Commit(const KeyOracle::Txn& txn);
  void Attempt(const std::shared_ptr<Stamped>& write);
  void OnAttempt(const std::shared_ptr<Stamped>& write, const grpc::Status& status,
                 const v1::CommitResponse& response);
  void AddCondition(PartitionId partition, const std::string& key, v1::TxnRequest* request);
  void AddWrite(const controller::Topic& topic, const std::string& key, v1::TxnRequest* request);
  // Calls `done(status, response)`, unless a recovery has come between.
  template <typename Response, typename Request, typename Done>
  void Call(const Destination& to, const Request& request, Done done);
  template <typename Response, typename Request, typename Done>
  void Call(const Request& request, Done done) {
    Call<Response>(DrawDestination(), request, done);
  }
  Destination DrawDestination();
  std::shared_ptr<PeerChannel> ChannelTo(NodeId node);

  World& world_;
  const size_t nodes_;
  Prng prng_;
  KeyOracle oracle_;
  Lockers lockers_;
  KeyOwners owners_;
  std::vector<std::unique_ptr<KeyWatcher>> watchers_;
  std::map<NodeId, std::shared_ptr<PeerChannel>> batching_;
  std::vector<ProducerStamp> free_stamps_;
  int64_t stamp_ids_ = 0;
  uint64_t values_ = 0;
  int recoveries_ = 0;
  size_t calls_ = 0;
  bool abandons_ = false;
  bool stopped_ = false;
  // After AbandonLeases: since when each lease has been committed under one leader, by its epoch.
  std::map<std::pair<PartitionId, Offset>, std::pair<Epoch, WorldTime>> waiting_since_;
};

}  // namespace quorum::sim
