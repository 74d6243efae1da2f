// KeyWatcher: a client of KeyService.Watch that follows the three rules of key.proto. It often
// stalls or reconnects, also between `reset` and `synced`.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/prng.h"
#include "quorum/v1/key.pb.h"
#include "service/controller/catalog/catalog.h"
#include "service/rpc/peer_calls.h"
#include "tests/sim/oracles/oracle_keys.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// The topic that the clients of KeyService use; null if there is none.
const controller::Topic* OldestKeyTopic(const World& world);

// For a List, a Watch or a History.
std::string DrawPrefix(const KeyOptions& keys, Prng& prng);

// For the trace. DebugString differs between processes, and would change the hash of a run.
std::string TextOf(const google::protobuf::Message& message);

class KeyWatcher {
 public:
  // Starts to watch. `oracle` must outlive the watcher.
  KeyWatcher(World* world, KeyOracle* oracle, size_t nodes, Prng prng);

  // Ends the stream, and opens another one after a pause.
  void Reconnect();
  // From now on it keeps its stream.
  void Heal() { healed_ = true; }
  // Empty if it is synced, and has all committed records.
  std::string WhatIsMissing() const;
  // How many streams it has opened.
  size_t streams() const { return life_; }

 private:
  void Connect();
  void OnMessage(const v1::WatchResponse& message);
  // Those of the last token.
  std::vector<OffsetAndEpoch> Positions() const;

  World& world_;
  KeyOracle& oracle_;
  const size_t nodes_;
  Prng prng_;
  // It has the last token.
  v1::WatchRequest request_;
  KeyOracle::Map map_;
  bool synced_ = false;
  // The partitions that the stream must cover, in the order of its tokens.
  std::vector<uint32_t> partitions_;
  // For each of them: what was acknowledged when the stream was opened.
  std::vector<Offset> from_;
  std::shared_ptr<PeerStream> stream_;
  // Tells old callbacks that their stream has ended.
  size_t life_ = 0;
  bool healed_ = false;
};

}  // namespace quorum::sim
