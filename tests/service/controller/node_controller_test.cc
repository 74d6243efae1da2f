// The catalog over real shards and simulated disks: nodes register, topics are created and deleted,
// and nodes create and delete their replicas by the rules of docs/internals/architecture.md, "The
// metadata log".

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/prng.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

PartitionId FirstOf(const ControllerResult& created, uint32_t index = 0) {
  return PartitionId{created.topic->id, index};
}

bool AllCreated(MiniCluster& cluster, TopicId topic) {
  MiniNode* controller = cluster.Controller();
  if (controller == nullptr) return false;
  const Catalog& catalog = controller->controller().catalog();
  const Topic* found = catalog.FindTopic(topic);
  if (found == nullptr) return false;
  for (uint32_t index = 0; index < found->partition_count; ++index) {
    if (catalog.FindPartition(PartitionId{topic, index})->life != PartitionLife::kCreated)
      return false;
  }
  return true;
}

TEST(NodeControllerTest, NodesRegisterAndOneControls) {
  MiniCluster cluster(3, 2);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  int controllers = 0;
  for (MiniNode* node : cluster.Up()) controllers += node->controller().leads() ? 1 : 0;
  EXPECT_EQ(controllers, 1);
  EXPECT_EQ(cluster.Controller()->Find(kMetadataPartition)->voters().Latest().size(), 3u);
  EXPECT_TRUE(
      cluster.RunUntil([&] { return cluster.node(5).controller().view().Nodes().size() == 5; }));
}

TEST(NodeControllerTest, CreateTopic_SpreadsReplicasAndLeadersAndIsLed) {
  MiniCluster cluster(3, 2);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult created = cluster.Create("orders", 10, 3);
  ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
  ASSERT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, created.topic->id); }));
  std::map<NodeId, int> leaders;
  std::map<NodeId, int> replicas;
  for (uint32_t index = 0; index < 10; ++index) {
    MiniNode* leader = cluster.LeaderOf(FirstOf(created, index));
    ASSERT_NE(leader, nullptr) << index;
    ++leaders[leader->key().id];
    EXPECT_EQ(leader->key(), created.topic->partitions[index].assignment.front())
        << "the preferred leader must lead";
    for (MiniNode* node : cluster.Up())
      replicas[node->key().id] += node->HasReplica(FirstOf(created, index));
  }
  EXPECT_EQ(leaders.size(), 5u);
  for (const auto& [id, count] : leaders) EXPECT_EQ(count, 2) << id;
  for (const auto& [id, count] : replicas) EXPECT_EQ(count, 6) << id;
}

TEST(NodeControllerTest, CreateTopic_SaysWhatIsWrong) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  EXPECT_EQ(cluster.Create("a/b", 1, 3).error, ControllerError::kInvalidRequest);
  EXPECT_EQ(cluster.Create("__x", 1, 3).error, ControllerError::kInvalidRequest);
  EXPECT_EQ(cluster.Create("", 1, 3).error, ControllerError::kInvalidRequest);
  EXPECT_EQ(cluster.Create("a", 0, 3).error, ControllerError::kInvalidRequest);
  EXPECT_EQ(cluster.Create("a", 10'001, 3).error, ControllerError::kInvalidRequest);
  EXPECT_EQ(cluster.Create("a", 1, 0).error, ControllerError::kInvalidRequest);
  const ControllerResult many = cluster.Create("a", 1, 4);
  EXPECT_EQ(many.error, ControllerError::kNotEnoughNodes);
  EXPECT_EQ(many.live_nodes, 3u);
  EXPECT_EQ(cluster.Create("a", 2, std::nullopt).error, ControllerError::kNone);
  const ControllerResult again = cluster.Create("a", 1, 3);
  EXPECT_EQ(again.error, ControllerError::kTopicAlreadyExists);
  EXPECT_EQ(again.topic->partitions.size(), 2u);
  EXPECT_EQ(cluster.Delete("b").error, ControllerError::kUnknownTopic);
  EXPECT_EQ(cluster.Delete("__metadata").error, ControllerError::kInternalTopic);
}

TEST(NodeControllerTest, CreateTopic_AvoidsDeadNodes) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  cluster.node(4).Stop();
  cluster.RunFor(std::chrono::seconds(4));
  const ControllerResult created = cluster.Create("orders", 4, std::nullopt);
  ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
  for (const PartitionView& partition : created.topic->partitions) {
    for (const ReplicaKey& key : partition.assignment) EXPECT_NE(key.id, NodeId(4));
  }
  EXPECT_EQ(cluster.Create("wide", 1, 4).error, ControllerError::kNotEnoughNodes);
}

