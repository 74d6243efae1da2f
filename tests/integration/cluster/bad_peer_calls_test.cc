// Bad input from other nodes in elections. A false node (puppet.h) sends it to a real one. It must
// not change the epoch, the role or the vote of the real node, and must not end its process.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/integration/cluster/peer_stage.h"

namespace quorum::integration {
namespace {

using Voter = v1::VoterService::Stub;
using Observer = v1::ObserverService::Stub;

using BadPeerCallTest = PeerCallTest;

TEST_P(BadPeerCallTest, IsAnsweredAndChangesNothing) { Check(GetParam()); }

using VoteChange = std::function<void(v1::VoteRequest&, v1::VoteRequest::Partition&, int64_t)>;

// A correct request for a vote, except for `change`. The puppet asks in the present epoch and has
// an empty log, so the vote must never be granted.
PeerCall OfVote(const std::string& name, const VoteChange& change, const std::string& answer) {
  const auto call = [change](Stage& stage, int64_t epoch) {
    v1::VoteRequest request;
    *request.mutable_envelope() = stage.Envelope();
    v1::VoteRequest::Partition* entry = CatalogEntry(&request);
    entry->set_replica_epoch(epoch);
    change(request, *entry, epoch);
    v1::VoteResponse response;
    const std::string word =
        Word(Call(*stage.stubs().voter, &Voter::Vote, request, &response), response);
    for (const auto& topic : response.topics()) {
      for (const auto& partition : topic.partitions()) EXPECT_FALSE(partition.vote_granted());
    }
    return word;
  };
  return PeerCall{absl::StrCat("Vote: ", name), call, answer};
}

std::vector<PeerCall> Envelopes() {
  const auto with = [](const std::string& name, const std::function<void(v1::Envelope&)>& change,
                       const std::string& answer) {
    return OfVote(
        name, [change](auto& r, auto&, int64_t) { change(*r.mutable_envelope()); }, answer);
  };
  const std::string invalid = "\"INVALID_REQUEST\"";
  const std::string other = "\"INCONSISTENT_CLUSTER_ID\"";
  return {
      with(
          "no envelope", [](auto& e) { e.Clear(); }, other),
      with(
          "another cluster id", [](auto& e) { e.set_cluster_id("other"); }, other),
      with(
          "no cluster id", [](auto& e) { e.clear_cluster_id(); }, other),
      with(
          "no sender", [](auto& e) { e.clear_from(); }, invalid),
      with(
          "sender 0", [](auto& e) { e.mutable_from()->set_node_id(0); }, invalid),
      with(
          "sender -1", [](auto& e) { e.mutable_from()->set_node_id(-1); }, invalid),
      with(
          "sender's directory id of 15 bytes",
          [](auto& e) { e.mutable_from()->set_directory_id(std::string(15, 'd')); }, invalid),
      with(
          "sender's directory id zero",
          [](auto& e) { e.mutable_from()->set_directory_id(std::string(16, '\0')); }, invalid),
      with(
          "sender without incarnation", [](auto& e) { e.mutable_from()->clear_incarnation(); },
          invalid),
      with(
          "incarnation 0", [](auto& e) { e.mutable_from()->set_incarnation(0); }, invalid),
      with(
          "incarnation 2^62", [](auto& e) { e.mutable_from()->set_incarnation(kLimit); }, invalid),
      with(
          "incarnation 2^64 - 1", [](auto& e) { e.mutable_from()->set_incarnation(UINT64_MAX); },
          invalid),
      with(
          "lane 1 of 1", [](auto& e) { e.set_lane(1); }, invalid),
      with(
          "lane 2^32 - 1", [](auto& e) { e.set_lane(UINT32_MAX); }, invalid),
      with(
          "another receiver's directory",
          [](auto& e) { e.mutable_to()->set_directory_id(std::string(16, 'x')); },
          "INVALID_VOTER_KEY"),
      with(
          "another receiver's node", [](auto& e) { e.mutable_to()->set_node_id(3); },
          "INVALID_VOTER_KEY"),
  };
}

// The highest epoch that does not claim a recovery (base/generation.h).
constexpr int64_t kLastOfGeneration = 999'999'999'999'999;

std::vector<PeerCall> Votes() {
  const auto epoch_of = [](const std::string& name, const std::function<int64_t(int64_t)>& epoch,
                           const std::string& answer) {
    return OfVote(
        name, [epoch](auto&, auto& p, int64_t mine) { p.set_replica_epoch(epoch(mine)); }, answer);
  };
  const std::string invalid = "INVALID_REQUEST";
  return {
      epoch_of(
          "epoch 0", [](int64_t) { return 0; }, invalid),
      epoch_of(
          "epoch -1", [](int64_t) { return -1; }, invalid),
      epoch_of(
          "epoch -2^63", [](int64_t) { return kLowest; }, invalid),
      epoch_of(
          "epoch 2^62", [](int64_t) { return kLimit; }, invalid),
      epoch_of(
          "epoch 2^63 - 1", [](int64_t) { return kHighest; }, invalid),
      epoch_of(
          "epoch 10^15 - 1", [](int64_t) { return kLastOfGeneration; }, invalid),
      epoch_of(
          "epoch mine + 2^32 + 1", [](int64_t mine) { return mine + kEpochJump + 1; }, invalid),
      OfVote(
          "pre-vote, epoch -1",
          [](auto&, auto& p, int64_t) {
            p.set_pre_vote(true);
            p.set_replica_epoch(-1);
          },
          invalid),
      OfVote(
          "pre-vote, epoch mine + 2^32 + 1",
          [](auto&, auto& p, int64_t mine) {
            p.set_pre_vote(true);
            p.set_replica_epoch(mine + kEpochJump + 1);
          },
          invalid),
      OfVote(
          "log end -1", [](auto&, auto& p, int64_t) { p.set_last_offset(-1); }, invalid),
      OfVote(
          "log end 2^62", [](auto&, auto& p, int64_t) { p.set_last_offset(kLimit); }, invalid),
      OfVote(
          "log end 2^63 - 1", [](auto&, auto& p, int64_t) { p.set_last_offset(kHighest); },
          invalid),
      OfVote(
          "last epoch as the vote's",
          [](auto&, auto& p, int64_t mine) { p.set_last_offset_epoch(mine); }, invalid),
      OfVote(
          "last epoch -1", [](auto&, auto& p, int64_t) { p.set_last_offset_epoch(-1); }, invalid),
      OfVote(
          "present epoch, empty log", [](auto&, auto&, int64_t) {}, "NONE"),
      OfVote(
          "no partition", [](auto&, auto& p, int64_t) { p.clear_partition(); },
          "\"INVALID_REQUEST\""),
      OfVote(
          "topic id 0", [](auto& r, auto&, int64_t) { r.mutable_topics(0)->set_topic_id(0); },
          "\"INVALID_REQUEST\""),
      OfVote(
          "unknown topic", [](auto& r, auto&, int64_t) { r.mutable_topics(0)->set_topic_id(99); },
          "UNKNOWN_TOPIC_OR_PARTITION"),
      OfVote(
          "unknown partition", [](auto&, auto& p, int64_t) { p.set_partition(UINT32_MAX); },
          "UNKNOWN_TOPIC_OR_PARTITION"),
      OfVote(
          "a partition twice",
          [](auto& r, auto&, int64_t) { *r.add_topics() = v1::VoteRequest::Topic(r.topics(0)); },
          invalid),
  };
}

// These requests name the next epoch. The real node would adopt it if it believed the sender.
std::vector<PeerCall> VotesOfStrangers() {
  return {
      OfVote(
          "next epoch, of a sender that holds no replica",
          [](auto& r, auto& p, int64_t mine) {
            r.mutable_envelope()->mutable_from()->set_node_id(9);
            p.set_replica_epoch(mine + 1);
          },
          "INCONSISTENT_VOTER_SET"),
      OfVote(
          "next epoch, for another receiver",
          [](auto& r, auto& p, int64_t mine) {
            r.mutable_envelope()->mutable_to()->set_node_id(3);
            p.set_replica_epoch(mine + 1);
          },
          "INVALID_VOTER_KEY"),
  };
}

// A correct BeginQuorumEpoch or EndQuorumEpoch, except for `change`. The puppet claims to lead the
// next epoch, which the real node would adopt.
template <typename Request, typename Response, typename Change>
PeerCall OfClaim(const std::string& name,
                 grpc::Status (Voter::*method)(grpc::ClientContext*, const Request&, Response*),
                 const Change& change, const std::string& answer) {
  const auto call = [method, change](Stage& stage, int64_t mine) {
    Request request;
    *request.mutable_envelope() = stage.Envelope();
    auto* entry = CatalogEntry(&request);
    entry->set_leader_epoch(mine + 1);
    change(request, *entry, mine);
    Response response;
    return Word(Call(*stage.stubs().voter, method, request, &response), response);
  };
  return PeerCall{name, call, answer};
}

// Adds the same case for both calls.
template <typename Change>
void AddClaims(const std::string& name, const Change& change, const std::string& answer,
               std::vector<PeerCall>* calls) {
  calls->push_back(
      OfClaim(absl::StrCat("BeginQuorumEpoch: ", name), &Voter::BeginQuorumEpoch, change, answer));
  calls->push_back(
      OfClaim(absl::StrCat("EndQuorumEpoch: ", name), &Voter::EndQuorumEpoch, change, answer));
}

std::vector<PeerCall> ClaimedEpochs() {
  struct Case {
    const char* name;
    std::function<int64_t(int64_t)> epoch;
  };
  const std::vector<Case> cases = {
      {"epoch 0", [](int64_t) { return 0; }},
      {"epoch -1", [](int64_t) { return -1; }},
      {"epoch -2^63", [](int64_t) { return kLowest; }},
      {"epoch 10^15 - 1", [](int64_t) { return kLastOfGeneration; }},
      {"epoch 2^62", [](int64_t) { return kLimit; }},
      {"epoch 2^63 - 1", [](int64_t) { return kHighest; }},
      {"epoch mine + 2^32 + 1", [](int64_t mine) { return mine + kEpochJump + 1; }},
  };
  std::vector<PeerCall> calls;
  for (const Case& c : cases) {
    const auto change = [epoch = c.epoch](auto&, auto& p, int64_t mine) {
      p.set_leader_epoch(epoch(mine));
    };
    AddClaims(c.name, change, "INVALID_REQUEST", &calls);
  }
  return calls;
}

// Claims with a correct epoch, and something else that is wrong.
std::vector<PeerCall> Claims() {
  std::vector<PeerCall> calls;
  const auto add = [&calls](const std::string& name, const auto& change,
                            const std::string& answer) { AddClaims(name, change, answer, &calls); };
  const std::string invalid = "\"INVALID_REQUEST\"";
  const std::string other = "\"INCONSISTENT_CLUSTER_ID\"";
  add(
      "another cluster id",
      [](auto& r, auto&, int64_t) { r.mutable_envelope()->set_cluster_id("other"); }, other);
  add(
      "no cluster id", [](auto& r, auto&, int64_t) { r.mutable_envelope()->clear_cluster_id(); },
      other);
  add(
      "no sender", [](auto& r, auto&, int64_t) { r.mutable_envelope()->clear_from(); }, invalid);
  add(
      "sender -1",
      [](auto& r, auto&, int64_t) { r.mutable_envelope()->mutable_from()->set_node_id(-1); },
      invalid);
  add(
      "sender's directory id of 15 bytes",
      [](auto& r, auto&, int64_t) {
        r.mutable_envelope()->mutable_from()->set_directory_id(std::string(15, 'd'));
      },
      invalid);
  add(
      "incarnation 2^62",
      [](auto& r, auto&, int64_t) {
        r.mutable_envelope()->mutable_from()->set_incarnation(uint64_t{1} << 62);
      },
      invalid);
  add(
      "lane 1 of 1", [](auto& r, auto&, int64_t) { r.mutable_envelope()->set_lane(1); }, invalid);
  add(
      "no partition", [](auto&, auto& p, int64_t) { p.clear_partition(); }, invalid);
  add(
      "topic id 0", [](auto& r, auto&, int64_t) { r.mutable_topics(0)->set_topic_id(0); }, invalid);
  add(
      "unknown topic", [](auto& r, auto&, int64_t) { r.mutable_topics(0)->set_topic_id(99); },
      "UNKNOWN_TOPIC_OR_PARTITION");
  add(
      "a partition twice",
      [](auto& r, auto&, int64_t) {
        auto topic = r.topics(0);
        *r.add_topics() = std::move(topic);
      },
      "INVALID_REQUEST");
  add(
      "the epoch that the receiver leads",
      [](auto&, auto& p, int64_t mine) { p.set_leader_epoch(mine); }, "INCONSISTENT_VOTER_SET");
  add(
      "a sender that holds no replica",
      [](auto& r, auto&, int64_t) { r.mutable_envelope()->mutable_from()->set_node_id(9); },
      "INCONSISTENT_VOTER_SET");
  add(
      "another receiver's node",
      [](auto& r, auto&, int64_t) { r.mutable_envelope()->mutable_to()->set_node_id(3); },
      "INVALID_VOTER_KEY");
  return calls;
}

INSTANTIATE_TEST_SUITE_P(Rows, BadPeerCallTest,
                         AllRows<PeerCall>({Envelopes(), Votes(), VotesOfStrangers(),
                                            ClaimedEpochs(), Claims()}));

// --- Unusual calls that are answered ---

// Such an epoch claims a recovery. The leader resigns until the sender has denied that.
TEST_F(PeerTest, TheHighestEpochIsNotAdoptedAndCostsOneElection) {
  std::vector<PeerCall> calls = {OfVote(
      "Vote", [](auto&, auto& p, int64_t) { p.set_replica_epoch(kLimit - 1); }, "")};
  AddClaims(
      "", [](auto&, auto& p, int64_t) { p.set_leader_epoch(kLimit - 1); }, "", &calls);
  for (const PeerCall& each : calls) {
    Standing before;
    ASSERT_TRUE(stage().AwaitLeading(&before));
    EXPECT_EQ(each.call(stage(), before.epoch), "INVALID_REQUEST") << each;
    Standing after;
    ASSERT_TRUE(stage().AwaitLeading(&after, before.epoch)) << each;
    EXPECT_LT(after.epoch, before.epoch + 100) << each;
  }
}

// This is the largest jump of the epoch that a node accepts. The cluster must still elect a leader
// afterwards.
TEST_F(PeerTest, EpochOfMinePlus2To32IsAdopted) {
  Standing before;
  ASSERT_TRUE(stage().AwaitLeading(&before));
  v1::VoteRequest request;
  *request.mutable_envelope() = stage().Envelope();
  v1::VoteRequest::Partition* entry = CatalogEntry(&request);
  entry->set_replica_epoch(before.epoch + kEpochJump);
  v1::VoteResponse response;
  const grpc::Status status = Call(*stage().stubs().voter, &Voter::Vote, request, &response);
  ASSERT_TRUE(status.ok()) << FailureOf(status);
  EXPECT_EQ(response.topics(0).partitions(0).error(), v1::ERROR_CODE_NONE);
  // An empty log loses against one with records.
  EXPECT_FALSE(response.topics(0).partitions(0).vote_granted());
  EXPECT_EQ(response.topics(0).partitions(0).leader_epoch(), before.epoch + kEpochJump);
  Standing after;
  EXPECT_TRUE(stage().AwaitLeading(&after, before.epoch + kEpochJump));
}

TEST_F(PeerTest, AnEmptyUpdateVoterIsRefused) {
  v1::UpdateVoterResponse updated;
  const grpc::Status status =
      Call(*stage().stubs().voter, &Voter::UpdateVoter, v1::UpdateVoterRequest(), &updated);
  EXPECT_EQ(FailureOf(status).reason, "INCONSISTENT_CLUSTER_ID");
}

TEST_F(PeerTest, AnEmptyFetchSnapshotIsInvalid) {
  v1::FetchSnapshotResponse piece;
  const grpc::Status status =
      Call(*stage().stubs().observer, &Observer::FetchSnapshot, v1::FetchSnapshotRequest(), &piece);
  EXPECT_EQ(FailureOf(status).reason, "INVALID_REQUEST");
}

}  // namespace
}  // namespace quorum::integration
