// ClientParts: the objects and limits that all services for clients share. Time, threads and
// connections reach the handlers only through it, so that the simulator can run them.
//
// Thread: see each part.

#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/routing/attempt_watch.h"
#include "service/frontend/routing/fair_workers.h"
#include "service/frontend/routing/producer_ids.h"
#include "service/frontend/routing/shared_questions.h"
#include "service/rpc/address_book.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/peer_liveness.h"
#include "service/rpc/receiver.h"
#include "service/rpc/scheduler.h"
#include "service/shard/api/shard_api.h"

namespace quorum::frontend {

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
  // The bytes that one scan for a Get may read.
  size_t scan_bytes_max = size_t{256} << 20;
  // The memory that all calls use together, in bytes.
  size_t memory_max = size_t{1} << 30;
  // The memory of all tables of keys, in bytes.
  size_t table_memory = size_t{1} << 30;
  // Each replica of a topic with key.partitioner loads its table before a call needs it.
  bool warm_tables = true;
  // At least two, so that one long piece of work does not hold up all others.
  size_t workers = 2;
  // The limits below have no flags. Only tests change them.

  // A redirected entry of a batched call waits so long for others (entry_forwarder.h).
  Duration gather_time = std::chrono::milliseconds(1);
  // The concurrent writes of keys to one partition. Further ones wait (stamp_slots.h).
  size_t stamp_slots = 1'024;
  // A node has room for so many open AwaitTurn calls, or for more if `memory_max` allows.
  size_t turn_waiters_min = 4'096;
  // The most entries in a page of List, and in a message of Watch unless one batch has more.
  size_t key_page_entries_max = 1'000;
  // A watcher leaves the feed of a partition once so many bytes wait for it there.
  size_t watch_backlog_bytes_max = size_t{1} << 20;
  // A partition with leases takes no new or larger record once its table has so many bytes.
  size_t lease_table_bytes_max = size_t{16} << 20;
  Duration lease_ttl_min = std::chrono::seconds(1);
  // Each replica with leases is looked at once in this time.
  Duration lease_sweep = std::chrono::seconds(2);
  // A new leader expires no key before it has led for so long, or for the key's TTL. The same
  // time follows a full disk.
  Duration lease_grace_max = std::chrono::seconds(10);
};

uint64_t DrawRandomNumber();

// Lives as long as the gRPC server that the services are registered with.
struct ClientParts {
  // True once unary calls are refused, and those that wait must give up.
  bool GivesUp() const { return shutting_down.load() && !in_grace.load(); }

  Receiver self;
  shard::ShardDirectory& shards;
  const controller::CatalogView& catalog;
  controller::ControllerApi& controller;
  LeaderHints& hints;
  AddressBook& addresses;
  PeerLiveness& liveness;
  Peers& peers;
  const Clock& clock;
  Scheduler& scheduler;
  ClientLimits limits;
  MemoryBudget memory{limits.memory_max};
  // For small responses about keys, while other readers hold their share of `memory`.
  MemoryBudget reserve{limits.memory_max / 8};
  // Returns a random number. Thread: any.
  std::function<uint64_t()> draw = DrawRandomNumber;
  // Producer ids that the controller has allocated to this process and that no client has yet.
  ProducerIds producer_ids{};
  // The open tails of all TailMany streams.
  std::atomic<size_t> many_tails{0};
  // Set when the node begins to shut down: streams and background work end.
  std::atomic<bool> shutting_down{false};
  // Set before `shutting_down`, for as long as unary calls may still finish.
  std::atomic<bool> in_grace{false};
  // Shared with their timers, which may outlive the node.
  const std::shared_ptr<SharedQuestions> questions = std::make_shared<SharedQuestions>();
  // Streams stay open while the node is idle, so they are looked at less often.
  AttemptWatch attempts{*this, std::chrono::milliseconds(40)};
  AttemptWatch streams{*this, std::chrono::milliseconds(200)};
  // Declared last, so that it is destroyed first: its queued work uses the parts above.
  FairWorkers fair_workers{scheduler, limits.workers};
  Workers& workers = fair_workers.direct();
};

}  // namespace quorum::frontend