TEST(NodeControllerTest, Live_FollowsTheNodesWhileNothingChanges) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const auto live = [&] {
    std::vector<int32_t> nodes;
    for (const NodeView& node : cluster.Controller()->controller().view().Nodes()) {
      if (node.live == true) nodes.push_back(node.key.id.value());
    }
    return nodes;
  };
  using Nodes = std::vector<int32_t>;
  EXPECT_TRUE(cluster.RunUntil([&] { return live() == Nodes({1, 2, 3, 4}); }));
  cluster.node(4).Stop();
  EXPECT_TRUE(cluster.RunUntil([&] { return live() == Nodes({1, 2, 3}); }));
  cluster.node(4).Start();
  EXPECT_TRUE(cluster.RunUntil([&] { return live() == Nodes({1, 2, 3, 4}); }));
}

// A sole voter has no timer that wakes it, and it hears from an idle follower only through the
// session of that follower.
TEST(NodeControllerTest, Live_AnIdleFollowerOfASoleVoterStaysAlive) {
  MiniCluster cluster(1, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  cluster.RunFor(std::chrono::seconds(330));
  for (const NodeView& node : cluster.Controller()->controller().view().Nodes()) {
    EXPECT_EQ(node.live, true) << node.key.id;
  }
}

TEST(NodeControllerTest, NotController_ChangesNothingAndNamesTheLeader) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  MiniNode* controller = cluster.Controller();
  MiniNode& other = controller->key().id == NodeId(1) ? cluster.node(2) : cluster.node(1);
  std::optional<ControllerResult> answer;
  TopicCreation creation;
  creation.name = "orders";
  other.controller().ServeClient(creation,
                                 [&](ControllerResult result) { answer = std::move(result); });
  ASSERT_TRUE(cluster.RunUntil([&] { return answer.has_value(); }));
  EXPECT_EQ(answer->error, ControllerError::kNotController);
  EXPECT_EQ(answer->hint.leader, controller->key());
}

TEST(NodeControllerTest, DeleteAndRecreate_NeverMixesData) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult first = cluster.Create("orders", 1, 3);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.LeaderOf(FirstOf(first)) != nullptr; }));
  for (int i = 0; i < 5; ++i) {
    ASSERT_EQ(cluster.Append(*cluster.LeaderOf(FirstOf(first)), FirstOf(first), "old").outcome,
              shard::AppendResult::Outcome::kCommitted);
  }
  const ControllerResult deleted = cluster.Delete("orders");
  ASSERT_EQ(deleted.error, ControllerError::kNone);
  EXPECT_EQ(deleted.deleted, first.topic->id);
  ASSERT_TRUE(cluster.RunUntil([&] {
    for (MiniNode* node : cluster.Up()) {
      if (node->HasReplica(FirstOf(first))) return false;
    }
    return true;
  }));
  const ControllerResult second = cluster.Create("orders", 1, 3);
  ASSERT_EQ(second.error, ControllerError::kNone);
  EXPECT_NE(second.topic->id, first.topic->id);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.LeaderOf(FirstOf(second)) != nullptr; }));
  const shard::AppendResult appended =
      cluster.Append(*cluster.LeaderOf(FirstOf(second)), FirstOf(second), "new");
  EXPECT_EQ(appended.outcome, shard::AppendResult::Outcome::kCommitted);
  EXPECT_EQ(appended.base_offset, Offset(2)) << "after the two records of the first leader";
}

