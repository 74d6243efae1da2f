// MemberCore: the client side of the group protocol behind Member (lead.h). It maintains the stream
// to the coordinator (the Lead RPC) and the lease, and starts and stops each partition's work
// function. As a standby, it preloads a partition's key-value table before it is granted ownership:
//
//   standby --> grant --> table complete, lease valid --> function runs --> returns --> release
//
// Every event only updates the partition's PartitionState, and Advance then takes the steps that
// have become possible. So the order in which a grant, its table and the lease come does not
// matter.
//
// Lifecycle: Start once. After the end nothing refers to the producer or runs on the loop, except a
// late Leave. Thread: the event loop's, unless a function says otherwise.

#pragma once

#include <pthread.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/duplex_flow.h"
#include "client/cpp/lead/member_waits.h"
#include "client/cpp/lead/owned_shard.h"
#include "client/cpp/lead/shard_tables.h"
#include "client/lead.h"
#include "quorum/v1/lead.pb.h"

namespace quorum::client {

class MemberCore : public std::enable_shared_from_this<MemberCore> {
 public:
  // On any thread.
  MemberCore(const std::shared_ptr<ClientCore>& client, Producer& producer,
             std::shared_ptr<MemberWaits> waits, std::string topic, LeadOptions options,
             Member::Work work);

  void Start();
  void Leave();

  // These five may run on any thread. `error` is valid after the end.
  bool AwaitEnd(Duration time_max);
  const std::optional<Error>& error() const { return error_; }
  bool has_joined() const { return has_joined_.load(); }
  const std::string& id() const { return id_; }
  EventLoop& loop() const { return client_.loop; }

 private:
  using Flow = DuplexFlow<v1::LeadRequest, v1::LeadResponse>;
  struct PartitionState {
    // The grant that is neither released nor lost.
    std::optional<Grant> grant;
    // The shard whose function runs. It may belong to an earlier grant.
    std::shared_ptr<OwnedShard> running;
    bool standby = false;
    bool told_ready = false;
    // The function of `running` has not returned within `timeout_` after its shard ended.
    bool hangs = false;
    // Restart backoff: neither the table nor the function starts before `failed_at + pause`.
    MonoTime failed_at = MonoTime::min();
    Duration pause = Duration(0);

    bool RunsGrant() const;
  };

  void OpenFlow();
  void OnFlowEnd(const Error* error);
  // Starts the timeout for leaving, once.
  void LimitLeave();
  void SendJoin();
  void SendLeave();
  void SendHeartbeat();
  void OnMessage(const v1::LeadResponse& message);
  void OnJoined(const v1::LeadResponse::Joined& joined);
  void OnStandby(const v1::LeadResponse::Standby& standby);
  void OnGrant(const v1::LeadResponse::Grant::Partition& granted);
  // Handles a heartbeat response, which extends the lease.
  void OnAlive(const v1::LeadResponse::Alive& alive);
  void NoteUnowned(const v1::LeadResponse::Unowned& unowned);
  void ForgetUnowned();
  // Ends the grant if it has the token of `holding`.
  void EndGrant(const v1::Holding& holding, Shard::State state);
  void Lose(uint32_t partition);
  void LoseAllIfLeaseIsOver();
  // How long the coordinator may take to respond.
  Duration ResponseTimeout() const;

  void Advance(uint32_t partition);
  void AdvanceAll();
  // Returns false if the function has got no thread.
  bool Run(uint32_t partition);
  // The body of a function's thread.
  void RunFunction(const std::shared_ptr<OwnedShard>& shard, bool follows);
  void OnReturned(uint32_t partition);
  // The function or the table of the partition has failed.
  void OnFailure(uint32_t partition, const Error& error);
  // Gives up the partition, and ends the member with this error after a handover.
  void LeaveFor(uint32_t partition, const Error& error);
  // Runs periodically from the start to the end.
  void LookForLongWaits();
  // Runs periodically while there are functions.
  void LookForHangs();
  // Joins again if the member has left because of functions that have all returned by now.
  void ReturnAfterHangs();
  // Ends the grant, and tells the coordinator as soon as the member is joined.
  void Release(uint32_t partition);
  // Sends all `release` and `ready` messages of this loop iteration together.
  void FlushSoon();

  void Set(EventLoop::TimerId* timer, Duration delay, EventLoop::Task task);
  void Stop(std::optional<Error> error);
  void EndIfIdle();

  ClientCore& client_;
  // The same for the shards. It is weak, because the client's loop holds this member.
  const std::weak_ptr<ClientCore> shared_client_;
  Producer& producer_;
  const std::shared_ptr<MemberWaits> waits_;
  const std::string topic_;
  const LeadOptions options_;
  const Member::Work work_;
  const uint64_t instance_;
  const std::string id_;

  // Null while the member is outside of the group because of a hang.
  std::shared_ptr<Flow> flow_;
  // Absent before the first `joined`, and without LeadOptions::tables.
  std::optional<ShardTables> tables_;
  // Bounded by the partitions of the topic.
  std::map<uint32_t, PartitionState> partitions_;
  std::map<const OwnedShard*, pthread_t> threads_;
  // The functions that have not returned. The thread of one that has waits for the shard's end.
  size_t working_ = 0;
  // The partition that the last `alive` of the current stream has named as unowned.
  std::optional<PartitionName> unowned_;
  // Not sent yet.
  std::map<uint32_t, v1::Holding> releases_;
  v1::LeadRequest::Ready readies_;

  // From the last `joined`.
  std::optional<uint64_t> topic_id_;
  Duration timeout_ = Duration(0);
  Duration heartbeat_interval_ = Duration(0);
  // Unused tables are kept until then, because a new coordinator soon assigns mostly the same
  // standbys again.
  MonoTime keep_tables_until_ = MonoTime::min();
  // Until then, joins ask not to be forwarded. After a stream timeout, the next node may be
  // partitioned from the coordinator, and waiting there would cost another third of `timeout_`.
  MonoTime no_forward_until_ = MonoTime::min();
  // The send times of the unacknowledged heartbeats of the current stream, by sequence number.
  std::map<uint64_t, MonoTime> heartbeats_;
  uint64_t last_heartbeat_ = 0;
  std::atomic<MonoTime> lease_end_{MonoTime::min()};

  std::optional<Error> last_failure_;
  std::atomic<bool> has_joined_{false};
  // `joined` was received on the current stream.
  bool joined_ = false;
  bool leaving_ = false;
  bool is_leave_limited_ = false;
  // The member leaves, or has left, because of a hang.
  bool leaving_for_hang_ = false;
  bool stopped_ = false;
  // The first error that ends the member.
  std::optional<Error> error_;
  // Stop cancels all of them. `limit_` is for the first join, and later for leaving.
  EventLoop::TimerId limit_, heartbeat_timer_, lease_, sweep_, flush_;
  // These go on after Stop, because a function that hangs then keeps Wait from returning.
  EventLoop::TimerId hangs_, long_waits_;

  Mutex mutex_;
  CondVar changed_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::client
