// Member: one copy of a program that shares the partitions of a topic with its other copies. The
// member runs a function for each partition that it owns:
//
//   Member member(client, "orders", {}, [](Shard& shard) {
//     const TableRow* row = shard.Find("k");  // Already holds every decision of earlier owners.
//     shard.Put("k", "v");                    // Once, and refused if we were replaced.
//     shard.AwaitEnd();                       // Revoked or lost.
//   });
//   if (const std::optional<Error> error = member.Wait()) return Report(*error);
//
// Guarantees:
//   1. The log refuses the appends of a replaced owner, even if that owner does not know it yet.
//   2. The function begins only when the table has every record of earlier owners. The member reads
//      the partitions that it is to get in advance, all on one stream.
//   3. At most one function runs for a partition in this member. After a revoke, the successor
//      begins when the function has returned, or when the coordinator gives up waiting.
//   4. If a node fails, the member joins again at another one, and its functions go on.
//   5. All shards are lost when 0.9 of the topic's `lead.timeout.ms` has passed since the member
//      sent its last heartbeat that was answered. If `lead.grace.ms` equals that timeout, no two
//      members own a partition at the same time, so the function may act outside of the log too.
//
// Thread: any, except the client's. Each function runs on a thread of its own, and may call Leave.
// Ownership: the client must outlive the member.

#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/append_outcome.h"
#include "client/client_options.h"
#include "client/error.h"
#include "client/partition_name.h"
#include "client/producer.h"
#include "client/table_fold.h"
#include "quorum/v1/record.pb.h"
#include "service/base/ids.h"
#include "service/base/time.h"

namespace quorum::client {

class MemberCore;
class QuorumClient;

// The ownership of one partition.
struct Grant {
  PartitionName partition;
  // Rises with each grant of the partition, so other systems can fence with it. They should compare
  // the pair (leader_epoch, token), because offsets can repeat after a recovery.
  Offset token;
  Epoch leader_epoch;
  // The offset after the last record of a client below the token.
  Offset data_end;
  ProducerIdentity producer;
  // The id of the owner.
  std::string member;
};

// Shard: one partition, from its grant until the function returns.
//
// Thread: the table and the appends belong to one thread at a time; the rest to any.
class Shard {
 public:
  // A state only moves on in this order.
  enum class State {
    kOwned,
    // Finish the work and return. Appends still succeed.
    kRevoked,
    // Return at once. Another member may own the partition, and all appends are refused.
    kLost,
  };

  virtual ~Shard() = default;

  virtual const Grant& grant() const = 0;
  virtual State state() = 0;
  // Waits until the state is not kOwned, at most for `time_max`. Returns true if it is not.
  virtual bool AwaitEnd(Duration time_max) = 0;
  void AwaitEnd();
  // The time on SystemClock at which the shard is lost, unless a heartbeat is answered before.
  virtual MonoTime lease_end() const = 0;

  // The last value of each key: of the records that earlier owners have written, and of the appends
  // of this shard. To see what other programs append from now on, start a Consumer at the table's
  // `next_offset`, which does not move.
  virtual const TableState& table() const = 0;
  // Null if the key has no value. Valid until the next append.
  const TableRow* Find(const std::string& key) const;

  // Appends all records or none, at most once, and waits for the outcome. The shard is lost if the
  // outcome is unknown or the producer is fenced. The next owner's table then tells what happened.
  virtual AppendOutcome Append(std::vector<v1::Record> records) = 0;
  AppendOutcome Put(std::string key, std::string value);
  AppendOutcome Delete(std::string key);
};

struct LeadOptions {
  // The name of the group, and of its producer in each partition. At most 255 bytes.
  std::string name = "lead";
  // The id of this copy, such as the name of its pod. A new member with the same id replaces this
  // one. Empty: the name of the host and a random number.
  std::string member = {};
  // Any text by which others find this copy (Admin::DescribeOwners). At most 1 KiB.
  std::string address = {};

  // False: the member reads nothing, and each table stays empty. It then needs no right to read.
  bool tables = true;
  // Memory for the records of earlier owners in one table, in bytes.
  size_t table_bytes_max = size_t{4} << 30;

  // The limit for the first join, for one append, and for leaving. A member that has joined once
  // tries to join again without a limit. Positive.
  Duration timeout = std::chrono::seconds(30);
  // Called on the client's thread before a stream or an append is repeated; must not block.
  std::function<void(const RetryNotice&)> on_retry = nullptr;
};

class Member {
 public:
  // If the function returns while it owns its partition, the member keeps the partition, and calls
  // the function again only for a new grant.
  using Work = std::function<void(Shard&)>;

  // Begins to join, and does not wait.
  Member(const QuorumClient& client, std::string topic, LeadOptions options, Work work);
  // Leaves and waits, so it must not run in a function of this member.
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Asks to move all partitions to other members, and does not wait.
  void Leave();

  // Waits until the member has ended and all its functions have returned. Returns nothing after
  // Leave. Errors: the lasting ones of Lead in lead.proto, such as MEMBER_REPLACED; those of a
  // KeyedTable; and the last failure if the first join does not succeed in time.
  std::optional<Error> Wait();
  // Waits at most for `time_max`. Returns true if Wait would return at once.
  bool AwaitEnd(Duration time_max);

  // Whether a coordinator has accepted the member at any time.
  bool has_joined() const;
  // The id of LeadOptions::member, or the one that was made.
  const std::string& id() const;

 private:
  Producer producer_;
  const std::shared_ptr<MemberCore> core_;
};

}  // namespace quorum::client
