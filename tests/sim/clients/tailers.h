// Tailers: clients that follow partitions through the real Tail and TailMany of any node. A node
// without a replica relays them. They read slowly at times, sleep while the start of the log moves,
// and resume at another node. A TailOracle checks all that each reader gets.
//
// The tails of a TailMany have no heartbeat. So after the faults they reach the end of their logs
// only if every event wakes them.
//
// Thread: the simulator's only one.

#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/oracles/oracle_tails.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Tailers {
 public:
  Tailers(World* world, size_t nodes, Prng prng) : world_(*world), nodes_(nodes), prng_(prng) {}

  void Start();
  // From now on the clients read at once, and leave no stream that works.
  void Heal() { healed_ = true; }
  void Stop();
  // Tables (tables.h) check what readers are told of a recovery, so these begin again.
  void OnRecovered();
  // Empty if each reader is at the end of its log.
  std::string WhatIsMissing() const;

 private:
  struct Reader {
    PartitionId partition;
    v1::TailRequest start;
    std::optional<TailOracle> oracle;
    // Its id in the present stream; 0 while it has no tail.
    uint64_t id = 0;
  };
  // A Tail if it has one reader, and a TailMany otherwise.
  struct Client {
    std::vector<Reader> readers;
    NodeId node;
    std::shared_ptr<PeerStream> stream;
    // Rises with each stream, so that the events of an earlier one are ignored.
    uint64_t life = 0;
  };

  void Connect(Client& client);
  void Reconnect(Client& client, Duration pause);
  // Opens the reader's tail. Returns false if there is no partition to read.
  bool Open(Client& client, Reader& reader);
  bool ChoosePartition(Reader& reader);
  void OnMessage(Client& client, grpc::ByteBuffer bytes);
  void OnEntry(Client& client, const v1::TailManyResponse::Entry& entry);
  void OnResponse(const Client& client, Reader& reader, const v1::TailResponse& response);
  // Runs `step` after `pause`, unless the client has left its present stream by then.
  void Later(Client& client, Duration pause, std::function<void()> step);
  Duration ShortPause() { return prng_.Between(Duration::zero(), election()); }
  Duration election() const { return world_.options.raft.election_timeout; }

  World& world_;
  const size_t nodes_;
  Prng prng_;
  bool healed_ = false;
  bool stopped_ = false;
  uint64_t last_id_ = 0;
  std::array<Client, 2> clients_;
};

}  // namespace quorum::sim
