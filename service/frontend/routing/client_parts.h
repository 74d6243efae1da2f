// ClientParts: the objects and limits that all services for clients share.
//
// Thread: see each part.

#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <string>

#include "service/base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/routing/producer_ids.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/receiver.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/entrance/memory_budget.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/run_after.h"
#include "service/transport/runtime/workers.h"

namespace quorum::transport {

struct ClientLimits {
  // The encoded size of one record, and of the records of one batch, in bytes.
  size_t record_bytes_max = size_t{1} << 20;
  size_t batch_bytes_max = size_t{4} << 20;
  size_t batch_records_max = 100'000;
  // Entries in one AppendBatch, ListOffsets, DescribeQuorum or ElectLeader.
  size_t entries_max = 20'000;
  // The longest time that a call may take, even if the client allows more.
  Duration wait_max = std::chrono::seconds(30);
  // The records in one message of a Tail, in bytes. A message with a single batch may be larger.
  size_t tail_bytes_max = size_t{1} << 20;
  // The memory that all calls use together, in bytes.
  size_t memory_max = size_t{1} << 30;
};

// Lives as long as the gRPC server that the services are registered with.
struct ClientParts {
  Receiver self;
  shard::ShardDirectory& shards;
  const controller::CatalogView& catalog;
  controller::ControllerApi& controller;
  LeaderHints& hints;
  PeerChannels& channels;
  // The calls that this node has forwarded and that are not answered yet.
  OutstandingCalls& calls;
  const Clock& clock;
  ClientLimits limits;
  MemoryBudget memory{limits.memory_max};
  // Producer ids that the controller has allocated to this process and that no client has yet.
  ProducerIds producer_ids{};
  // The open tails of all TailMany streams.
  std::atomic<size_t> many_tails{0};
  // Set when the node begins to shut down: new calls are refused, waiting ones give up.
  std::atomic<bool> shutting_down{false};
  // Declared last, so that it is destroyed first: its queued work uses the parts above.
  Workers workers{};
};

}  // namespace quorum::transport
