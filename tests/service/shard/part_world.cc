#include "tests/service/shard/part_world.h"

#include <utility>
#include <variant>

#include "base/check.h"
#include "base/overloaded.h"
#include "service/raft/replica.h"

namespace quorum::shard {
namespace {

ShardConfig Complete(ShardConfig config) {
  config.cluster_id = kCluster;
  config.self = Key(1);
  config.incarnation = Incarnation(1);
  config.lane_count = 1;
  return config;
}

}  // namespace

PartWorld::PartWorld(ShardConfig config)
    : starts(StoredStarts{}),
      mailbox(1000, [] {}),
      context{Complete(std::move(config)),
              ShardSeams{clock, *this, *this, *this, *this, starts, pulse, windows, disk.images()},
              mailbox, tokens, clock.Now()},
      writer(context),
      leader_sessions(context),
      follower_sessions(context),
      timers(context, &replicas, leader_sessions, follower_sessions),
      rooms(context, leader_sessions),
      log(context, &replicas, &writer) {}

HostedReplica& PartWorld::Add(PartitionId partition, const VoterSet& voters) {
  raft::RecoveredState state;
  state.voters = VoterSetHistory(voters);
  raft::Replica replica(context.config.self, context.config.raft, std::move(state));
  HostedReplica& hosted = replicas.Add(partition, Lane(0), uint64_t{1}, std::move(replica), Prng(1),
                                       DerivedState(context.config.producers));
  std::vector<raft::Effect> effects;
  raft::StepContext step{context.now, hosted.prng, writer.number(), effects};
  hosted.replica.Start(step);
  (void)CarryOut(hosted, std::move(effects));
  return hosted;
}

HostedReplica& PartWorld::Open(PartitionId partition) {
  HostedReplica& hosted = Add(partition, VotersOf(3));
  Sync();
  return hosted;
}

HostedReplica& PartWorld::Lead(PartitionId partition) {
  HostedReplica& hosted = Add(partition, VotersOf(1));
  Sync();
  CHECK(hosted.replica.is_ready_leader());
  return hosted;
}

std::vector<raft::Effect> PartWorld::Step(HostedReplica& hosted, const raft::Event& event) {
  std::vector<raft::Effect> effects;
  raft::StepContext step{context.now, hosted.prng, writer.number(), effects};
  hosted.replica.Step(event, step);
  return CarryOut(hosted, std::move(effects));
}

std::vector<raft::Effect> PartWorld::CarryOut(HostedReplica& hosted,
                                              std::vector<raft::Effect> effects) {
  for (const raft::Effect& effect : effects) {
    std::visit(Overloaded{
                   [&](const raft::PersistElection& e) {
                     writer.AddExact(storage::PutElectionState{hosted.id, e.election});
                     writer.TouchElection(hosted.id);
                     hosted.election_write = writer.number();
                   },
                   [&](const raft::AppendControlBatch& e) { log.Append(hosted, e, 0); },
                   [&](const raft::AppendClientBatch& e) {
                     BatchDraft draft = DraftOf();
                     log.Append(hosted, e, 0, &draft);
                   },
                   [](const auto&) {},
               },
               effect);
  }
  log.NoteStep(hosted);
  return effects;
}

void PartWorld::Submit(storage::WriteSet, std::function<void()> on_durable) {
  unsynced_.push_back(std::move(on_durable));
}

void PartWorld::Read(const storage::ReadRequest&, std::function<void(storage::ReadResult)> done) {
  reads.push_back(std::move(done));
}

void PartWorld::Send(LaneRequest request, Duration, PeerDone done) {
  sent.push_back(Sent{std::move(request), std::move(done)});
}

void PartWorld::Sync() {
  uint64_t synced = 0;
  writer.Submit([&](uint64_t number) { synced = number; });
  for (const std::function<void()>& done : std::exchange(unsynced_, {})) done();
  if (synced == 0) return;
  for (const PartitionId& id : writer.OnDurable(synced)) {
    (void)Step(*replicas.Find(id), raft::WriteDurable{synced});
  }
  writer.Release();
}

void PartWorld::Advance(Duration by) {
  clock.Advance(by);
  context.now = clock.Now();
}

void PartWorld::RunCompletions() {
  std::vector<MailboxItem> items;
  mailbox.Drain(1000, &items);
  for (MailboxItem& item : items) std::get<Completion>(item)(steps);
}

std::vector<StepWanted> PartWorld::TakeSteps() {
  std::vector<StepWanted> taken;
  while (!steps.empty()) {
    Steps::Item item = steps.Take();
    if (auto* step = std::get_if<StepWanted>(&item)) taken.push_back(std::move(*step));
  }
  return taken;
}

}  // namespace quorum::shard
