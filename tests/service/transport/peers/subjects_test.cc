// The variants of peer requests.

#include <gtest/gtest.h>

#include <string>
#include <variant>
#include <vector>

#include "quorum/v1/node.pb.h"
#include "quorum/v1/observer.pb.h"
#include "quorum/v1/voter.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/transport/peers/controller_codec.h"
#include "service/transport/peers/request_codec.h"
#include "tests/service/transport/common/random_messages.h"

namespace quorum::transport {
namespace {

using controller::NodeReport;
using controller::NodeRequest;

ReplicaKey SendingPeer() {
  return ReplicaKey{NodeId(1), DirectoryId{0x6161616161616161, 0x6161616161616161}};
}

TEST(SubjectsTest, EachReportArrivesAsItWasSent) {
  const controller::FinishedPlan plan{PartitionId{TopicId(7), 2}, Offset(9)};
  for (const NodeReport& report :
       {NodeReport{SendingPeer(), controller::StillAlive{}},
        NodeReport{SendingPeer(), controller::PlansFinished{{plan, plan}}},
        NodeReport{SendingPeer(), controller::ReplicaStranded{plan}},
        NodeReport{SendingPeer(), controller::LeadWanted{plan.partition}}}) {
    v1::ReportPlansRequest sent = EncodeNodeReport("c-1", report);
    const auto arrived = DecodeNodeReport(sent);
    ASSERT_TRUE(arrived.ok()) << arrived.status();
    EXPECT_EQ(arrived->subject.index(), report.subject.index());
    EXPECT_EQ(EncodeNodeReport("c-1", *arrived).DebugString(), sent.DebugString());
    sent.clear_subject();
    EXPECT_FALSE(DecodeNodeReport(sent).ok());
  }
}

TEST(SubjectsTest, AReportHasALimitOfPlans) {
  controller::PlansFinished finished;
  finished.plans.resize(controller::kFinishedPlansMax + 1);
  EXPECT_FALSE(DecodeNodeReport(EncodeNodeReport("c-1", NodeReport{SendingPeer(), finished})).ok());
}

TEST(SubjectsTest, EachRequestOfANodeArrivesAsItWasSent) {
  controller::BrokerRegistration registration;
  registration.key = SendingPeer();
  registration.incarnation = Incarnation(6);
  registration.nonce = 8;
  registration.endpoints = {{"peer", "host:1"}};
  registration.lane_count = 16;
  registration.software_version = "v";
  registration.format_level = 7;
  registration.rack = "r";
  controller::RecoveryNotice notice;
  notice.key = SendingPeer();
  notice.start = StartId{Incarnation(6), 8};
  notice.report.lost.push_back(SendingPeer());
  for (const NodeRequest& request :
       {NodeRequest(registration), NodeRequest(notice),
        NodeRequest(controller::NodeIdRequest{SendingPeer().directory, 16, 7})}) {
    const v1::RegisterBrokerRequest sent = EncodeNodeRequest(request);
    v1::RegisterBrokerRequest message = sent;
    EXPECT_FALSE(DecodeNodeRequest(message, TestReceiver()).ok()) << "it names no cluster";
    message.mutable_envelope()->set_cluster_id("c-1");
    const auto arrived = DecodeNodeRequest(message, TestReceiver());
    ASSERT_TRUE(arrived.ok()) << arrived.status();
    EXPECT_EQ(arrived->index(), request.index());
    EXPECT_EQ(EncodeNodeRequest(*arrived).DebugString(), sent.DebugString());
    message.clear_subject();
    EXPECT_FALSE(DecodeNodeRequest(message, TestReceiver()).ok());
  }
}

shard::Envelope EnvelopeOfSender() {
  return shard::Envelope{
      "c-1", {SendingPeer(), Incarnation(6)}, {TestReceiver().self, {}}, Lane(0)};
}

TEST(SubjectsTest, AStartQuestionHasNoEntries) {
  v1::VoteRequest question = EncodeStartQuestion(EnvelopeOfSender());
  const auto arrived = Decode(question, TestReceiver());
  ASSERT_TRUE(arrived.ok()) << arrived.status();
  EXPECT_TRUE(std::holds_alternative<shard::StartQuestion>(arrived->body));
  question.add_topics()->set_topic_id(7);
  question.mutable_topics(0)->add_partitions()->set_partition(0);
  EXPECT_FALSE(Decode(question, TestReceiver()).ok());
}

template <typename Batch, typename Message>
void ExpectNodeOrAnybody(Message message) {
  // A leader would take a sender for a replica that acknowledges records.
  EXPECT_FALSE(message.envelope().has_from());
  const auto named = Decode(message, TestReceiver());
  ASSERT_TRUE(named.ok()) << named.status();
  EXPECT_EQ(std::get<shard::AsNode>(std::get<Batch>(named->body).fetcher).key, SendingPeer());
  Message both = message;
  EncodeEnvelope(EnvelopeOfSender(), both.mutable_envelope());
  EXPECT_FALSE(Decode(both, TestReceiver()).ok());
  message.clear_reading_node();
  const auto anonymous = Decode(message, TestReceiver());
  ASSERT_TRUE(anonymous.ok()) << anonymous.status();
  EXPECT_TRUE(std::holds_alternative<shard::AsAnybody>(std::get<Batch>(anonymous->body).fetcher));
}

TEST(SubjectsTest, AReadingNodeIsAnAnonymousReader) {
  shard::FetchBatch fetch;
  fetch.fetcher = shard::AsNode{SendingPeer()};
  ExpectNodeOrAnybody<shard::FetchBatch>(EncodeFetch(EnvelopeOfSender(), fetch));
  shard::SnapshotBatch pieces;
  pieces.fetcher = shard::AsNode{SendingPeer()};
  ExpectNodeOrAnybody<shard::SnapshotBatch>(EncodeFetchSnapshot(EnvelopeOfSender(), pieces));
}

}  // namespace
}  // namespace quorum::transport
