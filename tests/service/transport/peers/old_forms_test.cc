// Messages to and from nodes of commit 13b958d. The expected texts are the forms of that commit.

#include <google/protobuf/text_format.h>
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

// Its directory id is 16 times the letter a.
ReplicaKey OldPeer() {
  return ReplicaKey{NodeId(1), DirectoryId{0x6161616161616161, 0x6161616161616161}};
}

constexpr char kOldPeerText[] = " node_id: 1 directory_id: 'aaaaaaaaaaaaaaaa' ";

template <typename Message>
Message MessageFromText(const std::string& text) {
  Message message;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
  return message;
}

// The message as a node of 13b958d reads it.
template <typename Message>
std::string WithoutSubject(Message message) {
  message.clear_subject();
  return message.DebugString();
}

v1::ReportPlansRequest OldReport(const std::string& text) {
  return MessageFromText<v1::ReportPlansRequest>("cluster_id: 'c-1' " + text + kOldPeerText);
}

std::vector<std::string> MeaningsOf(const v1::ReportPlansRequest& message) {
  const auto reports = DecodeNodeReports(message);
  if (!reports.ok()) return {"refused"};
  std::vector<std::string> meanings;
  for (const NodeReport& report : *reports) {
    meanings.push_back(EncodeNodeReport("c-1", report).DebugString());
  }
  return meanings;
}

TEST(OldFormsTest, ReportsGoBothWays) {
  const controller::FinishedPlan plan{PartitionId{TopicId(7), 2}, Offset(9)};
  const std::string entry = "finished { topic_id: 7 index: 2 plan_version: 9 } ";
  const NodeReport alive{OldPeer(), controller::StillAlive{}};
  const NodeReport one{OldPeer(), controller::PlansFinished{{plan}}};
  const NodeReport two{OldPeer(), controller::PlansFinished{{plan, plan}}};
  const NodeReport stranded{OldPeer(), controller::ReplicaStranded{plan}};
  const NodeReport lead{OldPeer(), controller::LeadWanted{plan.partition}};
  struct Form {
    NodeReport report;
    std::string old_text;
    std::vector<NodeReport> old_meanings;
  };
  const std::vector<Form> forms = {{alive, "", {alive}},
                                   {one, entry, {one, stranded}},
                                   {two, entry + entry, {two}},
                                   {stranded, entry, {one, stranded}},
                                   {lead, "wanted_lead { topic_id: 7 index: 2 }", {lead}}};
  for (const Form& form : forms) {
    const v1::ReportPlansRequest sent = EncodeNodeReport("c-1", form.report);
    EXPECT_EQ(WithoutSubject(sent), OldReport(form.old_text).DebugString());
    EXPECT_EQ(MeaningsOf(sent), std::vector<std::string>{sent.DebugString()});
    std::vector<std::string> expected;
    for (const NodeReport& meaning : form.old_meanings) {
      expected.push_back(EncodeNodeReport("c-1", meaning).DebugString());
    }
    EXPECT_EQ(MeaningsOf(OldReport(form.old_text)), expected);
  }
}

TEST(OldFormsTest, BothFormsOfAReportHaveTheLimitOfPlans) {
  controller::PlansFinished finished;
  finished.plans.resize(controller::kFinishedPlansMax + 1);
  v1::ReportPlansRequest message = EncodeNodeReport("c-1", NodeReport{OldPeer(), finished});
  EXPECT_FALSE(DecodeNodeReports(message).ok());
  message.clear_subject();
  EXPECT_FALSE(DecodeNodeReports(message).ok());
}

void ExpectBothWays(const NodeRequest& request, const std::string& old_text) {
  SCOPED_TRACE(old_text);
  const v1::RegisterBrokerRequest sent = EncodeNodeRequest(request);
  const auto old = MessageFromText<v1::RegisterBrokerRequest>(old_text);
  EXPECT_EQ(WithoutSubject(sent), old.DebugString());
  for (v1::RegisterBrokerRequest message : {sent, old}) {
    EXPECT_FALSE(DecodeNodeRequest(message, TestReceiver()).ok()) << "it names no cluster";
    message.mutable_envelope()->set_cluster_id("c-1");
    const auto arrived = DecodeNodeRequest(message, TestReceiver());
    ASSERT_TRUE(arrived.ok()) << arrived.status();
    EXPECT_EQ(arrived->index(), request.index());
    EXPECT_EQ(EncodeNodeRequest(*arrived).DebugString(), sent.DebugString());
  }
}