TEST(NodeControllerTest, DeleteWithAnotherId_SaysWhichIdTheTopicHas) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const TopicId id = cluster.Create("orders", 1, 3).topic->id;
  const ControllerResult refused = cluster.Delete("orders", TopicId(id.value() + 97));
  EXPECT_EQ(refused.error, ControllerError::kUnknownTopic);
  EXPECT_EQ(refused.message, absl::StrCat("the topic orders has the id ", id.value(), ", not ",
                                          id.value() + 97, ", so it was not deleted"));
  EXPECT_EQ(cluster.Delete("orders", id).error, ControllerError::kNone);
}

TEST(NodeControllerTest, ReplayedCatalog_ResurrectsNothing) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult gone = cluster.Create("gone", 2, 3);
  const ControllerResult kept = cluster.Create("kept", 2, 3);
  ASSERT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, kept.topic->id); }));
  ASSERT_EQ(cluster.Delete("gone").error, ControllerError::kNone);
  cluster.RunFor(std::chrono::seconds(1));
  cluster.node(2).Stop();
  cluster.RunFor(std::chrono::seconds(1));
  cluster.node(2).Start();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.node(2).controller().caught_up(); }));
  cluster.RunFor(std::chrono::seconds(2));
  for (uint32_t index = 0; index < 2; ++index) {
    EXPECT_FALSE(cluster.node(2).HasReplica(FirstOf(gone, index)));
    EXPECT_TRUE(cluster.node(2).HasReplica(FirstOf(kept, index)));
  }
}

TEST(NodeControllerTest, DeletedWhileDown_IsBuriedAfterTheStart) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult created = cluster.Create("orders", 1, 3);
  ASSERT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, created.topic->id); }));
  MiniNode& down = cluster.Controller()->key().id == NodeId(3) ? cluster.node(2) : cluster.node(3);
  down.Stop();
  ASSERT_EQ(cluster.Delete("orders").error, ControllerError::kNone);
  cluster.RunFor(std::chrono::seconds(1));
  down.Start();
  EXPECT_TRUE(down.HasReplica(FirstOf(created))) << "nothing is closed before the catalog is read";
  EXPECT_TRUE(cluster.RunUntil([&] { return !down.HasReplica(FirstOf(created)); }));
}

// A supervisor restarts the process until its start has a higher number than the catalog knows.
TEST(NodeControllerTest, DirectoryFoundedAgainUnderItsOldId_IsRefusedAtEachStart) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  MiniNode& node = cluster.node(4);
  for (uint64_t start = 2; start <= 3; ++start) {
    node.Stop();
    node.Start();
    ASSERT_TRUE(cluster.RunUntil([&] {
      const Broker* broker = cluster.Controller()->controller().catalog().FindBroker(NodeId(4));
      return broker->incarnation == Incarnation(start);
    }));
    EXPECT_EQ(node.fenced(), "") << "a start of its own remembers the starts before it";
  }
  node.Stop();
  node.Wipe(node.key().directory);
  // No leader answers the node, so the test sends its registration for it.
  for (int start = 1; start <= 6; ++start) {
    node.Start();
    cluster.RunFor(std::chrono::seconds(1));
    const Broker& broker = *cluster.Controller()->controller().catalog().FindBroker(NodeId(4));
    EXPECT_EQ(broker.incarnation, Incarnation(3)) << "start " << start;
    BrokerRegistration registration = RegistrationOf(cluster, broker);
    registration.incarnation = Incarnation(static_cast<uint64_t>(start));
    registration.nonce = 1'000 + static_cast<uint64_t>(start);
    for (int before = 1; before < start; ++before) {
      const auto number = static_cast<uint64_t>(before);
      registration.past.push_back(PastStart{{Incarnation(number), 1'000 + number}, 1'000});
    }
    const ControllerResult result = Register(cluster, registration);
    EXPECT_EQ(result.error, ControllerError::kFencedIncarnation);
    EXPECT_TRUE(result.directory_refused) << "start " << start;
    node.Stop();
  }
}

// The image is of the newest start, and lacks what that start has written later.
TEST(NodeControllerTest, OlderImageOfADirectory_IsRefused) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  MiniNode& victim = cluster.Controller() == &cluster.node(1) ? cluster.node(2) : cluster.node(1);
  victim.Stop();
  const auto image = victim.disk().SaveDirectory();
  victim.Start();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  ASSERT_EQ(cluster.Create("orders", 3, 3).error, ControllerError::kNone);
  victim.Stop();
  victim.disk().RestoreDirectory(image);
  victim.Start();
  ASSERT_TRUE(cluster.RunUntil([&] { return !victim.fenced().empty(); }));
  EXPECT_TRUE(victim.refused());
}

