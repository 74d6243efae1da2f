// PartWorld: what a part of the shard needs to work without a shard: seams that only collect, and
// the tools. A test makes one part on top of it, calls the part, and looks at the steps that it
// asks for.
//
//   PartWorld world;
//   PeerAnswers answers(world.context, world.replicas, &world.writer);
//   const HostedReplica& leader = world.Lead(Id(7));
//
// Thread: the test's.

#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/mailbox.h"
#include "base/time.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/peers/disk_rooms.h"
#include "service/shard/peers/replica_timers.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/shared/peer_pulse.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/log_keeper.h"
#include "service/shard/state/round_writer.h"
#include "service/shard/state/shard_context.h"
#include "service/shard/state/steps.h"
#include "storage/api/log_reader.h"
#include "storage/api/log_writer.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::shard {

class PartWorld : public storage::LogWriter,
                  public storage::LogReader,
                  public PeerTransport,
                  public ShardObserver {
 public:
  explicit PartWorld(ShardConfig config = {});

  // A replica of the partition, whose only voter is this node. It leads and has committed.
  HostedReplica& Lead(PartitionId partition);
  // A replica of three voters that knows no leader.
  HostedReplica& Open(PartitionId partition);
  // Steps the replica and carries out what concerns its log. Returns all effects.
  std::vector<raft::Effect> Step(HostedReplica& hosted, const raft::Event& event);

  // Submits the writes of the round, and syncs everything that was submitted.
  void Sync();
  void Advance(Duration by);
  // Runs the completions that have come back.
  void RunCompletions();
  // The events that parts have asked for since the last call. Reads that have ended are left out.
  std::vector<StepWanted> TakeSteps();

  void Submit(storage::WriteSet set, std::function<void()> on_durable) override;
  void Read(const storage::ReadRequest& request,
            std::function<void(storage::ReadResult)> done) override;
  void ReadPoint(PartitionId, Offset, std::function<void(storage::PointResult)> done) override {
    done(absl::DataLossError("no point is stored"));
  }
  void Send(LaneRequest request, Duration timeout, PeerDone done) override;
  void DialBack(const ReplicaKey&, Duration, std::function<void(bool)> done) override {
    done(false);
  }

  struct Sent {
    LaneRequest request;
    PeerDone done;
  };
  std::vector<Sent> sent;
  std::vector<std::function<void(storage::ReadResult)>> reads;

  ManualClock clock;
  // Only its image store is used.
  storage::MemoryDisk disk{&clock};
  KnownStarts starts;
  PeerPulse pulse;
  PeerWindows windows;
  Mailbox<MailboxItem> mailbox;
  TokenSource tokens;
  ShardContext context;
  ReplicaTable replicas;
  Steps steps;
  RoundWriter writer;
  LeaderSessions leader_sessions;
  FollowerSessions follower_sessions;
  ReplicaTimers timers;
  DiskRooms rooms;
  LogKeeper log;

 private:
  HostedReplica& Add(PartitionId partition, const VoterSet& voters);
  std::vector<raft::Effect> CarryOut(HostedReplica& hosted, std::vector<raft::Effect> effects);

  std::vector<std::function<void()>> unsynced_;
};

}  // namespace quorum::shard
