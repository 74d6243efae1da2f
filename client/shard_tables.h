// ShardTables: builds the tables of the partitions that a member is to get, over one TailMany.
//
// A tail that fails is added again at its position, and so are all tails on a new stream. A table
// with records that a recovery has given up begins again. The stream opens with the first table.
//
// Thread: the event loop's.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "client/client_core.h"
#include "client/duplex_flow.h"
#include "client/lead.h"
#include "client/table_fold.h"
#include "client/tail_cursor.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

class ShardTables {
 public:
  struct Steps {
    // The table of this partition has got further.
    std::function<void(uint32_t partition)> on_progress;
    // No table can be built any more.
    std::function<void(const Error&)> on_failure;
  };

  ShardTables(ClientCore& core, std::string topic, std::optional<uint64_t> topic_id,
              const LeadOptions& options, Steps steps);

  // Begins the table, unless it exists. `on_progress` runs when it has reached `min_offset`.
  void Follow(uint32_t partition, Offset min_offset);
  // Does nothing if there is no such table.
  void Drop(uint32_t partition);
  // Ends a table and returns it.
  TableState Take(uint32_t partition);
  // Ends all tables. No step runs afterwards.
  void Stop();

  // For a table that exists.
  bool HasCaughtUp(uint32_t partition) const { return tables_.at(partition).caught_up; }
  // Whether there is a table with all records of the owners before this grant.
  bool IsComplete(const Grant& grant) const;

 private:
  using Flow = DuplexFlow<v1::TailManyRequest, v1::TailManyResponse>;
  struct Followed {
    TableFold fold;
    TailCursor cursor;
    // The id of its tail on the current stream; 0 if it has none.
    uint64_t tail = 0;
    bool caught_up = false;
    Offset min_offset = Offset(0);
  };

  void OpenStream();
  void OnOpen();
  void OnMessage(v1::TailManyResponse& message);
  void OnResponse(uint32_t partition, v1::TailResponse response);
  void OnTailEnd(uint32_t partition, const Error& error);
  void RemoveTail(Followed* table);
  void FlushAfter(Duration delay);
  // Sends the removals, and adds a tail for each table in `due_`.
  void Flush();

  ClientCore& core_;
  const std::string topic_;
  const std::optional<uint64_t> topic_id_;
  const LeadOptions& options_;
  const Steps steps_;

  std::shared_ptr<Flow> flow_;
  MonoTime opened_;
  // All three are bounded by the partitions of the topic.
  std::map<uint32_t, Followed> tables_;
  std::set<uint32_t> due_;
  v1::TailManyRequest unsent_;
  uint64_t last_tail_ = 0;
  std::optional<EventLoop::TimerId> flush_;
};

}  // namespace quorum::client