TEST(NodeControllerTest, EarlierProcessOfADirectory_MustEndAndItsDirectoryStays) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const Broker first = *cluster.Controller()->controller().catalog().FindBroker(NodeId(4));
  const StartId start = cluster.Controller()
                            ->controller()
                            .catalog()
                            .FindDirectory(first.key.directory)
                            ->accepted.present;
  cluster.node(4).Stop();
  cluster.node(4).Start();
  ASSERT_TRUE(cluster.RunUntil([&] {
    return cluster.Controller()->controller().catalog().FindBroker(NodeId(4))->incarnation ==
           Incarnation(2);
  }));
  BrokerRegistration delayed = RegistrationOf(cluster, first);
  delayed.nonce = start.nonce;
  const ControllerResult result = Register(cluster, delayed);
  EXPECT_EQ(result.error, ControllerError::kFencedIncarnation);
  EXPECT_FALSE(result.directory_refused);
}

// A copy of a directory that was started as often as the original.
TEST(NodeControllerTest, CopyThatWasStartedAsOften_IsRefused) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const Catalog& catalog = cluster.Controller()->controller().catalog();
  const Broker known = *catalog.FindBroker(NodeId(4));
  const StartChain accepted = catalog.FindDirectory(known.key.directory)->accepted;
  BrokerRegistration copy = RegistrationOf(cluster, known);
  copy.nonce = 77;
  ControllerResult result = Register(cluster, copy);
  EXPECT_EQ(result.error, ControllerError::kFencedIncarnation);
  EXPECT_TRUE(result.directory_refused);
  copy.incarnation = Incarnation(2);
  copy.nonce = 78;
  copy.past = {PastStart{{Incarnation(1), 77}, 1'000'000}};
  result = Register(cluster, copy);
  EXPECT_EQ(result.error, ControllerError::kFencedIncarnation) << "it follows a refused start";
  copy.nonce = 79;
  copy.past = {PastStart{accepted.present, 1'000'000}};
  EXPECT_EQ(Register(cluster, copy).error, ControllerError::kNone)
      << "a restart may have another address";
}

// The image replaces a process that had voted and had not registered yet.
TEST(NodeControllerTest, ImageFromBeforeAnUnregisteredStart_IsNotAccepted) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  MiniNode& controller = *cluster.Controller();
  const Broker known = *controller.controller().catalog().FindBroker(NodeId(4));
  const StartId accepted =
      controller.controller().catalog().FindDirectory(known.key.directory)->accepted.present;
  const PastStart first{accepted, 1'000'000};
  ASSERT_EQ(controller.starts().Hear(known.key.directory, {Incarnation(2), 50}, {first}, 1'000'001),
            KnownStarts::Verdict::kCounts);
  BrokerRegistration restored = RegistrationOf(cluster, known);
  restored.incarnation = Incarnation(3);
  restored.nonce = 52;
  restored.past = {first, PastStart{{Incarnation(2), 51}, 1'000'002}};
  EXPECT_EQ(Register(cluster, restored).error, ControllerError::kDuplicateRegistration);
  restored.past.back().id.nonce = 50;
  EXPECT_EQ(Register(cluster, restored).error, ControllerError::kNone) << "it remembers that start";
}

// One of the first voters opens the partition late, after another voter was wiped. These two are a
// majority of the first voters, and neither has any record.
class LateVoterTest : public testing::TestWithParam<bool> {};

