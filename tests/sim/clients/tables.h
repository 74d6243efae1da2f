// Tables: clients that keep the last record of each key of a partition. They ask any replica, and
// sometimes sleep while the start moves several times, also in the middle of an image. Their tables
// must always equal the naive fold of the whole history up to their offset (I21).
//
// A table lives through a recovery from a lost majority. It must be told if it has seen a lost
// record, and only then.
//
// Thread: the simulator's only one.

#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/oracles/log_model.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Tables {
 public:
  static constexpr size_t kReaders = 3;

  Tables(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
      : world_(*world), nodes_(*nodes), prng_(prng), calls_(world) {}

  void Start();
  // Makes no new calls from now on.
  void Stop() { stopped_ = true; }
  // A recovery has given up the committed records from `from` on. The readers do not know it.
  void OnRecovered(PartitionId partition, Offset from);
  // The number of calls that wait for an answer.
  size_t pending() const { return calls_.size(); }

 private:
  struct Reader {
    PartitionId partition;
    // The table stands for the records in [first, next). Retention has deleted the earlier ones.
    Table table;
    Offset first;
    Offset next;
    Epoch last_epoch;
    // The table stands for records that a recovery has given up.
    bool lost = false;
    // Null after a sleep or an error.
    SimNode* node = nullptr;
    // The image that is being read, and its bytes so far.
    std::optional<ImageId> image;
    std::string bytes;
    // `last_epoch` and `lost` for the reader that has the whole image.
    Epoch image_epoch;
    bool image_lost = false;
  };

  void Wait(Reader& reader);
  void Ask(Reader& reader);
  void OnRead(Reader& reader, const shard::ReadResult* result);
  void CheckFate(const Reader& reader, const shard::ReadResult& result);
  void OnPiece(Reader& reader, const shard::ReadImageResult* result);
  void TakeImage(Reader& reader);
  void Compare(const Reader& reader);

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  OpenCalls calls_;
  bool stopped_ = false;
  std::array<Reader, kReaders> readers_;
};

}  // namespace quorum::sim