std::string OldEnvelope() {
  return std::string("envelope { from {") + kOldPeerText + "incarnation: 6 start_nonce: 8 } } ";
}

TEST(OldFormsTest, ARegistrationGoesBothWays) {
  controller::BrokerRegistration registration;
  registration.key = OldPeer();
  registration.incarnation = Incarnation(6);
  registration.nonce = 8;
  registration.endpoints = {{"peer", "host:1"}};
  registration.lane_count = 16;
  registration.software_version = "v";
  registration.format_level = 2;
  registration.rack = "r";
  ExpectBothWays(registration, OldEnvelope() +
                                   "endpoints { listener: 'peer' address: 'host:1' } "
                                   "lane_count: 16 software_version: 'v' format_level_max: 2 "
                                   "rack: 'r'");
}

TEST(OldFormsTest, ARequestForANodeIdGoesBothWays) {
  ExpectBothWays(controller::NodeIdRequest{OldPeer().directory, 16, 2},
                 "unnamed_directory_id: 'aaaaaaaaaaaaaaaa' lane_count: 16 format_level_max: 2");
}

TEST(OldFormsTest, ARecoveryGoesBothWays) {
  controller::RecoveryNotice notice;
  notice.key = OldPeer();
  notice.start = StartId{Incarnation(6), 8};
  notice.report.lost.push_back(OldPeer());
  ExpectBothWays(notice, OldEnvelope() + "recovery { lost {" + kOldPeerText + "} }");
}

shard::Envelope EnvelopeOfOldPeer() {
  return shard::Envelope{"c-1", {OldPeer(), Incarnation(6)}, {TestReceiver().self, {}}, Lane(0)};
}

TEST(OldFormsTest, AStartQuestionIsAVoteWithoutEntries) {
  v1::VoteRequest question = EncodeStartQuestion(EnvelopeOfOldPeer());
  const v1::VoteRequest old = EncodeVote(EnvelopeOfOldPeer(), shard::VoteBatch{});
  EXPECT_TRUE(question.has_start_question());
  EXPECT_EQ(WithoutSubject(question), old.DebugString());
  for (const v1::VoteRequest& message : {question, old}) {
    const auto arrived = Decode(message, TestReceiver());
    ASSERT_TRUE(arrived.ok()) << arrived.status();
    EXPECT_TRUE(std::holds_alternative<shard::StartQuestion>(arrived->body));
  }
  question.add_topics()->set_topic_id(7);
  question.mutable_topics(0)->add_partitions()->set_partition(0);
  EXPECT_FALSE(Decode(question, TestReceiver()).ok());
}

template <typename Batch, typename Message>
void ExpectNodeOrAnybody(Message message) {
  // A leader of 13b958d would take a sender for a replica that acknowledges records.
  EXPECT_FALSE(message.envelope().has_from());
  const auto named = Decode(message, TestReceiver());
  ASSERT_TRUE(named.ok()) << named.status();
  EXPECT_EQ(std::get<shard::AsNode>(std::get<Batch>(named->body).fetcher).key, OldPeer());
  Message both = message;
  EncodeEnvelope(EnvelopeOfOldPeer(), both.mutable_envelope());
  EXPECT_FALSE(Decode(both, TestReceiver()).ok());
  message.clear_reading_node();
  const auto old = Decode(message, TestReceiver());
  ASSERT_TRUE(old.ok()) << old.status();
  EXPECT_TRUE(std::holds_alternative<shard::AsAnybody>(std::get<Batch>(old->body).fetcher));
}

TEST(OldFormsTest, AReadingNodeIsAnAnonymousReader) {
  shard::FetchBatch fetch;
  fetch.fetcher = shard::AsNode{OldPeer()};
  ExpectNodeOrAnybody<shard::FetchBatch>(EncodeFetch(EnvelopeOfOldPeer(), fetch));
  shard::SnapshotBatch pieces;
  pieces.fetcher = shard::AsNode{OldPeer()};
  ExpectNodeOrAnybody<shard::SnapshotBatch>(EncodeFetchSnapshot(EnvelopeOfOldPeer(), pieces));
}

}  // namespace
}  // namespace quorum::transport