TEST_P(LateVoterTest, WithAWipedVoter_ElectsNobody) {
  const bool under_the_old_id = GetParam();
  MiniCluster cluster(3, 3);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  // The node still counts as alive, but it is down before it reads that the topic exists.
  MiniNode& late = cluster.node(6);
  late.Stop();
  const ControllerResult created = cluster.Create("orders", 20, 3);
  ASSERT_EQ(created.error, ControllerError::kNone) << created.message;
  ASSERT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, created.topic->id); }));
  // A partition of the late node whose other replicas can stop while the catalog keeps its
  // majority.
  std::optional<PartitionId> found;
  std::vector<ReplicaKey> others;
  for (uint32_t index = 0; index < created.topic->partitions.size() && !found; ++index) {
    others.clear();
    int of_the_catalog = 0;
    for (const ReplicaKey& key : created.topic->partitions[index].assignment) {
      if (key != late.key()) others.push_back(key);
      of_the_catalog += key.id <= NodeId(3) ? 1 : 0;
    }
    if (others.size() == 2 && of_the_catalog <= 1) found = FirstOf(created, index);
  }
  ASSERT_TRUE(found.has_value());
  const PartitionId id = *found;
  ASSERT_EQ(cluster.Append(*cluster.LeaderOf(id), id, "committed").outcome,
            shard::AppendResult::Outcome::kCommitted);
  MiniNode& wiped = *cluster.Find(others[0].id);
  MiniNode& sound = *cluster.Find(others[1].id);
  sound.Stop();
  wiped.Stop();
  wiped.Wipe(under_the_old_id ? wiped.key().directory : DirectoryId{0xe0, 1});
  wiped.Start();
  late.Start();
  const auto led = [&] { return cluster.LeaderOf(id) != nullptr; };
  ASSERT_TRUE(cluster.RunUntil([&] { return late.HasReplica(id); }));
  EXPECT_FALSE(cluster.RunUntil(led, std::chrono::seconds(20))) << "blank replicas have a leader";
  EXPECT_EQ(wiped.HasReplica(id), !under_the_old_id) << "only a new directory gets a replica";
  // The node with the record becomes the leader with the vote of the late node.
  sound.Start();
  EXPECT_TRUE(cluster.RunUntil(led));
  EXPECT_EQ(cluster.LeaderOf(id), &sound);
  EXPECT_GE(sound.Find(id)->log().end(), Offset(3));
}

INSTANTIATE_TEST_SUITE_P(Directories, LateVoterTest, testing::Bool());

TEST(NodeControllerTest, CreateTopic_IsNoticedDespiteManyPartitionsWithoutLeader) {
  MiniCluster cluster(3, 3);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  cluster.creations_asked_max = 2;
  for (const int id : {1, 2, 3}) {
    cluster.node(id).Stop();
    cluster.node(id).Start();
  }
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Controller() != nullptr; }));
  cluster.RunFor(std::chrono::seconds(1));
  // The nodes still count as alive, but they are down before they read that the topic exists.
  for (const int id : {4, 5, 6}) cluster.node(id).Stop();
  const ControllerResult stuck = cluster.Create("stuck", 12, 2);
  ASSERT_EQ(stuck.error, ControllerError::kNone) << stuck.message;
  cluster.RunFor(std::chrono::seconds(5));
  ASSERT_FALSE(AllCreated(cluster, stuck.topic->id));
  const ControllerResult later = cluster.Create("later", 3, 3);
  ASSERT_EQ(later.error, ControllerError::kNone) << later.message;
  EXPECT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, later.topic->id); }));
}

TEST(NodeControllerTest, CreateTopic_IsSeenByAControllerWhoseOwnReplicaIsQuarantined) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  MiniNode& first = *cluster.Controller();
  const ControllerResult created = cluster.Create("orders", 3, 3);
  std::optional<PartitionId> led;
  for (uint32_t index = 0; index < 3; ++index) {
    if (created.topic->partitions[index].assignment.front() == first.key()) {
      led = FirstOf(created, index);
    }
  }
  ASSERT_TRUE(led.has_value());
  // The controller has the first records of its epoch on disk, and the others do not.
  ASSERT_TRUE(cluster.RunUntil(
      [&] { return first.HasReplica(*led) && first.Find(*led)->log().end() > Offset(0); }));
  cluster.RunFor(std::chrono::milliseconds(1));
  ASSERT_EQ(first.Find(*led)->committed(), Offset(0));
  std::vector<MiniNode*> nodes = cluster.Up();
  for (MiniNode* node : nodes) node->Stop();
  Prng prng(1);
  ASSERT_TRUE(first.disk().FlipBitOfLog(*led, &prng));
  first.PreventRefills();
  // Two nodes can elect a controller, but no leader for that partition.
  MiniNode& last = nodes.back() == &first ? *nodes.front() : *nodes.back();
  for (MiniNode* node : nodes) {
    if (node != &last) node->Start();
  }
  ASSERT_TRUE(cluster.RunUntil([&] {
    MiniNode* controller = cluster.LeaderOf(kMetadataPartition);
    if (controller == nullptr || controller == &first) return controller != nullptr;
    (void)controller->shard()->Post(
        shard::ResignCall{kMetadataPartition, first.key(), [](const auto&, const auto&) {}});
    return false;
  }));
  ASSERT_TRUE(first.Find(*led)->quarantine().has_value());
  ASSERT_FALSE(AllCreated(cluster, created.topic->id));
  last.Start();
  EXPECT_TRUE(cluster.RunUntil([&] { return AllCreated(cluster, created.topic->id); }));
  EXPECT_EQ(cluster.Controller(), &first);
}

