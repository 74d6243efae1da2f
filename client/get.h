// GetKey reads one key of a compacted topic. CompareAndSet changes it unless it has changed since.
//
//   for (;;) {
//     const Result<KeyState> state = GetKey(client, {"settings", "color"});
//     if (!state.ok()) return state.error();
//     AppendOutcome outcome = producer.AppendAndWait(CompareAndSet(state.value(), "red"));
//     if (!IsConflict(outcome)) return outcome;
//   }
//
// Each GetKey is a call. To read many keys, or one often, keep a KeyedTable. Prefer KV (kv.h),
// unless a named producer must fence the write.
//
// Thread: any, but GetKey not in a callback of the client. The client must live until it returns.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "client/append_outcome.h"
#include "client/append_spec.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"

namespace quorum::client {

class QuorumClient;

struct GetSpec {
  std::string topic;
  std::string key;
  // Empty: the one that the topic's partitioner gives, which costs a call of DescribeTopic. Name
  // it if writers place keys themselves, or if the key was written before the topic grew.
  std::optional<uint32_t> partition = {};
  // True: any replica may serve the read, which may be stale. Otherwise the read is linearizable.
  bool stale_ok = false;
};

struct KeyState {
  PartitionName partition;
  std::string key;
  // Empty if the key has no value.
  std::optional<std::string> value;
  // The offset of the record that has the value.
  std::optional<Offset> offset;
  // The state reflects all records below this offset.
  Offset next_offset;
  // The epoch of the record before `next_offset`; empty if there is none.
  std::optional<Epoch> last_epoch;
  uint64_t topic_id = 0;
  // For the conditions of KeyService. Empty without a value.
  std::string version = {};
  // The time of the record that has the value, in milliseconds since 1970. 0 without a value.
  int64_t timestamp_ms = 0;
};

// Errors: those of ReadLog, WRONG_CLEANUP_POLICY and SCAN_LIMIT_EXCEEDED.
Result<KeyState> GetKey(const QuorumClient& client, const GetSpec& spec,
                        const CallOptions& options = {});

// The append that sets the key to `value`, or deletes it if that is empty, unless the key was
// written after `state`. Further records may be added. Their keys must be unchanged too, and
// must belong to the state's partition (PartitionUnder), or no get will find them.
AppendSpec CompareAndSet(const KeyState& state, std::optional<std::string> value);

// True if such an append was refused by its condition: get the key, and decide again. A conflict
// may be spurious, as after a leader election. Never do so after the outcome Unknown, because that
// append may still commit. It also tells the conflict of Shard::CompareAndSet (lead.h).
bool IsConflict(const AppendOutcome& outcome);

}  // namespace quorum::client
