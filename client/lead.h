// Member: one process in a group that divides a topic's partitions among its members, like a Kafka
// consumer group with leases and fencing (the Lead API). A coordinator on the server grants each
// partition to one member, which runs a work function for it. The function gets a Shard: the owned
// partition, with a table of the latest value of each key.
//
//   Member member(client, "orders", {}, [](Shard& shard) {
//     const TableRow* row = shard.Find("k");  // Reflects all writes of earlier owners.
//     shard.Put("k", "v");                    // At most once; fenced if we were replaced.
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
//      sent its last acknowledged heartbeat. If `lead.grace.ms` equals that timeout, as it does
//      by default, no two members own a partition at the same time. The function may then act
//      outside of the log too.
// docs/client-contract.md, "When a shard ends", lists what ends a shard, and what ends the member.
//
// Thread: any, except the client's. Each function runs on a thread of its own, and may call Leave.
// Ownership: the client must outlive the member.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "client/append_outcome.h"
#include "client/client_options.h"
#include "client/cpp/read/table_fold.h"
#include "client/error.h"
#include "client/kv.h"
#include "client/partition_name.h"
#include "client/producer.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client {

class MemberCore;
class MemberWaits;
class QuorumClient;

// The coordinator's assignment of one partition to a member.
struct Grant {
  PartitionName partition;
  // The fencing token: a log offset that rises with each grant of the partition. Other systems
  // should compare (leader_epoch, token), because offsets can repeat after a disaster recovery.
  Offset token;
  Epoch leader_epoch;
  // The offset after the last data record (not control record) below the token.
  Offset data_end;
  ProducerIdentity producer;
  // The id of the owner.
  std::string member;
};

// Shard: one partition, from its grant until the function returns.
//
// Thread: the table and the writes belong to one thread at a time; the rest to any.
class Shard {
 public:
  // The state only advances, in this order.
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
  // of this shard. With LeadOptions::follow it gets the records of other producers too; otherwise
  // its `next_offset` does not move. It changes only inside the writes and AwaitChanges, so it
  // needs no lock.
  virtual const TableState& table() const = 0;
  // Null if the key has no value. Valid until the table changes.
  const TableRow* Find(const std::string& key) const;

  // Applies the records that have arrived, and returns the keys that any producer has set or
  // deleted since the last call, or since the function began. If there is none, it waits for one
  // while the state is kOwned, at most for `time_max`. CHECKs that LeadOptions::follow is set.
  virtual std::set<std::string> AwaitChanges(Duration time_max) = 0;
  std::set<std::string> AwaitChanges();

  // Appends all records or none, at most once, and waits for the outcome. The shard is lost if the
  // outcome is unknown or the producer is fenced. The next owner's table then tells what happened.
  // After a commit, the table shows the records, or the shard is lost.
  //
  // A pipeline passes the results of a whole TailRecords event and their position to one Append, so
  // they share a commit.
  virtual AppendOutcome Append(std::vector<v1::Record> records) = 0;
  // Both overwrite whatever other writers have stored under the key; Txn and CompareAndSet need
  // not.
  AppendOutcome Put(std::string key, std::string value);
  AppendOutcome Delete(std::string key);

  // Reports that the function cannot go on, and must be followed by its return. The shard is lost,
  // and the member ends with `error`, unless LeadOptions::restart_on_error is set. After the end of
  // the shard the error is ignored, because that end has probably caused it.
  virtual void Fail(Error error) = 0;

  // Like KV::Txn, but fenced: a replaced owner writes nothing. All keys must be in the shard's
  // partition, and IfValue may be empty. It also works on a topic with leases, which takes no
  // appends. Without LeadOptions::follow the result is INVALID_ARGUMENT.
  //
  // After a commit, the table shows the writes, or the shard is lost. After IsConflict (kv.h), it
  // shows what made the condition false. The shard is lost if the outcome is unknown, and after
  // PRODUCER_FENCED or TOPIC_REPLACED. It outlives all other refusals.
  virtual Result<std::vector<KeyEntry>> Txn(KeyTxn txn) = 0;