TEST(NodeControllerTest, Registration_FencesAnOlderProcess) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  cluster.node(4).Stop();
  cluster.node(4).Start();
  const auto registered = [&] {
    const Broker* broker = cluster.Controller()->controller().catalog().FindBroker(NodeId(4));
    return broker->incarnation == Incarnation(2);
  };
  ASSERT_TRUE(cluster.RunUntil(registered));
  BrokerRegistration stale;
  stale.key = cluster.node(4).key();
  stale.incarnation = Incarnation(1);
  stale.endpoints = {NodeEndpoint{"client", "127.0.0.1:1"}};
  stale.lane_count = 16;
  stale.format_level = kFormatLevelMax;
  BrokerRegistration nobody = stale;
  nobody.incarnation = Incarnation(0);
  BrokerRegistration other = stale;
  other.key.directory = DirectoryId{1, 1};
  BrokerRegistration lanes = stale;
  lanes.lane_count = 8;
  std::vector<ControllerError> errors;
  for (const BrokerRegistration& registration : {stale, nobody, other, lanes}) {
    cluster.Controller()->controller().ServeNode(
        registration, [&](ControllerResult result) { errors.push_back(result.error); });
  }
  ASSERT_TRUE(cluster.RunUntil([&] { return errors.size() == 4; }));
  EXPECT_EQ(errors[0], ControllerError::kFencedIncarnation);
  EXPECT_EQ(errors[1], ControllerError::kInvalidRequest) << "no process has the incarnation 0";
  EXPECT_EQ(errors[2], ControllerError::kDuplicateRegistration);
  EXPECT_EQ(errors[3], ControllerError::kInconsistentLaneCount);
  EXPECT_TRUE(registered()) << "no refused registration may reach the catalog";
}

TEST(NodeControllerTest, Registration_RefusalIsReportedOnceAndTriedAgain) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  // The node returns with another directory, and the cluster still counts the first as alive.
  MiniNode& node = cluster.node(4);
  node.Stop();
  node.Wipe(DirectoryId{0xe0, 4});
  node.Start();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  EXPECT_THAT(node.refusals(),
              testing::ElementsAre(testing::HasSubstr("it has been unreachable for")));
}

// The catalog keeps registrations permanently, so their size is limited.
TEST(NodeControllerTest, Registration_IsBounded) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  BrokerRegistration largest;
  largest.key = ReplicaKey{NodeId(9), DirectoryId{9, 9}};
  largest.incarnation = Incarnation(shard::kIncarnationLimit.value() - 1);
  largest.lane_count = 16;
  largest.format_level = kFormatLevelMax;
  largest.endpoints.assign(kEndpointsMax, NodeEndpoint{std::string(kEndpointTextMax, 'l'),
                                                       std::string(kEndpointTextMax, 'a')});
  largest.software_version = std::string(kSoftwareVersionMax, 'v');
  const auto answer = [&](const BrokerRegistration& registration) {
    return Register(cluster, registration).error;
  };
  const auto known = [&] {
    return cluster.Controller()->controller().catalog().FindBroker(NodeId(9)) != nullptr;
  };
  std::vector<BrokerRegistration> wrong(6, largest);
  wrong[0].endpoints.emplace_back(NodeEndpoint{"", "a:1"});
  wrong[1].endpoints[3].listener += "l";
  wrong[2].endpoints.back().address += "a";
  wrong[3].software_version += "v";
  wrong[4].incarnation = shard::kIncarnationLimit;
  wrong[5].incarnation = Incarnation(0);
  for (size_t i = 0; i < wrong.size(); ++i) {
    EXPECT_EQ(answer(wrong[i]), ControllerError::kInvalidRequest) << i;
  }
  EXPECT_FALSE(known());
  EXPECT_EQ(answer(largest), ControllerError::kNone);
  EXPECT_TRUE(known());
}

