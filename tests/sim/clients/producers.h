// Producers: clients that send a batch again if they do not know whether it is in the log. They
// number their records, so that the partition can recognise the repetition. There are two kinds:
//
//   * A writer without a name gets an id from the controller.
//   * A writer with a name binds the name in the partition. Two writers share each name. The one
//     that binds it shuts the other out, which goes on writing until an answer says so.
//
// Some batches have conditions. They are sent again with the same numbers and the same conditions.
// If such a batch can never be appended any more, the next one takes its sequence numbers.
//
// All answers go to the ProducerOracle, which checks them.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/prng.h"
#include "service/controller/api/catalog_api.h"
#include "service/shard/api/client_calls.h"
#include "tests/sim/clients/conditions.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Producers {
 public:
  Producers(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng);

  void Start();
  // Makes no new batches from now on. The existing ones are sent until they are in the log.
  void Stop() { stopped_ = true; }
  // The process of the node has ended, so its calls will never be answered.
  void OnStopped(NodeId node);
  // The writers of a recovered partition give up their open batches, and go on with their stamps,
  // even if the log has lost their bindings.
  void OnRecovered(PartitionId partition);
  // Empty if every batch is in the log, or its partition is deleted, and no call is open.
  std::string WhatIsMissing() const;
  // The highest number of calls that may be open at the same time.
  size_t calls_max() const;
  // A random partition that some writer uses; empty if there is none.
  std::optional<PartitionId> AnyPartition();

 private:
  struct Batch {
    uint64_t payload = 0;
    int64_t base_sequence = 0;
    BatchDraft draft;
    AppendConditions conditions;
    // The outcome of an attempt is unknown. The batch may then be in the log although a later
    // attempt is refused.
    bool unknown = false;
  };
  struct Writer {
    // Empty for a writer without a name.
    std::string name;
    std::optional<PartitionId> partition;
    // Absent until the writer has an id.
    std::optional<ProducerStamp> stamp;
    // No batch with this id and epoch has used a sequence number from here on.
    int64_t sequence_end = 0;
    // Rises when the writer starts again with another id or epoch. Answers to its earlier calls are
    // still checked, but do not change the writer.
    uint64_t run = 0;
    // The batches that are not known to be in the log, in order.
    std::deque<Batch> window;
    // The end of the log after the batches of the window, if nobody else appends in between.
    Offset window_end;
  };
  // A call that waits for an answer.
  struct Call {
    NodeId node;
    size_t writer = 0;
    uint64_t run = 0;
    // The payload number of the batch; 0 if the call asks for an id or binds a name.
    uint64_t payload = 0;
    // The number that the oracle has given to this attempt.
    uint64_t attempt = 0;
    // The writer no longer waits for the answer.
    bool given_up = false;
  };

  void Begin(size_t writer);
  void BeginLater(size_t writer);
  void GetId(size_t writer, uint64_t run);
  void AskController(size_t writer, uint64_t run, SimNode& node);
  void Bind(size_t writer, uint64_t run, SimNode& node);
  void Think(size_t writer, uint64_t run);
  void Make(size_t writer);
  AppendConditions DrawConditions(const Writer& writer);
  void Send(size_t writer, uint64_t run, uint64_t payload);
  // The call has taken too long. Sends its batch again; the outcome of this attempt stays unknown.
  void GiveUp(uint64_t call);
  void SendLater(size_t writer, uint64_t run, uint64_t payload);
  void OnSent(uint64_t call, const shard::AppendResult& result);
  void OnRefused(const Call& call, const shard::AppendResult& result);
  // Whether no attempt of the batch is in the log, or will ever be.
  static bool IsRefusedForGood(const Batch& batch, const shard::AppendResult& result);
  // Drops the batch, and the later ones, because they cannot follow the log without it.
  static void Drop(Writer& writer, uint64_t payload);
  // Whether a dropped batch is still on its way. Its sequence numbers cannot be used again before
  // it has an answer.
  bool IsDropping(size_t writer) const;
  static Batch* Find(Writer& writer, uint64_t payload);
  void NoteEnd(PartitionId partition, Offset end);
  uint64_t AddCall(const SimNode& node, size_t writer, uint64_t run, uint64_t payload);
  // Removes an open call and returns it; empty if it is no longer open.
  std::optional<Call> TakeCall(uint64_t call);
  bool IsOver(const Writer& writer) const;
  SimNode& ChooseNode(PartitionId partition);
  void NoteLeader(PartitionId partition, const shard::LeaderHint& hint);
  Duration Pause();

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  // Generators of their own, so that they do not change the other events of a seed.
  Prng conditions_prng_;
  Prng deposed_prng_;
  bool stopped_ = false;
  std::vector<Writer> writers_;
  // The leaders that the writers know, and those that they knew before.
  std::map<PartitionId, NodeId> leaders_;
  std::map<PartitionId, NodeId> deposed_;
  // The last end and the last epoch of each log that the writers have seen.
  std::map<PartitionId, AppendConditions> known_;
  std::map<uint64_t, Call> calls_;
  uint64_t last_call_ = 0;
  uint64_t last_payload_ = kProducerPayloads;
};

}  // namespace quorum::sim