  // A Txn that sets the key to `value` if its value is `old`. An empty optional stands for an
  // absent key, so it deletes as `value`. IsConflict (get.h) tells a conflict, which is never
  // spurious. A value that has changed and changed back passes.
  //
  // The records of `also` commit with the write, and have no condition. Each needs a key of its
  // own, and can have neither headers nor a timestamp.
  AppendOutcome CompareAndSet(std::string key, std::optional<std::string> old,
                              std::optional<std::string> value, std::vector<v1::Record> also = {});
};

// The default of LeadOptions::timeout. The extra nanosecond distinguishes it from an explicit 30 s.
inline constexpr Duration kLeadTimeoutDefault = std::chrono::seconds(30) + Duration(1);

struct LeadOptions {
  // The name of the group, and of its producer in each partition. At most 255 bytes.
  std::string name = "lead";
  // The id of this member, such as the name of its pod. A new member with the same id replaces this
  // one. Empty: the name of the host and a random number.
  std::string member = {};
  // Any text by which others find this member (Admin::DescribeOwners). At most 1 KiB.
  std::string address = {};

  // False: the member reads nothing, and each table stays empty. It needs no read permission.
  bool tables = true;
  // Memory for the rows that one table reads from the log, in bytes.
  size_t table_bytes_max = size_t{4} << 30;

  // The timeout for the first join and for leaving. For leaving, it begins when all functions have
  // returned, or after `lead.timeout.ms`. A member that has joined once retries later joins
  // forever. Positive.
  Duration timeout = kLeadTimeoutDefault;
  // Called on the client's thread before a stream or an append is retried; must not block.
  std::function<void(const RetryNotice&)> on_retry = nullptr;
  // The timeout of one append. Empty: `timeout` if the program has set that, and otherwise an
  // append waits for a leader as long as its shard lives. Positive.
  std::optional<Duration> append_timeout = {};

  // True: the table of a shard keeps tailing the log; see Shard::AwaitChanges. Needs `tables`.
  bool follow = false;
  // True: a failure of a function or a table ends only its own shard, which restarts with
  // exponential backoff. Errors of the whole topic, such as ACCESS_DENIED, still end the member.
  // Backoff grows from 0.1 s to 10 s, and resets after a minute without failures.
  bool restart_on_error = false;
  // True: if a function still runs one `lead.timeout.ms` after the end of its shard, the member
  // leaves the group, so that others get its partitions. It joins again when that has returned.
  bool leave_on_hang = false;
  // Called on the client's thread for each such restart and each function that hangs, also without
  // `leave_on_hang`; must not block.
  std::function<void(uint32_t partition, const Error&)> on_error = nullptr;
  // Gets the sentences that tell of trouble without a failure, such as one every 10 s while the
  // member is blocked. Called on any thread; must not block. Empty: they are logged with glog.
  std::function<void(const std::string& text)> on_warning = nullptr;
};

// Admin::DescribeOwners and OwnersWatch find the owners.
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
  // Leave. Errors: the non-retriable ones of Lead in lead.proto, such as MEMBER_REPLACED; those of
  // a KeyedTable; that of Shard::Fail; the code RESOURCE_EXHAUSTED if a function gets no thread;
  // and the last failure if the first join does not succeed in time.
  std::optional<Error> Wait();
  // Waits at most for `time_max`. Returns true if Wait would return at once.
  bool AwaitEnd(Duration time_max);

  // Whether a coordinator has accepted the member at any time.
  bool has_joined() const;
  // The id of LeadOptions::member, or the generated one.
  const std::string& id() const;

 private:
  const std::shared_ptr<MemberWaits> waits_;
  Producer producer_;
  const std::shared_ptr<MemberCore> core_;
};

}  // namespace quorum::client