TEST(NodeControllerTest, Registration_GoesBeforeWaitingTopics) {
  MiniCluster cluster(3, 1);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  cluster.node(4).Stop();
  NodeController& controller = cluster.Controller()->controller();
  const Incarnation before = controller.catalog().FindBroker(NodeId(4))->incarnation;
  int refused = 0;
  int created = 0;
  for (int i = 0; i < 2'000; ++i) {
    TopicCreation creation;
    creation.name = absl::StrCat("topic", i);
    creation.partitions = 1;
    creation.deadline = cluster.clock().Now() + std::chrono::seconds(60);
    controller.ServeClient(creation, [&](const ControllerResult& result) {
      ++(result.error == ControllerError::kNone ? created : refused);
    });
  }
  cluster.node(4).Start();
  ASSERT_TRUE(cluster.RunUntil(
      [&] { return controller.catalog().FindBroker(NodeId(4))->incarnation > before; }));
  EXPECT_EQ(refused, 1'000) << "those beyond the limit";
  EXPECT_LT(created, 500) << "the others still wait";
}

TEST(NodeControllerTest, ControllerFailover_GoesOnWhereTheLogEnds) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult first = cluster.Create("one", 1, 2);
  ASSERT_EQ(first.error, ControllerError::kNone);
  MiniNode* old = cluster.Controller();
  old->Stop();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Controller() != nullptr; }));
  cluster.RunFor(std::chrono::seconds(3));
  const ControllerResult second = cluster.Create("two", 1, 2);
  ASSERT_EQ(second.error, ControllerError::kNone) << second.message;
  EXPECT_GT(second.topic->id, first.topic->id);
  old->Start();
  EXPECT_TRUE(cluster.RunUntil([&] {
    if (cluster.Controller() == nullptr) return false;
    const Broker* again = cluster.Controller()->controller().catalog().FindBroker(old->key().id);
    return again->incarnation == Incarnation(2) &&
           old->controller().catalog().FindTopic("two") != nullptr;
  }));
}

TEST(NodeControllerTest, ProducerIds_AreUniqueAcrossControllers) {
  MiniCluster cluster(3, 0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.AllRegistered(); }));
  const ControllerResult first = cluster.AllocateProducerIds(1'000);
  ASSERT_EQ(first.error, ControllerError::kNone) << first.message;
  const int64_t base = first.first_producer_id;
  EXPECT_EQ(cluster.AllocateProducerIds(10).first_producer_id, base + 1'000);
  // Topics and producers have separate ids, so neither uses up those of the other.
  const ControllerResult topic = cluster.Create("one", 1, 2);
  EXPECT_EQ(cluster.AllocateProducerIds(10).first_producer_id, base + 1'010);
  cluster.Controller()->Stop();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Controller() != nullptr; }));
  cluster.RunFor(std::chrono::seconds(3));
  EXPECT_EQ(cluster.AllocateProducerIds(10).first_producer_id, base + 1'020);
  EXPECT_GT(cluster.Create("two", 1, 2).topic->id, topic.topic->id);
  for (const uint32_t count : {0u, kProducerIdsMax + 1}) {
    const ControllerResult refused = cluster.AllocateProducerIds(count);
    EXPECT_EQ(refused.error, ControllerError::kInvalidRequest);
    EXPECT_EQ(refused.field, "count");
  }
  EXPECT_EQ(cluster.AllocateProducerIds(kProducerIdsMax).first_producer_id, base + 1'030);
}

}  // namespace
}  // namespace quorum::controller
