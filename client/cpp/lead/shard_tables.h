// ShardTables: preloads the state of the partitions that a member of a Lead group (lead.h:
// exclusive writers that divide a topic's partitions) is about to own. A shard is an owned
// partition, and its table is the last value of each key. A table is rebuilt if a recovery from a
// lost majority has discarded records that it has read. All reads share one TailMany stream, which
// also feeds the owned shards whose tables keep following the log.
//
// Thread: the event loop's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/cpp/read/table_fold.h"
#include "client/cpp/read/tail_mux.h"
#include "client/lead.h"

namespace quorum::client {

class ShardTables {
 public:
  // Callbacks.
  struct Steps {
    // The table of this partition has advanced.
    std::function<void(uint32_t partition)> on_progress;
    // No table can be built any more.
    std::function<void(const Error&)> on_failure;
    // Only the table of this partition has failed, and was dropped. Empty: `on_failure` runs.
    std::function<void(uint32_t partition, const Error&)> on_table_failure = nullptr;
  };

  ShardTables(ClientCore& core, std::string topic, std::optional<uint64_t> topic_id,
              const LeadOptions& options, MemberWaits& waits, Steps steps);

  // Starts loading the table, unless it exists. `on_progress` runs when it reaches `min_offset`.
  void Follow(uint32_t partition, Offset min_offset);
  // Does nothing if there is no such table.
  void Drop(uint32_t partition);
  // Stops loading a table and returns it.
  TableState Take(uint32_t partition);
  // Tails the log as `rest` says and passes the events to the shard, until EndFeed. The feed pauses
  // while the shard's queue is full. A failure of the tail ends the shard.
  void Feed(const std::shared_ptr<OwnedShard>& shard, const TailSpec& rest);
  // The shard waits for more events: resumes a paused feed, or else probes the serving node. The
  // feed then reports `awaited`, even if only control records lie on the way.
  void NoteDemand(uint32_t partition, std::optional<Offset> awaited);
  void EndFeed(uint32_t partition);
  // Drops all tables and feeds. No callback runs afterwards.
  void Stop();

  bool HasCaughtUp(uint32_t partition) const;
  // Whether the table has all records that earlier owners wrote before this ownership grant.
  bool IsComplete(const Grant& grant) const;

 private:
  struct Followed {
    TableFold fold;
    TailMux::TailPointer tail;
    Offset min_offset;
    bool caught_up = false;
  };

  struct Fed {
    TailMux::TailPointer tail;
    bool suspended = false;
  };

  // Makes a tail that no node serves count as a wait of the member.
  void WatchTrouble(uint32_t partition, MuxedTail* tail);
  void OnEvent(uint32_t partition, TailEvent event);
  void OnFedEvent(OwnedShard& shard, TailEvent event, size_t bytes);

  const Clock& clock_;
  MemberWaits& waits_;
  const std::string topic_;
  const std::optional<uint64_t> topic_id_;
  const size_t bytes_max_;
  const Steps steps_;
  const std::shared_ptr<TailMux> mux_;
  // Bounded by the partitions of the topic.
  std::map<uint32_t, Followed> tables_;
  std::map<uint32_t, Fed> feeds_;
};

}  // namespace quorum::client
