// TailOracle: checks the messages that one reader gets from Tail or TailMany, over all its streams.
//
//   I14  Each record is the committed one. None comes twice, and none is skipped without a reset.
//        No position lies beyond the committed log.
//   I21  A snapshot comes between a reset and its end, and equals the fold of the whole history.
//
// Thread: the simulator's only one.

#pragma once

#include <optional>
#include <string>

#include "base/ids.h"
#include "quorum/v1/log.pb.h"
#include "tests/sim/oracles/log_model.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class TailOracle {
 public:
  // `next` is absent if the node chooses the start of the reader.
  TailOracle(World* world, PartitionId partition, std::optional<Offset> next)
      : world_(*world), partition_(partition), next_(next) {}

  void OnMessage(const v1::TailResponse& message);
  // Makes the request of a new stream continue behind the last message.
  void Resume(v1::TailRequest* request) const;
  // Whether the reader knows that it has all committed records, control records included.
  bool IsAtTheEnd() const;

 private:
  struct Snapshot {
    v1::TailResponse::Reset reset;
    std::string token;
    std::string pieces;
    Table table;
    Offset next;
  };

  void OnRecord(const v1::RecordBatch& batch, const v1::Record& record);
  void OnSnapshotEnd(Offset next);
  // The stream says that it has no records between the position and `next`.
  void SkipTo(Offset next);
  void Report(const char* invariant, const std::string& what);

  World& world_;
  const PartitionId partition_;
  std::optional<Offset> next_;
  Epoch last_epoch_;
  // Present between a reset and the end of its snapshot.
  std::optional<Snapshot> snapshot_;
};

}  // namespace quorum::sim
